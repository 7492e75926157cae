package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// maxPackedPieces is how much of one log a point packs, in sizes of a piece. With more, the log is behind until
// pieces have caught up.
const maxPackedPieces = 8

// maxSpacedPacks is how many packs of a point are followed by a pause.
const maxSpacedPacks = 12

var errBehind = errors.New("the upload of earlier records is not complete yet")

// round is a broker's part in one try to take a point.
type round struct {
	id         uint64
	number     int64
	bucket     *bucket.Bucket
	partitions *replica.Manager
	copies     []*logCopy
	expiry     *time.Timer   // ends the pins
	packBy     time.Time     // after it, no further log is begun
	spacing    time.Duration // between the first packs
	untaken    []backupstatus.GivenUp

	mu       sync.Mutex // is held during a step
	done     step       // the last step after the preparation
	endHold  func()
	unsteady []wire.TopicIDPartition
}

// logCopy is what a round does for one partition.
type logCopy struct {
	partition  *replica.Partition
	leadership replica.Leadership
	isKeptOut  bool
	isTiered   bool
	givesUp    bool // the log is tiered, and lacks records of its pieces
	// kept is the row if nothing is packed. target is the row that the packed batches continue; it has no
	// chain if the log is too far ahead.
	kept, target bucket.Row
	backlog      int64
	pin          *storage.Pin
	start, end   wire.Offset // of the log, at the hold
	tail         *tail       // of a deleted partition; it has the pin
}

// plan chooses the chain that a point continues for a partition, and pins the log from there on. t is nil unless the
// partition is deleted.
func (l *leader) plan(log *ledLog, p *replica.Partition, leadership replica.Leadership, t *tail) *logCopy {
	c := &logCopy{partition: p, leadership: leadership, isKeptOut: log.isKeptOut, isTiered: log.isTiered, kept: log.row, tail: t}
	if c.isKeptOut {
		return c
	}
	s, now := source{p.Log(), leadership.Epoch, p.HighWatermark()}, time.Now().UnixMilli()
	if t != nil {
		s.end = t.end
	}
	c.givesUp = log.isTiered && t == nil && s.lacksPieces(&log.row.Chain)
	current, next := log.chains()
	only := func(chain, next bucket.Chain) bucket.Row {
		return bucket.Row{Partition: p.ID, Epoch: leadership.Epoch, Chain: chain, End: chain.End, Next: next}
	}
	if !s.continues(&next, next.End) || log.isLost == next.ID {
		next = bucket.Chain{}
	}
	if c.kept.Next = next; current.Head != log.row.Chain.Head {
		c.kept = only(current, next)
	}
	bases := [...]bucket.Row{
		nextChain:     only(next, bucket.Chain{}),
		presentEnd:    c.kept,
		lastPoint:     log.row,
		presentPieces: only(current, next),
		newChain:      only(s.newChain(now), bucket.Chain{}),
	}
	state := chainState{isLost: current.ID != 0 && log.isLost == current.ID, isDeleted: t != nil}
	if t == nil && current.ID != 0 && l.isOutdated(log, &current, s, now) {
		state.isCheapToRenew = s.backlog(s.log.Start()) < l.targetBytes()
	}
	chosen := chooseBase(state, func(b base) bool {
		r := &bases[b]
		if !s.continues(&r.Chain, r.End) {
			return false
		}
		if t != nil {
			return r.End.Offset >= t.from
		}
		c.backlog = s.backlog(r.End.Offset)
		return c.backlog <= maxPackedPieces*l.targetBytes()
	})
	c.target = bases[chosen]
	if chosen != noBase && t == nil {
		c.pin = storage.Source{Log: s.log}.Pin(c.target.End.Offset, s.end)
	}
	return c
}

// advance notes that a step follows another one, and returns an error otherwise. r.mu is held.
func (r *round) advance(from, to step) error {
	if r.done != from {
		return errors.New("the steps of a point have come in the wrong order")
	}
	r.done = to
	return nil
}

// hold notes the watermarks. It takes no lock of a partition, since appends hold these.
func (r *round) hold(limit time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.advance("", stepHold); err != nil {
		return err
	}
	if limit > 0 && !mutant.UncheckedHold.On() {
		r.endHold = r.partitions.Hold(limit)
	}
	for _, c := range r.copies {
		// The start is read now, since a later deletion may be the consequence of records after the point.
		c.start = c.partition.Log().Start()
		if c.end = c.partition.HighWatermark(); c.tail != nil {
			c.end = c.tail.end
		}
	}
	return nil
}

func (r *round) release() (response, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.advance(stepHold, stepRelease); err != nil {
		return response{}, err
	}
	hasMoved := make([]bool, len(r.copies))
	for i, c := range r.copies {
		hasMoved[i] = c.partition.HighWatermark() != c.end && !mutant.UncheckedHold.On()
	}
	if r.endHold != nil {
		r.endHold()
	}
	for i, c := range r.copies {
		if now, ok := c.partition.SettledLeadership(); c.tail == nil && (hasMoved[i] || !ok || now != c.leadership) {
			r.unsteady = append(r.unsteady, c.partition.ID)
		}
	}
	return response{Unsteady: r.unsteady}, nil
}

// upload packs the logs up to the noted watermarks, those with the fewest bytes first.
func (r *round) upload(ctx context.Context) (a response, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.advance(stepRelease, stepUpload); err != nil {
		return a, err
	}
	defer r.end()
	a.GivenUp = r.untaken
	packer, rows := r.bucket.NewPacker(r.number), make([]bucket.Row, 0, len(r.copies))
	packer.AfterPack = func(packs int) {
		if packs <= maxSpacedPacks {
			backoff.Sleep(ctx, r.spacing)
		}
	}
	for _, c := range slices.SortedFunc(slices.Values(r.copies), func(a, b *logCopy) int { return cmp.Compare(a.backlog, b.backlog) }) {
		row, err := r.pack(ctx, packer, c)
		if c.pin != nil {
			c.pin.Release()
		}
		if err != nil {
			a.Behind, a.Why = append(a.Behind, row.Partition), cmp.Or(a.Why, err.Error())
		}
		if c.tail != nil && c.target.Chain.ID == 0 {
			a.Unsteady = append(a.Unsteady, row.Partition) // no later point can do better
		}
		for _, chain := range []*bucket.Chain{&row.Chain, &row.Next} {
			if err == nil && chain.ID != 0 {
				chain.Start = max(chain.Start, c.start)
			}
		}
		if c.givesUp {
			a.GivenUp = append(a.GivenUp, describeGivenUp(c.partition, r.number-1))
		}
		row.IsTiered = c.isTiered
		// After an error, the row may have batches that this log has never had.
		row.Producers = ""
		if err == nil && row.Chain.ID != 0 {
			row.SetProducers(storage.Source{Log: c.partition.Log()}.LiveProducers(row.Chain.Start))
		}
		rows = append(rows, row)
	}
	a.Rows = bucket.AppendRows(nil, rows)
	a.Packs, err = packer.Finish(ctx)
	return a, err
}

// pack returns the new row of a partition. After an error, that row does not reach the noted watermark.
func (r *round) pack(ctx context.Context, packer *bucket.Packer, c *logCopy) (bucket.Row, error) {
	row := c.target
	switch {
	case c.isKeptOut || c.start >= c.end:
		return bucket.Row{Partition: c.kept.Partition, Epoch: c.kept.Epoch, End: bucket.EmptyAt(c.end)}, nil
	case row.Chain.ID == 0 || row.End.Offset < c.end && time.Now().After(r.packBy):
		return c.kept, errBehind
	}
	s := source{c.partition.Log(), c.leadership.Epoch, c.end}
	pin := c.pin
	if c.tail != nil {
		pin = c.tail.pin // nil: the row is at the end, so nothing is read
	}
	end, err := packer.Add(ctx, row.Chain.ID, row.End, s.fill(&row.Chain, pin))
	if end != row.End {
		row.End, row.PacksFrom = end, cmp.Or(row.PacksFrom, r.number)
	}
	if err == nil && end.Offset != c.end {
		err = errBroken
	}
	if mutant.RowOfLeadersCompaction.On() {
		row.End.CleanedTo = s.log.CleanedTo()
	}
	// What was packed for the row's own chain must count, since a reader of that chain finds it.
	if err != nil && (row.Chain.ID != c.kept.Chain.ID || end == c.target.End) {
		return c.kept, err
	}
	return row, err
}

func (r *round) unpin() {
	for _, c := range r.copies {
		if c.pin != nil {
			c.pin.Release()
		}
	}
}

// end ends the pins of a round, which may be nil.
func (r *round) end() {
	if r != nil {
		r.expiry.Stop()
		r.unpin()
	}
}
