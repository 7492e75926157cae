package laststart

import (
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/protection"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// A cluster is as open as its weakest node, and its backup lacks what a node without the bucket leads. So a new node
// must not lack a safeguard that all registered brokers have, unless it is given another value. A safeguard that only
// some have is not demanded, since it is being turned on or off node by node.

const (
	listenersSetting  = "listeners"
	mechanismsSetting = "sasl.enabled.mechanisms"
	auditFileSetting  = "audit.log.file"
	auditEventSetting = "audit.log.events"
)

// accessProperties are those of [config.Protectives] that restrict clients, by their first names.
var accessProperties = []string{control.ACLsSetting, config.RegistryNeedsAlter, config.RegistryProtocol, "admin.security.protocol"}

// companions are the settings without which a safeguard would lock out the cluster's clients. They are named with it.
var companions = map[string][]string{
	control.ACLsSetting: {control.SuperUsersSetting, "allow.everyone.if.no.acl.found"},
	listenersSetting:    {mechanismsSetting},
}

// accessProperty returns the property of accessProperties that a setting belongs to, or nil.
func accessProperty(name string) *config.Protective {
	for i, p := range config.Protectives {
		if slices.Contains(accessProperties, p.Names[0]) && slices.Contains(p.Names, name) {
			return &config.Protectives[i]
		}
	}
	return nil
}

// isSafeguard reports whether a node that omitted one of these settings would be weaker than a node with all of them.
func isSafeguard(settings map[string]string, name string) bool {
	value := settings[name]
	switch p := accessProperty(name); {
	case p != nil:
		return p.IsSafer(settings, nil)
	case name == config.BucketURL:
		return value != "" && value != config.NoBucket
	case name == auditEventSetting:
		byDefault := config.SplitList(config.Lookup(config.Broker, name).Default)
		return slices.ContainsFunc(config.SplitList(value), func(event string) bool { return !slices.Contains(byDefault, event) })
	}
	return isRestrictive(name, value)
}

// Safeguards returns what this node reports for the comparison with new nodes.
func (l *Settings) Safeguards(endpoints []sockets.Endpoint) *control.Safeguards {
	s := &control.Safeguards{Settings: map[string]string{}, Kept: slices.Clone(l.kept)}
	for name, value := range l.given {
		if isSafeguard(l.given, name) || slices.Contains(slices.Concat(slices.Collect(maps.Values(companions))...), name) {
			s.Settings[name] = value
		}
	}
	if _, hasBucket := s.Settings[config.BucketURL]; hasBucket {
		s.Settings[config.BucketURL] = l.bucketToRemember(true).Address
		if l.explicit[config.BucketURL] == "" {
			s.Kept = append(s.Kept, config.BucketURL)
		}
	}
	for _, e := range endpoints {
		s.Listeners = append(s.Listeners, control.Listener{Name: e.Name, Protocol: e.Protocol})
	}
	return s
}

// WeakNodeError is the error of a new node that would weaken its cluster.
type WeakNodeError struct {
	flags []string
	// Inheritable has restrictions that a broker keeps although its configuration omits them. A node with that
	// configuration cannot have them either, so it should take them by [Settings.Inherit], and try again.
	Inheritable map[string]string
}

// Error names the flags that the node needs.
func (e *WeakNodeError) Error() string {
	return "this node has not joined, since it would weaken its cluster: it lacks settings that all brokers have. Start it with their settings, " +
		"certificates and keys, which include these, or with other values on purpose: " + strings.Join(e.flags, " ")
}

// CheckNewNode returns a [*WeakNodeError] if this node, which is not registered yet, lacks a safeguard of all brokers.
//
// A path is never inherited. So with mayOmitKeptPaths, the node may lack one that a broker's configuration omits too.
func (l *Settings) CheckNewNode(m *metadata.Image, endpoints []sockets.Endpoint, mayOmitKeptPaths bool) error {
	brokers := control.ReportedSafeguards(m)
	if len(brokers) == 0 {
		return nil
	}
	flagsOf := l.lackedOf(m, endpoints, brokers[0])
	for _, b := range brokers {
		lacked := l.lackedOf(m, endpoints, b)
		maps.DeleteFunc(flagsOf, func(name string, _ []string) bool {
			return lacked[name] == nil || mayOmitKeptPaths && isPath(name) && slices.Contains(b.Kept, name)
		})
	}
	if len(flagsOf) == 0 {
		return nil
	}

	e := &WeakNodeError{Inheritable: map[string]string{}}
	e.flags = slices.Compact(slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(flagsOf))...))))
	for _, b := range brokers {
		for name, value := range omittedSettings(asLastStart(b), l.explicit) {
			if slices.Contains(b.Kept, name) && !isPath(name) {
				e.Inheritable[name] = value
			}
		}
	}
	return e
}

func isPath(setting string) bool { return setting == config.BucketURL || setting == auditFileSetting }

// Inherit adds [WeakNodeError.Inheritable] to the settings, as if this node had had them at a last start.
func (l *Settings) Inherit(settings map[string]string, log *slog.Logger) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		l.given[name] = settings[name]
		l.kept = append(l.kept, name)
		log.Info("this node inherits a restriction that other brokers keep from an earlier start", "setting", name, "value", settings[name])
	}
}

func asLastStart(b control.Safeguards) datadir.LastStart {
	s := datadir.LastStart{Settings: b.Settings}
	for _, l := range b.Listeners {
		s.Listeners = append(s.Listeners, datadir.LastListener{Name: l.Name, Protocol: l.Protocol})
	}
	return s
}

// lackedOf returns the safeguards of one broker that this node lacks, each with the flags that give it.
func (l *Settings) lackedOf(m *metadata.Image, endpoints []sockets.Endpoint, b control.Safeguards) map[string][]string {
	flagsOf := map[string][]string{}
	own := l.listeners(endpoints)
	for _, listener := range own {
		settings, err := compareListener(asLastStart(b), listener)
		if err != nil {
			flagsOf[listenersSetting] = listenerFlags(b.Listeners)
		}
		for _, setting := range settings {
			name, value, _ := strings.Cut(setting, "=")
			flagsOf[name] = []string{setFlag(name, value)}
		}
	}

	_, needsListeners := flagsOf[listenersSetting]
	for name, value := range b.Settings {
		property := name
		if p := accessProperty(name); p != nil {
			property = p.Names[0]
		}
		switch {
		case !isSafeguard(b.Settings, name), l.decides(m, name, value):
		case name == config.BucketURL:
			flagsOf[name] = []string{"--bucket " + escape.Word(value) + " --bucket-key-file FILE"}
		case needsListeners && isOfListeners(name):
			flagsOf[listenersSetting] = append(flagsOf[listenersSetting], setFlag(name, value))
		case name == clientAuth, strings.HasPrefix(name, protection.ListenerPrefix): // compareListener has judged these
		case isOfListeners(name) && !slices.ContainsFunc(own, func(o listener) bool { return o.uses(name) }):
		default:
			flagsOf[property] = append(flagsOf[property], setFlag(name, value))
		}
	}

	for safeguard, names := range companions {
		for _, name := range names {
			if value, ok := b.Settings[name]; ok && flagsOf[safeguard] != nil && isOmitted(l.explicit, name) {
				flagsOf[safeguard] = append(flagsOf[safeguard], setFlag(name, value))
			}
		}
	}
	return flagsOf
}

// decides reports whether this node was given a setting, has a broker's value anyway, or has one that overrides all starts.
func (l *Settings) decides(m *metadata.Image, name, value string) bool {
	names := []string{name}
	if p := accessProperty(name); p != nil {
		names = p.Names
		if p.IsSafer(l.given, nil) {
			return true
		}
	}
	switch k := config.Lookup(config.Broker, name); {
	case name == config.BucketURL: // an empty one counts as omitted, as at a restart
		return l.explicit[name] != ""
	case slices.ContainsFunc(names, func(name string) bool { return !isOmitted(l.explicit, name) }):
		return true
	case k == nil || strings.HasPrefix(name, protection.ListenerPrefix):
		return false
	default:
		inForce := control.Settings{Broker: -1, Static: l.given}.BrokerValues(m, k)[0]
		return inForce.Value == value || inForce.Source == control.SourceBrokerDefault
	}
}

func isOfListeners(setting string) bool {
	prefixes := []string{"ssl.", "sasl.", "connections.", protection.ListenerPrefix}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(setting, prefix) })
}

func setFlag(name, value string) string { return "--set " + escape.Word(name+"="+value) }

// listenerFlags returns the flags that give a node the listeners of a broker.
func listenerFlags(listeners []control.Listener) []string {
	var addresses, protocols []string
	needsMap := false
	for _, l := range listeners {
		addresses = append(addresses, l.Name+"://HOST:PORT")
		protocols = append(protocols, l.Name+":"+l.Protocol)
		needsMap = needsMap || l.Name != l.Protocol
	}
	flags := []string{"--client " + escape.Word(strings.Join(addresses, ","))}
	if needsMap {
		flags = append(flags, setFlag(protocolMapSetting, strings.Join(protocols, ",")))
	}
	return flags
}
