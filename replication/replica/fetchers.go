package replica

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Links has the connections to the leaders of the partitions that this broker follows. Any
// goroutine may call it.
type Links interface {
	// Dial opens a connection for fetches.
	Dial(ctx context.Context, leader wire.BrokerID) (Link, error)
	// Report sends synced offsets to a leader. It may wait for a connection. The leader sends no
	// response. An error means that the reports are possibly lost.
	//
	// The function onLost is called, perhaps much later, if a report of this call or of an earlier
	// one is possibly lost, or was possibly not counted by the leader. The caller must then report
	// everything again.
	Report(ctx context.Context, leader wire.BrokerID, epoch wire.BrokerEpoch, reports []Report, onLost func()) error
	// ReportNow is Report for callers that must not block. It returns false if nothing was sent.
	ReportNow(leader wire.BrokerID, epoch wire.BrokerEpoch, reports []Report, onLost func()) bool
	// Nudge asks a leader to complete a waiting fetch of this broker at once. The fetch is the one
	// with this session and session epoch.
	Nudge(ctx context.Context, leader wire.BrokerID, session, epoch int32) error
}

// FetchVersion is the version of the fetch requests between brokers.
const FetchVersion = 18

// Link is a connection to a leader. One goroutine at a time uses it.
type Link interface {
	// Fetch sends a request and returns the response, whose records are valid until Release.
	Fetch(m *message.FetchRequest) (*message.FetchResponse, error)
	Release()
	// Interrupt makes the present Fetch and all later ones fail. Any goroutine may call it.
	Interrupt()
	Close() error
}

// FetchOptions says how followers fetch. A field that is zero has the default in brackets.
type FetchOptions struct {
	// BrokerEpoch returns the epoch of this broker's present registration [always -1].
	BrokerEpoch func() wire.BrokerEpoch
	Fetchers    int // connections to each leader (num.replica.fetchers) [1]
	// MaxWait is replica.fetch.wait.max.ms. A fetch may wait up to four times as long while nothing
	// changes [500 ms].
	MaxWait           time.Duration
	MaxBytes          int32         // replica.fetch.response.max.bytes [10 MiB]
	PartitionMaxBytes int32         // replica.fetch.max.bytes [1 MiB]
	Backoff           time.Duration // longest pause after an error (replica.fetch.backoff.ms) [1 s]
	// Timeout is how long a response may take in addition to MaxWait (replica.socket.timeout.ms)
	// [10 s].
	Timeout time.Duration
	// FirstSessionEpoch is [Sessions.FirstEpoch] of all leaders [1].
	FirstSessionEpoch int32
	// ViaBucket wraps the links for in-sync replicas with [Settings.ViaBucket] [they are like all others].
	ViaBucket func(leader wire.BrokerID, direct Link) Link
	// MayStream reports whether all leaders can answer fetches before they arrive [they cannot].
	MayStream func() bool
}

func (o FetchOptions) withDefaults() FetchOptions {
	if o.BrokerEpoch == nil {
		o.BrokerEpoch = func() wire.BrokerEpoch { return -1 }
	}
	if o.MayStream == nil {
		o.MayStream = func() bool { return false }
	}
	o.Fetchers = max(o.Fetchers, 1)
	for _, d := range []struct {
		field *time.Duration
		value time.Duration
	}{{&o.MaxWait, 500 * time.Millisecond}, {&o.Backoff, time.Second}, {&o.Timeout, 10 * time.Second}} {
		if *d.field == 0 {
			*d.field = d.value
		}
	}
	if o.MaxBytes == 0 {
		o.MaxBytes = 10 << 20
	}
	if o.PartitionMaxBytes == 0 {
		o.PartitionMaxBytes = 1 << 20
	}
	return o
}

// fetcherSet manages the fetchers and reporters of this broker. Each leader has one reporter, and
// separate fetchers for three kinds of replicas. For the replicas in the ISR there are as many as
// num.replica.fetchers says. For those outside the ISR there is one, and for those that a
// reassignment adds there is one.
type fetcherSet struct {
	ctx     context.Context
	env     *Env
	links   Links
	opts    FetchOptions
	changed atomic.Pointer[FetchOptions] // replaces the times and sizes in opts; nil: they count
	log     *slog.Logger
	running sync.WaitGroup

	mu        sync.Mutex // taken before fetcher.mu
	fetcherOf map[*Partition]*fetcher
	// The maps below have an entry for each leader. None is ever removed, since brokers are few.
	fetchers  map[fetcherKey]*fetcher
	reporters map[wire.BrokerID]*reporter
	closed    bool
}

type fetcherKey struct {
	leader wire.BrokerID
	shard  int
	// viaBucket keeps the topics that wait for a bucket apart, so that all others keep their latency.
	viaBucket bool
}

// Partitions that have much to copy have separate fetchers. Otherwise they would delay the
// partitions for which producers wait. Replicas that have left the ISR and replicas that a
// reassignment adds are also separate from each other. While a replica is outside the ISR, the
// partition has fewer replicas in sync than it should have, so the copies for a reassignment must
// not delay its return.
const (
	catchingUpShard = -1 // for partitions that are not in sync
	addedShard      = -2 // for replicas that a reassignment adds: see [replication.Pacing]
)

func newFetcherSet(ctx context.Context, env *Env, links Links, o FetchOptions, log *slog.Logger) *fetcherSet {
	return &fetcherSet{
		ctx: ctx, env: env, links: links, opts: o.withDefaults(), log: log,
		fetcherOf: map[*Partition]*fetcher{}, fetchers: map[fetcherKey]*fetcher{}, reporters: map[wire.BrokerID]*reporter{},
	}
}

// close waits until all fetchers and reporters have ended. The caller has cancelled ctx.
func (s *fetcherSet) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.running.Wait()
}

// assign gives a partition to a fetcher for the leader that it follows. If it follows none, assign
// stops its fetches.
func (s *fetcherSet) assign(p *Partition) {
	leader, _ := p.Leader()
	if leader == wire.NoBroker || s.links == nil {
		s.drop(p)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.assignLocked(p, leader)
	}
}

// assignLocked gives a partition to the fetcher for its leader and its state.
func (s *fetcherSet) assignLocked(p *Partition, leader wire.BrokerID) {
	key := fetcherKey{leader: leader, shard: int(p.ID.Topic[0]^byte(p.ID.Partition)) % s.opts.Fetchers}
	switch {
	case p.InSync():
		key.viaBucket = s.opts.ViaBucket != nil && p.Settings().ViaBucket
	case p.added.Load():
		key.shard = addedShard
	default:
		key.shard = catchingUpShard
	}
	f := s.fetchers[key]
	if f == nil {
		f = &fetcher{owner: s, leader: leader, copiesAddedReplicas: key.shard == addedShard, viaBucket: key.viaBucket, wake: make(chan struct{}, 1)}
		f.isAwaited = key.shard >= 0 && !key.viaBucket
		f.mu.partitions = map[wire.TopicIDPartition]*Partition{}
		s.fetchers[key] = f
		s.running.Go(f.run)
	}
	if previous := s.fetcherOf[p]; previous != nil && previous != f {
		previous.remove(p)
	}
	s.fetcherOf[p] = f
	f.add(p)
}

// limits returns the options with the times and sizes that are in force.
func (s *fetcherSet) limits() *FetchOptions {
	if o := s.changed.Load(); o != nil {
		return o
	}
	return &s.opts
}

// setCount changes the number of fetchers for each leader (num.replica.fetchers).
func (s *fetcherSet) setCount(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n = max(n, 1); s.closed || n == s.opts.Fetchers {
		return
	}
	s.opts.Fetchers = n
	for p, f := range s.fetcherOf {
		s.assignLocked(p, f.leader)
	}
}

// reassign chooses the fetcher of a partition anew, if it has one.
func (s *fetcherSet) reassign(p *Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.fetcherOf[p]; f != nil && !s.closed {
		s.assignLocked(p, f.leader)
	}
}

// drop stops the fetches for a partition.
func (s *fetcherSet) drop(p *Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.fetcherOf[p]; f != nil {
		f.remove(p)
		delete(s.fetcherOf, p)
	}
}

// signal makes all fetchers check again which partitions are due.
func (s *fetcherSet) signal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.fetchers {
		f.signal()
	}
}

// reportSynced implements [Env.ReportSynced].
func (s *fetcherSet) reportSynced(p *Partition) {
	to, _, ok := p.NextReport()
	if !ok || s.links == nil {
		return
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return
	}
	r := s.reporterLocked(to)
	s.mu.Unlock()
	r.report(p)
}

// reporterLocked returns the reporter for a leader, and starts it if there is none yet.
func (s *fetcherSet) reporterLocked(leader wire.BrokerID) *reporter {
	r := s.reporters[leader]
	if r == nil {
		r = newReporter(s, leader)
		s.reporters[leader] = r
		s.running.Go(r.run)
	}
	return r
}

var errNotInSession = errors.New("the response has a partition that is not in the fetch session")
