package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
)

// producedValues has the values that the producers have sent, and the offsets of the acknowledged
// values.
type producedValues struct {
	mu      sync.Mutex
	ackedAt map[string]string // by value: its partition and offset, as "0/17"
	sent    map[string]bool
}

// The node is killed six times while two producers write, one of them idempotent with acks=all and
// the other with acks=1. At the end, the topic has each acknowledged value at its offset, and no
// value that was never sent. It has each value of the idempotent producer only once.
func TestKilledWhileProducing(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	p := startNode(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	admin, err := kgo.NewClient(kgo.SeedBrokers(p.clientAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	if _, err := kadm.NewClient(admin).CreateTopic(ctx, 3, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	a := &producedValues{ackedAt: map[string]string{}, sent: map[string]bool{}}
	stop := make(chan struct{})
	var producers sync.WaitGroup
	for i, opts := range [][]kgo.Opt{
		{kgo.RequiredAcks(kgo.AllISRAcks())},
		{kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(1)},
	} {
		producers.Add(1)
		go func() {
			defer producers.Done()
			a.produce(ctx, t, p.clientAddr, fmt.Sprintf("p%d", i), stop, opts...)
		}()
	}
	random := rand.New(rand.NewPCG(chaos.Seed(t), 0))
	for range 6 {
		a.waitForMore(ctx, t, 200)
		// Kill the node at a random moment, which may be during a sync, an append or the creation
		// of a segment.
		timer := time.NewTimer(time.Duration(random.IntN(30_000)) * time.Microsecond)
		<-timer.C
		p.kill()
		p.restart()
	}
	close(stop)
	producers.Wait()
	a.checkTopic(ctx, t, p.clientAddr)
}

// produce sends values with the given prefix to the topic until stop is closed, and records the
// acknowledgements.
func (a *producedValues) produce(ctx context.Context, t *testing.T, seed, name string, stop chan struct{}, opts ...kgo.Opt) {
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(seed), kgo.DefaultProduceTopic("t"), kgo.AlwaysRetryEOF(), kgo.ProducerLinger(0), kgo.RetryTimeout(30*time.Second), kgo.MaxBufferedRecords(500))...)
	if err != nil {
		t.Error(err)
		return
	}
	defer c.Close()
	for i := 0; ; i++ {
		select {
		case <-stop:
			if err := c.Flush(ctx); err != nil {
				t.Error(err)
			}
			return
		default:
		}
		v := fmt.Sprintf("%s-%d", name, i)
		a.mu.Lock()
		a.sent[v] = true
		a.mu.Unlock()
		c.Produce(ctx, &kgo.Record{Value: []byte(v)}, func(r *kgo.Record, err error) {
			if err == nil {
				a.mu.Lock()
				a.ackedAt[v] = fmt.Sprintf("%d/%d", r.Partition, r.Offset)
				a.mu.Unlock()
			}
		})
	}
}

func (a *producedValues) countAcked() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.ackedAt)
}

// waitForMore waits until n more values are acknowledged than now.
func (a *producedValues) waitForMore(ctx context.Context, t *testing.T, n int) {
	t.Helper()
	want := a.countAcked() + n
	for a.countAcked() < want {
		if ctx.Err() != nil {
			t.Fatalf("%d records are acknowledged, want %d", a.countAcked(), want)
		}
		timer := time.NewTimer(time.Millisecond)
		<-timer.C
	}
}

// checkTopic reads the whole topic, and compares it with what was sent and acknowledged.
func (a *producedValues) checkTopic(ctx context.Context, t *testing.T, seed string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(seed), kgo.ConsumeTopics("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ends, err := kadm.NewClient(c).ListEndOffsets(ctx, "t")
	if err != nil {
		t.Fatal(err)
	}
	unread := int64(0)
	ends.Each(func(o kadm.ListedOffset) { unread += o.Offset })
	foundAt := map[string][]string{}
	for unread > 0 {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("read the topic, with %d records not read yet: %v", unread, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			unread--
			v := string(r.Value)
			foundAt[v] = append(foundAt[v], fmt.Sprintf("%d/%d", r.Partition, r.Offset))
		})
	}
	for v, list := range foundAt {
		if !a.sent[v] {
			t.Errorf("the topic has value %s at %v, which was never sent", v, list)
		}
		if len(list) > 1 && v[:2] == "p0" { // p0 is the idempotent producer
			t.Errorf("the topic has value %s of the idempotent producer %d times, want once: %v", v, len(list), list)
		}
	}
	lost := 0
	for v, place := range a.ackedAt {
		found := false
		for _, p := range foundAt[v] {
			found = found || p == place
		}
		if !found {
			lost++
			if lost < 10 {
				t.Errorf("value %s was acknowledged at %s, but the topic has it at %v", v, place, foundAt[v])
			}
		}
	}
	t.Logf("%d sent, %d acknowledged, %d lost", len(a.sent), len(a.ackedAt), lost)
}
