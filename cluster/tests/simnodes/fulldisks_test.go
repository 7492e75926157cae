//go:build synctests

package simnodes

import (
	"context"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"
)

const (
	smallDiskBytes = 64 << 20
	// smallDiskMargin is the part of the reserve of such a disk that is not allocated.
	smallDiskMargin = 1 << 20
)

func (d *dataSimulation) hasSmallDisks() bool {
	return d.seed%4 == 2 && os.Getenv("SIM_MENU") == "" || len(fromMenu([]string{"small disks"})) > 0
}

// startFullDisks makes some or all disks run full, again and again, beside the other faults.
func (d *dataSimulation) startFullDisks() (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	random := rand.New(rand.NewPCG(d.seed, 41))
	pause := func(least, most int) {
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(least+random.IntN(most-least)) * time.Second):
		}
	}
	var running sync.WaitGroup
	running.Go(func() {
		for d.hasSmallDisks() && ctx.Err() == nil {
			m := d.newest()
			pause(3, 12) // after the look at the metadata, so that the reserves are allocated
			if m == nil || ctx.Err() != nil {
				continue
			}
			undo := d.crowdDisks(random)
			pause(2, 12)
			undo()
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// crowdDisks leaves disks so little that the records soon fill them, or nothing at all.
func (d *dataSimulation) crowdDisks(random *rand.Rand) (undo func()) {
	var undos []func()
	count := []int{1, 1, 2, len(d.nodes)}[random.IntN(4)]
	for _, i := range random.Perm(len(d.nodes))[:count] {
		x := d.nodes[i]
		dirs := x.logDirs()
		for _, dir := range [][]string{dirs, dirs, dirs[:1], dirs[1:]}[random.IntN(4)] {
			leave := smallDiskMargin + random.Int64N(8<<10)
			if random.IntN(3) == 0 {
				leave = 0
			}
			d.note("%s has %d bytes left", dir, leave)
			undos = append(undos, x.disk.Crowd(dir, leave))
		}
	}
	return func() {
		for _, undo := range undos {
			undo()
		}
		d.note("the disks have free space")
	}
}

// The disk runs full after the node has opened it, and before the node has added its replicas.
func TestAWipedNodeReturnsAfterAStartOnAFullDisk(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		x := d.nodes[2]
		x.kill()
		x.disk.EmptyLogs()
		x.disk.SetCapacity(smallDiskBytes)
		reconnect := d.cutHosts(x, d.others(x), true, true)
		x.start(asMember)
		d.pause(20 * time.Second)
		var undos []func()
		for _, dir := range x.logDirs() {
			undos = append(undos, x.disk.Crowd(dir, 0))
		}
		reconnect()
		d.wait(time.Minute, "the start ends for lack of room", x.awaitsRoom.Load)
		for _, undo := range undos {
			undo()
		}
		d.restartIfAsked(x)
	})
}
