package access

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// ResolveQuotas returns the quota that applies, the clients that share it, and the entities over
// which it takes precedence. Entities sort in the order of ListQuotas.
func TestQuotasAreResolvedInKafkasOrder(t *testing.T) {
	name := func(s string) *string { return &s }
	oneQuota := func(value float64, key string, e QuotaEntity) Quotas {
		return Quotas{Entity: e, Values: map[string]float64{key: value}}
	}
	const fetch, connections = "consumer_byte_rate", "connection_creation_rate"
	all := []Quotas{
		oneQuota(1, fetch, QuotaEntity{QuotaClientID: name("app")}),
		oneQuota(2, fetch, QuotaEntity{QuotaUser: nil}),
		oneQuota(3, fetch, QuotaEntity{QuotaUser: name("alice")}),
		oneQuota(4, fetch, QuotaEntity{QuotaUser: name("alice"), QuotaClientID: nil}),
		oneQuota(5, fetch, QuotaEntity{QuotaUser: name("bob")}),
		oneQuota(6, connections, QuotaEntity{QuotaAddress: nil}),
	}
	for _, c := range []struct {
		client QuotaClient
		want   string
	}{
		{QuotaClient{User: "alice", ClientID: "app"}, "consumer_byte_rate 4 of user alice with any client id, shared by user alice with client id app, before user alice; any user; client id app"},
		{QuotaClient{User: "bob", ClientID: "x", Address: "10.0.0.1"}, "consumer_byte_rate 5 of user bob, shared by user bob, before any user|connection_creation_rate 6 of any address, shared by address 10.0.0.1, before "},
		{QuotaClient{User: "carol", ClientID: "app"}, "consumer_byte_rate 2 of any user, shared by user carol, before client id app"},
	} {
		list, err := ResolveQuotas(all, c.client)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, q := range list {
			var over []string
			for _, e := range q.Over {
				over = append(over, e.String())
			}
			got = append(got, fmt.Sprintf("%s %v of %s, shared by %s, before %s", q.Key, q.Value, q.SetOn, q.SharedBy, strings.Join(over, "; ")))
		}
		if text := strings.Join(got, "|"); text != c.want {
			t.Errorf("%+v:\ngot  %s\nwant %s", c.client, text, c.want)
		}
	}
	slices.SortFunc(all, func(a, b Quotas) int { return strings.Compare(a.Entity.sortKey(), b.Entity.sortKey()) })
	var order []string
	for _, q := range all {
		order = append(order, q.Entity.String())
	}
	if got, want := strings.Join(order, "; "), "user alice; user alice with any client id; user bob; any user; client id app; any address"; got != want {
		t.Errorf("sorted as %s; want %s", got, want)
	}
}
