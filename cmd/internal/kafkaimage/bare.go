package kafkaimage

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// A container is bare if it has no listeners, roles or node id. It runs a broker for tests only if it asks for
// nothing, since such a broker would forget its records and its logins.

// givenSettings returns the settings of the mounted file and of the variables, before these are collected.
func (t *translation) givenSettings() []string {
	names := slices.Collect(maps.Keys(t.node.Settings))
	for variable := range t.variables {
		names = append(names, settingName(variable))
	}
	return names
}

func (t *translation) isBare() bool {
	return !slices.ContainsFunc(t.givenSettings(), func(name string) bool {
		return slices.Contains([]string{"listeners", "advertised.listeners", "process.roles", "node.id", "broker.id"}, name)
	})
}

// asksForNothing reports whether a broker for tests honors all that a bare container was given.
func (t *translation) asksForNothing() bool {
	hasEffect := func(name string) bool {
		k := config.Lookup(config.Broker, name)
		return k != nil && k.Support != config.Ignored || securityWord.MatchString(name)
	}
	hasID := t.variables["CLUSTER_ID"]+t.variables["KAFKA_CLUSTER_ID"]+t.variables["KAFKA_KRAFT_CLUSTER_ID"] != ""
	hasDirectory := cmp.Or(t.Own["data.dir"], imageDataDir) != imageDataDir
	// A mount of all /tmp is scratch space, as a read-only container needs it.
	hasVolume := t.isOnVolume(confluentDataDir) || t.isOnVolume(bitnamiDataDir) || slices.Contains(t.Mounts, apacheDataDir)
	return !slices.ContainsFunc(t.givenSettings(), hasEffect) && !hasID && !hasDirectory && !hasVolume && t.findProtection() == ""
}

// protectionWord matches the names of variables and settings for logins or TLS.
var protectionWord = regexp.MustCompile(`(?i)ssl|tls|sasl|jaas|password|client.users`)

// findProtection returns a variable or setting that asks for logins or TLS, or "".
func (t *translation) findProtection() string {
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(t.variables)), slices.Sorted(maps.Keys(t.node.Settings))) {
		if protectionWord.MatchString(name) || strings.Contains(t.variables[name], "java.security.auth.login.config") {
			return t.origin(name)
		}
	}
	return ""
}

// finishBareNode gives a node the address of a broker for tests. protection is from findProtection.
func (t *translation) finishBareNode(protection string) error {
	isProtected := slices.ContainsFunc(t.listeners, func(l listener) bool { return !l.isController && l.protocol != "PLAINTEXT" })
	if len(t.format.Users) > 0 {
		protection = cmp.Or(protection, "--add-scram")
	}
	if protection != "" && !isProtected {
		return fmt.Errorf("%s is for logins or TLS, and the default listener has neither. Give a listener, such as KAFKA_ADVERTISED_LISTENERS=SASL_SSL://HOST:9092, or remove it", protection)
	}
	if t.Own["listeners"] == "" {
		t.setDefault("advertised.listeners", "PLAINTEXT://127.0.0.1:9092")
	}
	return nil
}
