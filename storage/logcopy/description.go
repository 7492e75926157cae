package logcopy

import (
	"fmt"
	"sort"

	"github.com/kraftgo/kraftgo/wire"
)

// Compaction says what compaction may have removed from a log. The package documentation defines
// the two offsets.
type Compaction struct {
	CleanedTo wire.Offset
	// CleanedEpoch is the leader epoch of the record before CleanedTo. If a log has not reached
	// CleanedTo yet, this epoch shows whether a source has the history for which CleanedTo holds.
	CleanedEpoch wire.LeaderEpoch
	RemovedBelow wire.Offset
}

// Description describes a source as it was when a part of it was read.
type Description struct {
	Start wire.Offset // of the source's log
	Next  wire.Offset // no batch of the part reaches past this offset
	Compaction
	// Epochs has the starts of the source's leader epochs in ascending order, from the epoch at the
	// beginning of the part on. It may be empty if the part is.
	Epochs []wire.EpochStart
	// Producers may be nil.
	Producers *LiveProducers
}

// EpochAt returns the leader epoch of the source's record at an offset, or NoLeaderEpoch if the
// description does not say.
func (d *Description) EpochAt(o wire.Offset) wire.LeaderEpoch {
	if o == d.CleanedTo-1 {
		return d.CleanedEpoch
	}
	i := sort.Search(len(d.Epochs), func(i int) bool { return d.Epochs[i].Start > o })
	if i == 0 {
		return wire.NoLeaderEpoch
	}
	return d.Epochs[i-1].Epoch
}

// End returns the position of a receiver that has appended the part, which must not be empty.
func (d *Description) End() Position {
	return Position{Offset: d.Next, LastEpoch: d.EpochAt(d.Next - 1)}
}

// CheckBatch returns an error if the part cannot have a batch with the offsets [base, next) and
// this leader epoch. The checksum of a batch covers neither its base offset nor its epoch.
func (d *Description) CheckBatch(base, next wire.Offset, epoch wire.LeaderEpoch) error {
	if next > d.Next || next <= base {
		return fmt.Errorf("a batch has the offsets %d to %d, in a part of the log that ends at %d", base, next-1, d.Next)
	}
	if want := d.EpochAt(max(base, d.Start)); epoch != want && epoch != wire.NoLeaderEpoch && want != wire.NoLeaderEpoch {
		return fmt.Errorf("the batch at offset %d has leader epoch %d, but its log has epoch %d for that offset", base, epoch, want)
	}
	return nil
}

// AppendTo appends the form in which brokers send a description. All numbers are varints.
func (d *Description) AppendTo(b []byte) []byte {
	for _, n := range [...]int64{int64(d.Start), int64(d.Next), int64(d.CleanedTo), int64(d.CleanedEpoch), int64(d.RemovedBelow), int64(len(d.Epochs))} {
		b = wire.AppendVarlong(b, n)
	}
	for _, e := range d.Epochs {
		b = wire.AppendVarlong(wire.AppendVarlong(b, int64(e.Epoch)), int64(e.Start))
	}
	return d.Producers.AppendTo(b)
}

// Decode reads what AppendTo has written. It reuses the memory of d.Epochs.
func (d *Description) Decode(b []byte) error {
	r := wire.NewReader(b)
	d.Start, d.Next = wire.Offset(r.Varlong()), wire.Offset(r.Varlong())
	d.Compaction = Compaction{wire.Offset(r.Varlong()), wire.LeaderEpoch(r.Varlong()), wire.Offset(r.Varlong())}
	d.Epochs = d.Epochs[:0]
	for n := r.Varlong(); n > 0 && r.Err() == nil; n-- {
		e := wire.EpochStart{Epoch: wire.LeaderEpoch(r.Varlong()), Start: wire.Offset(r.Varlong())}
		if last := len(d.Epochs) - 1; last >= 0 && (e.Epoch <= d.Epochs[last].Epoch || e.Start < d.Epochs[last].Start) {
			r.Fail("leader epoch %d at offset %d is out of order", e.Epoch, e.Start)
		}
		d.Epochs = append(d.Epochs, e)
	}
	d.Producers = ReadLiveProducers(&r)
	if r.Err() == nil && (r.Remaining() > 0 || min(d.Start, d.Next, d.CleanedTo, d.RemovedBelow) < 0) {
		r.Fail("a negative offset, or %d bytes left over", r.Remaining())
	}
	if err := r.Err(); err != nil {
		return fmt.Errorf("the description of a log: %w", err)
	}
	return nil
}
