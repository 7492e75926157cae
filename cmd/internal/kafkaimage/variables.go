package kafkaimage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file finds the settings in variables and in a mounted file.

// serviceVariable matches NAME=VALUE of the variables that Kubernetes makes for a Service whose name
// begins with kafka, and that Docker makes for such a link.
var serviceVariable = regexp.MustCompile(`^KAFKA_([A-Z0-9_]+_)?(` +
	`SERVICE_HOST=[0-9a-fA-F.:]+|SERVICE_PORT(_[A-Z0-9_]+)?=[0-9]+|` +
	`PORT(_[0-9]+_(TCP|UDP|SCTP))?=(tcp|udp|sctp)://.*|PORT_[0-9]+_(TCP|UDP|SCTP)_(PROTO|PORT|ADDR)=.*|` +
	`NAME=/.*|ENV_[A-Za-z0-9_]+=(?s:.*))$`)

// bitnamiVariable matches the names of variables that show a file to be one for Bitnami's image.
// Other variables with KAFKA_CFG_ are often left over in files for the other images.
var bitnamiVariable = regexp.MustCompile(`^KAFKA_(CFG_(LISTENERS|PROCESS_ROLES|NODE_ID|CONTROLLER_LISTENER_NAMES)|KRAFT_CLUSTER_ID|(CLIENT_(USERS|PASSWORDS)|(INTER_BROKER|CONTROLLER)_(USER|PASSWORD)|CERTIFICATE_PASSWORD)(_FILE)?|TLS_.*)$`)

// scriptVariable matches the names of variables that the images' scripts read, and that are no
// settings. Those that no step of the translation takes have no effect.
var scriptVariable = regexp.MustCompile(`^(CLUSTER_ID|JAVA_TOOL_OPTIONS|EXTRA_ARGS|KAFKA_(.*_)?OPTS|KAFKA_(` +
	`(KRAFT_)?CLUSTER_ID|INITIAL_CONTROLLERS|MOUNTED_CONF_DIR|(TOOLS_)?LOG4J_.*|JMX_.*|ZOOKEEPER_(PROTOCOL|USER|PASSWORD|TLS_.*)|` +
	`SSL_(KEYSTORE|TRUSTSTORE)_FILENAME|SSL_(KEY|KEYSTORE|TRUSTSTORE)_CREDENTIALS|` +
	`CLIENT_(USERS|PASSWORDS|LISTENER_NAME|SASL_MECHANISM)|(INTER_BROKER|CONTROLLER)_(USER|PASSWORD)|CERTIFICATE_PASSWORD|` +
	`TLS_(TYPE|TRUSTSTORE_FILE|(.*_)?CLIENT_AUTH)))$`)

// securityWord matches the names of settings that may protect a cluster.
var securityWord = regexp.MustCompile(`ssl|tls|sasl|jaas|auth|(^|\.)acls?(\.|$)|password|secret|secur|super|principal|keystore|truststore|kerberos|credential|(^|\.)users?(\.|$)`)

// valueFileVariables are those of Bitnami's variables whose value may be in the file NAME_FILE.
var valueFileVariables = strings.Fields(`KAFKA_CLUSTER_ID KAFKA_KRAFT_CLUSTER_ID KAFKA_INITIAL_CONTROLLERS KAFKA_CFG_SASL_ENABLED_MECHANISMS KAFKA_OPTS
	KAFKA_CLIENT_USERS KAFKA_CLIENT_PASSWORDS KAFKA_INTER_BROKER_USER KAFKA_INTER_BROKER_PASSWORD KAFKA_CONTROLLER_USER KAFKA_CONTROLLER_PASSWORD
	KAFKA_CERTIFICATE_PASSWORD KAFKA_TLS_TYPE KAFKA_TLS_CLIENT_AUTH`)

const (
	apacheSettingsFile = "/mnt/shared/config/server.properties"
	apacheDefaultsFile = "/etc/kafka/docker/server.properties"
)

// readVariables finds the variables that are meant for Kafka's images.
func (t *translation) readVariables() {
	t.variables = map[string]string{}
	for _, v := range t.Variables {
		name, value, _ := strings.Cut(v, "=")
		if value != "" && (strings.HasPrefix(name, "KAFKA_") || scriptVariable.MatchString(name)) && !serviceVariable.MatchString(v) {
			t.variables[name] = value
			t.isBitnami = t.isBitnami || bitnamiVariable.MatchString(name)
		}
	}
}

// settingName returns the setting for which a variable stands, or "" if it is not one for a setting.
func settingName(variable string) string {
	rest, isBitnami := strings.CutPrefix(variable, "KAFKA_CFG_")
	if !isBitnami {
		if scriptVariable.MatchString(variable) {
			return ""
		}
		rest = strings.TrimPrefix(variable, "KAFKA_")
	}
	return strings.NewReplacer("___", "-", "__", "_", "_", ".").Replace(strings.ToLower(rest))
}

// findBitnamiFile returns the path and the content of a file in one of the folders in which
// Bitnami's image looks for its configuration. The path is "" if none has it.
func (t *translation) findBitnamiFile(name string) (path string, content []byte, err error) {
	for _, dir := range []string{cmp.Or(t.variables["KAFKA_MOUNTED_CONF_DIR"], "/bitnami/kafka/config"), "/opt/bitnami/kafka/config"} {
		if content, exists, err := t.ReadFile(dir + "/" + name); exists || err != nil {
			return dir + "/" + name, content, err
		}
	}
	return "", nil, nil
}

// readSettingsFile reads a mounted server.properties, if there is one.
func (t *translation) readSettingsFile() error {
	name := cmp.Or(t.SettingsFile, apacheSettingsFile)
	content, exists, err := t.ReadFile(name)
	if err == nil && !exists && t.Script != nil {
		name = apacheDefaultsFile
		content, exists, err = t.ReadFile(name)
	}
	if err == nil && !exists {
		name, content, err = t.findBitnamiFile("server.properties")
		t.isBitnami = t.isBitnami || name != ""
	}
	t.warnOfOtherFiles(name)
	if err != nil || name == "" {
		return err
	}
	settings, err := config.ReadProperties(bytes.NewReader(content), name)
	for setting, value := range settings {
		if value != "" {
			t.node.Settings[setting], t.origins[setting] = value, setting+" in "+name
		}
	}
	return err
}

// warnOfOtherFiles warns of settings at the places where Kafka's images have their samples.
func (t *translation) warnOfOtherFiles(used string) {
	for _, name := range []string{apacheDefaultsFile, "/etc/kafka/server.properties", "/opt/kafka/config/server.properties"} {
		if _, exists, _ := t.ReadFile(name); exists && name != used && (t.Script == nil || name != t.Script.File) {
			t.node.Warnings = append(t.node.Warnings, name+" is not read; put its settings into "+apacheSettingsFile)
		}
	}
}

// readScriptSettings reads the settings of a start script, and drops the variables for the same ones.
func (t *translation) readScriptSettings() error {
	if t.Script == nil {
		return nil
	}
	add := func(settings map[string]string, origin string) {
		for setting, value := range settings {
			maps.DeleteFunc(t.variables, func(variable, _ string) bool { return setting != "" && settingName(variable) == setting })
			t.take(setting)
			t.setDefault(setting, value)
			t.origins[setting] = setting + " in " + origin
		}
	}
	if name := t.Script.File; name != "" {
		content, exists, err := t.ReadFile(name)
		if err != nil {
			return err
		}
		if !exists {
			return fmt.Errorf("there is no file %s, since the image lacks Kafka's samples; mount yours, or give /dev/null to use the variables alone", name)
		}
		settings, err := config.ReadProperties(bytes.NewReader(content), name)
		if err != nil {
			return err
		}
		add(settings, name)
	}
	add(t.Script.Overrides, "--override")
	return nil
}

// readNamedFile returns the content of a file that a variable names.
func (t *translation) readNamedFile(variable, name string) ([]byte, error) {
	content, exists, err := t.ReadFile(name)
	if err == nil && !exists {
		err = fmt.Errorf("there is no file %s; mount it, or correct the variable", name)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", variable, err)
	}
	return content, nil
}

// readValueFiles replaces each variable NAME_FILE by NAME, with the content of that file.
func (t *translation) readValueFiles() error {
	for _, name := range valueFileVariables {
		if file := t.takeVariable(name + "_FILE"); file != "" {
			content, err := t.readNamedFile(name+"_FILE", file)
			if err != nil {
				return err
			}
			if t.variables[name] = strings.TrimRight(string(content), "\n"); t.variables[name] == "" {
				return fmt.Errorf("%s_FILE: %s is empty; write the value into it", name, file)
			}
		}
	}
	return nil
}

// collectSettings adds the settings in variables to those of a mounted file.
func (t *translation) collectSettings() error {
	variableOf := map[string]string{}
	for _, variable := range slices.Sorted(maps.Keys(t.variables)) {
		setting := settingName(variable)
		if setting == "" {
			continue
		}
		if strings.HasSuffix(variable, "_COMMAND") {
			return fmt.Errorf("%s needs a shell, and kraftgo runs none for its settings; give the value itself, in %s", variable, strings.TrimSuffix(variable, "_COMMAND"))
		}
		value := propertyValue(t.takeVariable(variable))
		if other := variableOf[setting]; other != "" && t.node.Settings[setting] != value {
			return fmt.Errorf("%s and %s are the same setting with two values; remove one", other, variable)
		}
		t.node.Settings[setting], t.origins[setting], variableOf[setting] = value, variable, variable
	}
	// Kafka does not know kraftgo's own settings, so a variable such as KAFKA_DATA_DIR is not meant as one.
	for setting := range t.node.Settings {
		if k := config.Lookup(config.Broker, setting); k != nil && k.IsOwn() && variableOf[setting] != "" {
			if securityWord.MatchString(setting) {
				return fmt.Errorf("%s is no variable of Kafka's images; kraftgo's own settings have variables that begin with KRAFTGO_", variableOf[setting])
			}
			t.ignore(setting)
		}
	}
	for setting, value := range t.Own {
		if setting != "data.dir" || value != imageDataDir || t.Script != nil { // the image with a shell has no such default
			t.node.Settings[setting] = value
			delete(t.origins, setting)
		}
	}
	return nil
}

// propertyValue returns what Kafka reads after an image has written a variable's value into
// server.properties. There a backslash is an escape, and continues a line.
func propertyValue(value string) string {
	if parsed, err := config.ParseProperties([]byte("value=" + value)); err == nil && len(parsed) == 1 {
		return parsed["value"]
	}
	return value
}

// ignore removes a setting, and notes that it has no effect.
func (t *translation) ignore(setting string) {
	if t.take(setting) != "" && t.origins[setting] != derivedOrigin {
		t.node.Ignored = append(t.node.Ignored, t.origin(setting))
	}
}

// ignoreClientSettings removes the settings of clients that agree with a listener. Any other one may be
// a mistaken attempt to protect the cluster, and stays to be refused.
func (t *translation) ignoreClientSettings() {
	for _, l := range t.listeners {
		if l.isController {
			continue
		}
		if strings.EqualFold(t.node.Settings["security.protocol"], l.protocol) {
			t.ignore("security.protocol")
		}
		if slices.Contains(t.mechanismsOf(l), t.node.Settings["sasl.mechanism"]) {
			t.ignore("sasl.mechanism")
		}
	}
	listed := config.SplitList(t.node.Settings["client.sasl.mechanisms"])
	var offered []string
	for _, l := range t.listeners {
		offered = append(offered, t.mechanismsOf(l)...)
	}
	if len(offered) > 0 && !slices.ContainsFunc(offered, func(mechanism string) bool { return !slices.Contains(listed, mechanism) }) {
		t.ignore("client.sasl.mechanisms")
	}
}

// checkRemainder removes the settings without effect, and returns an error for each one that cannot
// be honored.
func (t *translation) checkRemainder() error {
	t.ignore("security.inter.broker.protocol") // nodes always encrypt, and prove that they know the secret
	t.ignoreClientSettings()
	var errs []error
	for _, setting := range slices.Sorted(maps.Keys(t.node.Settings)) {
		k, value := config.Lookup(config.Broker, setting), t.node.Settings[setting]
		switch {
		case setting == "config.providers" || strings.HasPrefix(setting, "config.providers."): // the program resolves them
		case k == nil && securityWord.MatchString(setting) && !strings.HasPrefix(setting, "zookeeper."):
			errs = append(errs, fmt.Errorf("%s may be meant to protect the cluster, and kraftgo does not know it; correct its name ('kraftgo config reference' lists all settings), or remove it", t.origin(setting)))
		case k == nil || k.Support == config.Ignored:
			t.ignore(setting)
		case !strings.Contains(value, "${"):
			if err := k.CheckFileValue(value); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", t.origin(setting), err))
			}
		}
	}
	return errors.Join(errs...)
}
