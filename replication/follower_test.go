package replication

import (
	"testing"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// epochEnds returns the EpochEnds of a log. The first parameter is the end of the log. Each of the
// epochs is a pair of a leader epoch and its first offset, in ascending order.
func epochEnds(end wire.Offset, epochs ...[2]int64) logcopy.EpochEnds {
	return func(e wire.LeaderEpoch) (wire.LeaderEpoch, wire.Offset) {
		found, epochEnd := wire.NoLeaderEpoch, wire.Offset(-1)
		for i, r := range epochs {
			if wire.LeaderEpoch(r[0]) > e {
				break
			}
			found, epochEnd = wire.LeaderEpoch(r[0]), end
			if i+1 < len(epochs) {
				epochEnd = wire.Offset(epochs[i+1][1])
			}
		}
		return found, epochEnd
	}
}

// followerLog returns the state of a follower's log that was never compacted.
func followerLog(start wire.Offset, end logcopy.Position, ends logcopy.EpochEnds) logcopy.Receiver {
	return logcopy.Receiver{Start: start, End: end, Ends: ends}
}

// After a response with a divergence, the follower truncates its log to the offset from which on
// the two logs are known to differ. The follower's log starts at 20. Some of its epochs began
// before 20, with records that are deleted now. The log ends at 100, with a record of epoch 3.
func TestFollowerTruncatesToWhereTheLogsDiverge(t *testing.T) {
	for _, c := range []struct {
		name     string
		response Response
		ends     logcopy.EpochEnds
		want     wire.Offset
	}{
		{"KIP-101: the leader's epoch ends earlier", Response{Diverges: true, DivergingEpoch: 3, DivergingEnd: 60}, epochEnds(100, [2]int64{1, 0}, [2]int64{3, 40}), 60},
		{"KIP-279: the follower's last epoch is not in the leader's log", Response{Diverges: true, DivergingEpoch: 2, DivergingEnd: 90}, epochEnds(100, [2]int64{2, 0}, [2]int64{3, 80}), 80},
		{"KIP-279: the diverging epoch is not in the follower's log, but a smaller one is", Response{Diverges: true, DivergingEpoch: 2, DivergingEnd: 90}, epochEnds(100, [2]int64{1, 0}, [2]int64{3, 50}), 50},
		{"the follower's log has only newer epochs", Response{Diverges: true, DivergingEpoch: 0, DivergingEnd: 10}, epochEnds(100, [2]int64{1, 20}), 20},
	} {
		f := NewFollower(7, false)
		a := f.HandleResponse(7, logcopy.Position{Offset: 100, LastEpoch: 3}, c.response, followerLog(20, logcopy.Position{Offset: 100, LastEpoch: 3}, c.ends))
		if a.Kind != Truncate || a.Offset != c.want || f.Validated() {
			t.Errorf("%s: got %+v, want Truncate to %d", c.name, a, c.want)
		}
	}
}

// KAFKA-14704: a follower ignores the high watermark of a response with a divergence. It adopts the
// leader's high watermark and log start only when the logs agree.
func TestFollowerAdoptsTheWatermarkOnlyWhenLogsAgree(t *testing.T) {
	f := NewFollower(7, false)
	ends := epochEnds(100, [2]int64{3, 0})
	if a := f.HandleResponse(7, logcopy.Position{Offset: 100, LastEpoch: 3}, Response{Diverges: true, DivergingEpoch: 3, DivergingEnd: 50, HighWatermark: 90}, followerLog(0, logcopy.Position{Offset: 100, LastEpoch: 3}, ends)); a.HighWatermark != 0 || f.Validated() {
		t.Fatalf("response with a divergence: %+v; want no high watermark", a)
	}
	if a := f.HandleResponse(7, logcopy.Position{Offset: 50, LastEpoch: 3}, Response{HighWatermark: 90, LogStart: 5, RecordBytes: 10, FirstBatchStart: 50}, followerLog(0, logcopy.Position{Offset: 50, LastEpoch: 3}, ends)); a.Kind != Append || a.HighWatermark != 90 || a.LogStart != 5 || !f.Validated() {
		t.Fatalf("response with records: %+v; want Append with the leader's high watermark and log start", a)
	}
}

// A follower ignores a response if the leader epoch or the end of its log has changed since the
// fetch. Records from before the end of its log are an error.
func TestFollowerIgnoresOutdatedResponses(t *testing.T) {
	f := NewFollower(7, false)
	if a := f.HandleResponse(6, logcopy.Position{Offset: 100, LastEpoch: 3}, Response{}, followerLog(0, logcopy.Position{Offset: 100, LastEpoch: 3}, nil)); a.Kind != Ignore {
		t.Fatalf("response of another epoch: %+v, want Ignore", a)
	}
	if a := f.HandleResponse(7, logcopy.Position{Offset: 90, LastEpoch: 3}, Response{}, followerLog(0, logcopy.Position{Offset: 100, LastEpoch: 3}, nil)); a.Kind != Ignore {
		t.Fatalf("response for another position: %+v, want Ignore", a)
	}
	diverging := Response{Diverges: true, DivergingEpoch: 3, DivergingEnd: 99}
	if a := f.HandleResponse(7, logcopy.Position{Offset: 100, LastEpoch: 3}, diverging, followerLog(0, logcopy.Position{Offset: 100, LastEpoch: 7}, epochEnds(100, [2]int64{3, 0}, [2]int64{7, 99}))); a.Kind != Ignore {
		t.Fatalf("response for a log that ended at the same offset with another record: %+v, want Ignore", a)
	}
	if a := f.HandleResponse(7, logcopy.Position{Offset: 100, LastEpoch: 3}, Response{RecordBytes: 10, FirstBatchStart: 99}, followerLog(0, logcopy.Position{Offset: 100, LastEpoch: 3}, nil)); a.Kind != Fail {
		t.Fatalf("records from before the log end: %+v, want Fail", a)
	}
}

// After DeleteRecords, the leader's log may start within a batch: here at 100, in a batch with the
// offsets 82 to 120. A follower with an empty log appends this batch whole, although its first
// records are below the leader's log start. A follower whose log has records and ends at 100
// empties its log first. Batches are never split, so a log that ends within this batch cannot agree
// with the leader's. A batch that ends below the log start is an error (see
// appendRecordsToFollowerOrFutureReplica in Kafka's Partition).
func TestAnEmptyLogBeginsWithAWholeBatch(t *testing.T) {
	r := Response{HighWatermark: 140, LogStart: 100, RecordBytes: 10, FirstBatchStart: 82, FirstBatchLast: 120}
	f := NewFollower(7, false)
	want := Action{Kind: AppendFrom, Offset: 82, HighWatermark: 140, LogStart: 100}
	if got := f.HandleResponse(7, logcopy.Position{Offset: 100, LastEpoch: wire.NoLeaderEpoch}, r, followerLog(100, logcopy.Position{Offset: 100, LastEpoch: wire.NoLeaderEpoch}, nil)); got != want || !f.Validated() {
		t.Errorf("empty log: got %+v, validated %v; want %+v and validated", got, f.Validated(), want)
	}
	if got := NewFollower(7, false).HandleResponse(7, logcopy.Position{Offset: 100, LastEpoch: 3}, r, followerLog(90, logcopy.Position{Offset: 100, LastEpoch: 3}, nil)); got.Kind != ClearLog {
		t.Errorf("log with records: %+v, want ClearLog", got)
	}
	r.FirstBatchLast = 99
	if got := NewFollower(7, false).HandleResponse(7, logcopy.Position{Offset: 100, LastEpoch: wire.NoLeaderEpoch}, r, followerLog(100, logcopy.Position{Offset: 100, LastEpoch: wire.NoLeaderEpoch}, nil)); got.Kind != Fail {
		t.Errorf("batch that ends before the log start: %+v, want Fail", got)
	}
}

// If the leader refuses a fetch as out of range, the follower empties its log only if the leader's
// log starts after the end of the follower's, or if the follower's log has no records anyway.
func TestWhichLogsAreEmptiedAfterOutOfRange(t *testing.T) {
	outOfRange := wire.ErrOffsetOutOfRange
	for _, c := range []struct {
		name        string
		fetchedFrom logcopy.Position
		start       wire.Offset // start of the leader's log
		want        Action
	}{
		{"the leader's log starts after the follower's end", logcopy.Position{Offset: 100, LastEpoch: 3}, 150, Action{Kind: ClearLog, Offset: 150}},
		{"the follower's log is empty, and past the end of the leader's", logcopy.Position{Offset: 100, LastEpoch: wire.NoLeaderEpoch}, 10, Action{Kind: ClearLog, Offset: 10}},
		{"the leader's log starts before the follower's end, and the follower has records", logcopy.Position{Offset: 100, LastEpoch: 3}, 50, Action{Kind: Retry}},
		{"the response has no log start", logcopy.Position{Offset: 100, LastEpoch: 3}, -1, Action{Kind: Retry}},
	} {
		if a := NewFollower(7, false).HandleResponse(7, c.fetchedFrom, Response{Code: outOfRange, LogStart: c.start}, followerLog(0, c.fetchedFrom, nil)); a != c.want {
			t.Errorf("%s: %+v, want %+v", c.name, a, c.want)
		}
	}
}

// While a follower's log is suspect, the follower fetches from an offset that no log has, on
// purpose: the leader of the present epoch refuses this fetch, and sends the start of its log. Only
// then does the follower delete its records. If it fetched from offset 0 instead, a leader with an
// empty log would count it as caught up. Then the follower could join the ISR before its log was
// emptied, and be elected.
func TestSuspectLogIsFetchedAgain(t *testing.T) {
	f := NewFollower(7, true)
	logEnd, fetchedFrom := logcopy.Position{Offset: 100, LastEpoch: 3}, logcopy.Position{Offset: noOffset, LastEpoch: wire.NoLeaderEpoch}
	if q := f.FetchPosition(logEnd); q != fetchedFrom {
		t.Fatalf("fetch position of a suspect log: %+v, want an offset that no log has", q)
	}
	for _, code := range []wire.ErrorCode{wire.ErrNotLeaderOrFollower, wire.ErrUnknownLeaderEpoch, wire.ErrKafkaStorageError, wire.ErrOffsetOutOfRange} {
		if a := f.HandleResponse(7, fetchedFrom, Response{Code: code, LogStart: -1}, followerLog(0, logEnd, nil)); a.Kind != Retry {
			t.Fatalf("%s: %+v, want Retry", code, a)
		}
	}
	refuseWithStart := func() {
		t.Helper()
		if a := f.HandleResponse(7, fetchedFrom, Response{Code: wire.ErrOffsetOutOfRange, LogStart: 30}, followerLog(0, logEnd, nil)); a != (Action{Kind: ClearLog, Offset: 30}) {
			t.Fatalf("refusal with a log start: %+v, want ClearLog at 30", a)
		}
	}
	refuseWithStart()
	f.RequireRefetch() // the log could not be emptied
	if q := f.FetchPosition(logEnd); q != fetchedFrom {
		t.Fatalf("fetch position of a suspect log: %+v, want an offset that no log has", q)
	}
	refuseWithStart()
	if q := f.FetchPosition(logcopy.Position{Offset: 30, LastEpoch: wire.NoLeaderEpoch}); q.Offset != 30 {
		t.Fatalf("fetch position after the log was emptied: %+v, want offset 30", q)
	}
}

// If the logs diverge below the start of the leader's log, the truncated log of the follower might
// end within the batch in which the leader's log starts. So the follower empties its log, and
// fetches this batch next. Otherwise it would get the batch again and again, and could not append
// it.
func TestALogThatDivergesBelowTheLeadersStartIsEmptied(t *testing.T) {
	r := Response{LogStart: 1, Diverges: true, DivergingEpoch: 0, DivergingEnd: 1, FirstBatchStart: -1, FirstBatchLast: -1}
	ends := func(wire.LeaderEpoch) (wire.LeaderEpoch, wire.Offset) { return 0, 3 }
	if got := NewFollower(7, false).HandleResponse(7, logcopy.Position{Offset: 3, LastEpoch: 0}, r, followerLog(0, logcopy.Position{Offset: 3, LastEpoch: 0}, ends)); got != (Action{Kind: ClearLog, Offset: 1}) {
		t.Errorf("%+v, want ClearLog at 1", got)
	}
}

// The leader's log starts within a batch, and the follower's log ends at the same offset. Batches
// are never split, so this shows that the two logs diverge. The leader does not report the
// divergence, since it has deleted the epochs that would show it. If the follower did not empty its
// log, it would get the batch again and again, and could not append it.
func TestALogThatEndsWithinABatchIsEmptied(t *testing.T) {
	at := logcopy.Position{Offset: 115, LastEpoch: 6}
	got := NewFollower(8, false).HandleResponse(8, at, Response{HighWatermark: 145, LogStart: 115, RecordBytes: 181, FirstBatchStart: 113, FirstBatchLast: 115}, followerLog(71, at, nil))
	if want := (Action{Kind: ClearLog, Offset: 115}); got != want {
		t.Errorf("%+v, want ClearLog at 115", got)
	}
}

func TestALostStartSpreadsToNoFollower(t *testing.T) {
	outOfRange := Response{Code: wire.ErrOffsetOutOfRange, LogStart: 100} // the leader's files begin there
	for _, start := range []wire.Offset{50, 100, 150} {
		f, log := NewFollower(3, true), logcopy.Receiver{Start: start, End: logcopy.Position{Offset: 200, LastEpoch: 2}, MissesOnlyStart: true}
		if a := f.HandleResponse(3, f.FetchPosition(log.End), outOfRange, log); a.Kind != Retry || f.FetchPosition(log.End) != log.End {
			t.Errorf("a follower whose own files begin at %d gets %+v, and fetches from %v; want it to keep its log", start, a, f.FetchPosition(log.End))
		}
	}
	for _, isTiered := range []bool{false, true} {
		for leaderStart, wantMissing := range map[wire.Offset]bool{0: true, 100: false} {
			f, log := NewFollower(3, false), logcopy.Receiver{End: logcopy.Position{LastEpoch: wire.NoLeaderEpoch}}
			if a := f.HandleResponse(3, log.End, outOfRange, log); a.Kind != ClearLog || a.Offset != 100 {
				t.Fatalf("an empty follower gets %+v, want to begin at 100", a)
			}
			log.Start, log.End.Offset = 100, 100
			if a := f.HandleResponse(3, log.End, Response{LogStart: leaderStart, IsTiered: isTiered}, log); a.Kind != Append || a.MissesStart != wantMissing {
				t.Errorf("with a leader that starts at %d, the follower gets %+v; want Append, and MissesStart %t", leaderStart, a, wantMissing)
			}
		}
	}
}
