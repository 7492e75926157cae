package e2e

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

// The topic and the group of TestShareChaos are both called queueName.
const (
	queueName       = "queue"
	queuePartitions = 6
	queueConsumers  = 20
	queueLock       = 4 * time.Second
)

// queueRun has the share consumers of TestShareChaos.
type queueRun struct {
	t       *testing.T
	options []kgo.Opt
	tls     *tls.Config // nil: none. It is not in the options, since the ledger reads the clear text
	ledger  *shareLedger
	isCalm  atomic.Bool // consumers no longer stall, leave or die
}

// start keeps a number of consumers running, until end is called or the test ends.
func (r *queueRun) start(seed, count uint64) (end func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var consumers sync.WaitGroup
	for i := range count {
		consumers.Go(func() {
			for random := rand.New(rand.NewPCG(seed, 2+i)); ctx.Err() == nil; {
				r.consume(ctx, random)
			}
		})
	}
	end = func() { cancel(); consumers.Wait() }
	r.t.Cleanup(end)
	return end
}

// consume runs one consumer until it dies or leaves, or until ctx ends.
func (r *queueRun) consume(ctx context.Context, random *rand.Rand) {
	// When alive ends, all connections are cut, and the client cannot open others.
	alive, die := context.WithCancel(ctx)
	defer die()
	options := append(slices.Clone(r.options), kgo.ShareGroup(queueName), kgo.ConsumeTopics(queueName), kgo.WithContext(alive), kgo.ShareMaxRecords(20),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.MetadataMinAge(250*time.Millisecond), kgo.RequestTimeoutOverhead(2*time.Second),
		kgo.Dialer(func(_ context.Context, network, address string) (net.Conn, error) {
			conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(alive, network, address)
			if err != nil {
				return nil, err
			}
			context.AfterFunc(alive, func() { conn.Close() })
			if r.tls != nil {
				return &tappedConn{Conn: tls.Client(conn, r.tls), ledger: r.ledger}, nil
			}
			return &tappedConn{Conn: conn, ledger: r.ledger}, nil
		}))
	if random.IntN(2) == 0 {
		options = append(options, kgo.ShareMaxRecordsStrict())
	}
	c, err := kgo.NewClient(options...)
	if err != nil {
		r.t.Error(err)
		<-ctx.Done()
		return
	}
	defer c.Close()
	for ctx.Err() == nil {
		records := c.PollFetches(ctx).Records()
		switch n := random.IntN(1000); {
		case len(records) == 0 || r.isCalm.Load():
		case n < 4:
			r.ledger.count("death")
			die()
			return
		case n < 5:
			r.ledger.count("leave")
			return
		case n < 6:
			r.ledger.count("stall")
			select {
			case <-time.After(queueLock + time.Second):
			case <-ctx.Done():
			}
		case n < 30:
			c.MarkAcks(kgo.AckRenew)
			_ = c.FlushAcks(ctx) // it fails only when ctx ends
		}
		for _, record := range records {
			switch n := random.IntN(100); {
			case n < 15 || record.Offset%101 == 0: // no consumer can process these
				record.Ack(kgo.AckRelease)
			case n < 18:
				record.Ack(kgo.AckReject)
			default:
				record.Ack(kgo.AckAccept)
			}
		}
	}
}

// check compares the ledger with the topic and its dead letters. The consumers must have ended.
func (r *queueRun) check(records, letters []*kgo.Record) {
	t, l := r.t, r.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	dead := map[string]*kgo.Record{}
	for _, letter := range letters {
		dead[deadLetterHeader(letter, "partition")+" "+deadLetterHeader(letter, "offset")] = letter
	}
	problems, exhausted := l.violations, 0
	for _, record := range records {
		h, letter := l.history(recordPlace{record.Partition, record.Offset}), dead[fmt.Sprint(record.Partition, record.Offset)]
		problem := ""
		switch {
		case letter == nil && !h.isAccepted:
			problem = "it is lost: no consumer has accepted it, and it has no dead letter"
		case letter == nil:
		case !bytes.Equal(letter.Value, record.Value):
			problem = fmt.Sprintf("its dead letter has the value %q, want %q", letter.Value, record.Value)
		case h.isRejected:
		case deadLetterHeader(letter, "delivery.count") == strconv.Itoa(int(l.deliveryLimit)):
			exhausted++
		default:
			problem = "it has a dead letter, but was neither rejected nor delivered as often as it may be"
		}
		if problem != "" {
			problems = append(problems, fmt.Sprintf("partition %d, offset %d, deliveries %v: %s", record.Partition, record.Offset, h.counts, problem))
		}
	}
	t.Logf("%d records; %d are dead, %d of them after their last delivery, with %d dead letters; %v", len(records), len(dead), exhausted, len(letters), l.events)
	if len(problems) > 0 {
		t.Errorf("%d violations, the first:\n%s", len(problems), strings.Join(problems[:min(len(problems), 30)], "\n"))
	}
	for _, event := range []string{"accept", "release", "reject", "death"} {
		if l.events[event] == 0 {
			t.Errorf("no %s has happened, want some for the test to mean anything", event)
		}
	}
}

// The faults of TestChaos occur one after the other, while records are written and 20 share
// consumers accept, release, reject and renew them. Consumers also keep records beyond their locks,
// leave, and die without a word. At the end, every record was accepted by a consumer, or is in the
// dead letter topic. No fetch delivers a record whose acknowledgement was confirmed before the fetch
// began, no delivery count below the limit is used twice, and no released record returns before its retry delay.
//
// The test needs root, and runs for SHARE_CHAOS_SECONDS. CHAOS_SEED and CHAOS_FAULTS are as for
// TestChaos.
func TestShareChaos(t *testing.T) {
	tier.Second(t)
	seconds, seed := chaosOptions(t, "SHARE_CHAOS_SECONDS")
	a := newTestbed(t, seed, false, "group.share.min.record.lock.duration.ms=1000", "group.share.min.heartbeat.interval.ms=1000", "group.share.min.session.timeout.ms=10000")
	ledger := &shareLedger{deliveryLimit: 5, retryDelay: 300 * time.Millisecond, records: map[recordPlace]*shareHistory{}, events: map[string]int{}}
	r := &queueRun{t: t, options: kgoOptions(t, a.clients), ledger: ledger}
	client := newMirrorClient(t, a.admin)
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(t.Context(), queuePartitions, 3, nil, queueName); err != nil {
		t.Fatal(err)
	}
	waitUntilInSync(t, admin, queueName)
	setGroupSettings(t, client, queueName, append(createDeadLetterTopic(t, admin, queueName), "share.auto.offset.reset=earliest",
		"share.heartbeat.interval.ms=1000", "share.session.timeout.ms=10000", fmt.Sprint("share.record.lock.duration.ms=", queueLock.Milliseconds()),
		fmt.Sprint("kraftgo.share.retry.delay.ms=", ledger.retryDelay.Milliseconds()), "kraftgo.share.retry.max.delay.ms=2000")...)
	w, err := acked.Start(acked.Options{Topic: queueName, Partitions: queuePartitions, Rate: 100, ValueSize: 100, ClientOptions: r.options})
	if err != nil {
		t.Fatal(err)
	}
	endConsumers := r.start(seed, queueConsumers)
	pauseFor(t, 3*time.Second)

	a.disturb(chaos.Bind(a, faults), seconds, func(int) {
		if a.random.IntN(2) == 0 {
			waitForWrites(t, w)
			pauseFor(t, time.Duration(a.random.IntN(3000))*time.Millisecond)
		}
		ledger.mu.Lock()
		defer ledger.mu.Unlock()
		t.Logf("%s: %d written, %d accepted", time.Now().UTC().Format("15:04:05.000"), w.Acked(), ledger.events["accept"])
	})
	r.isCalm.Store(true)
	waitUntilInSync(t, admin, queueName)
	waitForWrites(t, w)
	checkRecords(t, w)
	for deadline := time.Now().Add(2 * time.Minute); ; pauseFor(t, 100*time.Millisecond) {
		lag, err := shareLag(t.Context(), admin, queueName, queueName, queuePartitions)
		if err == nil && lag == 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Errorf("two minutes after the last record, the group has a lag of %d (%v), want 0", lag, err)
			break
		}
	}
	endConsumers()
	r.check(readTopic(t, queueName, r.options...), readTopic(t, "dlq."+queueName, r.options...))
}
