package transactions

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/kv"
	storagefs "github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// world is a coordinator with real logs of partitions, on a network that loses requests and
// responses.
type world struct {
	agreedTime func() (time.Time, bool) // may be nil
	restoredAt time.Time

	isCutOff atomic.Bool // the coordinator's leadership cannot be confirmed

	t          *testing.T
	journal    *shardtest.Log // __transaction_state, with one partition
	partitions map[wire.TopicPartition]*storage.Log
	version    int16 // transaction.version

	mu      sync.Mutex
	rng     *rand.Rand
	current *Coordinator
	nextID  wire.ProducerID
	epoch   wire.LeaderEpoch

	controllerIsAway bool // requests for a producer id get no response
	idRequests       int
}

// chance returns true in one of n calls.
func (w *world) chance(n int) bool { return w.intN(n) == 0 }

func (w *world) intN(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rng.IntN(n)
}

func newWorld(t *testing.T, seed uint64, version int16) *world {
	w := &world{
		t: t, version: version, rng: rand.New(rand.NewPCG(seed, 1)), partitions: map[wire.TopicPartition]*storage.Log{}, nextID: 1000,
		journal: &shardtest.Log{FailsRandomly: true, Rand: rand.New(rand.NewPCG(seed, 2))},
	}
	fs := storagefs.NewMem()
	if err := errors.Join(fs.Mkdir("/data"), fs.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	for i := range wire.Partition(3) {
		p := wire.TopicPartition{Topic: "t", Partition: i}
		l, _, err := storage.Open(storage.Config{FS: fs, Dir: fmt.Sprintf("/data/t-%d", i), TopicID: wire.TopicID{1}, Partition: i}, storage.Options{VerifyTransactions: true})
		if err != nil {
			t.Fatal(err)
		}
		w.partitions[p] = l
	}
	return w
}

// start starts a coordinator with what the last one has written to the log.
func (w *world) start(store *kv.Store) *Coordinator {
	c := New(Options{
		Confirm: func(_ wire.TopicIDPartition, _ wire.LeaderEpoch, _ time.Duration, done func(bool)) {
			done(!w.isCutOff.Load())
		},
		Journal: w.journal, Store: store, Partitions: func() int { return 1 }, ExpiryCheck: time.Hour, MaxWait: 100 * time.Millisecond, AgreedTime: w.agreedTime,
		RestoredAt: w.restoredAt, RestoreEpochGap: restoreEpochGap,
		Config: func() txn.Config {
			return txn.Config{MaxTimeout: time.Hour, Expiration: 24 * time.Hour, Version: w.version}
		},
		ProducerID: func(ctx context.Context) (wire.ProducerID, error) {
			w.mu.Lock()
			w.idRequests++
			w.nextID++
			id, isAway := w.nextID, w.controllerIsAway
			w.mu.Unlock()
			if isAway {
				<-ctx.Done()
			}
			return id, ctx.Err()
		},
		GroupPartition: func(string) (wire.TopicPartition, bool) { return wire.TopicPartition{Topic: "t"}, true },
		Leader: func(p wire.TopicPartition) (wire.BrokerID, bool) {
			if w.chance(5) {
				return wire.NoBroker, true
			}
			return wire.BrokerID(p.Partition), true
		},
		WriteMarkers: w.writeMarkers,
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.epoch++
	c.StartLeading(wire.TopicIDPartition{Topic: wire.TopicID{9}}, w.epoch)
	w.current = c
	return c
}

// stop stops a coordinator. Afterwards, the coordinator must report 0 transactional ids.
func (w *world) stop(c *Coordinator) {
	c.Close()
	if s := c.Stats(); s.IDs != 0 || s.Ongoing != 0 || s.AwaitMarkers != 0 {
		w.t.Errorf("a coordinator that was stopped counts %+v, want no transactional ids", s)
	}
}

func (w *world) closeLogs() {
	for _, l := range w.partitions {
		if err := l.Close(); err != nil {
			w.t.Error(err)
		}
	}
}

func (w *world) coordinator() *Coordinator {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.current
}

var errLost = errors.New("lost")

// writeMarkers writes markers as a broker does. Some requests and some responses are lost.
func (w *world) writeMarkers(_ context.Context, _ wire.BrokerID, r *message.WriteTxnMarkersRequest) (*message.WriteTxnMarkersResponse, error) {
	if w.chance(6) {
		return nil, errLost
	}
	a := &message.WriteTxnMarkersResponse{}
	for _, q := range r.Markers {
		out := message.WriteTxnMarkersResponseMarker{ProducerID: q.ProducerID}
		for _, t := range q.Topics {
			topic := message.WriteTxnMarkersResponseTopic{Name: t.Name}
			for _, p := range t.PartitionIndexes {
				code := wire.ErrNotLeaderOrFollower
				if !w.chance(6) {
					var b batch.Builder
					raw, err := batch.BuildMarker(&b, batch.Marker{Commit: q.TransactionResult, ProducerID: q.ProducerID, ProducerEpoch: q.ProducerEpoch, CoordinatorEpoch: q.CoordinatorEpoch}, 1, 1)
					if err != nil {
						return nil, err
					}
					_, code, err = w.partitions[wire.TopicPartition{Topic: t.Name, Partition: p}].AppendAsLeader(storage.Append{
						Batches: raw, LeaderEpoch: 1, Origin: storage.FromCoordinator, TransactionVersion: int16(q.TransactionVersion),
					})
					if err != nil {
						return nil, err
					}
				}
				topic.Partitions = append(topic.Partitions, message.WriteTxnMarkersResponsePartition{PartitionIndex: p, ErrorCode: code})
			}
			out.Topics = append(out.Topics, topic)
		}
		a.Markers = append(a.Markers, out)
	}
	if w.chance(6) {
		return nil, errLost
	}
	return a, nil
}

// isRetriable reports whether clients repeat a request after the code.
func isRetriable(code wire.ErrorCode) bool {
	switch code {
	case wire.ErrConcurrentTransactions, wire.ErrCoordinatorNotAvailable, wire.ErrCoordinatorLoadInProgress, wire.ErrNotCoordinator:
		return true
	}
	return false
}

// repeat sends a request until there is a response without a retriable code. Some responses are
// lost, and the request is then sent again. It returns the last response and its code.
func repeat[R any](w *world, send func(c *Coordinator, reply func(*R)), code func(*R) wire.ErrorCode) (*R, wire.ErrorCode) {
	for deadline := wait.NewDeadline(w.t); ; {
		answer := make(chan *R, 1)
		send(w.coordinator(), func(a *R) { answer <- a })
		a := <-answer
		if c := code(a); !isRetriable(c) && !w.chance(5) {
			return a, c
		}
		deadline.Check("the response is %+v, want one that is not retriable", a)
		<-time.After(time.Duration(1+w.intN(20)) * time.Millisecond)
	}
}

// producer is a client that writes in transactions.
type producer struct {
	w         *world
	name      string
	id        wire.ProducerID
	epoch     wire.ProducerEpoch
	sequences map[wire.TopicPartition]wire.Sequence
}

func (p *producer) init() {
	a, code := repeat(p.w, func(c *Coordinator, reply func(*message.InitProducerIDResponse)) {
		c.InitProducerID(5, &message.InitProducerIDRequest{TransactionalID: &p.name, TransactionTimeoutMs: 60_000, ProducerID: wire.NoProducerID, ProducerEpoch: -1}, reply)
	}, func(a *message.InitProducerIDResponse) wire.ErrorCode { return a.ErrorCode })
	if code != wire.ErrNone {
		p.w.t.Errorf("%s: InitProducerId: %v", p.name, code)
	}
	p.id, p.epoch, p.sequences = a.ProducerID, a.ProducerEpoch, map[wire.TopicPartition]wire.Sequence{}
}

// write writes a record to a partition, in the present transaction.
func (p *producer) write(at wire.TopicPartition, value string) wire.ErrorCode {
	// With transaction.version 2, the partition's leader adds the partition to the transaction.
	// With version 1, the client adds it, and the leader only verifies that.
	log, implicit := p.w.partitions[at], p.w.version >= 2
	topics := []message.AddPartitionsToTxnRequestTopic{{Name: at.Topic, Partitions: []wire.Partition{at.Partition}}}
	add := func(verifyOnly bool) wire.ErrorCode {
		version, m := int16(5), &message.AddPartitionsToTxnRequest{Transactions: []message.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, VerifyOnly: verifyOnly, Topics: topics,
		}}}
		if !implicit && !verifyOnly { // the client adds the partition itself
			version, m = 3, &message.AddPartitionsToTxnRequest{V3AndBelowTransactionalID: p.name, V3AndBelowProducerID: p.id, V3AndBelowProducerEpoch: p.epoch, V3AndBelowTopics: topics}
		}
		_, code := repeat(p.w, func(c *Coordinator, reply func(*message.AddPartitionsToTxnResponse)) {
			c.AddPartitions(version, m, reply)
		}, func(a *message.AddPartitionsToTxnResponse) wire.ErrorCode {
			if version == 3 {
				return a.ResultsByTopicV3AndBelow[0].ResultsByPartition[0].PartitionErrorCode
			}
			return a.ResultsByTransaction[0].TopicResults[0].ResultsByPartition[0].PartitionErrorCode
		})
		return code
	}
	if !implicit {
		if code := add(false); code != wire.ErrNone {
			return code
		}
	}
	guard, needed := log.StartVerification(p.id, p.epoch, p.sequences[at], implicit)
	if needed {
		if code := add(!implicit); code != wire.ErrNone {
			return code
		}
	}
	var b batch.Builder
	b.Reset(batch.Template{Transactional: true, Idempotent: true, ProducerID: p.id, ProducerEpoch: p.epoch, BaseSequence: p.sequences[at]})
	if err := b.Append(1, nil, []byte(value), nil); err != nil {
		p.w.t.Fatal(err)
	}
	raw, err := b.Finish()
	if err != nil {
		p.w.t.Fatal(err)
	}
	_, code, err := log.AppendAsLeader(storage.Append{Batches: raw, LeaderEpoch: 1, Guard: guard})
	if err != nil {
		p.w.t.Fatal(err)
	}
	if code == wire.ErrNone {
		p.sequences[at]++
	}
	return code
}

// run writes transactions, and returns the values that must be visible in each partition.
func (p *producer) run(transactions int) map[wire.TopicPartition][]string {
	visible := map[wire.TopicPartition][]string{}
	p.init()
	for i := range transactions {
		value := fmt.Sprintf("%s-%d", p.name, i)
		var written []wire.TopicPartition
		for _, at := range slices.SortedFunc(maps.Keys(p.w.partitions), func(a, b wire.TopicPartition) int { return int(a.Partition - b.Partition) }) {
			if p.w.chance(3) {
				continue
			}
			if code := p.write(at, value); code != wire.ErrNone {
				p.w.t.Errorf("%s: write to %v: %v", value, at, code)
				return visible
			}
			written = append(written, at)
		}
		if p.w.chance(6) { // the client has died, and another one begins
			p.init()
			continue
		}
		commit := !p.w.chance(3)
		if len(written) == 0 {
			continue
		}
		version := int16(5)
		if p.w.version < 2 {
			version = 4
		}
		a, code := repeat(p.w, func(c *Coordinator, reply func(*message.EndTxnResponse)) {
			c.EndTxn(version, &message.EndTxnRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Committed: commit}, reply)
		}, func(a *message.EndTxnResponse) wire.ErrorCode { return a.ErrorCode })
		if code != wire.ErrNone {
			p.w.t.Errorf("%s: EndTxn: %v", value, code)
			return visible
		}
		if version >= 5 {
			p.id, p.epoch, p.sequences = a.ProducerID, a.ProducerEpoch, map[wire.TopicPartition]wire.Sequence{}
		}
		if commit {
			for _, at := range written {
				visible[at] = append(visible[at], value)
			}
		}
	}
	p.init() // ends the transaction that an earlier client with this transactional id may have left open
	return visible
}

// committed returns the values of the committed transactions in a log, and the number of open
// transactions.
func committed(t *testing.T, l *storage.Log) (values []string, open int) {
	pending := map[wire.ProducerID][]string{}
	for next := l.Start(); next < l.End(); {
		s, code, err := l.Read(next, 1<<20, l.End(), true)
		if err != nil || code != wire.ErrNone {
			t.Fatal(err, code)
		}
		raw := make([]byte, s.Len())
		if _, err := s.ReadInto(raw); err != nil {
			t.Fatal(err)
		}
		s.Release()
		for len(raw) > 0 {
			h, rest, err := batch.Next(raw)
			if err != nil {
				t.Fatal(err)
			}
			raw, next = rest, h.NextOffset()
			if h.Control() {
				m, err := batch.ParseMarker(h)
				if err != nil {
					t.Fatal(err)
				}
				if m.Commit {
					values = append(values, pending[m.ProducerID]...)
				}
				delete(pending, m.ProducerID)
				continue
			}
			it, r := h.Iterate(h.Records()), batch.Record{}
			for it.Next(&r) {
				pending[h.ProducerID()] = append(pending[h.ProducerID()], string(r.Value))
			}
		}
	}
	return values, len(pending)
}

// Two producers write transactions while records of the coordinator, markers and responses are
// lost, and the coordinator changes. Afterwards, no transaction is open. The records of each
// committed transaction are visible in all its partitions, and none of them is there twice. Those
// of aborted transactions are not visible.
func TestTransactionsAreAtomic(t *testing.T) {
	seeds := uint64(100)
	if testing.Short() {
		seeds = 5
	}
	for seed := range seeds {
		for _, version := range []int16{1, 2} {
			synctest.Test(t, func(t *testing.T) { runWorld(t, seed, version) })
			if t.Failed() {
				t.Fatalf("seed %d, transaction.version %d", seed, version)
			}
		}
	}
}

func runWorld(t *testing.T, seed uint64, version int16) {
	w := newWorld(t, seed, version)
	open := func() *kv.Store {
		s, err := kv.OpenFS("store", vfs.NewMem())
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	store := open()
	c := w.start(store)
	want := map[wire.TopicPartition][]string{}
	var running sync.WaitGroup
	var mu sync.Mutex
	for _, name := range []string{"a", "b"} {
		running.Go(func() {
			visible := (&producer{w: w, name: name}).run(15)
			mu.Lock()
			defer mu.Unlock()
			for at, values := range visible {
				want[at] = append(want[at], values...)
			}
		})
	}
	done := make(chan struct{})
	go func() { running.Wait(); close(done) }()
	for ended := false; !ended; {
		select {
		case <-done:
			ended = true
		case <-time.After(time.Duration(20+w.intN(300)) * time.Millisecond):
			w.stop(c)
			if w.chance(3) { // another broker becomes the coordinator
				if err := store.Close(); err != nil {
					t.Fatal(err)
				}
				store = open()
			}
			c = w.start(store)
		}
	}
	w.stop(c)
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	for at, l := range w.partitions {
		got, open := committed(t, l)
		slices.Sort(got)
		slices.Sort(want[at])
		if open > 0 || !slices.Equal(got, want[at]) {
			t.Errorf("%v: %d transactions are open, want 0; the readable values are\n%v, want\n%v", at, open, got, want[at])
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
