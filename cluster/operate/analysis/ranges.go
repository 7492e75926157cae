package analysis

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// The most recent part of a topic is about as large as the lower of these limits, and takes seconds to read.
const (
	maxRecentOffsets = 1_000_000
	maxRecentBytes   = 256 << 20 // as stored
)

// clockTolerance is how far a record's timestamp may be ahead of this machine's clock.
const clockTolerance = time.Minute

// offsets has an offset for each partition whose leader has answered.
type offsets map[int32]int64

// chooseRanges sets the partitions of a report with their ranges, and the sums of their offsets. Without
// From, the ranges have about recentOffsets together.
func (a *analyzer) chooseRanges(ctx context.Context, r *Report, recentOffsets int64) error {
	starts, startErr := a.find(ctx, operate.Position{Kind: operate.AtStart})
	ends, endErr := a.find(ctx, operate.Position{Kind: operate.AtEnd})
	// The stable ends come later. So they are below the other ends only if a transaction is open.
	lookup, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	stable, stableErr := a.cluster.EndOffsets(lookup, true, a.Topic)
	failure := cmp.Or(startErr, endErr, stableErr)
	froms, untils := starts, ends
	var err error
	if a.From != nil {
		froms, err = a.find(ctx, *a.From)
		failure = cmp.Or(failure, err)
	}
	if a.Until != nil {
		untils, err = a.find(ctx, *a.Until)
		failure = cmp.Or(failure, err)
	}
	var unsure map[int32]error // the partitions in which the range may end too early
	if a.endsAtTime() {
		probe := *a.scanner
		probe.IsCommitted = false
		unsure = probe.PassEarlierRecords(ctx, a.Until.Value, untils, ends)
	}
	known := 0
	for id := range int32(len(a.scanner.Topic.Partitions)) {
		p := Partition{Partition: id}
		if isInAll(id, stable[a.Topic], starts, ends, froms, untils) {
			known++
			until := min(untils[id], ends[id])
			p.End = max(min(until, stable[a.Topic][id]), starts[id])
			p.Start = min(froms[id], p.End)
			r.InTopic += max(ends[id]-starts[id], 0)
			r.Unstable += max(until-p.End, 0)
			if unsure[id] != nil {
				p.Problem = "the end of its range was not found: " + unsure[id].Error()
			}
		} else {
			failure = cmp.Or(failure, errors.New("no broker reports its offsets"))
			p.Problem = "it was not read: " + failure.Error()
		}
		r.Partitions = append(r.Partitions, p)
	}
	if known == 0 {
		return failure
	}
	if a.From == nil {
		a.keepRecent(ctx, r.Partitions, recentOffsets, failure == nil)
	}
	r.Offsets = countOffsets(r.Partitions, nil)
	return ctx.Err()
}

func (a *analyzer) endsAtTime() bool { return a.Until != nil && a.Until.Kind == operate.AtTime }

func isInAll(partition int32, all ...offsets) bool {
	for _, o := range all {
		if _, ok := o[partition]; !ok {
			return false
		}
	}
	return true
}

// find returns the offsets of a position. After an error, some partitions are missing.
func (a *analyzer) find(ctx context.Context, p operate.Position) (offsets, error) {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	found, err := a.cluster.FindOffsets(ctx, p, a.Topic)
	return found[a.Topic], err
}

// countOffsets returns how many offsets of the ranges are at or after froms, which may be nil.
func countOffsets(ranges []Partition, froms offsets) (sum int64) {
	for _, p := range ranges {
		sum += max(p.End-max(p.Start, froms[p.Partition]), 0)
	}
	return sum
}

// keepRecent shortens the ranges to their most recent part. They begin at the same time if possible, so
// that the skew is that of the recent traffic. The same number of offsets from each would hide it.
func (a *analyzer) keepRecent(ctx context.Context, ranges []Partition, wanted int64, canSearch bool) {
	if countOffsets(ranges, nil) <= wanted {
		return
	}
	if canSearch {
		a.narrowByTime(ctx, ranges, wanted)
	}
	// All partitions lose the same share of what is left. That is most of it if the timestamps are of no use.
	share := float64(wanted) / float64(countOffsets(ranges, nil))
	for i := range ranges {
		p := &ranges[i]
		p.Start = max(p.Start, p.End-int64(math.Ceil(share*float64(p.End-p.Start))))
	}
}

// narrowByTime raises the starts of the ranges to a time after which they have just over wanted offsets.
// It searches from now backward, since old times may have to be looked up in a bucket.
func (a *analyzer) narrowByTime(ctx context.Context, ranges []Partition, wanted int64) {
	at := func(millis int64) (offsets, error) {
		return a.find(ctx, operate.Position{Kind: operate.AtTime, Value: millis})
	}
	late := time.Now().Add(clockTolerance).UnixMilli() // after it, there are too few offsets
	early := int64(0)                                  // after it, there are enough
	// One record from the future would put all later ones of its partition into every range.
	if froms, err := at(late); err != nil || countOffsets(ranges, froms) > 0 {
		return
	}
	for step := clockTolerance.Milliseconds(); late-early > 1 && countOffsets(ranges, nil) > wanted+wanted/8; {
		step = min(2*step, (late-early)/2)
		froms, err := at(late - step)
		if err != nil {
			return
		}
		if countOffsets(ranges, froms) < wanted {
			late -= step
			continue
		}
		early = late - step
		for i := range ranges {
			p := &ranges[i]
			p.Start = min(max(p.Start, froms[p.Partition]), p.End)
		}
	}
}

// tooLarge ends the reading of a recent part whose records turn out to be large. They are known only
// once they are read, and a sample of them could miss the large ones.
type tooLarge struct{ offsets int64 } // that would fit

func (tooLarge) Error() string { return "the range is too large" }

// checkSize returns tooLarge if the bytes of the offsets that are done foretell twice maxRecentBytes.
func checkSize(r *Report, done, bytes int64) error {
	if bytes < maxRecentBytes/4 {
		return nil
	}
	fitting := int64(float64(done) * maxRecentBytes / float64(bytes))
	// A shorter range may have an offset more in each partition, and must still be shorter.
	if r.Offsets > 2*(fitting+int64(len(r.Partitions))) {
		return tooLarge{max(fitting, 1)}
	}
	return nil
}
