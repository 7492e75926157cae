package laststart

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
)

// startOf returns the start with words such as NAME:PROTOCOL and SETTING=VALUE. Without a listener, it has the default one.
func startOf(text string) (*Settings, []sockets.Endpoint) {
	given := map[string]string{}
	var endpoints []sockets.Endpoint
	for word := range strings.FieldsSeq(text) {
		if name, value, ok := strings.Cut(word, "="); ok {
			given[name] = value
			continue
		}
		name, protocol, _ := strings.Cut(word, ":")
		endpoints = append(endpoints, sockets.Endpoint{Name: name, Protocol: protocol})
		given["listeners"] += name + "://:0,"
	}
	if endpoints == nil {
		endpoints = []sockets.Endpoint{{Name: "PLAINTEXT", Protocol: "PLAINTEXT"}}
	}
	return New(nil, given, ""), endpoints
}

func TestARestoreDemandsWhatTheListenersDid(t *testing.T) {
	const mutual = "A:SSL listener.name.a.ssl.client.auth=required"
	const audience = "A:SASL_SSL listener.name.a.oauthbearer.sasl.oauthbearer.expected.audience=us"
	const accepted, needsCertificates = "<nil>", "--set listener.name.b.ssl.client.auth=required"
	for name, c := range map[string]struct{ original, restored, want string }{
		"both are open":                  {"", "", accepted},
		"the same":                       {mutual, mutual, accepted},
		"another name":                   {mutual, "B:SSL", needsCertificates},
		"the old name's setting":         {mutual, "B:SSL listener.name.a.ssl.client.auth=required", needsCertificates},
		"a further listener":             {mutual, mutual + " B:SSL", needsCertificates},
		"the setting for all":            {mutual, "B:SSL ssl.client.auth=required", accepted},
		"which SASL_SSL ignores":         {"A:SSL ssl.client.auth=required", "B:SASL_SSL ssl.client.auth=required", needsCertificates},
		"no certificates on purpose":     {mutual, "B:SSL listener.name.B.ssl.client.auth=none", accepted},
		"plain text on purpose":          {mutual, "PLAINTEXT:PLAINTEXT", accepted},
		"an open listener beside it":     {mutual + " LOCAL:PLAINTEXT", "B:SSL", needsCertificates},
		"each had another demand":        {mutual + " C:SASL_PLAINTEXT", "", "Name the protocol"},
		"TLS in the place of a login":    {"A:SASL_SSL", "B:SSL", needsCertificates},
		"the audience of tokens":         {audience, "B:SASL_SSL", "listener.name.b.oauthbearer.sasl.oauthbearer.expected.audience=us"},
		"the audience for all listeners": {audience, "B:SASL_SSL sasl.oauthbearer.expected.audience=us", accepted},
		"retention":                      {"log.retention.hours=9000", "", "--set log.retention.hours=9000"},
	} {
		o, endpoints := startOf(c.original)
		delete(o.given, "listeners")
		original := datadir.LastStart{Settings: o.given}
		for _, l := range o.listeners(endpoints) {
			original.Listeners = append(original.Listeners, l.LastListener)
		}
		restored, endpoints := startOf(c.restored)
		err := restored.CheckRestore(original, endpoints, false)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got the error %v, want %q", name, err, c.want)
		}
	}
}
