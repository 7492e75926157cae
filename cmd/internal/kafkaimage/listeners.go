package kafkaimage

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// listener is one of Kafka's listeners, for clients or for controllers.
type listener struct {
	name, host    string // the name is in capital letters
	port          int
	protocol      string
	isController  bool
	isInterBroker bool
}

func (l listener) hasLogins() bool { return strings.HasPrefix(l.protocol, "SASL_") }
func (l listener) hasTLS() bool    { return strings.HasSuffix(l.protocol, "SSL") }
func (l listener) String() string  { return l.name + "://" + joinAddress(l.host, l.port) }

// splitAddress parses HOST:PORT. An IPv6 address loses its brackets.
func splitAddress(address string) (host string, port int, ok bool) {
	at := strings.LastIndexByte(address, ':')
	number, err := strconv.ParseUint(address[at+1:], 10, 16)
	if at < 0 || err != nil {
		return "", 0, false
	}
	return strings.Trim(address[:at], "[]"), int(number), true
}

func joinAddress(host string, port int) string {
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(port)
}

// parseListeners returns the listeners in a setting, with their names and addresses.
func (t *translation) parseListeners(setting string) (out []listener, err error) {
	for _, text := range config.SplitList(t.node.Settings[setting]) {
		name, address, hasName := strings.Cut(text, "://")
		host, port, ok := splitAddress(address)
		if !hasName || !ok || name == "" {
			return nil, fmt.Errorf("%s: %q is not of the form NAME://HOST:PORT", t.origin(setting), text)
		}
		out = append(out, listener{name: strings.ToUpper(name), host: host, port: port})
	}
	return out, nil
}

// readListeners finds all listeners with their protocols. Without the setting listeners, the node
// listens on the advertised ports.
func (t *translation) readListeners() (err error) {
	s := t.node.Settings
	if t.listeners, err = t.parseListeners("listeners"); err != nil {
		return err
	}
	if t.listeners == nil {
		if t.listeners, err = t.parseListeners("advertised.listeners"); err != nil {
			return err
		}
		for i := range t.listeners {
			t.listeners[i].host = ""
		}
	}
	if t.listeners == nil {
		t.listeners = []listener{{name: "PLAINTEXT", port: 9092}}
	}
	// Some images have this default. Without it, that listener would let clients in without a login.
	if slices.ContainsFunc(t.listeners, func(l listener) bool { return l.name == "CONTROLLER" }) {
		t.setDefault("controller.listener.names", "CONTROLLER")
	}
	protocols := map[string]string{}
	for _, pair := range config.SplitList(strings.ToUpper(s["listener.security.protocol.map"])) {
		name, protocol, _ := strings.Cut(pair, ":")
		protocols[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}
	interBroker := cmp.Or(t.take("inter.broker.listener.name"), s["security.inter.broker.protocol"])
	for i := range t.listeners {
		l := &t.listeners[i]
		l.isController = t.isControllerName(l.name)
		l.isInterBroker = strings.EqualFold(l.name, interBroker) || interBroker == "" && t.isBitnami && l.name == "INTERNAL"
		if l.protocol = cmp.Or(protocols[l.name], l.name); l.isController && protocols[l.name] == "" && !isProtocol(l.name) {
			l.protocol = "PLAINTEXT"
		}
		if !isProtocol(l.protocol) {
			return fmt.Errorf("listener %s has no protocol; add %[1]s:PROTOCOL to %s, where PROTOCOL is SASL_SSL, SSL, SASL_PLAINTEXT or PLAINTEXT", l.name, t.origin("listener.security.protocol.map"))
		}
		if l.host == "0.0.0.0" || l.host == "::" { // without a host, a listener need not be advertised
			l.host = ""
		}
	}
	return nil
}

func isProtocol(name string) bool {
	return slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, name)
}

func (t *translation) isControllerName(name string) bool {
	return slices.Contains(config.SplitList(strings.ToUpper(t.node.Settings["controller.listener.names"])), name)
}

// listenerSetting returns the name under which a setting is given for one listener, or "" if it is
// not. In a name from a variable, the underscores of the listener's name may have become dots.
func (t *translation) listenerSetting(l listener, setting string) string {
	for _, name := range []string{l.name, strings.ReplaceAll(l.name, "_", ".")} {
		if name = strings.ToLower("listener.name." + name + "." + setting); t.node.Settings[name] != "" {
			return name
		}
	}
	return ""
}

// valueFor returns the value of a setting for a listener: its own, or else that of all listeners.
func (t *translation) valueFor(l listener, setting string) string {
	return t.node.Settings[cmp.Or(t.listenerSetting(l, setting), setting)]
}

// dropControllerListeners leaves only the listeners for clients in the settings.
func (t *translation) dropControllerListeners() error {
	advertised, err := t.parseListeners("advertised.listeners")
	if err != nil {
		return err
	}
	for setting, list := range map[string][]listener{"listeners": t.listeners, "advertised.listeners": advertised} {
		var texts []string
		for _, l := range list {
			if !t.isControllerName(l.name) {
				texts = append(texts, l.String())
			}
		}
		t.take(setting)
		t.setDefault(setting, strings.Join(texts, ","))
	}
	if t.node.Settings["listeners"] == "" {
		return fmt.Errorf("%s has only listeners for controllers; add one for clients, since every kraftgo node is a broker", t.origin("listeners"))
	}
	isFor := func(setting, name string) bool {
		return strings.HasPrefix(strings.ReplaceAll(setting, "_", "."), "listener.name."+strings.ToLower(strings.ReplaceAll(name, "_", "."))+".")
	}
	for _, name := range config.SplitList(t.take("controller.listener.names")) {
		for setting := range t.node.Settings {
			// The name of a listener for clients may begin like that of a controller's.
			if isFor(setting, name) && !slices.ContainsFunc(t.listeners, func(l listener) bool { return !l.isController && len(l.name) > len(name) && isFor(setting, l.name) }) {
				t.ignore(setting)
			}
		}
	}
	return nil
}
