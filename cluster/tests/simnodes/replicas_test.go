//go:build synctests

package simnodes

import (
	"bytes"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// checkReplicas fails the run if two replicas of a partition have different bytes. Replicas of a
// compacted partition may differ, since each is cleaned at its own times.
func (d *dataSimulation) checkReplicas() {
	d.nodes[0].image().Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			d.awaitNoProblem(time.Minute, "the replicas come to rest", func() string {
				if d.compareAtRest(t, i) {
					return ""
				}
				return d.describeReplicas(t, i)
			})
		}
		return true
	})
}

// compareAtRest compares the replicas of a partition, and reports whether they stood still meanwhile.
// A transaction may time out at any moment, and retention may move the start while the bucket is read.
func (d *dataSimulation) compareAtRest(t *metadata.Topic, i int) bool {
	start := d.logStart(t, i) // replicas delete old records at different times
	end, ok := d.commonEnd(t, i)
	if !ok {
		return false
	}
	difference := d.findDifference(t, i, start)
	if endAfter, ok := d.commonEnd(t, i); !ok || endAfter != end || d.logStart(t, i) != start {
		return false
	}
	if difference != nil {
		d.addFailure("replicas are equal: %s-%d from offset %d on: %v%s", t.Name, i, start, difference, d.describeReplicas(t, i))
	}
	return true
}

// commonEnd returns the end of a partition, if all its replicas have the same.
func (d *dataSimulation) commonEnd(t *metadata.Topic, i int) (end wire.Offset, ok bool) {
	ends := map[wire.Offset]bool{}
	for _, x := range d.nodes {
		if r := x.replica(t, i); r != nil {
			end = r.Log().End()
			ends[end] = true
		}
	}
	return end, len(ends) <= 1
}

func (d *dataSimulation) findDifference(t *metadata.Topic, i int, from wire.Offset) error {
	var first *simNode
	var want []byte
	for _, x := range d.nodes {
		r := x.replica(t, i)
		if r == nil || r.Log().Options().Compaction != nil {
			continue
		}
		got, err := logBytes(r.Log(), from)
		switch {
		case err != nil:
			return fmt.Errorf("node %d: %w", x.number, err)
		case first == nil:
			first, want = x, got
		case !bytes.Equal(got, want):
			return fmt.Errorf("node %d has other bytes than node %d, from byte %d on: %d and %d bytes",
				x.number, first.number, commonPrefix(got, want), len(got), len(want))
		}
	}
	return nil
}

// commonPrefix returns how many bytes at the start of a and b are equal.
func commonPrefix(a, b []byte) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}
