package storage

import (
	"errors"
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// After an unclean election, a replica may repair a segment before it has truncated its log. The
// leader epochs of the other history must not get into it, or it would never be truncated.
func TestRepairTakesNoRecordsOfAnotherHistory(t *testing.T) {
	p, old, leader, _ := scriptedPartition(t)
	for i := range 12 {
		p.put(old, 0, false, fmt.Sprint("key", i), 1)
		p.put(leader, wire.LeaderEpoch(min(i/2, 1)), false, fmt.Sprint("key", i), 1)
		if i%4 == 3 {
			p.must(old.Roll())
		}
	}
	err := p.repairAt(old, leader, 4)
	if c := logcopy.Compare(Receiver{old.Log}.Position(), leader.EpochEndOffset); !errors.Is(err, ErrUnfit) || !c.Diverges {
		t.Errorf("Repair returned %v, and the comparison is %+v; want ErrUnfit, and logs that still diverge", err, c)
	}
}

// kraftgo 0.2 started an epoch of a copy at its first batch. Another replica may have earlier ones.
func TestRepairCorrectsALateStartOfAnEpoch(t *testing.T) {
	p, a, b, _ := scriptedPartition(t)
	for _, r := range []*testReplica{a, b} {
		for i, key := range []string{"x", "y", "y", "y"} {
			p.put(r, wire.LeaderEpoch(i/2), false, key, 1)
		}
	}
	p.cleanAll(a)
	p.must(a.epochs.decode([]byte("0\n2\n0 0\n1 3\n")))
	p.must(p.repairAt(a, b, 0))
	if _, end := a.EpochEndOffset(0); end != 2 {
		t.Errorf("epoch 0 ends at offset %d, want 2", end)
	}
}

// The log has removed an aborted record with its entry in the index. A replica that lags does not
// know of the abort yet, and would send the record.
func TestRepairTakesNoRecordsOfATransactionThatTheSourceHasNotEnded(t *testing.T) {
	p, a, lagging, _ := scriptedPartition(t)
	for _, r := range []*testReplica{a, lagging} {
		p.put(r, 0, true, "aborted", 1)
		p.put(r, 0, false, "first", 700)
		p.must(r.Roll())
	}
	p.mark(a, "abort")
	p.put(a, 0, true, "committed", 700)
	p.mark(a, "commit")
	p.cleanAll(a)
	p.put(a, 0, false, "last", 1)
	p.cleanAll(a)
	err := p.repairAt(a, lagging, 0)
	if _, isVisible := readCommittedValues(t, a.Log, 1000)["aborted"]; err == nil || isVisible {
		t.Errorf("Repair returned %v, and the aborted record is visible: %v; want an error, and false", err, isVisible)
	}
}
