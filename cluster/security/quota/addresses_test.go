package quota

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
)

func addressImage(t *testing.T, quotas ...*metadata.QuotaRecord) *metadata.Image {
	t.Helper()
	s := metadata.NewState()
	records := []metadata.Record{&metadata.Cluster{ID: "c"}}
	for _, q := range quotas {
		records = append(records, q)
	}
	if _, err := s.Apply(1, 1, metadata.Command{Term: 1, Records: records}); err != nil {
		t.Fatal(err)
	}
	return s.Image()
}

// As with Kafka, an address may open as many connections at once as its limit allows in ten
// seconds. With a limit of 2 a second, that is 20 connections. The 21st connection then waits for
// half a second, the 22nd for one second, and so on. Connections that would have to wait for more
// than maxConnectionWait are refused, and do not count.
func TestConnectionsOfAnAddressGetTurns(t *testing.T) {
	m := addressImage(t, &metadata.QuotaRecord{Entity: metadata.QuotaEntity{IP: part("*")}, Key: ConnectionRate, Value: 2})
	a, now := NewConnectionLimits(), time.Unix(1, 0)
	for _, address := range []string{"10.0.0.1", "10.0.0.2"} { // each has a limit of its own
		for i := range 40 {
			want, wantOK := max(0, time.Duration(i-19)*time.Second/2), true
			if want > maxConnectionWait {
				want, wantOK = refusalDelay, false
			}
			if wait, ok := a.Admit(m, now, address); wait != want || ok != wantOK {
				t.Errorf("connection %d of %s: got a wait of %s and %v, want %s and %v", i, address, wait, ok, want, wantOK)
			}
		}
	}
	if wait, ok := a.Admit(m, now.Add(time.Second), "10.0.0.1"); wait > maxConnectionWait || !ok {
		t.Errorf("a second later: got a wait of %s and %v, want a turn", wait, ok)
	}
}

// A quota of an IPv6 address applies to every spelling of that address.
func TestAddressesAreFoundInAnySpelling(t *testing.T) {
	m := addressImage(t,
		&metadata.QuotaRecord{Entity: metadata.QuotaEntity{IP: part("*")}, Key: ConnectionRate, Value: 1},
		&metadata.QuotaRecord{Entity: metadata.QuotaEntity{IP: part("10.0.0.1")}, Key: ConnectionRate, Value: 2},
		&metadata.QuotaRecord{Entity: metadata.QuotaEntity{IP: part("FD00:0:0::1")}, Key: ConnectionRate, Value: 3})
	for address, want := range map[string]float64{"10.0.0.1": 2, "10.0.0.2": 1, "fd00::1": 3, "fd00::2": 1, "fe80::1%eth0": 1} {
		if limit, ok := ResolveAddressLimit(m, ConnectionRate, address); !ok || limit.Rate != want {
			t.Errorf("%s: got the limit %v (%v), want %v", address, limit.Rate, ok, want)
		}
	}
}
