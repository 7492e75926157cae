package scan

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
)

// A broker finds the first record of a time or later. That may be a single one from a producer with
// a wrong clock, long before the log reaches the time. Reading the whole rest of the log would take
// too long, so this file looks at short pieces of it, with growing steps and then by bisection.

// maxProbeBytes ends a piece early if its records are large.
const maxProbeBytes = 4 << 20

// endSearch looks for the last record of a partition that is before a time.
type endSearch struct {
	Span            // the piece
	low, high int64 // the offset after that record is from low to high
	probed    int64 // where the piece begins
	step      int64
}

// nextPiece draws the conclusion from a piece, and chooses the next one.
func (e *endSearch) nextPiece() {
	if e.low <= e.probed { // it had no earlier record
		e.high = e.probed
	}
	e.setPiece(e.low + min(e.step, (e.high-e.low)/2))
	e.step = min(max(4*e.step, records.TimeLookAhead), e.high-e.low)
}

func (e *endSearch) setPiece(begin int64) {
	e.probed, e.Next, e.Floor = begin, begin, begin
	e.End = min(begin+records.TimeLookAhead, e.high)
	e.Bytes = 0
}

// PassEarlierRecords moves the offset of each partition in untils past the records from before a time that
// follow it, up to its offset in ends. It returns why that has failed for some partitions, and ends early with ctx.
func (sc *Scanner) PassEarlierRecords(ctx context.Context, millis int64, untils, ends map[int32]int64) map[int32]error {
	var searches []*endSearch
	for partition, until := range untils {
		e := &endSearch{Span: Span{Partition: partition, Leader: sc.Topic.Partitions[partition].Leader, Limit: 32 << 10}, low: until, high: ends[partition]}
		e.Visit = func(r *kgo.Record) bool {
			if r.Timestamp.UnixMilli() < millis {
				e.low = max(e.low, r.Offset+1)
				untils[partition] = e.low
			}
			return true
		}
		e.setPiece(until)
		searches = append(searches, e)
	}
	failures := map[int32]error{}
	for ctx.Err() == nil {
		searches = slices.DeleteFunc(searches, func(e *endSearch) bool { return e.low >= e.high || e.Err != nil })
		if len(searches) == 0 {
			break
		}
		var spans []*Span
		for _, e := range searches {
			spans = append(spans, &e.Span)
		}
		sc.Fetch(ctx, spans)
		for _, e := range searches {
			if e.Err != nil {
				failures[e.Partition] = e.Err
			} else if e.Next >= e.End || e.Bytes > maxProbeBytes {
				e.nextPiece()
			}
		}
	}
	return failures
}
