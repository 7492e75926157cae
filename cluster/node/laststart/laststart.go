// Package laststart keeps the settings that protected a node at its last start.
//
// A start that leaves a setting out must not delete records or open the node to more clients. So
// the data directory has the protective settings of the last start, and a node keeps those that are
// omitted and were safer than the default. A setting that is given always counts.
//
// A new directory has no last start. So the cluster also keeps the settings whose absence deletes
// data: see [control.NoteStartSettings]. And a new node is compared with the other brokers, or with
// the original of its backup: see [Settings.CheckNewNode] and [Settings.CheckRestore].
package laststart

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/protection"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

const protocolMapSetting = "listener.security.protocol.map"

// restrictiveSettings are the settings of listeners that admit fewer clients than their defaults, or
// give them other names, and those of the audit log, the console and the topic policy. Each is kept if it is
// omitted, unless it had the value in this map.
var restrictiveSettings = map[string]string{
	"ssl.client.auth": "none", "ssl.enabled.protocols": "", "ssl.cipher.suites": "", "ssl.principal.mapping.rules": "DEFAULT",
	"connections.max.reauth.ms": "0", "sasl.kerberos.principal.to.local.rules": "DEFAULT",
	"sasl.oauthbearer.expected.audience": "", "sasl.oauthbearer.expected.issuer": "", "sasl.oauthbearer.sub.claim.name": "sub",
	mechanismsSetting: "", auditFileSetting: "", auditEventSetting: "", config.GroupsClaim: "", config.GroupsDelimiter: "",
	"console.enable": "true", "console.read.only": "false", "console.export.enable": "true",
	config.IDTokens: "false", config.RequiredClaims: "", config.UnknownGroupsDeny: "false",
	config.PolicyMinReplicas: "0", config.PolicyMaxPartitions: "0", config.PolicyConfigs: "", config.PolicyProtected: "",
}

// Settings is what the data directory has of the last start.
type Settings struct {
	dir   *datadir.Dir
	given map[string]string // the settings of this start
	flags string            // from where they are
	// explicit has those of them that an operator has given, without what the node has added since.
	explicit map[string]string

	datadir.LastStart
	written datadir.LastStart // what the directory has now
	kept    []string          // the names of the settings that this start has omitted and keeps
}

// New returns the state of a node that has not run before. settings and flags are those of
// this start.
func New(dir *datadir.Dir, settings map[string]string, flags string) *Settings {
	return &Settings{dir: dir, given: settings, flags: flags, explicit: maps.Clone(settings)}
}

// KeepOmittedSettings adds the protective settings of the last start that this start omits. data is
// the path of the data directory, and check refuses wrong settings.
func (l *Settings) KeepOmittedSettings(data string, check func(map[string]string) error, log *slog.Logger) (err error) {
	if l.LastStart, err = l.dir.LastStart(); err != nil {
		return err
	}
	if err := check(l.Settings); err != nil {
		return fmt.Errorf("the settings of the last start, in laststart.json of %s: %w. Remove the file, and start the node with all its settings", data, err)
	}
	l.written = l.LastStart
	kept := omittedSettings(l.LastStart, l.given)
	authority, err := datadir.Authority(data)
	if err != nil {
		return err
	}
	anyway := maps.Clone(l.given) // what a secure cluster has by default is not worth a warning
	if authority != nil {
		anyway = protection.SecureSettings(l.given, data)
	}
	if l.IsSecure {
		anyway[control.ACLsSetting] = "enforced"
	}
	for _, name := range slices.Sorted(maps.Keys(kept)) {
		if anyway[name] == kept[name] {
			continue
		}
		l.kept = append(l.kept, name)
		log.Warn("this start omits a setting that protected the node at its last start, so the value stays; to change it on purpose, give it with --set", "setting", name, "value", kept[name])
	}
	maps.Copy(l.given, kept)
	l.keepBucket(log)
	return nil
}

// omittedSettings returns the values to use in place of, or in addition to, the given ones.
func omittedSettings(last datadir.LastStart, given map[string]string) map[string]string {
	kept := map[string]string{}
	for _, p := range config.Protectives {
		isChangedOnPurpose := slices.ContainsFunc(p.Names, func(name string) bool { return given[name] != "" && given[name] != last.Settings[name] })
		if isChangedOnPurpose || !p.IsSafer(last.Settings, given) {
			continue
		}
		for _, name := range p.Names {
			if value, ok := last.Settings[name]; ok && isOmitted(given, name) {
				kept[name] = value
			}
		}
	}
	listeners := keepProtocols(last.Listeners, given, kept)
	for name, value := range last.Settings {
		rest, isOfListener := strings.CutPrefix(name, protection.ListenerPrefix)
		if isOfListener && (protection.CanonicalListenerSetting(rest, listeners) == "" || givesForListener(given, rest, listeners) || changesForAll(last.Settings, given, name)) {
			continue
		}
		if isRestrictive(name, value) && isOmitted(given, name) {
			kept[name] = value
		}
	}
	return kept
}

func isOmitted(given map[string]string, name string) bool {
	_, ok := given[name]
	return !ok
}

// changesForAll reports whether this start gives all listeners a new, restrictive value of a setting
// that one listener had for itself. That replaces the listener's own value on purpose.
func changesForAll(last, given map[string]string, ofListener string) bool {
	for setting := range restrictiveSettings {
		// ssl.client.auth for all listeners does not count for those with the protocol SASL_SSL.
		if strings.HasSuffix(ofListener, "."+setting) && setting != "ssl.client.auth" {
			return isRestrictive(setting, given[setting]) && given[setting] != last[setting]
		}
	}
	return false
}

// givesForListener reports whether a setting for one listener is given in any spelling. rest is its
// name without ListenerPrefix.
func givesForListener(given map[string]string, rest string, listeners []string) bool {
	for name := range given {
		if other, ok := strings.CutPrefix(name, protection.ListenerPrefix); ok && protection.CanonicalListenerSetting(other, listeners) == protection.CanonicalListenerSetting(rest, listeners) {
			return true
		}
	}
	return false
}

// isRestrictive reports whether a setting, which may be one for a single listener, restricts clients
// with this value.
func isRestrictive(name, value string) bool {
	for setting, weakest := range restrictiveSettings {
		if name == setting || strings.HasPrefix(name, protection.ListenerPrefix) && strings.HasSuffix(name, "."+setting) {
			if setting == mechanismsSetting { // the default of a secure cluster has both
				return value != "" && !(strings.Contains(value, sasl.ScramSHA256) && strings.Contains(value, sasl.ScramSHA512))
			}
			return value != "" && value != weakest && (setting != "ssl.client.auth" || value == "required")
		}
	}
	return false
}

// keepProtocols adds to kept what lets the listeners of the last start keep their protocols. It
// returns the names of the listeners of this start.
func keepProtocols(last []datadir.LastListener, given, kept map[string]string) (names []string) {
	protocolOf := map[string]string{}
	for _, l := range last {
		protocolOf[strings.ToUpper(l.Name)] = l.Protocol
		names = append(names, l.Name)
	}
	// An address without a name would be a new listener, PLAINTEXT. It stands for the former one.
	if former := formerListener(last, given["listeners"]); former != "" {
		for _, setting := range []string{"listeners", "advertised.listeners"} {
			if named := sockets.NameAddresses(given[setting], former); named != given[setting] {
				kept[setting] = named
			}
		}
	}
	if text := cmp.Or(kept["listeners"], given["listeners"]); text != "" {
		names = nil
		for _, l := range config.SplitList(text) {
			if name, _, err := sockets.SplitListener("listeners", l); err == nil {
				names = append(names, name)
			}
		}
	}
	now, err := sockets.ListenerProtocols(given[protocolMapSetting])
	if err != nil {
		return names // the start fails with this error later
	}
	pairs := config.SplitList(given[protocolMapSetting])
	isMissing := false
	for _, name := range names {
		upper := strings.ToUpper(name)
		if slices.ContainsFunc(pairs, func(pair string) bool {
			n, _, _ := strings.Cut(pair, ":")
			return strings.EqualFold(strings.TrimSpace(n), name)
		}) {
			continue
		}
		if former := protocolOf[upper]; former != "" && former != "PLAINTEXT" && former != now[upper] {
			pairs, isMissing = append(pairs, name+":"+former), true
		} else if now[upper] != "" {
			pairs = append(pairs, upper+":"+now[upper]) // a map that is not empty must name these too
		}
	}
	if isMissing {
		kept[protocolMapSetting] = strings.Join(pairs, ",")
	}
	return names
}

// formerListener returns the name of the protected listener of the last start for which an address
// without a name in the list stands, or "" if there is none. That is the listener that had its port.
// Otherwise it is the best protected one, unless there was one with the name PLAINTEXT.
func formerListener(last []datadir.LastListener, listeners string) string {
	isPlain := func(l datadir.LastListener) bool { return strings.EqualFold(l.Name, "PLAINTEXT") }
	protected := slices.DeleteFunc(slices.Clone(last), func(l datadir.LastListener) bool { return l.Protocol == "PLAINTEXT" || isPlain(l) })
	for _, address := range config.SplitList(listeners) {
		_, port, err := net.SplitHostPort(address) // fails for an address with a name
		if i := slices.IndexFunc(protected, func(l datadir.LastListener) bool { return l.Port == port }); err == nil && i >= 0 {
			return protected[i].Name
		}
	}
	if len(protected) == 0 || slices.ContainsFunc(last, isPlain) {
		return ""
	}
	best := slices.IndexFunc(protected, func(l datadir.LastListener) bool { return l.Protocol == "SASL_SSL" })
	return protected[max(best, 0)].Name
}

// RememberStart writes the protective settings of this start into the data directory, if they have
// changed. It is called before they take effect, with m nil, and again when the start has
// succeeded. Only then are the flags replaced, so that an error can name those that worked.
func (l *Settings) RememberStart(endpoints []sockets.Endpoint, m *metadata.Image) error {
	s := datadir.LastStart{Settings: map[string]string{}, Flags: l.Flags, IsSecure: l.IsSecure, Bucket: l.bucketToRemember(m != nil)}
	for name, value := range l.given {
		if isRestrictive(name, value) || slices.ContainsFunc(config.Protectives, func(p config.Protective) bool { return p.CanBeSafer() && slices.Contains(p.Names, name) }) {
			s.Settings[name] = value
		}
	}
	for _, e := range endpoints {
		_, port, _ := net.SplitHostPort(l.dir.Addresses["client."+e.Name]) // it is bound
		s.Listeners = append(s.Listeners, datadir.LastListener{Name: e.Name, Protocol: e.Protocol, Port: port})
	}
	if m != nil {
		// A start that keeps settings has omitted flags, so those of the start before are the full ones.
		if len(l.kept) == 0 || l.flags != "" {
			s.Flags = l.flags
		}
		// The node goes on enforcing ACLs if the cluster loses this setting; see RestoreProtection.
		if acls, ok := control.Founded(m, control.ACLsSetting); ok && cmp.Or(l.given[control.ACLsSetting], acls) == acls {
			s.Settings[control.ACLsSetting], s.IsSecure = acls, true
		}
	}
	if reflect.DeepEqual(s, l.written) {
		return nil
	}
	l.written = s
	return l.dir.KeepStart(s)
}

// Kept returns the names of the settings that this start has omitted and keeps.
func (l *Settings) Kept() []string { return l.kept }

// Present returns what protects the node since this start.
func (l *Settings) Present() datadir.LastStart { return l.written }

// WithLastFlags adds the flags of the last start to an error about the settings of this one.
func (l *Settings) WithLastFlags(err error) error {
	if err == nil || l.Flags == "" || l.Flags == l.flags {
		return err
	}
	return fmt.Errorf("%w. The last start had %s: give that again, unless you mean to change it", err, l.Flags)
}
