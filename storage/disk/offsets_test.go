package disk

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheDurableOffsetSoonSurvivesAPowerCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := newFS(t)
		o := options(fs)
		o.Schedule = nil
		d, _ := mustOpen(t, o)
		defer d.Close()
		if err := d.Add(firstReplica); err != nil {
			t.Fatal(err)
		}
		for seed := range uint64(10) {
			l := appendTo(t, d, firstReplica, 3)
			if err := l.Sync(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(noteSyncPause + time.Millisecond)
			stored, err := openOffsets(fs.Crash(rand.New(rand.NewPCG(seed, 0))), o.Dir)
			if err != nil {
				t.Fatal(err)
			}
			if slot, err := stored.read(0, firstReplica.Key()); err != nil || slot.Durable != l.End() {
				t.Errorf("the slot is %+v (%v), want the durable offset %d", slot, err, l.End())
			}
		}
	})
}
