package tests

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/loadtest"
)

// Each measurement counts the records that were written or read, with their partitions, and ends
// when its context ends.
func TestMeasurements(t *testing.T) {
	broker := kraftgotest.Start(t, nil)
	l := loadtest.Load{Topic: "t", Partitions: 3, Options: []kgo.Opt{kgo.SeedBrokers(broker.Client())}, Clients: 2, Size: 100, Records: 5000}
	c, err := kgo.NewClient(l.Options...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), l.Partitions, 1, nil, l.Topic); err != nil {
		t.Fatal(err)
	}
	check := func(name string, r loadtest.Result, err error, records int64, hasLatency bool) {
		t.Helper()
		if err != nil || r.Records != records || len(r.Partitions) != 3 || r.Bytes < records*100 || r.PerSecond <= 0 {
			t.Errorf("%s measured %+v, %v; want %d records in 3 partitions", name, r, err, records)
		}
		sum := int64(0)
		for _, p := range r.Partitions {
			if sum += p.Records; (p.Max > 0) != hasLatency {
				t.Errorf("%s: partition %+v; want a latency: %v", name, p, hasLatency)
			}
		}
		if sum != records || (r.Latency.P50 > 0) != hasLatency || r.Latency.P50 > r.Latency.P99 || r.Latency.P99 > r.Latency.Max {
			t.Errorf("%s: the partitions have %d records together, and the latencies are %+v; want %d records, and latencies measured: %v", name, sum, r.Latency, records, hasLatency)
		}
	}
	r, err := loadtest.Produce(t.Context(), l)
	check("Produce", r, err, l.Records, true)
	const warmUps = 2 * 3 // by each client to each partition
	all := l
	all.Records = 0
	r, err = loadtest.Consume(t.Context(), all)
	check("Consume", r, err, l.Records+warmUps, false)
	l.Records, l.Rate = 300, 1000
	r, err = loadtest.EndToEnd(t.Context(), l)
	check("EndToEnd", r, err, l.Records, true)

	l.Records, l.Rate = 0, 10
	ctx, cancel := context.WithCancel(t.Context())
	l.Progress = func(r loadtest.Result) {
		if r.Records > 0 {
			cancel()
		}
	}
	if r, err = loadtest.Produce(ctx, l); err != nil || r.Records == 0 {
		t.Errorf("an interrupted measurement returned %d records, %v; want some, and no error", r.Records, err)
	}
}

// The time in which a client finds a broker does not count. Here the first address never answers.
func TestConnectingDoesNotCount(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	broker := kraftgotest.Start(t, nil)
	l := loadtest.Load{Topic: "t", Partitions: 1, Clients: 1, Size: 10, Rate: 1000, Duration: 200 * time.Millisecond}
	l.Options = []kgo.Opt{kgo.SeedBrokers(silent.Addr().String(), broker.Client()), kgo.AllowAutoTopicCreation(), kgo.RequestTimeoutOverhead(500 * time.Millisecond)}
	if r, err := loadtest.Produce(t.Context(), l); err != nil || r.Records == 0 {
		t.Errorf("measured %d records (%v), want some", r.Records, err)
	}
}

// A measurement also ends if the buffer of the client is full, and no broker answers any more.
func TestProduceEndsWithoutBrokers(t *testing.T) {
	t.Parallel()
	broker := kraftgotest.Start(t, nil)
	l := loadtest.Load{Topic: "t", Partitions: 1, Options: []kgo.Opt{kgo.SeedBrokers(broker.Client()), kgo.AllowAutoTopicCreation(), kgo.MaxBufferedRecords(10)}, Clients: 1, Size: 100}
	l.FlushTimeout = 100 * time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	l.Progress = func(r loadtest.Result) {
		if r.Records > 0 && ctx.Err() == nil {
			broker.Stop()
			time.AfterFunc(100*time.Millisecond, cancel)
		}
	}
	ended := make(chan error, 1)
	go func() {
		_, err := loadtest.Produce(ctx, l)
		ended <- err
	}()
	select {
	case err := <-ended:
		if err == nil || !strings.Contains(err.Error(), "not acknowledged") {
			t.Errorf("got the error %v, want one that says that records were not acknowledged", err)
		}
	case <-time.After(20 * time.Second):
		t.Fatal("Produce still runs; want it to end after its context")
	}
}

// A measurement ends even if the broker refuses all records. Here it does so because only one
// replica is in sync, and min.insync.replicas is 2.
func TestProduceEndsWithTooFewReplicasInSync(t *testing.T) {
	t.Parallel()
	wait.Long(t)
	broker := kraftgotest.Start(t, map[string]string{"min.insync.replicas": "2"})
	other := broker.Join(nil)
	l := loadtest.Load{Topic: "t", Partitions: 1, Options: []kgo.Opt{kgo.SeedBrokers(broker.Client()), kgo.AllowAutoTopicCreation()}, Clients: 1, Size: 100, Duration: time.Second}
	c, err := kgo.NewClient(l.Options...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 2, nil, "t"); err != nil {
		t.Fatal(err)
	}
	other.Stop()
	l.WarmUpTimeout = 2 * time.Second
	if _, err := loadtest.Produce(t.Context(), l); err == nil || !strings.Contains(err.Error(), "write to t") {
		t.Errorf("got the error %v, want one about the writes to the topic", err)
	}
}
