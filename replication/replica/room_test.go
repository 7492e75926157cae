package replica

import (
	"testing"

	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/wire"
)

func TestAFullFollowerAsksForFewRecordsThatItWouldDrop(t *testing.T) {
	const usual = 1 << 20
	_, d := newDisk(t)
	defer d.Close()
	r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
	if err := d.Add(r); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		free                 int64
		isNeeded, isInternal bool
		want                 int32
	}{
		"with room":           {free: 1 << 29, want: usual},
		"full":                {free: 1 << 25, want: probeBytes},
		"needed for a marker": {free: 1 << 25, isNeeded: true, want: usual},
		"an internal topic":   {free: 1 << 25, isInternal: true, want: usual},
	} {
		p := NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), NewSingleBrokerEnv(1), d.Log(r.Key()), Settings{IsInternal: c.isInternal}, 0)
		p.room.guard = room.NewGuard(t.TempDir(), room.MaxReserve, func(string) (room.Space, error) { return room.Space{Capacity: 1 << 30, Free: c.free}, nil })
		if err := p.room.guard.Tend(); err != nil {
			t.Fatal(err)
		}
		p.room.isNeeded.Store(c.isNeeded)
		if got := p.bytesWorthFetching(usual); got != c.want {
			t.Errorf("%s: it asks for %d bytes, want %d", name, got, c.want)
		}
	}
}
