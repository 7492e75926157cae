package replication

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func TestWhenALeaderWaitsForRoom(t *testing.T) {
	type ids = []wire.BrokerID
	for name, c := range map[string]struct {
		Assignment
		want bool
	}{
		"two remain":                 {Assignment{InSync: ids{1, 2, 3}, Full: ids{3}}, false},
		"three are needed":           {Assignment{InSync: ids{1, 2, 3}, Full: ids{3}, MinInSync: 3}, true},
		"one would remain":           {Assignment{InSync: ids{1, 2}, Full: ids{2}, MinInSync: 1}, false},
		"the full one has dropped":   {Assignment{InSync: ids{1}, Full: ids{2}, MinInSync: 1}, false},
		"both are full":              {Assignment{InSync: ids{1, 2}, Full: ids{1, 2}, MinInSync: 1}, true},
		"a move to a full disk":      {Assignment{InSync: ids{1}, Full: ids{2}, Adding: ids{2}}, false},
		"another disk of the leader": {Assignment{InSync: ids{1}, Full: ids{1}}, false},
	} {
		if got := c.WaitsForRoom(1); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
