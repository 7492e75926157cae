package sockets

import (
	"maps"
	"strings"
	"testing"
)

func TestANodeThatJoinsFromAfarTakesAReachableAddress(t *testing.T) {
	const between = "internal.listener=10.0.0.2:9093 gossip.listener=10.0.0.2:9094"
	for _, c := range []struct {
		given, own string
		isSecure   bool
		want       string
	}{
		{own: "", isSecure: true},
		{own: "10.0.0.2", isSecure: true, want: between + " listeners=10.0.0.2:9092"},
		{own: "10.0.0.2", given: "listeners=:9092", want: between},
		{own: "10.0.0.2", given: "internal.listener=:1 gossip.advertised.listener=a:2"},
	} {
		if got, err := JoinAddresses(settingsOf(c.given), c.own, c.isSecure); err != nil || !maps.Equal(got, settingsOf(c.want)) {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
	if _, err := JoinAddresses(nil, "10.0.0.2", false); err == nil || !strings.Contains(err.Error(), "--client 10.0.0.2:9092") {
		t.Errorf("without a login for clients: %v, want an error that names the flag", err)
	}
	if got := AddressTowards("127.0.0.2:9094"); got != "" {
		t.Errorf("the address towards this machine is %q, want none", got)
	}
}

func settingsOf(text string) map[string]string {
	out := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		out[name] = value
	}
	return out
}
