package backup

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const (
	listenerPrefix = "listener.name."
	clientAuth     = "ssl.client.auth"
)

// checkProtection returns an error if a node is less protected than the original, and not on purpose.
func checkProtection(original datadir.LastStart, s Start) error {
	if original.IsSecure && !s.IsSecure {
		return errors.New("the backup is of a cluster that was founded with --secure: give --secure to the restore too. It makes a new authority, and a new password for the administrator")
	}
	var errs []error
	lacking := lackingSettings(original, s.Settings)
	for _, l := range s.Listeners {
		isNamed := strings.Contains(strings.ToUpper(s.Settings["listeners"]), strings.ToUpper(l.Name)+"://")
		its, err := compareListener(original, listener{l, s.Settings}, isNamed)
		lacking = append(lacking, its...)
		errs = append(errs, err)
	}
	if lacking != nil {
		slices.Sort(lacking)
		var flags []string
		for _, setting := range slices.Compact(lacking) {
			flags = append(flags, "--set "+escape.Word(setting))
		}
		errs = append(errs, fmt.Errorf("the original had settings that protect records or restrict clients, and this node lacks them. Give these, or other values on purpose: %s", strings.Join(flags, " ")))
	}
	return errors.Join(errs...)
}

// lackingSettings returns the protective settings of a whole node that are not given, as NAME=VALUE.
func lackingSettings(original datadir.LastStart, given map[string]string) (lacking []string) {
	isGiven := func(name string) bool {
		_, ok := given[name]
		return ok
	}
	for name, value := range original.Settings {
		i := slices.IndexFunc(config.Protectives, func(p config.Protective) bool { return slices.Contains(p.Names, name) })
		switch {
		case isGiven(name):
		case name == control.ACLsSetting && original.IsSecure: // the metadata has it
		case strings.HasPrefix(name, listenerPrefix): // see compareListener
		case i >= 0 && !config.Protectives[i].IsSafer(original.Settings, given):
		case i >= 0 && slices.ContainsFunc(config.Protectives[i].Names, isGiven):
		default:
			lacking = append(lacking, name+"="+value)
		}
	}
	return lacking
}

// listener is a listener for clients, with the settings of its node.
type listener struct {
	datadir.LastListener
	all map[string]string
}

func (l listener) hasTLS() bool   { return strings.HasSuffix(l.Protocol, "SSL") }
func (l listener) hasLogin() bool { return strings.HasPrefix(l.Protocol, "SASL_") }
func (l listener) prefix() string { return listenerPrefix + strings.ToLower(l.Name) + "." }

// own returns the settings for this listener alone, without their prefix.
func (l listener) own() map[string]string {
	own := map[string]string{}
	for name, value := range l.all {
		if rest, ok := strings.CutPrefix(strings.ToLower(name), l.prefix()); ok {
			own[rest] = value
		}
	}
	return own
}

// value returns what the listener is given for a setting, whose name may begin with a mechanism of SASL.
func (l listener) value(name string) (value string, isGiven bool) {
	if value, ok := l.own()[name]; ok {
		return value, true
	}
	if _, rest, ok := strings.Cut(name, "."); ok && config.Lookup(config.Broker, name) == nil {
		return l.value(rest)
	}
	if name == clientAuth && l.hasLogin() { // as in Kafka, only the listener's own counts then
		return "", false
	}
	value, isGiven = l.all[name]
	return value, isGiven
}

// uses reports whether a setting has an effect with the listener's protocol.
func (l listener) uses(name string) bool {
	if strings.HasPrefix(name, "ssl.") {
		return l.hasTLS()
	}
	return l.hasLogin()
}

// lacks returns the settings with which the listener would demand what an original one did, as NAME=VALUE.
func (l listener) lacks(original listener) (lacking []string) {
	demands := original.own()
	maps.DeleteFunc(demands, func(name, _ string) bool { return !original.uses(name) })
	auth, _ := original.value(clientAuth)
	hadCertificates := original.hasTLS() && auth == "required"
	// SSL:// does not show, as PLAINTEXT:// does, that anonymous clients are meant.
	dropsLogin := original.hasLogin() && !l.hasLogin()
	if hadCertificates || dropsLogin {
		demands[clientAuth] = "required"
	}
	for name, value := range demands {
		if _, isGiven := l.value(name); l.uses(name) && !isGiven {
			lacking = append(lacking, l.prefix()+name+"="+value)
		}
	}
	return lacking
}

// compareListener returns the settings that a listener lacks, or an error for its protocol. It must demand all that one
// listener of the original did, whatever their names are. isNamed says that the operator has chosen its protocol.
func compareListener(original datadir.LastStart, l listener, isNamed bool) (lacking []string, _ error) {
	if len(original.Listeners) == 0 {
		return nil, nil
	}
	var options [][]string
	models := counterparts(original.Listeners, l.LastListener)
	for _, model := range models {
		o := listener{model, original.Settings}
		isWeaker := o.hasTLS() && !l.hasTLS() || o.hasLogin() && !l.hasLogin()
		if isNamed || !isWeaker {
			options = append(options, l.lacks(o))
		}
	}
	if options == nil {
		return nil, fmt.Errorf("the original had a listener with the protocol %s, and this node's is %s. Name the protocol that you want, as in --client %[1]s://HOST:PORT", models[0].Protocol, l.Protocol)
	}
	return slices.MinFunc(options, func(a, b []string) int { return len(a) - len(b) }), nil
}

// counterparts returns the original listeners for which a new one may stand: that with its name, or else those with its
// protocol, or else all. So an open listener for the machine itself is no excuse for the one that faces the network.
func counterparts(originals []datadir.LastListener, l datadir.LastListener) []datadir.LastListener {
	var alike []datadir.LastListener
	for _, o := range originals {
		if strings.EqualFold(o.Name, l.Name) {
			return []datadir.LastListener{o}
		}
		if o.Protocol == l.Protocol {
			alike = append(alike, o)
		}
	}
	if alike == nil {
		return originals
	}
	return alike
}

// isOfPlace reports whether a setting says where a node is or how it was founded, which a restore decides anew.
func isOfPlace(name string) bool {
	prefixes := []string{"cluster.bucket.", "cluster.restore.", "cluster.pod.", "cluster.secret", "cluster.admin.", "cluster.authority."}
	return strings.HasSuffix(name, ".listener") || strings.HasSuffix(name, "listeners") ||
		slices.Contains([]string{"data.dir", "broker.id", "node.id", "cluster.seeds"}, name) ||
		slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// nodeSettingNames returns the names of the settings that the portable records lack: those of this node's start, and those of
// single brokers. Their values may be secrets.
func nodeSettingNames(s control.Settings, m *metadata.Image) []string {
	if m.Level() < metadata.LevelOfPartialRestores {
		return nil
	}
	names := slices.Collect(maps.Keys(s.Static))
	for _, broker := range m.ConfigResources(metadata.ResourceBroker) {
		if broker != "" {
			names = slices.AppendSeq(names, maps.Keys(m.Config(metadata.Resource{Type: metadata.ResourceBroker, Name: broker})))
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), isOfPlace)
}

// settingsLeftBehind returns the names of the original's settings that neither the point nor a start gives.
func settingsLeftBehind(c *Content, given map[string]string) []string {
	isLeft := map[string]bool{}
	for _, name := range slices.AppendSeq(slices.Clone(c.NodeSettings), maps.Keys(c.Protection.Settings)) {
		if _, isGiven := given[name]; !isGiven {
			isLeft[name] = true
		}
	}
	for _, r := range c.Records {
		if r, ok := r.(*metadata.ConfigRecord); ok && r.Resource.Type == metadata.ResourceBroker {
			delete(isLeft, r.Name)
		}
	}
	if c.Protection.IsSecure { // so is the restored cluster, whose metadata has this setting
		delete(isLeft, control.ACLsSetting)
	}
	return slices.Sorted(maps.Keys(isLeft))
}
