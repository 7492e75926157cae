package api

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// streamFollower plays the only follower of a partition with durability=replicated, so that its fetches
// alone move the high watermark. Its connection has no buffer.
type streamFollower struct {
	t         *testing.T
	broker    *testBroker
	partition *replica.Partition
	conn      net.Conn
	maxBytes  int32

	session, fetches, responses int32
}

// withStream calls test when the leader is sure of a long link, and has a fetch from offset 0 in run 0.
func withStream(t *testing.T, maxBytes int32, test func(f *streamFollower)) {
	synctest.Test(t, func(t *testing.T) {
		f := &streamFollower{t: t, maxBytes: maxBytes, broker: newUnservedBroker(t, replica.Options{Env: *replica.NewSingleBrokerEnv(testBrokerID)})}
		f.lead(1)
		f.partition = f.broker.Partitions.PartitionByName("t", 0)
		socket := pipeListener{newIdleListener(), make(chan net.Conn)}
		l := listen.Serve(socket, f.broker.Broker, listen.Options{MayOverlap: MayOverlapFromFollower})
		near, far := net.Pipe()
		f.conn = near
		socket.conns <- followerConn{far, 2}
		defer func() { f.check(errors.Join(near.Close(), l.Close(context.Background()))) }()
		f.fetch(0, 0, wire.NoLeaderEpoch)
		f.wantRecords(0, 0, 0)
		time.Sleep(40 * time.Millisecond)
		f.fetch(0, 0, wire.NoLeaderEpoch)
		test(f)
	})
}

func (f *streamFollower) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *streamFollower) lead(epoch wire.LeaderEpoch) {
	both := []wire.BrokerID{testBrokerID, 2}
	a := replica.Assignment{
		Replica: disk.Replica{TopicID: testTopicID("t"), Topic: "t"}, Leader: testBrokerID,
		Assignment: replication.Assignment{Epoch: epoch, Replicas: both, InSync: both, MinInSync: 2},
	}
	var settings replica.TopicSettings
	settings.Request.Durability = replication.Replicated
	f.check(f.broker.Partitions.Assign([]replica.Assignment{a}, func(string) replica.TopicSettings { return settings }))
}

// produce appends a record of about 1,000 bytes, and lets its linger pass.
func (f *streamFollower) produce() {
	var b batch.Builder
	b.Reset(batch.Template{ProducerID: wire.NoProducerID, ProducerEpoch: -1, BaseSequence: -1})
	f.check(b.Append(wire.Timestamp(time.Now().UnixMilli()), nil, make([]byte, 1000), nil))
	records, err := b.Finish()
	f.check(err)
	wait := replica.NewProduceWait(1, func([]replica.Outcome) {})
	f.partition.Append(wait, 0, replica.AcksNone, storage.Append{Batches: records, Origin: storage.FromClient})
	wait.Start(time.Second, false)
	time.Sleep(10 * time.Millisecond)
}

// fetch sends a fetch in leader epoch 1, and waits until the leader has handled it.
func (f *streamFollower) fetch(run int32, offset wire.Offset, lastEpoch wire.LeaderEpoch) {
	f.t.Helper()
	m := &message.FetchRequest{
		ReplicaID: wire.NoBroker, ReplicaState: message.FetchRequestReplicaState{ReplicaID: 2, ReplicaEpoch: 1}, Streams: true,
		MaxWaitMs: 500, MinBytes: 1, MaxBytes: f.maxBytes, SessionID: f.session, SessionEpoch: f.fetches,
		Topics: []message.FetchRequestTopic{{TopicID: testTopicID("t"), Partitions: []message.FetchRequestPartition{
			{CurrentLeaderEpoch: 1, FetchOffset: offset, LastFetchedEpoch: lastEpoch, PartitionMaxBytes: 1 << 20, Run: run},
		}}},
	}
	f.fetches++
	header := message.RequestHeader{Key: message.KeyFetch, Version: replica.FetchVersion, CorrelationID: f.fetches}
	frame := m.AppendTo(header.AppendTo(make([]byte, 4)), replica.FetchVersion)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	f.check(f.conn.SetWriteDeadline(time.Now().Add(time.Second)))
	_, err := f.conn.Write(frame)
	f.check(err)
	synctest.Wait()
}

// receive returns the partitions of the next response, and false if none comes within the time.
func (f *streamFollower) receive(within time.Duration) ([]message.FetchResponsePartition, bool) {
	f.t.Helper()
	f.check(f.conn.SetReadDeadline(time.Now().Add(within)))
	var size uint32
	err := binary.Read(f.conn, binary.BigEndian, &size)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, false
	}
	f.check(err)
	frame := make([]byte, size)
	_, err = io.ReadFull(f.conn, frame)
	f.check(err)
	id, body, err := message.SplitResponse(frame, message.KeyFetch, replica.FetchVersion)
	f.check(err)
	var m message.FetchResponse
	f.check(m.Decode(body, replica.FetchVersion))
	f.responses++
	if id != f.responses || m.ErrorCode != wire.ErrNone {
		f.t.Fatalf("a response to fetch %d with the code %s, want one to fetch %d without an error", id, m.ErrorCode, f.responses)
	}
	f.session = m.SessionID
	if len(m.Topics) == 0 {
		return nil, true
	}
	return m.Topics[0].Partitions, true
}

func (f *streamFollower) mustReceive() message.FetchResponsePartition {
	f.t.Helper()
	partitions, _ := f.receive(20 * time.Millisecond)
	if len(partitions) != 1 {
		f.t.Fatalf("got %d partitions, want a response with one", len(partitions))
	}
	return partitions[0]
}

// wantRecords checks that the next response belongs to a run, and has the records in [from, to).
func (f *streamFollower) wantRecords(run int32, from, to wire.Offset) {
	f.t.Helper()
	p := f.mustReceive()
	first, end := from, from
	for rest := p.Records; len(rest) > 0; rest = rest[batch.Header(rest).Size():] {
		first, end = batch.Header(p.Records).BaseOffset(), batch.Header(rest).NextOffset()
	}
	if p.ErrorCode != wire.ErrNone || p.Run != run || first != from || end != to {
		f.t.Fatalf("got %s, run %d, and the records [%d, %d); want run %d, and [%d, %d)", p.ErrorCode, p.Run, first, end, run, from, to)
	}
}

func (f *streamFollower) wantSilence() {
	f.t.Helper()
	if partitions, came := f.receive(5 * time.Second); came {
		f.t.Fatalf("got a response with %+v, want none", partitions)
	}
}

func (f *streamFollower) wantWatermark(want wire.Offset) {
	f.t.Helper()
	if got := f.partition.HighWatermark(); got != want {
		f.t.Fatalf("broken: only confirmed records count: the high watermark is %d, want %d", got, want)
	}
}

// The follower reads nothing at first. Its fetches must count although responses wait to be written.
func TestAStreamSendsRecordsBeforeTheirFetchAndCountsThemAfterIt(t *testing.T) {
	withStream(t, 1<<20, func(f *streamFollower) {
		for range 4 {
			f.produce()
		}
		f.wantWatermark(0)
		for offset := range wire.Offset(4) {
			f.wantRecords(0, offset, offset+1)
			f.wantWatermark(offset)
			f.fetch(0, offset+1, 1)
			f.wantWatermark(offset + 1)
		}
		// Only the last fetch still needs a response, which has the high watermark.
		if partitions, _ := f.receive(time.Second); len(partitions) != 1 || partitions[0].HighWatermark != 4 {
			t.Fatalf("the idle stream has sent %+v, want the high watermark 4", partitions)
		}
		f.wantSilence()
	})
}

func TestAStreamHasNoMoreBytesInFlightThanAFetchAllows(t *testing.T) {
	withStream(t, 2000, func(f *streamFollower) {
		for range 3 {
			f.produce()
		}
		f.wantRecords(0, 0, 1)
		f.wantRecords(0, 1, 2) // a batch is sent whole
		f.wantSilence()
		f.fetch(0, 1, 1)
		f.wantRecords(0, 2, 3)
	})
}

func TestANewRunBeginsAtTheFollowersPosition(t *testing.T) {
	withStream(t, 1<<20, func(f *streamFollower) {
		f.produce()
		f.produce()
		f.wantRecords(0, 0, 1)
		f.fetch(2, 0, wire.NoLeaderEpoch) // it could not append the record
		f.wantRecords(0, 1, 2)
		f.wantRecords(2, 0, 2)
		f.wantWatermark(0)
	})
}

func TestADivergenceIsSentOnceAndNeverCounted(t *testing.T) {
	withStream(t, 1<<20, func(f *streamFollower) {
		f.produce()
		f.wantRecords(0, 0, 1)
		f.fetch(2, 1, 0) // its record is from an earlier epoch
		if p := f.mustReceive(); p.Run != 2 || p.DivergingEpoch.EndOffset != 0 {
			t.Fatalf("got %+v, want a divergence at offset 0 in run 2", p)
		}
		f.produce()
		f.wantSilence()
		f.wantWatermark(0)
		f.fetch(3, 0, wire.NoLeaderEpoch)
		f.wantRecords(3, 0, 2)
	})
}

func TestAnotherLeaderEpochEndsARun(t *testing.T) {
	withStream(t, 1<<20, func(f *streamFollower) {
		f.produce()
		f.wantRecords(0, 0, 1)
		f.lead(2)
		f.produce()
		if p := f.mustReceive(); p.ErrorCode != wire.ErrFencedLeaderEpoch || len(p.Records) > 0 {
			t.Fatalf("got %+v, want FENCED_LEADER_EPOCH", p)
		}
		f.fetch(0, 1, 1)
		f.wantSilence()
		f.wantWatermark(0)
	})
}
