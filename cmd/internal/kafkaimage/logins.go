package kafkaimage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file has the users of the listeners with SASL: from a JAAS file, or from Bitnami's variables.

// Bitnami's image has this login for clients and brokers, unless variables give another.
const bitnamiUser, bitnamiPassword = "user", "bitnami"

const bitnamiJAASFile = "/opt/bitnami/kafka/config/kafka_jaas.conf"

// loginModules are the Java classes of the mechanisms, without their packages.
var loginModules = map[string]string{
	sasl.Plain: "PlainLoginModule", sasl.ScramSHA256: "ScramLoginModule", sasl.ScramSHA512: "ScramLoginModule",
	sasl.OAuthBearer: "OAuthBearerLoginModule", sasl.GSSAPI: "Krb5LoginModule",
}

// securityProperties are the beginnings of Java's system properties that restrict logins or TLS.
var securityProperties = []string{"java.security.", "javax.net.ssl.", "javax.security.", "jdk.tls.", "jdk.certpath.", "org.apache.kafka.sasl.", "org.apache.kafka.allowed.", "org.apache.kafka.disallowed."}

// findJAASFile returns the file that Java's options name; "": none. It returns an error for any
// other option about security.
func (t *translation) findJAASFile() (variable, name string, err error) {
	for _, v := range []string{"JAVA_TOOL_OPTIONS", "EXTRA_ARGS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_OPTS"} {
		for _, word := range strings.Fields(t.variables[v]) {
			property, value, _ := strings.Cut(strings.TrimPrefix(strings.Trim(word, `"'`), "-D"), "=")
			switch {
			case property == "java.security.auth.login.config":
				variable, name = v, strings.TrimPrefix(strings.Trim(value, `="'`), "file:")
			case property == "java.security.egd" || property == "java.security.debug":
			case slices.ContainsFunc(securityProperties, func(prefix string) bool { return strings.HasPrefix(property, prefix) }):
				return "", "", fmt.Errorf("%s has -D%s, an option of Java for security that kraftgo cannot honor; remove it, and see 'kraftgo manual security' for the settings", v, property)
			}
		}
	}
	return variable, name, nil
}

// translateLogins gives each mechanism of each listener its sasl.jaas.config.
func (t *translation) translateLogins() error {
	variable, name, err := t.findJAASFile()
	if err != nil || !slices.ContainsFunc(t.listeners, listener.hasLogins) {
		return err
	}
	var content []byte
	if t.isBitnami {
		t.setDefault("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
	}
	if name == bitnamiJAASFile && t.variables["KAFKA_CLIENT_PASSWORDS"] != "" {
		name = "" // unless it is mounted, that image writes the file from its variables
	}
	if name != "" {
		t.takeVariable(variable)
		content, err = t.readNamedFile(variable, name)
	} else if t.isBitnami {
		name, content, err = t.findBitnamiFile("kafka_jaas.conf")
	}
	if err == nil && name != "" {
		err = t.useJAASFile(name, string(content))
	}
	if err == nil && t.isBitnami {
		err = t.translateBitnamiUsers(name != "")
	}
	return err
}

// mechanismsOf returns the mechanisms that a listener has.
func (t *translation) mechanismsOf(l listener) []string {
	if !l.hasLogins() {
		return nil
	}
	return config.SplitList(cmp.Or(t.valueFor(l, "sasl.enabled.mechanisms"), sasl.GSSAPI))
}

// hasLogin reports whether a mechanism of a listener has its own sasl.jaas.config.
func (t *translation) hasLogin(l listener, mechanism string) bool {
	return t.listenerSetting(l, mechanism+".sasl.jaas.config") != ""
}

// setLogin sets sasl.jaas.config for a mechanism of a listener, unless it has one.
func (t *translation) setLogin(l listener, mechanism string, login sasl.Login) {
	if !t.hasLogin(l, mechanism) {
		setting := strings.ToLower("listener.name." + l.name + "." + mechanism + ".sasl.jaas.config")
		t.node.Settings[setting], t.origins[setting] = login.Format(), derivedOrigin
	}
}

// useJAASFile takes the logins from the section of each listener, or else from KafkaServer.
func (t *translation) useJAASFile(name, text string) error {
	sections, err := sasl.ParseJAASFile(text)
	if err != nil {
		return fmt.Errorf("JAAS file %s: %w", name, err)
	}
	for _, l := range t.listeners {
		section := strings.ToLower(l.name) + ".KafkaServer"
		if sections[section] == nil {
			section = "KafkaServer"
		}
		for _, mechanism := range t.mechanismsOf(l) {
			if t.hasLogin(l, mechanism) {
				continue
			}
			logins := sections[section]
			if logins == nil && !l.isController {
				return fmt.Errorf("JAAS file %s has no section KafkaServer, which listener %s needs; add it", name, l.name)
			}
			var fitting []sasl.Login
			for _, login := range logins {
				class := login.Module[strings.LastIndexByte(login.Module, '.')+1:]
				if class == loginModules[mechanism] {
					fitting = append(fitting, login)
				} else if !isKnownModule(class) {
					return fmt.Errorf("JAAS file %s: section %s has a login module that is not Kafka's, and kraftgo runs no Java classes; see 'kraftgo manual security' for the logins that it has", name, section)
				}
			}
			if len(fitting) > 1 {
				return fmt.Errorf("JAAS file %s: section %s has %s more than once; join them into one", name, section, loginModules[mechanism])
			}
			if len(fitting) == 1 {
				t.setLogin(l, mechanism, fitting[0])
			}
		}
	}
	return nil
}

func isKnownModule(class string) bool {
	for _, known := range loginModules {
		if class == known {
			return true
		}
	}
	return false
}

// translateBitnamiUsers makes the users that Bitnami's variables name. Those for PLAIN are in the
// settings, and those for SCRAM are stored when the cluster is founded.
func (t *translation) translateBitnamiUsers(hasJAASFile bool) error {
	// A login that everybody knows is made only where that image would make it for certain.
	hasDefaults := t.origins["listeners"] == "KAFKA_CFG_LISTENERS" && !hasJAASFile
	split := func(variable, standard string) []string {
		if !hasDefaults {
			standard = ""
		}
		return strings.Fields(strings.NewReplacer(",", " ", ";", " ").Replace(cmp.Or(t.takeVariable(variable), standard)))
	}
	names, passwords := split("KAFKA_CLIENT_USERS", bitnamiUser), split("KAFKA_CLIENT_PASSWORDS", bitnamiPassword)
	if len(names) != len(passwords) {
		return errors.New("KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS differ in length; give one password for each user, with commas between them")
	}
	if slices.Contains(passwords, bitnamiPassword) {
		t.node.Warnings = append(t.node.Warnings, "a client has the default password of Bitnami's image, which everybody knows; set KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS")
	}
	// Nodes do not log in to each other, so these users exist only if their passwords are given.
	broker := User{Name: cmp.Or(t.takeVariable("KAFKA_INTER_BROKER_USER"), bitnamiUser), Password: t.takeVariable("KAFKA_INTER_BROKER_PASSWORD")}
	controller := User{Name: cmp.Or(t.takeVariable("KAFKA_CONTROLLER_USER"), "controller_user"), Password: t.takeVariable("KAFKA_CONTROLLER_PASSWORD")}
	for _, l := range t.listeners {
		for _, mechanism := range t.mechanismsOf(l) {
			if mechanism != sasl.Plain && !strings.HasPrefix(mechanism, "SCRAM-") {
				continue
			}
			login := sasl.Login{Module: loginModules[mechanism], Options: map[string]string{}}
			add := func(name, password string) {
				if mechanism == sasl.Plain {
					login.Options["user_"+name] = password
				} else if !l.isController && !slices.ContainsFunc(t.node.Users, func(u User) bool { return u.Name == name && u.Mechanism == mechanism }) {
					t.node.Users = append(t.node.Users, User{name, password, mechanism})
				}
			}
			for i, name := range names {
				add(name, passwords[i])
			}
			own := broker
			if l.isController {
				own = controller
			}
			if (l.isController || l.isInterBroker) && own.Password != "" {
				login.Options["username"], login.Options["password"] = own.Name, own.Password
				if mechanism == sasl.Plain || mechanism == t.node.Settings["sasl.mechanism.inter.broker.protocol"] {
					add(own.Name, own.Password)
				}
			}
			t.setLogin(l, mechanism, login)
		}
	}
	return nil
}
