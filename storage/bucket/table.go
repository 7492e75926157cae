package bucket

import (
	"context"
	"fmt"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// Mark is how far a copy of a log goes. The copy is empty if LastEpoch is NoLeaderEpoch.
type Mark struct {
	logcopy.Position
	// Compaction is that of the copy, by the rule of package logcopy. The copy is never cleaned, so
	// CleanedTo is at most what it has inherited when it began.
	logcopy.Compaction
}

// EmptyAt returns the mark of an empty copy that begins at an offset.
func EmptyAt(o wire.Offset) Mark {
	return Mark{Position: logcopy.Position{Offset: o, LastEpoch: wire.NoLeaderEpoch}}
}

// IsEmpty reports whether the copy has no batch.
func (m Mark) IsEmpty() bool { return m.LastEpoch == wire.NoLeaderEpoch }

// Chain is a copy of one log, as pieces. It only grows at its end, and loses its beginning.
type Chain struct {
	ID    uint64           // 0: there is no chain
	Start wire.Offset      // records below it are deleted; it never falls
	Epoch wire.LeaderEpoch // in which the chain began
	Head  Ref              // the newest piece, which lists the earlier ones
	End   Mark             // of the pieces
	Bytes int64            // of all pieces that the chain ever had
	// Began is when the chain began, and Extended when it last got a piece, in Unix milliseconds.
	Began, Extended int64

	// UncheckedTo is the end of the last piece that was not read back when it was written.
	UncheckedTo wire.Offset
	// LostTo is the end of the last piece that was found lost since the last point.
	LostTo wire.Offset
	// IsOfCompacted says that the log was being compacted while a piece was written, so its aborted transactions may be incomplete.
	IsOfCompacted bool
	// IsGrafted says that the chain began with pieces of another one, which the last point need not name.
	IsGrafted bool
}

// HasPieces reports whether a piece has records that are not deleted. Other pieces may be gone.
func (c *Chain) HasPieces() bool { return c.Head.Number != 0 && c.End.Offset > c.Start }

// Row is the state of a partition in a point. Its records are those from Chain.Start up to End.
type Row struct {
	Partition wire.TopicIDPartition
	Epoch     wire.LeaderEpoch // of the leader that made the row
	Chain     Chain
	// End is the end of the chain together with the batches in packs. These are in the packs of the
	// points from the number PacksFrom on; 0: there are none.
	End       Mark
	PacksFrom int64
	// Next is a chain that takes the place of Chain when it is complete.
	Next Chain
	// IsTiered says that replicas may give up what the chain has, so its pieces may be the only copy.
	IsTiered bool
	// Producers is the encoded [logcopy.LiveProducers] of the log up to End. It may be empty.
	Producers string
}

// maxProducerRanges is low, since most points write all rows again.
const maxProducerRanges = 64

// SetProducers sets Producers for the present End. live may be nil.
func (r *Row) SetProducers(live *logcopy.LiveProducers) {
	r.Producers = string(live.UpTo(r.End.Offset).Coarsened(maxProducerRanges).AppendTo(nil))
}

// LiveProducers returns the producers that a log which is filled from the row has to remember, or nil for all.
func (r *Row) LiveProducers() *logcopy.LiveProducers {
	reader := wire.NewReader([]byte(r.Producers))
	return logcopy.ReadLiveProducers(&reader)
}

// Offsets returns how many offsets there are between the start and the end.
func (r *Row) Offsets() int64 {
	if r.Chain.ID == 0 {
		return 0
	}
	return max(0, int64(r.End.Offset-r.Chain.Start))
}

func (m Mark) appendTo(b []byte) []byte {
	for _, n := range [...]int64{int64(m.Offset), int64(m.LastEpoch), int64(m.CleanedTo), int64(m.CleanedEpoch), int64(m.RemovedBelow)} {
		b = wire.AppendVarlong(b, n)
	}
	return b
}

func flag(is bool) int64 {
	if is {
		return 1
	}
	return 0
}

func readOffset(r *wire.Reader) wire.Offset     { return wire.Offset(r.Varlong()) }
func readEpoch(r *wire.Reader) wire.LeaderEpoch { return wire.LeaderEpoch(r.Varlong()) }

func readMark(r *wire.Reader) Mark {
	return Mark{logcopy.Position{Offset: readOffset(r), LastEpoch: readEpoch(r)}, logcopy.Compaction{CleanedTo: readOffset(r), CleanedEpoch: readEpoch(r), RemovedBelow: readOffset(r)}}
}

func (c *Chain) appendTo(b []byte) []byte {
	if b = wire.AppendInt64(b, int64(c.ID)); c.ID == 0 {
		return b
	}
	for _, n := range [...]int64{int64(c.Start), int64(c.Epoch), c.Bytes, c.Began, c.Extended, int64(c.UncheckedTo), int64(c.LostTo), flag(c.IsOfCompacted), flag(c.IsGrafted)} {
		b = wire.AppendVarlong(b, n)
	}
	return c.End.appendTo(c.Head.appendTo(b))
}

func readChain(r *wire.Reader) (c Chain) {
	if c.ID = uint64(r.Int64()); c.ID != 0 {
		c.Start, c.Epoch, c.Bytes, c.Began, c.Extended = readOffset(r), readEpoch(r), r.Varlong(), r.Varlong(), r.Varlong()
		c.UncheckedTo, c.LostTo, c.IsOfCompacted, c.IsGrafted = readOffset(r), readOffset(r), r.Varlong() != 0, r.Varlong() != 0
		c.Head, c.End = readRef(r), readMark(r)
	}
	return c
}

// minRowBytes is the size of the shortest row.
const minRowBytes = 16 + 2 + 8 + 5 + 1 + 8 + 1

// The flags at the end of a row.
const (
	rowIsTiered     = 1
	rowHasProducers = 2
)

// AppendRows appends rows in the form of a table.
func AppendRows(b []byte, rows []Row) []byte {
	b = wire.AppendArrayLength(b, len(rows), true)
	for i := range rows {
		r := &rows[i]
		b = wire.AppendUUID(b, wire.UUID(r.Partition.Topic))
		b = wire.AppendVarlong(wire.AppendVarlong(b, int64(r.Partition.Partition)), int64(r.Epoch))
		b = r.Next.appendTo(wire.AppendVarlong(r.End.appendTo(r.Chain.appendTo(b)), r.PacksFrom))
		b = wire.AppendVarlong(b, rowIsTiered*flag(r.IsTiered)|rowHasProducers*flag(r.Producers != ""))
		if r.Producers != "" {
			b = wire.AppendBytes(b, []byte(r.Producers), true)
		}
	}
	return b
}

// DecodeRows is the inverse of [AppendRows].
func DecodeRows(b []byte) (rows []Row, err error) {
	r := wire.NewReader(b)
	for n := r.ArrayLength(true, false, minRowBytes); n > 0 && r.Err() == nil; n-- {
		row := Row{
			Partition: wire.TopicIDPartition{Topic: wire.TopicID(r.UUID()), Partition: wire.Partition(r.Varlong())}, Epoch: readEpoch(&r),
			Chain: readChain(&r), End: readMark(&r), PacksFrom: r.Varlong(), Next: readChain(&r),
		}
		flags := r.Varlong()
		row.IsTiered = flags&rowIsTiered != 0
		if flags&rowHasProducers != 0 {
			row.Producers = string(r.Bytes(true))
		}
		rows = append(rows, row)
	}
	if r.Err() != nil || r.Remaining() > 0 {
		return nil, fmt.Errorf("%w: it is not a table", ErrDamaged)
	}
	return rows, nil
}

// PutTable writes the table for a point.
func (b *Bucket) PutTable(ctx context.Context, number int64, rows []Row) (Ref, error) {
	return b.put(ctx, tablesFolder, number, AppendRows(nil, rows))
}

// Table reads the rows of a point.
func (b *Bucket) Table(ctx context.Context, p *Point) ([]Row, error) {
	plain, err := b.get(ctx, tablesFolder, p.Table, maxObjectBytes, nil)
	if err != nil {
		return nil, err
	}
	rows, err := DecodeRows(plain)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.Table.name(tablesFolder), err)
	}
	return rows, nil
}
