package replica

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// A report that acknowledges many requests returns although their responses take long, and it
// acknowledges none beyond its offset.
func TestAReportLeavesManyResponsesToOtherGoroutines(t *testing.T) {
	p, _ := newTestPartition(t, Settings{Durability: replication.Fsync})
	m := &Manager{partitions: map[wire.TopicIDPartition]*Partition{p.ID: p}}
	p.Lead(ledByBroker1(1, 1, 1, 2))
	const count = 200
	codes := make(chan wire.ErrorCode) // blocks each response until the test takes it
	for range count {
		w := NewProduceWait(1, func(o []Outcome) { codes <- o[0].Code })
		p.Append(w, 0, AcksAll, storage.Append{Batches: oneRecord(t, 0, 0)})
		w.Start(time.Minute, false)
	}
	last := produce(t, p, AcksAll)
	if err := p.Log().Sync(); err != nil {
		t.Fatal(err)
	}
	p.FollowerFetched(2, 5, 1, count+1)
	m.FollowerSynced(2, 5, []Report{{Partition: p.ID, LeaderEpoch: 1, Durable: count}})
	for range count {
		expectOutcome(t, codes, wire.ErrNone)
	}
	p.Resign()
	expectOutcome(t, last, wire.ErrNotLeaderOrFollower)
}

// benchPartition returns a replica on the real disk, which is not synced.
func benchPartition(b *testing.B, s Settings) *Partition {
	d, _, err := disk.Open(disk.Options{Dir: b.TempDir()})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = d.Close() })
	r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
	if err := d.Add(r); err != nil {
		b.Fatal(err)
	}
	return NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), NewSingleBrokerEnv(1), d.Log(r.Key()), s, 0)
}

func benchBatch(b *testing.B, size int) batch.Header {
	var builder batch.Builder
	builder.Reset(batch.Template{LeaderEpoch: 1})
	if err := builder.Append(1, nil, make([]byte, size), nil); err != nil {
		b.Fatal(err)
	}
	h, err := builder.Finish()
	if err != nil {
		b.Fatal(err)
	}
	return h
}

// BenchmarkSerialProduce measures a small request on a leader with one follower. "append" is the work
// under the locks of its partition, and "report" that of the one goroutine for the follower's reports.
func BenchmarkSerialProduce(b *testing.B) {
	p := benchPartition(b, Settings{Durability: replication.Fsync})
	m := &Manager{partitions: map[wire.TopicIDPartition]*Partition{p.ID: p}}
	p.Lead(ledByBroker1(1, 1, 1, 2))
	const requests = 64
	record := benchBatch(b, 200)
	var appending, reporting time.Duration
	var open sync.WaitGroup
	for b.Loop() {
		begin := time.Now()
		for range requests {
			open.Add(1)
			w := NewProduceWait(1, func([]Outcome) { open.Done() })
			p.Append(w, 0, AcksAll, storage.Append{Batches: record})
			w.Start(time.Minute, false)
		}
		appending += time.Since(begin)
		if err := p.Log().Sync(); err != nil {
			b.Fatal(err)
		}
		p.FollowerFetched(2, 5, 1, p.Log().End())
		begin = time.Now()
		m.FollowerSynced(2, 5, []Report{{Partition: p.ID, LeaderEpoch: 1, Durable: p.Log().End()}})
		reporting += time.Since(begin)
		open.Wait()
	}
	b.ReportMetric(float64(appending)/float64(b.N*requests), "append-ns/request")
	b.ReportMetric(float64(reporting)/float64(b.N*requests), "report-ns/request")
}

// BenchmarkSerialFetcher measures the work of one fetcher for a response of 1 MiB: it reads the
// batches from a socket, checks them, and appends them.
func BenchmarkSerialFetcher(b *testing.B) {
	p := benchPartition(b, Settings{})
	p.Follow(2, 1, true, true)
	one := benchBatch(b, 16<<10)
	var response []byte
	for range 64 {
		response = append(response, one...)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer listener.Close()
	go func() {
		c, err := listener.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		for err == nil {
			_, err = c.Write(response)
		}
	}()
	c, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	records := make([]byte, len(response))
	b.SetBytes(int64(len(records)))
	for b.Loop() {
		q, _ := p.NextFetch(2)
		if _, err := io.ReadFull(c, records); err != nil {
			b.Fatal(err)
		}
		for i := range 64 {
			binary.BigEndian.PutUint64(records[i*len(one):], uint64(q.Offset)+uint64(i))
		}
		if _, err := p.HandleResponse(q, replication.Response{HighWatermark: q.Offset}, records); err != nil || p.Log().End() != q.Offset+64 {
			b.Fatalf("the log ends at %d (%v), want %d", p.Log().End(), err, q.Offset+64)
		}
	}
}
