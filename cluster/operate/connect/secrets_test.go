package connect

import (
	"strings"
	"testing"
)

func TestATraceShowsNoKey(t *testing.T) {
	const secret = "MIIEvQIBADANBgkqhkiG9w0"
	check := func(trace, name, value string) {
		t.Helper()
		got := cleanTrace(trace+" in JsonConverter", map[string]string{name: value, "key.converter": "JsonConverter"})
		if strings.Contains(got, secret) || !strings.HasSuffix(got, " in JsonConverter") {
			t.Errorf("with %s=%q, the trace is %q; want it without the secret, and with the converter", name, value, got)
		}
	}
	for _, name := range []string{"snowflake.private.key", "azblob.account.key", "fs.s3a.access.key", "eventhubs.connection.string"} {
		check("Invalid value "+secret, name, secret)
		check(name+" = "+secret, name, "${file:/keys:key}") // only the worker knows this value
	}
	for _, name := range []string{"keyfile", "salesforce.consumer.key", "camel.sink.sharedKey", "db.pass"} {
		check("Invalid value "+secret, name, secret)
	}
	check("Bad line "+secret, "snowflake.private.key", "first\n"+secret+"\nlast")
	check("Bad line "+secret, "keyfile", `{"version":1,"private_key":"first\n`+secret+`\n"}`)
}
