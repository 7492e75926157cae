package replica

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/burst"
	"github.com/kraftgo/kraftgo/wire"
)

// Settings has those settings of a topic that a partition needs for its requests.
type Settings struct {
	Durability        replication.Durability
	MaxMessageBytes   int
	LogAppendTime     bool  // message.timestamp.type
	TimestampBeforeMs int64 // message.timestamp.before.max.ms
	TimestampAfterMs  int64 // message.timestamp.after.max.ms
	Codec             int8  // compression.type: a compress.Codec, or CodecProducer
	Level             int   // compression level of Codec
	Compact           bool  // cleanup.policy has compact
	Delete            bool  // cleanup.policy has delete
	IsTiered          bool  // remote.storage.enable
	IsInternal        bool  // only coordinators write to the topic
	ViaBucket         bool  // replication.bucket.enable
	// Mirror is the name of the mirror that alone may write to the partition, or "".
	Mirror     string
	Validation Validation
	IsSchedule bool // the records are timers for another topic
	// ThrottledLeader has the partitions whose replicas on this broker are throttled while they
	// lead, and ThrottledFollower those that are throttled while they follow. Nil means none.
	ThrottledLeader, ThrottledFollower *replication.ThrottledPartitions
}

// CodecProducer as Settings.Codec keeps the compression that the producer chose.
const CodecProducer = -1

// Env has the functions and values that all partitions of this broker share. The functions must not
// block.
type Env struct {
	Broker wire.BrokerID
	LagMax time.Duration // replica.lag.time.max.ms
	// Now returns the time on a monotonic clock.
	Now func() time.Duration
	// Eligible reports whether the metadata allows a broker, with this broker epoch, in an ISR.
	Eligible func(wire.BrokerID, wire.BrokerEpoch) bool
	// ProposeISR sends a proposed ISR to the controller.
	ProposeISR func(*Partition, replication.Proposal)
	// ReportSynced is called after the log of a follower was synced. It schedules a report to the
	// partition leader.
	ReportSynced func(*Partition)
	// OnBadRecords is called when a leader has sent damaged records. The parameter from is the
	// offset at which the fetch of these records began. OnBadRecords may be nil.
	OnBadRecords func(p *Partition, leader wire.BrokerID, from wire.Offset)
	// OnDamaged is called with an error that wraps [ErrDamagedLate], before each fetch of a follower
	// that has such damage. OnDamaged may be nil.
	OnDamaged func(error)
	// OnReplicated is called after a partition has appended records from its leader. It may be nil.
	OnReplicated func(p *Partition, bytes int)
	// Remote reads the tiers of the logs. It may be nil.
	Remote storage.Remote

	// shrinks counts how often an ISR became smaller, and expands how often one became larger.
	shrinks, expands *atomic.Int64
	// briefFetchLimiter limits how often a goroutine that has moved the high watermark or the log's
	// end completes waiting fetches itself. The goroutine may complete only brief fetches, which
	// read a few new records (see [NewFetchWait]).
	briefFetchLimiter                            *burst.Limiter
	sendThrottle, fetchThrottle, rebuildThrottle *Throttle
	moveShare                                    *atomic.Int32 // percent of the time: see MoveShare in [Rates]
	changedLagMax                                *atomic.Int64 // replaces LagMax, unless it is 0
	hold                                         *hold
	cutsWaiting                                  chan struct{} // a token: a partition has a [Cut] to ask about
}

// prepare creates the values that the partitions of an Env share.
func (e *Env) prepare() {
	e.shrinks, e.expands, e.briefFetchLimiter = new(atomic.Int64), new(atomic.Int64), new(burst.Limiter)
	e.sendThrottle, e.fetchThrottle, e.rebuildThrottle = newThrottle(e.Now), newThrottle(e.Now), newThrottle(e.Now)
	e.moveShare, e.changedLagMax, e.hold = new(atomic.Int32), new(atomic.Int64), new(hold)
	e.moveShare.Store(100)
	e.cutsWaiting = make(chan struct{}, 1)
}

// lagMax returns the value of LagMax that is in force.
func (e *Env) lagMax() time.Duration {
	if e.changedLagMax == nil {
		return e.LagMax
	}
	return cmp.Or(time.Duration(e.changedLagMax.Load()), e.LagMax)
}

// NewSingleBrokerEnv returns an Env for the partitions of a broker without other brokers. Its calls
// to other brokers do nothing.
func NewSingleBrokerEnv(broker wire.BrokerID) *Env {
	start := time.Now()
	return &Env{
		Broker: broker, LagMax: 30 * time.Second,
		Now:          func() time.Duration { return time.Since(start) },
		Eligible:     func(wire.BrokerID, wire.BrokerEpoch) bool { return false },
		ProposeISR:   func(*Partition, replication.Proposal) {},
		ReportSynced: func(*Partition) {},
	}
}

// Partition is one replica on this broker. Its role is leader, follower or neither. Only a leader
// accepts appends from clients.
type Partition struct {
	Name     wire.TopicPartition
	ID       wire.TopicIDPartition
	log      *storage.Log
	env      *Env
	traffic  *Traffic
	settings atomic.Pointer[Settings]
	rebuilt  atomic.Bool // the cluster itself added this replica, to replace a lost one
	added    atomic.Bool // a reassignment adds this replica

	tierSearches tierSearches
	// isLeaderAlone says that the ISR has no other member than the leader.
	isLeaderAlone atomic.Bool
	// watermark is the high watermark. On a follower it is the one in the leader's last response.
	watermark atomic.Int64
	// removalLimit is one more than the offset of [Partition.LimitRemoval]; 0: there is no limit.
	removalLimit atomic.Int64
	tiering      Tiering
	room         roomState

	isBehindLeader atomic.Bool // see IsCatchingUp

	refusals atomic.Int64 // appends that did not reach the log

	role        atomic.Uint32           // see Role; changes under mu
	drains      atomic.Int32            // see BeginDrain
	parkedCount atomic.Int32            // of mu.parkedConsumers and mu.parkedFollowers
	fetcher     atomic.Pointer[fetcher] // that copies to this replica; nil: none does

	// roleLock is read-locked while the log is written as leader or follower, and write-locked
	// while the role changes. So no goroutine writes in a role that has ended. Only Retire changes
	// the role without this lock. The lock is taken before mu.
	roleLock sync.RWMutex
	// A fetcher locks responseLock before it reads the log's end, and unlocks it after it has
	// written the records of a response. When a partition moves to another fetcher, both fetchers
	// may have a response to the same fetch. The second one then finds that the log has changed,
	// and ignores its response. This lock is taken after roleLock and before mu.
	responseLock sync.Mutex

	mu struct {
		sync.Mutex
		leader   *replication.Leader // nil: this replica does not lead
		follower *replication.Follower
		leaderID wire.BrokerID // the leader that this replica follows, or NoBroker
		inSync   bool          // the metadata has this follower in the ISR
		copy     copyProgress
		cut      *cutState // nil: no cut was doubtful
		tierWait *TierWait // nil: this replica is not an elected leader that awaits its tier
		// isInFirstResponse is true while a follower still has the watermark of its former role.
		isInFirstResponse bool
		// reliedOn says that this follower is in the ISR, or may be elected though it is not in the
		// ISR (KIP-966). Then its log must not be emptied, since the cluster relies on its records.
		reliedOn bool
		// leaderships is the number of times that this replica began to lead. A produce request
		// stores this number. As long as it is the same, the request's records were not truncated.
		leaderships int
		// retired is the code with which all requests are refused, or ErrNone.
		retired        wire.ErrorCode
		outcomeWaits   []outcomeWait           // in order of arrival
		watermarkWaits map[*FetchWait]struct{} // consumers' fetches that wait for the high watermark
		logEndWaits    map[*FetchWait]struct{} // followers' fetches that wait for the log's end
		notifiedEnd    wire.Offset             // log end at the last notification of logEndWaits

		parkedConsumers, parkedFollowers []*SessionTarget
	}
}

// outcomeWait is the wait of a Produce or DeleteRecords request for this partition. It ends when
// a mark of the partition has reached an offset. Then the outcome of the request for this partition
// is settled.
type outcomeWait struct {
	offset wire.Offset // the wait ends when the mark reaches this offset
	mark   mark
	wait   *ProduceWait
	index  int // index of the outcome in wait
}

// mark says which offset of a partition must rise for a produce or delete request.
type mark uint8

const (
	leaderMark    mark = iota // see [replication.Leader.AcknowledgeOne]: for acks=1
	highWatermark             // see [replication.Leader.HighWatermark]: for acks=all
	lowWatermark              // see [replication.Leader.LowWatermark]: for DeleteRecords
)

// NewPartition returns a partition with an open log, and without a role. The parameter watermark is
// the high watermark that this broker knew before its restart.
func NewPartition(name wire.TopicPartition, id wire.TopicIDPartition, env *Env, log *storage.Log, s Settings, watermark wire.Offset) *Partition {
	if env.shrinks == nil { // the Env is not a Manager's
		env.prepare()
	}
	p := &Partition{Name: name, ID: id, log: log, env: env, traffic: &Traffic{}}
	p.settings.Store(&s)
	log.Tiers().SetRemote(env.Remote)
	watermark = max(watermark, log.CommittedBelow())
	p.watermark.Store(int64(max(log.LocalStart(), min(watermark, log.End()))))
	p.mu.watermarkWaits, p.mu.logEndWaits = map[*FetchWait]struct{}{}, map[*FetchWait]struct{}{}
	p.mu.leaderID = wire.NoBroker
	log.OnChange(p.noteLogChange)
	return p
}

// Log returns the partition's log.
func (p *Partition) Log() *storage.Log { return p.log }

// Settings returns the settings in force. They must not be written.
func (p *Partition) Settings() *Settings { return p.settings.Load() }

// Configure applies new settings.
func (p *Partition) Configure(s Settings) {
	p.settings.Store(&s)
	p.mu.Lock()
	var woken wakeups
	following := p.mu.follower != nil
	if p.mu.leader != nil {
		p.mu.leader.Configure(p.env.Now(), s.Durability)
		woken = p.updateMarksLocked()
	}
	p.mu.Unlock()
	woken.run()
	p.noteChange()
	// If the durability has changed to fsync, the leader needs a report of the synced offset.
	// Before the change, it got no reports.
	if following {
		p.env.ReportSynced(p)
	}
}

// Lead makes the partition lead, with the given metadata. If it leads in this leader epoch already,
// it only adopts the new metadata.
func (p *Partition) Lead(a replication.Assignment) {
	if p.updateLeadership(a) {
		return
	}
	s := p.Settings()
	p.roleLock.Lock()
	_ = p.log.BeginLeading() // an error closes the log, which retires the partition
	if a.Epoch > p.log.LatestEpoch() {
		p.log.AssignEpoch(a.Epoch)
	}
	durable := p.log.Durable()
	own := replication.Marks{End: p.log.End(), Durable: durable}
	p.mu.Lock()
	if p.mu.retired != wire.ErrNone {
		p.mu.Unlock()
		p.roleLock.Unlock()
		return
	}
	if p.mu.leader == nil {
		p.mu.leaderships++
	}
	p.role.Add(1)
	p.mu.follower, p.mu.leaderID = nil, wire.NoBroker
	p.mu.tierWait = nil
	p.mu.leader = replication.NewLeader(replication.LeaderConfig{
		ID: p.env.Broker, Assigned: a, OwnMarks: own, HighWatermark: max(wire.Offset(p.watermark.Load()), p.log.LocalStart()),
		Durability: s.Durability, LagMax: p.env.lagMax(), Eligible: p.env.Eligible, Now: p.env.Now(), IsDraining: func() bool { return p.drains.Load() > 0 },
	})
	p.mu.notifiedEnd = own.End
	woken := p.updateMarksLocked()
	p.mu.Unlock()
	p.roleLock.Unlock()
	woken.run()
	if own.Durable < own.End && s.Durability == replication.Fsync {
		p.log.RequestSync()
	}
}

// updateLeadership adopts the given metadata and returns true, if this replica already leads in the
// leader epoch of this metadata. Otherwise it changes nothing, and returns false.
func (p *Partition) updateLeadership(a replication.Assignment) bool {
	p.mu.Lock()
	l := p.mu.leader
	if l == nil || l.Epoch() != a.Epoch {
		p.mu.Unlock()
		return false
	}
	p.updateAssignmentLocked(a)
	woken := p.updateMarksLocked()
	if !l.EnoughInSync() {
		// While the ISR is too small, the high watermark does not move. So complete the requests
		// that wait for it with an error. Their producers can then retry.
		refused := p.takeProducesLocked(func(w outcomeWait) bool { return w.mark == highWatermark })
		p.mu.Unlock()
		woken.run()
		(&wakeups{partition: p, code: wire.ErrNotEnoughReplicasAfterAppend, produces: refused}).run()
		return true
	}
	p.mu.Unlock()
	woken.run()
	return true
}

// updateAssignmentLocked passes new metadata to the leader state, and counts changes of the ISR.
func (p *Partition) updateAssignmentLocked(a replication.Assignment) {
	before := len(p.mu.leader.Assigned().InSync)
	p.mu.leader.UpdateAssignment(p.env.Now(), a)
	switch after := len(p.mu.leader.Assigned().InSync); {
	case after < before:
		p.env.shrinks.Add(1)
	case after > before:
		p.env.expands.Add(1)
	}
}

// takeProducesLocked removes and returns the waits for which match returns true. It also removes
// those whose requests are completed already, for example after a timeout.
func (p *Partition) takeProducesLocked(match func(outcomeWait) bool) (taken []outcomeWait) {
	n := 0
	for _, w := range p.mu.outcomeWaits {
		if match(w) {
			taken = append(taken, w)
		} else if !w.wait.isSettled.Load() {
			p.mu.outcomeWaits[n] = w
			n++
		}
	}
	clear(p.mu.outcomeWaits[n:])
	p.mu.outcomeWaits = p.mu.outcomeWaits[:n]
	return taken
}

// Resign makes the partition neither lead nor follow. Waiting requests are completed with an error.
func (p *Partition) Resign() { p.changeRole(nil, wire.NoBroker, wire.ErrNotLeaderOrFollower, false) }

// Retire makes the partition refuse all requests from now on, with a code:
// ErrUnknownTopicOrPartition if it was deleted, ErrKafkaStorageError if its log has failed.
func (p *Partition) Retire(code wire.ErrorCode) { p.changeRole(nil, wire.NoBroker, code, true) }

// changeRole ends the present role. The partition then follows the given leader with the state f,
// or has no role if f is nil. Waiting requests are completed with the given code. If retire is
// true, the partition refuses all requests with this code from now on.
func (p *Partition) changeRole(f *replication.Follower, leader wire.BrokerID, code wire.ErrorCode, retire bool) {
	// After a disk error a write may hang while it holds roleLock. Retire must not wait for it.
	if !retire {
		p.roleLock.Lock()
		defer p.roleLock.Unlock()
	}
	p.mu.Lock()
	if p.mu.retired != wire.ErrNone {
		f, leader, code = nil, wire.NoBroker, p.mu.retired
	}
	p.role.Add(1)
	p.mu.leader, p.mu.follower, p.mu.leaderID = nil, f, leader
	p.mu.tierWait = nil
	if retire {
		p.mu.retired = code
	}
	woken := p.endWaitsLocked(code)
	p.mu.Unlock()
	p.wakeInFetcher() // or its session would go on fetching for a replica whose disk has failed
	woken.run()
}

// endWaitsLocked removes and returns all waits. The produce requests among them will be completed
// with the given code.
func (p *Partition) endWaitsLocked(code wire.ErrorCode) wakeups {
	woken := wakeups{partition: p, code: code, produces: p.mu.outcomeWaits}
	p.mu.outcomeWaits = nil
	for _, set := range []map[*FetchWait]struct{}{p.mu.watermarkWaits, p.mu.logEndWaits} {
		for f := range set {
			woken.fetches = append(woken.fetches, f)
		}
		clear(set)
	}
	p.wakeParkedLocked(&woken)
	return woken
}

// checkLeaderEpoch returns the present leader epoch, and ErrNone if this replica leads in the epoch
// that the client expects. As an expected epoch, NoLeaderEpoch stands for any epoch.
func (p *Partition) checkLeaderEpoch(epoch wire.LeaderEpoch) (wire.LeaderEpoch, wire.ErrorCode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.checkLeaderEpochLocked(epoch)
}

func (p *Partition) checkLeaderEpochLocked(epoch wire.LeaderEpoch) (wire.LeaderEpoch, wire.ErrorCode) {
	switch {
	case p.mu.retired != wire.ErrNone:
		return 0, p.mu.retired
	case p.mu.leader == nil:
		return 0, wire.ErrNotLeaderOrFollower
	}
	return p.mu.leader.Epoch(), p.mu.leader.CheckEpoch(epoch)
}

// LedEpoch returns the leader epoch in which this replica leads, and whether it leads.
func (p *Partition) LedEpoch() (wire.LeaderEpoch, bool) {
	epoch, code := p.checkLeaderEpoch(wire.NoLeaderEpoch)
	return epoch, code == wire.ErrNone
}

// CheckLeads returns ErrNone if this replica leads in the epoch that the client expects.
func (p *Partition) CheckLeads(epoch wire.LeaderEpoch) wire.ErrorCode {
	_, code := p.checkLeaderEpoch(epoch)
	return code
}

// CheckServesReads is CheckLeads for consumers, which may also read from a follower, up to its high
// watermark (KIP-392). A follower refuses while its log may lack acknowledged records (see
// [storage.Log.Suspect]), and until its log is known to agree with the leader's.
func (p *Partition) CheckServesReads(epoch wire.LeaderEpoch) wire.ErrorCode {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.checkServesReadsLocked(epoch)
}

func (p *Partition) checkServesReadsLocked(epoch wire.LeaderEpoch) wire.ErrorCode {
	f := p.mu.follower
	if p.mu.retired != wire.ErrNone || f == nil {
		_, code := p.checkLeaderEpochLocked(epoch)
		return code
	}
	switch {
	case epoch != wire.NoLeaderEpoch && epoch < f.Epoch():
		return wire.ErrFencedLeaderEpoch
	case epoch > f.Epoch():
		return wire.ErrUnknownLeaderEpoch
	case !f.Validated() || p.mu.isInFirstResponse || p.log.Suspect() != "":
		return wire.ErrNotLeaderOrFollower
	}
	return wire.ErrNone
}

// HasSettledWatermark reports whether this replica leads and its high watermark has reached the
// start of its epoch. Before that, the high watermark may be lower than the one that the previous
// leader sent to clients (KIP-207).
func (p *Partition) HasSettledWatermark() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.leader != nil && p.HighWatermark() >= p.mu.leader.EpochStart()
}

// HighWatermark returns the offset below which records are acknowledged.
func (p *Partition) HighWatermark() wire.Offset { return wire.Offset(p.watermark.Load()) }

// LastStableOffset returns the offset below which a read_committed consumer may read.
func (p *Partition) LastStableOffset() wire.Offset { return p.log.LastStableOffset(p.HighWatermark()) }

// LogSynced must be called after the partition's log was synced. The parameter is the offset up to
// which the log was synced. LogSynced ignores this offset, and reads the present durable end from
// the log, which may be higher by now.
func (p *Partition) LogSynced(wire.Offset) {
	p.mu.Lock()
	woken := p.updateMarksLocked()
	following := p.mu.follower != nil
	p.mu.Unlock()
	woken.runBrief()
	if following {
		p.env.ReportSynced(p)
	}
}

// Reconsider checks again whether the ISR must change, if this replica leads. It must be called
// periodically, and when the state of a broker has changed.
//
// If this replica follows, Reconsider schedules another report of its synced offset in two cases:
// if the replica is not in the ISR, or if its high watermark is below the synced offset. In both
// cases, the leader may have counted less than this replica has synced. This happens if an old
// fetch arrives at the leader after a newer one. It also happens if this broker has registered
// again and got another broker epoch.
func (p *Partition) Reconsider() {
	p.mu.Lock()
	if p.mu.leader != nil {
		p.mu.leader.SetLagMax(p.env.lagMax())
	}
	woken := p.updateMarksLocked()
	repeat := p.mu.follower != nil && (!p.mu.inSync || p.HighWatermark() < p.log.Durable())
	p.mu.Unlock()
	woken.run()
	if repeat {
		p.env.ReportSynced(p)
	}
	p.clearSuspect()
}

// updateMarks passes the log's marks to the leader state, and completes the requests that waited
// for them.
func (p *Partition) updateMarks() {
	p.mu.Lock()
	woken := p.updateMarksLocked()
	p.mu.Unlock()
	woken.runBrief()
}

// updateMarksLocked is updateMarks for callers that hold mu. After they have released mu, they must
// call run of the wakeups that it returns. It reads the durable end before the log's end. In the
// other order, the durable end could be the higher one.
func (p *Partition) updateMarksLocked() wakeups {
	l := p.mu.leader
	if l == nil {
		return wakeups{}
	}
	now := p.env.Now()
	durable := p.log.Durable()
	own := replication.Marks{End: p.log.End(), Durable: durable}
	l.SetOwnMarks(now, own)
	woken := wakeups{partition: p}
	if own.End != p.mu.notifiedEnd {
		p.mu.notifiedEnd = own.End
		for f := range p.mu.logEndWaits {
			woken.fetches = append(woken.fetches, f)
		}
	}
	high := l.HighWatermark()
	if shown := p.HighWatermark(); high > shown && p.env.hold.delays(p) {
		high = max(shown, min(high, p.log.Start()))
	}
	if wire.Offset(p.watermark.Load()) != high {
		p.watermark.Store(int64(high))
		for f := range p.mu.watermarkWaits {
			woken.fetches = append(woken.fetches, f)
		}
	}
	p.wakeParkedLocked(&woken) // first, since it tells the leader until when parked followers have fetched
	woken.proposal = l.Propose(now)
	if len(p.mu.outcomeWaits) > 0 {
		woken.produces = p.takeProducesLocked(func(w outcomeWait) bool {
			switch w.mark {
			case highWatermark:
				return w.offset <= high
			case lowWatermark:
				return w.offset <= l.LowWatermark(p.log.Start())
			}
			return l.AcknowledgeOne(w.offset)
		})
	}
	return woken
}

// wakeups has the waits that must end and the proposal that must be sent after Partition.mu was
// unlocked.
type wakeups struct {
	partition       *Partition
	code            wire.ErrorCode // for produces
	produces        []outcomeWait
	fetches         []*FetchWait
	proposal        *replication.Proposal
	finishBriefHere bool // brief fetches may be completed on this goroutine
}

// A goroutine that has moved a mark completes the waiting fetches itself only if there are at most
// maxBriefFetches.
const maxBriefFetches = 4

// runBrief does the same as run, but may complete a few brief fetches on the calling goroutine.
// This saves waking another goroutine, perhaps on another thread. If there are many fetches, other
// goroutines complete them, so that the caller is not delayed.
func (w *wakeups) runBrief() {
	w.finishBriefHere = len(w.fetches) > 0 && len(w.fetches) <= maxBriefFetches && w.partition.env.briefFetchLimiter.Allow(w.partition.env.Now())
	w.run()
}

// run ends the waits and sends the proposal.
func (w *wakeups) run() {
	// A connection writes its responses in order. If its oldest request ends last, it writes all of
	// them with one system call.
	for _, p := range slices.Backward(w.produces) {
		p.wait.settle(p.index, w.code)
	}
	for _, f := range w.fetches {
		f.endWait(w.finishBriefHere)
	}
	if w.proposal != nil {
		w.partition.env.ProposeISR(w.partition, *w.proposal)
	}
}
