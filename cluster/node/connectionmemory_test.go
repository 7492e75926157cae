package node

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
)

func TestConnectionsFitTheMemory(t *testing.T) {
	for _, c := range []struct {
		protocol              string
		memoryMiB, percent    int64
		isSet                 bool
		wantLimit, wantWarned int
	}{
		{"PLAINTEXT", 256, 50, false, 10_000, 0},
		{"SASL_SSL", 256, 50, false, 2730, 2730},
		{"SASL_SSL", 256, 0, false, 10_000, 2730},
		{"SASL_SSL", 256, 50, true, 10_000, 0},
		{"SSL", 1024, 50, false, 10_000, 0},
		{"SSL", 0, 50, false, 10_000, 0},
	} {
		s := &settings.Broker{Clients: settings.Clients{MaxConnections: 10_000, IsMaxConnectionsSet: c.isSet}}
		s.Memory.Percent = c.percent
		got := fitConnections(s, []sockets.Endpoint{{Protocol: c.protocol}}, c.memoryMiB<<20)
		if got.Connections != c.wantLimit || got.InMemory != c.wantWarned {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestHTTPConnectionsFitTheMemory(t *testing.T) {
	for _, c := range []struct {
		memoryMiB, percent    int64
		isSet                 bool
		wantLimit, wantWarned int // 0: the default
	}{
		{256, 50, false, 1365, 1365},
		{256, 0, false, 0, 1365},
		{256, 50, true, 0, 0},
		{2048, 50, false, 0, 0},
		{0, 50, false, 0, 0},
	} {
		s := &settings.Broker{Clients: settings.Clients{IsMaxConnectionsSet: c.isSet}}
		s.Memory.Percent = c.percent
		if got := fitConnections(s, nil, c.memoryMiB<<20); got.HTTP != c.wantLimit || got.HTTPInMemory != c.wantWarned {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
