package kubernetes

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// insidePrefix begins the settings of the listener that the hooks use.
const insidePrefix = "listener.name.inside."

// ErrNeedsACLs is the error of [CheckSettings] for settings that work only with ACLs, which a new cluster cannot have.
var ErrNeedsACLs = errors.New("super.users: with secure=false all clients and hooks are User:ANONYMOUS, who is locked out unless ACLs allow it already. " +
	"Do not enforce ACLs, or create a cluster with secure=true")

// CheckSettings returns an error if settings that suit a node would lock out the chart's probes or
// hooks. The values must be canonical. isSecure is the chart's value secure.
func CheckSettings(settings map[string]string, isSecure bool) error {
	if protocol := settings["admin.security.protocol"]; protocol != "" && (protocol == "SASL_SSL") != isSecure {
		return fmt.Errorf("admin.security.protocol=%s: the probes would fail, since they follow the value secure. Remove the setting", protocol)
	}
	if isSecure {
		return checkAdministrator(settings)
	}
	hasACLs := settings["cluster.acls"] == "enforced" || cmp.Or(settings["cluster.acls"], "off") == "off" && settings["authorizer.class.name"] != ""
	if hasACLs && settings["allow.everyone.if.no.acl.found"] != "true" && (settings["super.users"] == "" || omitsSuperUser(settings, "User:ANONYMOUS")) {
		return ErrNeedsACLs
	}
	return nil
}

func checkAdministrator(settings map[string]string) error {
	if omitsSuperUser(settings, "User:admin") {
		return errors.New("super.users lacks User:admin, as whom the hooks and the commands in pods log in. Add it, after a semicolon")
	}
	mechanisms := cmp.Or(settings[insidePrefix+"sasl.enabled.mechanisms"], settings["sasl.enabled.mechanisms"])
	if mechanisms != "" && !slices.Contains(config.SplitList(strings.ToUpper(mechanisms)), "SCRAM-SHA-512") {
		return errors.New("sasl.enabled.mechanisms lacks SCRAM-SHA-512, with which the hooks log in. Add it, at least in " + insidePrefix + "sasl.enabled.mechanisms")
	}
	for name, value := range settings {
		// The settings for TLS take the name of a listener in any case.
		if strings.EqualFold(name, insidePrefix+"ssl.client.auth") && strings.EqualFold(value, "required") {
			return fmt.Errorf("%s=required: the hooks have no certificate. Use requested, or demand one only at the listener outside", name)
		}
	}
	return nil
}

// omitsSuperUser reports whether the settings name super users, and principal is not one of them.
func omitsSuperUser(settings map[string]string, principal string) bool {
	list := settings["super.users"]
	return list != "" && !slices.ContainsFunc(strings.Split(list, ";"), func(user string) bool { return strings.TrimSpace(user) == principal })
}
