package protocol

import (
	"math"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// newFetch returns a fetch request for partitions of a topic, from offset 0. It names the topic, so
// it must be sent with a version below 13.
func newFetch(topic string, partitions ...wire.Partition) *message.FetchRequest {
	m := &message.FetchRequest{}
	m.SetDefaults()
	m.MinBytes = 1
	m.Topics = []message.FetchRequestTopic{{Topic: topic}}
	for _, p := range partitions {
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, message.FetchRequestPartition{
			Partition: p, CurrentLeaderEpoch: wire.NoLeaderEpoch, LastFetchedEpoch: wire.NoLeaderEpoch, PartitionMaxBytes: 1 << 20,
		})
	}
	return m
}

// A client may send several fetches of one session without waiting for the responses. Each fetch
// changes the session, so the broker must serve them one after the other. If two fetches used the
// session at the same time, the race detector would report it.
func TestFetchesOfOneSessionFollowOneAnother(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, n, "t", 4, nil)
	c := nodetest.DialRaw(t, n)
	first := newFetch("t", 0, 1)
	first.SessionEpoch = 0
	var opened message.FetchResponse
	if c.RoundTrip(11, first, &opened); opened.ErrorCode != wire.ErrNone || opened.SessionID == 0 {
		t.Fatalf("open a session: got %s and session id %d, want no error and an id", opened.ErrorCode, opened.SessionID)
	}
	const fetches = 60
	var all []message.Request
	for i := range int32(fetches) {
		m := newFetch("t", wire.Partition(i%4))
		m.SessionID, m.SessionEpoch, m.MaxWaitMs = opened.SessionID, i+1, 20
		m.ForgottenTopics = []message.FetchRequestForgottenTopic{{Topic: "t", Partitions: []wire.Partition{wire.Partition((i + 2) % 4)}}}
		all = append(all, m)
	}
	c.Send(11, all...)
	nodetest.ProduceNumbered(t, nodetest.Client(t, n), "t", 0, 500)
	for i := range fetches {
		var a message.FetchResponse
		if c.Read(11, &a); a.ErrorCode != wire.ErrNone || a.SessionID != opened.SessionID {
			t.Fatalf("fetch %d: got %s and session id %d, want no error and id %d", i, a.ErrorCode, a.SessionID, opened.SessionID)
		}
	}
}

// A fetch waits for fetch.min.bytes only if the log has too few bytes. If the log has enough, the
// broker responds at once. The response may still have fewer bytes than fetch.min.bytes, because
// the next batch does not fit, a segment ends, or the client's own limit is lower.
func TestAFetchWaitsOnlyForMissingRecords(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	segment := "1048576"
	nodetest.CreateTopic(t, n, "t", 1, nil)
	nodetest.CreateTopic(t, n, "segments", 1, map[string]*string{"segment.bytes": &segment})
	c := nodetest.DialRaw(t, n)
	const recordBytes, timestamp = 300_000, 1
	for range 5 {
		c.Produce("t", recordBytes, timestamp)
		c.Produce("segments", recordBytes, timestamp)
	}
	for _, test := range []struct {
		name, topic                           string
		from                                  wire.Offset
		minBytes, maxBytes, partitionMaxBytes int32
		waits                                 bool // for the maximum wait time
	}{
		{"three batches fit, and the log has more", "t", 0, 1 << 20, 50 << 20, 1 << 20, false},
		{"the segment ends", "segments", 0, 10 << 20, 50 << 20, 50 << 20, false},
		{"the client's limit is below fetch.min.bytes", "t", 0, 10 << 20, 1000, 50 << 20, false},
		{"the log has too few bytes", "t", 2, 1 << 20, 50 << 20, 1 << 20, true},
	} {
		m := newFetch(test.topic, 0)
		m.MinBytes, m.MaxBytes, m.MaxWaitMs = test.minBytes, test.maxBytes, 500
		m.Topics[0].Partitions[0].FetchOffset, m.Topics[0].Partitions[0].PartitionMaxBytes = test.from, test.partitionMaxBytes
		if !test.waits {
			// The connection can be used for a minute only. So the test fails if the broker waits
			// for this time.
			m.MaxWaitMs = 600_000
		}
		var a message.FetchResponse
		began := time.Now()
		c.RoundTrip(11, m, &a)
		if got := a.Topics[0].Partitions[0]; got.ErrorCode != wire.ErrNone || len(got.Records) < 300_000 {
			t.Errorf("%s: got %s and %d bytes, want no error and at least one batch", test.name, got.ErrorCode, len(got.Records))
		}
		if took := time.Since(began); test.waits && took < 500*time.Millisecond {
			t.Errorf("%s: the response came after %s, want it after the maximum wait of 500ms", test.name, took)
		}
	}
}

// A client with an old version of Fetch gets all records, converted to the old format. Since the
// conversion takes memory, no response has more than 1 MiB, whatever the client's own limit is.
func TestOldClientsGetSmallResponses(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, n, "t", 1, nil)
	c := nodetest.DialRaw(t, n)
	const batches, size, timestamp = 8, 300_000, 1 // each batch has one record, with a value of size bytes
	for range batches {
		c.Produce("t", size, timestamp)
	}
	m := newFetch("t", 0)
	p := &m.Topics[0].Partitions[0]
	for p.PartitionMaxBytes = math.MaxInt32; p.FetchOffset < batches; {
		var a message.FetchResponse
		c.RoundTrip(3, m, &a)
		got := a.Topics[0].Partitions[0]
		if got.ErrorCode != wire.ErrNone || len(got.Records) < size || len(got.Records) > 1<<20 {
			t.Fatalf("fetch from offset %d: got %s and %d bytes, want between one batch and 1 MiB", p.FetchOffset, got.ErrorCode, len(got.Records))
		}
		p.FetchOffset += wire.Offset(len(got.Records) / size)
	}
}

// A client with an old version of Fetch names its partitions in the same order each time, and sets
// no limit for the whole response. The client still gets records of every partition, in several
// responses.
func TestOldFetchesReachAllPartitions(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	const partitions = 10
	nodetest.CreateTopic(t, n, "t", partitions, nil)
	c := nodetest.DialRaw(t, n)
	var b batch.Builder
	b.Reset(batch.Template{})
	if err := b.Append(1, nil, make([]byte, 700_000), nil); err != nil { // a response of 1 MiB has room for only one
		t.Fatal(err)
	}
	records, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	var all []wire.Partition
	for p := range wire.Partition(partitions) {
		wait.Until(t, "the partition accepts a record", func() bool {
			var a message.ProduceResponse
			c.RoundTrip(8, &message.ProduceRequest{Acks: -1, TimeoutMs: 10_000, Topics: []message.ProduceRequestTopic{
				{Name: "t", Partitions: []message.ProduceRequestPartition{{Index: p, Records: records}}},
			}}, &a)
			return a.Topics[0].Partitions[0].ErrorCode == wire.ErrNone
		})
		all = append(all, p)
	}
	got := map[wire.Partition]bool{}
	wait.Until(t, "the client has got records of each partition", func() bool {
		var a message.FetchResponse
		c.RoundTrip(2, newFetch("t", all...), &a)
		for i, p := range a.Topics[0].Partitions {
			if p.PartitionIndex != all[i] {
				t.Fatalf("entry %d of the response is partition %d, want %d as in the request", i, p.PartitionIndex, all[i])
			}
			if len(p.Records) > 0 {
				got[p.PartitionIndex] = true
			}
		}
		return len(got) == partitions
	})
}
