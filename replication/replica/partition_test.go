package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// oneRecord returns a batch of one record, with an offset and a leader epoch as in a leader's log.
func oneRecord(t *testing.T, at wire.Offset, epoch wire.LeaderEpoch) batch.Header {
	t.Helper()
	var b batch.Builder
	b.Reset(batch.Template{BaseOffset: at, LeaderEpoch: epoch})
	if err := b.Append(1, nil, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	h, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// newTestPartition returns the replica on broker 1 of the partition 0 of the topic "t". Its calls
// to other brokers do nothing. The result reportCount is the number of calls of ReportSynced.
func newTestPartition(t *testing.T, s Settings) (p *Partition, reportCount *int) {
	t.Helper()
	_, d := newDisk(t)
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
	if err := d.Add(r); err != nil {
		t.Fatal(err)
	}
	env := NewSingleBrokerEnv(1)
	reportCount = new(int)
	env.ReportSynced = func(*Partition) { *reportCount++ }
	return NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), env, d.Log(r.Key()), s, 0), reportCount
}

// ledByBroker1 returns the metadata of a partition that broker 1 leads, with the replicas 1, 2 and
// 3.
func ledByBroker1(epoch wire.LeaderEpoch, partitionEpoch wire.PartitionEpoch, inSync ...wire.BrokerID) replication.Assignment {
	return replication.Assignment{Epoch: epoch, PartitionEpoch: partitionEpoch, Replicas: []wire.BrokerID{1, 2, 3}, InSync: inSync}
}

// produce appends a record, and returns a channel that receives the outcome.
func produce(t *testing.T, p *Partition, acks Acks) chan wire.ErrorCode {
	t.Helper()
	code := make(chan wire.ErrorCode, 1)
	w := NewProduceWait(1, func(o []Outcome) { code <- o[0].Code })
	p.Append(w, 0, acks, storage.Append{Batches: oneRecord(t, 0, 0)})
	w.Start(time.Minute, false)
	return code
}

// expectOutcome waits for an outcome, and compares it with the wanted one.
func expectOutcome(t *testing.T, got chan wire.ErrorCode, want wire.ErrorCode) {
	t.Helper()
	select {
	case code := <-got:
		if code != want {
			t.Fatalf("outcome %s, want %s", code, want)
		}
	case <-time.After(10 * time.Second):
		t.Fatalf("no outcome, want %s", want)
	}
}

// If the ISR is smaller than min.insync.replicas, a batch with acks=all is refused and not written.
// If the ISR becomes too small while a producer waits, the producer gets another error, which says
// that the batch was written (Kafka's Partition.appendRecordsToLeader and
// checkEnoughReplicasReachOffset).
func TestProducingWhileTheISRIsTooSmall(t *testing.T) {
	p, _ := newTestPartition(t, Settings{Durability: replication.Replicated})
	lead := func(a replication.Assignment) {
		a.MinInSync = 2
		p.Lead(a)
	}
	lead(ledByBroker1(1, 0, 1))
	expectOutcome(t, produce(t, p, AcksAll), wire.ErrNotEnoughReplicas)
	if p.Log().End() != 0 {
		t.Fatal("the refused batch is in the log")
	}
	expectOutcome(t, produce(t, p, AcksLeader), wire.ErrNone)
	if p.HighWatermark() != 0 {
		t.Fatalf("high watermark %d while the ISR is too small, want 0", p.HighWatermark())
	}
	lead(ledByBroker1(1, 1, 1, 2))
	outcome := produce(t, p, AcksAll)
	lead(ledByBroker1(1, 2, 1))
	expectOutcome(t, outcome, wire.ErrNotEnoughReplicasAfterAppend)
	if p.Log().End() != 2 {
		t.Fatalf("log end %d, want 2", p.Log().End())
	}
}

// Records that were appended in one leadership are not acknowledged in a later one, since they may
// have been truncated in between. This is so even if the producer's wait begins only in the later
// leadership.
func TestAWaitDoesNotOutliveTheLeadership(t *testing.T) {
	p, _ := newTestPartition(t, Settings{Durability: replication.Replicated})
	p.Lead(ledByBroker1(1, 0, 1, 2))
	early := produce(t, p, AcksAll)
	code := make(chan wire.ErrorCode, 1)
	late := NewProduceWait(1, func(o []Outcome) { code <- o[0].Code })
	leadership, _ := p.append(wire.NoLeaderEpoch, &late.outcomes[0], AcksAll, &storage.Append{Batches: oneRecord(t, 0, 0)})
	p.Follow(2, 2, true, false)
	expectOutcome(t, early, wire.ErrNotLeaderOrFollower)
	p.Lead(ledByBroker1(3, 1, 1))
	p.waitForMark(late, 0, highWatermark, leadership, 2)
	late.Start(time.Minute, false)
	expectOutcome(t, code, wire.ErrNotLeaderOrFollower)
}

// While the high watermark of a partition does not move, many producers may time out one after the
// other. The partition then keeps at most one of their waits, and no reference to their requests.
func TestTimedOutProducesAreForgotten(t *testing.T) {
	p, _ := newTestPartition(t, Settings{Durability: replication.Replicated})
	p.Lead(ledByBroker1(1, 0, 1, 2))
	for range 100 {
		code := make(chan wire.ErrorCode, 1)
		w := NewProduceWait(1, func(o []Outcome) { code <- o[0].Code })
		p.Append(w, 0, AcksAll, storage.Append{Batches: oneRecord(t, 0, 0)})
		w.Start(time.Microsecond, false)
		expectOutcome(t, code, wire.ErrRequestTimedOut)
		if w.complete != nil || w.outcomes != nil {
			t.Fatal("the wait still refers to the request after its timeout, want no reference")
		}
	}
	if n := p.Describe().Waiting; n > 1 {
		t.Errorf("%d waits are left, want at most 1", n)
	}
}

// A coordinator runs on the leader of a partition, and builds records from the state that it has in
// one leader epoch. Before these records are appended, another broker may become the leader, and
// the coordinator there may change the state. So the partition refuses the records in every later
// epoch.
func TestBatchesOfAnEarlierEpochAreRefused(t *testing.T) {
	p, _ := newTestPartition(t, Settings{Durability: replication.Replicated})
	appendIn := func(epoch wire.LeaderEpoch) chan wire.ErrorCode {
		code := make(chan wire.ErrorCode, 1)
		w := NewProduceWait(1, func(o []Outcome) { code <- o[0].Code })
		p.AppendInEpoch(epoch, w, 0, AcksAll, storage.Append{Batches: oneRecord(t, 0, 0)})
		w.Start(time.Minute, false)
		return code
	}
	p.Lead(ledByBroker1(1, 0, 1))
	expectOutcome(t, appendIn(1), wire.ErrNone)
	p.Follow(2, 2, true, false)
	p.Lead(ledByBroker1(3, 1, 1))
	expectOutcome(t, appendIn(1), wire.ErrFencedLeaderEpoch)
	expectOutcome(t, appendIn(3), wire.ErrNone)
	if p.Log().End() != 2 {
		t.Fatalf("log end %d, want 2", p.Log().End())
	}
}

// The append of the first response may sync a file. Meanwhile a former leader still has its old
// watermark, and consumers that take it for the leader would see the log shrink.
func TestAFollowerServesNoReadsWhileItAppendsItsFirstResponse(t *testing.T) {
	p, _ := newTestPartition(t, Settings{})
	p.Follow(2, 1, false, false)
	request, _ := p.NextFetch(2)
	if _, action := p.decide(request, replication.Response{HighWatermark: 1, RecordBytes: 70}); action.Kind != replication.Append {
		t.Fatalf("got the action %+v, want an append", action)
	}
	if code := p.CheckServesReads(1); code != wire.ErrNotLeaderOrFollower {
		t.Errorf("a read at the watermark %d gets %s, want a refusal", p.HighWatermark(), code)
	}
}

// A follower serves consumers only after its log is known to agree with the leader's. It adopts the
// leader's log start. After a truncation its high watermark is not above its log end. The follower
// schedules another report of its synced offset when its settings change, while it is outside the
// ISR, and while the leader has not acknowledged all records that the follower has synced.
func TestAFollowerServesReadsAndRepeatsReports(t *testing.T) {
	p, reportCount := newTestPartition(t, Settings{})
	handleResponse := func(epoch wire.LeaderEpoch, a replication.Response, records []byte) {
		t.Helper()
		q, ok := p.NextFetch(2)
		if !ok || q.Epoch != epoch {
			t.Fatalf("next fetch %+v, want one in the present leader epoch", q)
		}
		if _, err := p.HandleResponse(q, a, records); err != nil {
			t.Fatal(err)
		}
	}
	expectReads := func(epoch wire.LeaderEpoch, want wire.ErrorCode) {
		t.Helper()
		if code := p.CheckServesReads(epoch); code != want {
			t.Fatalf("read of a consumer that expects leader epoch %d: %s, want %s", epoch, code, want)
		}
	}
	p.Follow(2, 1, true, false)
	expectReads(1, wire.ErrNotLeaderOrFollower)
	replicated, size := 0, 0
	p.env.OnReplicated = func(_ *Partition, bytes int) { replicated += bytes }
	for at := range wire.Offset(3) {
		b := oneRecord(t, at, 1)
		size += len(b)
		handleResponse(1, replication.Response{HighWatermark: at, LogStart: 0}, b)
	}
	if replicated != size {
		t.Errorf("OnReplicated counted %d bytes, want %d", replicated, size)
	}
	expectReads(1, wire.ErrNone)
	expectReads(wire.NoLeaderEpoch, wire.ErrNone)
	expectReads(0, wire.ErrFencedLeaderEpoch)
	expectReads(2, wire.ErrUnknownLeaderEpoch)
	handleResponse(1, replication.Response{HighWatermark: 3, LogStart: 1}, nil)
	if p.Log().Start() != 1 || p.HighWatermark() != 3 {
		t.Fatalf("log start %d, high watermark %d; want 1 and 3", p.Log().Start(), p.HighWatermark())
	}
	p.Follow(2, 2, true, false)
	expectReads(2, wire.ErrNotLeaderOrFollower)
	diverging := replication.Response{LogStart: 0, Diverges: true, DivergingEpoch: 1, DivergingEnd: 2}
	handleResponse(2, diverging, nil)
	cut, _ := p.TakeCut() // a cut below the high watermark needs the controller's consent
	p.NoteVerdict(cut, Verdict{IsAllowed: true})
	handleResponse(2, diverging, nil)
	if p.Log().End() != 2 || p.HighWatermark() != 2 {
		t.Fatalf("log end %d, high watermark %d; want 2 and 2", p.Log().End(), p.HighWatermark())
	}
	before := *reportCount
	p.Configure(Settings{Durability: replication.Fsync})
	if *reportCount == before {
		t.Error("Configure has scheduled no report, want one, since the durability may have changed")
	}
	before = *reportCount
	if p.Follow(2, 2, false, false); *reportCount == before {
		t.Error("outside the ISR, Follow has scheduled no report, want one")
	}
	before = *reportCount
	if p.Reconsider(); *reportCount == before {
		t.Error("outside the ISR, Reconsider does not repeat the report")
	}
	p.Follow(2, 2, true, false)
	before = *reportCount
	if p.Reconsider(); *reportCount != before {
		t.Error("in the ISR, Reconsider repeats a report without need")
	}
	handleResponse(2, replication.Response{HighWatermark: 2, LogStart: 0}, oneRecord(t, 2, 2))
	if err := p.Log().Sync(); err != nil {
		t.Fatal(err)
	}
	before = *reportCount
	if p.Reconsider(); *reportCount == before {
		t.Error("in the ISR, Reconsider does not repeat a report that the leader has not acknowledged")
	}
}

// A leader may lose its leadership while it sends a response. It may then truncate its log, and
// send records of the new leader in the rest of the response. A follower that does not know the new
// leader epoch yet appends none of these records, since its log may differ from the new leader's at
// lower offsets already.
func TestAResponseWithRecordsOfANewerEpoch(t *testing.T) {
	p, _ := newTestPartition(t, Settings{})
	p.Follow(2, 1, true, false)
	// Of the first response, the two records of epoch 1 are appended. Of the others, none is.
	for _, records := range [][]byte{
		slices.Concat(oneRecord(t, 0, 1), oneRecord(t, 1, 1), oneRecord(t, 2, 2), oneRecord(t, 3, 2)),
		oneRecord(t, 2, 2),
		slices.Concat(oneRecord(t, 2, 2), oneRecord(t, 3, 1)),
	} {
		q, _ := p.NextFetch(2)
		if kind, err := p.HandleResponse(q, replication.Response{LogStart: 0}, records); kind != replication.Append || err != nil || p.Log().End() != 2 {
			t.Fatalf("action %v, error %v, log end %d; want Append, no error, and log end 2", kind, err, p.Log().End())
		}
	}
	p.Follow(2, 2, true, false)
	q, _ := p.NextFetch(2)
	if _, err := p.HandleResponse(q, replication.Response{LogStart: 0}, oneRecord(t, 2, 2)); err != nil || p.Log().End() != 3 {
		t.Fatalf("error %v, log end %d; want log end 3", err, p.Log().End())
	}
}

// A new leader syncs the records in its log that are not synced yet, although nothing is appended.
// Its high watermark waits for this sync.
func TestANewLeaderSyncsWhatItHas(t *testing.T) {
	p, _ := newTestPartition(t, Settings{})
	// With Replicated, the log does not sync by itself after an append.
	if err := p.Log().SetOptions(storage.Options{Replicated: true}); err != nil {
		t.Fatal(err)
	}
	p.Follow(2, 1, true, false)
	q, _ := p.NextFetch(2)
	b := oneRecord(t, 0, 1)
	if _, err := p.HandleResponse(q, replication.Response{LogStart: 0}, b); err != nil || p.Log().Durable() != 0 {
		t.Fatalf("durable end %d, %v; want 0 without a sync", p.Log().Durable(), err)
	}
	p.Lead(ledByBroker1(2, 0, 1))
	wait.Until(t, "the new leader has synced its log", func() bool { return p.Log().Durable() == 1 })
}

// In this order, the responses of one connection share a write.
func TestWaitsThatEndTogetherEndNewestFirst(t *testing.T) {
	p, _ := newTestPartition(t, Settings{Durability: replication.Replicated})
	p.Lead(ledByBroker1(1, 0, 1, 2))
	ended := make(chan Outcome, 3)
	for range cap(ended) {
		w := NewProduceWait(1, func(o []Outcome) { ended <- o[0] })
		p.Append(w, 0, AcksAll, storage.Append{Batches: oneRecord(t, 0, 0)})
		w.Start(time.Minute, false)
	}
	p.Lead(ledByBroker1(1, 1, 1))
	for want := wire.Offset(2); want >= 0; want-- {
		if o := <-ended; o.Code != wire.ErrNone || o.Appended.First != want {
			t.Errorf("the wait for offset %d has ended with %s, want offset %d without an error", o.Appended.First, o.Code, want)
		}
	}
}
