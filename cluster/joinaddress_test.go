package cluster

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
		if got, err := joinAddresses(pairsOf(c.given), c.own, c.isSecure); err != nil || !maps.Equal(got, pairsOf(c.want)) {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
	if _, err := joinAddresses(nil, "10.0.0.2", false); err == nil || !strings.Contains(err.Error(), "--client 10.0.0.2:9092") {
		t.Errorf("without a login for clients: %v, want an error that names the flag", err)
	}
	if got := addressTowards("127.0.0.2:9094"); got != "" {
		t.Errorf("the address towards this machine is %q, want none", got)
	}
}
