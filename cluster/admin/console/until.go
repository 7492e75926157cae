package console

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/scan"
)

// A broker finds the first record of a time or later. That may be a single one from a producer with
// a wrong clock, long before the log reaches the time. Reading the whole rest of the log would take
// too long, so this file looks at short pieces of it, with growing steps and then by bisection.

// maxProbeBytes ends a piece early if its records are large.
const maxProbeBytes = 4 << 20

func (q *recordQuery) endsAtTime() bool { return q.until != nil && q.until.Kind == operate.AtTime }

// isInTime reports whether a record in the query's ranges also has one of its times.
func (q *recordQuery) isInTime(r *kgo.Record) bool {
	if !q.endsAtTime() {
		return true
	}
	millis := r.Timestamp.UnixMilli()
	return millis < q.until.Value && (!q.beginsAtFixedTime || millis >= q.from.Value)
}

// endSearch looks for the last record of a partition that is before a time.
type endSearch struct {
	scan.Span       // the piece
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

// passEarlierRecords moves each offset in untils past the records from before a time that follow it.
func (s *session) passEarlierRecords(ctx context.Context, t kadm.TopicDetail, millis int64, untils, ends offsets) (notes []string, _ error) {
	if !s.console.reads.take(ctx) {
		return nil, errBusy
	}
	defer s.console.reads.release()
	var searches []*endSearch
	for at, until := range untils {
		e := &endSearch{Span: scan.Span{Partition: at.Partition, Leader: t.Partitions[at.Partition].Leader, Limit: 32 << 10}, low: until, high: ends[at]}
		e.Visit = func(r *kgo.Record) bool {
			if r.Timestamp.UnixMilli() < millis {
				e.low = max(e.low, r.Offset+1)
				untils[at] = e.low
			}
			return true
		}
		e.setPiece(until)
		searches = append(searches, e)
	}
	sc := s.newScanner(t, false)
	for ctx.Err() == nil {
		searches = slices.DeleteFunc(searches, func(e *endSearch) bool { return e.low >= e.high || e.Err != nil })
		if len(searches) == 0 {
			break
		}
		var spans []*scan.Span
		for _, e := range searches {
			spans = append(spans, &e.Span)
		}
		sc.Fetch(ctx, spans)
		for _, e := range searches {
			switch {
			case lacksRight(e.Err):
				return nil, e.Err
			case e.Err != nil:
				notes = []string{fmt.Sprintf("Records from before Until may be missing, such as in partition %d: %v.", e.Partition, e.Err)}
			case e.Next >= e.End || e.Bytes > maxProbeBytes:
				e.nextPiece()
			}
		}
	}
	return notes, ctx.Err()
}
