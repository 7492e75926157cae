package laststart

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/protection"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/metadata/config"
)

const clientAuth = "ssl.client.auth"

// listener is a listener for clients, with the settings of its node.
type listener struct {
	datadir.LastListener
	all map[string]string
}

func (l *Settings) listeners(endpoints []sockets.Endpoint) (all []listener) {
	for _, e := range endpoints {
		all = append(all, listener{datadir.LastListener{Name: e.Name, Protocol: e.Protocol}, l.given})
	}
	return all
}

func (l listener) hasTLS() bool   { return strings.HasSuffix(l.Protocol, "SSL") }
func (l listener) hasLogin() bool { return strings.HasPrefix(l.Protocol, "SASL_") }
func (l listener) prefix() string { return protection.ListenerPrefix + strings.ToLower(l.Name) + "." }

// isNamed reports whether the operator has chosen the listener's protocol. A bare address chooses none.
func (l listener) isNamed() bool {
	return strings.Contains(strings.ToUpper(l.all["listeners"]), strings.ToUpper(l.Name)+"://")
}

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
// listener of the original did, whatever their names are.
func compareListener(original datadir.LastStart, l listener) (lacking []string, _ error) {
	if len(original.Listeners) == 0 {
		return nil, nil
	}
	var options [][]string
	models := counterparts(original.Listeners, l.LastListener)
	for _, model := range models {
		o := listener{model, original.Settings}
		isWeaker := o.hasTLS() && !l.hasTLS() || o.hasLogin() && !l.hasLogin()
		if l.isNamed() || !isWeaker {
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
