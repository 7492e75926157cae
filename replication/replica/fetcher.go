package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// fetcher copies records of many partitions from one leader, over one connection and with one fetch
// session. It sends the next fetch as soon as the records of the last response are appended, before
// they are synced.
type fetcher struct {
	owner  *fetcherSet
	leader wire.BrokerID
	// copiesAddedReplicas says that this fetcher copies the replicas that a reassignment adds.
	// Copying them must not delay producers.
	copiesAddedReplicas bool
	viaBucket           bool          // see [FetchOptions.ViaBucket]
	isAwaited           bool          // producers wait for its replicas, and for no bucket
	wake                chan struct{} // has a token if the fetcher must check again which partitions are due

	mu struct { // a leaf lock
		sync.Mutex
		partitions map[wire.TopicIDPartition]*Partition
		// changed has the partitions that were added, removed or changed since the last request.
		changed map[wire.TopicIDPartition]struct{}
		// inFlight says that a fetch with this session and epoch is being built or under way. A
		// partition that is added now is not in that fetch.
		inFlight bool
		session  int32 // id of the fetch session; 0: there is none
		epoch    int32 // session epoch of the next fetch
	}

	// Only the fetcher's own goroutine uses the fields below.
	streams bool // the leader may answer the fetches of the present connection before they arrive
	states  map[wire.TopicIDPartition]*fetchState
	// awake has the states that the next request visits. The others are parked: they have caught up, and
	// the leader's session has what a request would say of them.
	awake          []*fetchState
	parkedMaxBytes int32 // the PartitionMaxBytes that the session has for the parked partitions
	// toForget lists the partitions that the next request removes from the session.
	toForget        []wire.TopicIDPartition
	idleResponses   int // number of responses in a row without partitions; counted up to maxWaitDoublings
	backoff         time.Duration
	lastLogged      time.Time // when an error of the connection was last logged
	pacing          replication.Pacing
	pacedPiece      replication.Piece   // what was copied with the last response and counts for pacing
	source          logcopy.Description // of the partition whose response is being handled
	pacedPartitions []*Partition        // the partitions of pacedPiece
}

// maxPieceBytes is the maximum size of a piece of added replicas that is copied at once. Producers
// may have to wait while a piece is copied.
const maxPieceBytes = 1 << 20

// BucketFetchBytes is the size of a fetch through the bucket, also for one partition. It is large, since
// a link has only a few such fetches in a second.
const BucketFetchBytes = 16 << 20

// maxSyncPoll is the longest time until a fetcher notices the end of a sync that a partition awaits.
const maxSyncPoll = 50 * time.Millisecond

// timeSharePercent returns the share of the time that the fetcher may use for copying.
func (f *fetcher) timeSharePercent() int {
	if !f.copiesAddedReplicas {
		return 100
	}
	return int(f.owner.env.moveShare.Load())
}

// While the responses have no partitions, the time that a fetch may wait at the leader is doubled
// with each response, up to maxWaitDoublings times. So an idle cluster has little to do. New
// records end the wait at once. A new high watermark does not end it, but the follower still gets
// the high watermark soon: it only rises after new records, and the response with these records has
// made the waits short again.
const maxWaitDoublings = 2

// maxWait returns how long the next fetch may wait at the leader. A follower that has caught up
// reports this only with its next fetch. So the wait must be short compared to LagMax, the time
// after which a lagging follower leaves the ISR. It is doubled to an hour at most, since a much
// longer wait does not fit into the request.
func (f *fetcher) maxWait() time.Duration {
	d := f.owner.limits().MaxWait
	return max(d, min(d<<f.idleResponses, f.owner.env.lagMax()/4, time.Hour))
}

// fetchState is the state of one partition in the fetcher and its session.
type fetchState struct {
	partition *Partition
	isAwake   bool
	request   FollowerFetch // the last request
	run       replication.Run
	maxBytes  int32 // the maximum bytes in the last request
	inSession bool  // the leader's fetch session has the values of the last request
	// mustLeaveSession says that the session has this partition from before it was opened again, as
	// after a move to another log directory, or that its last response was ignored. The leader would
	// not respond for it until something changes. So one request removes it from the session, and
	// the next one adds it again.
	mustLeaveSession bool
	throttle         *Throttle   // counts the bytes of the response; nil: they are not throttled
	leaderWatermark  wire.Offset // the leader's high watermark in the last response; -1: there was none
	// caughtUp says that the follower had all acknowledged records at the last response. Such a
	// follower is not throttled (Kafka does the same with replicas in sync).
	caughtUp bool
	retryAt  time.Time     // the partition is left out of fetches until then
	backoff  time.Duration // the last pause after an error
}

func (f *fetcher) add(p *Partition) {
	p.fetcher.Store(f)
	f.mu.Lock()
	f.mu.partitions[p.ID] = p
	f.noteChangeLocked(p.ID)
	inFlight, session, epoch := f.mu.inFlight, f.mu.session, f.mu.epoch
	f.mu.Unlock()
	f.signal()
	if inFlight && session != 0 {
		// The fetch that waits at the leader does not include this partition. The leader must
		// complete that fetch now, so that the next one can include the partition.
		f.owner.running.Go(func() {
			ctx, cancel := context.WithTimeout(f.owner.ctx, f.owner.limits().MaxWait)
			defer cancel()
			if err := f.owner.links.Nudge(ctx, f.leader, session, epoch); err != nil {
				f.owner.log.Debug("could not ask the partition leader to complete a waiting fetch", "leader", f.leader, "error", err)
			}
		})
	}
}

func (f *fetcher) remove(p *Partition) {
	p.fetcher.CompareAndSwap(f, nil)
	f.mu.Lock()
	delete(f.mu.partitions, p.ID)
	f.noteChangeLocked(p.ID)
	f.mu.Unlock()
	f.signal()
}

// noteChange makes the next request visit a partition.
func (f *fetcher) noteChange(p *Partition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noteChangeLocked(p.ID)
}

func (f *fetcher) noteChangeLocked(key wire.TopicIDPartition) {
	if f.mu.changed == nil {
		f.mu.changed = map[wire.TopicIDPartition]struct{}{}
	}
	f.mu.changed[key] = struct{}{}
}

// wakeLocked brings the state of a partition up to date, and ends its parking.
func (f *fetcher) wakeLocked(key wire.TopicIDPartition) {
	s, p := f.states[key], f.mu.partitions[key]
	switch {
	case p == nil && s == nil:
		return
	case p == nil:
		f.removeFromSession(key, s)
		delete(f.states, key)
		s.isAwake = false
		return
	case s == nil:
		s = &fetchState{partition: p, leaderWatermark: -1}
		f.states[key] = s
	case s.partition != p:
		*s = fetchState{partition: p, isAwake: s.isAwake, leaderWatermark: -1, mustLeaveSession: s.inSession || s.mustLeaveSession}
	}
	if !s.isAwake {
		s.isAwake, f.awake = true, append(f.awake, s)
	}
}

// dropParked removes the states that are not awake any more from the list.
func (f *fetcher) dropParked() {
	f.awake = slices.DeleteFunc(f.awake, func(s *fetchState) bool { return !s.isAwake })
}

func (f *fetcher) signal() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// pause waits for the duration d, or until the context of the fetchers ends. If wakeable is true,
// the wait also ends when partitions are added or removed.
func (f *fetcher) pause(d time.Duration, wakeable bool) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	wake := f.wake
	if !wakeable {
		wake = nil
	}
	select {
	case <-timer.C:
	case <-wake:
	case <-f.owner.ctx.Done():
	}
}

// run fetches until the context of the fetchers ends.
func (f *fetcher) run() {
	for f.owner.ctx.Err() == nil {
		if !f.hasPartitions() {
			f.pause(time.Hour, true)
			continue
		}
		err := f.fetchUntilError()
		if f.owner.ctx.Err() != nil {
			return
		}
		if err == nil {
			f.backoff = 0
			continue
		}
		f.backoff = backoff.Next(f.backoff, 10*time.Millisecond, f.owner.limits().Backoff)
		if time.Since(f.lastLogged) > 5*time.Second {
			f.lastLogged = time.Now()
			f.owner.log.Info("could not reach a partition leader; retrying", "leader", f.leader, "error", err)
		}
		f.pause(f.backoff, false)
	}
}

func (f *fetcher) hasPartitions() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.mu.partitions) > 0
}

// fetchUntilError fetches over one connection until the connection fails. It returns nil if there
// is no partition left, or if a stream must take the place of the connection.
func (f *fetcher) fetchUntilError() error {
	ctx, cancel := context.WithTimeout(f.owner.ctx, f.owner.limits().Timeout)
	link, err := f.owner.links.Dial(ctx, f.leader)
	cancel()
	if err != nil {
		return err
	}
	if f.viaBucket {
		link = f.owner.opts.ViaBucket(f.leader, link)
	}
	defer func() { _ = link.Close() }() // the connection is not used any more
	defer context.AfterFunc(f.owner.ctx, link.Interrupt)()
	watch := &watchdog{onLate: link.Interrupt}
	defer watch.stop()
	f.states, f.awake, f.toForget, f.idleResponses = map[wire.TopicIDPartition]*fetchState{}, nil, nil, 0
	f.mu.Lock()
	f.mu.session, f.mu.epoch = 0, 0
	f.mu.Unlock()
	f.streams = f.wantsStream()
	for {
		if !f.hasPartitions() || f.owner.ctx.Err() != nil || f.streams != f.wantsStream() {
			return nil
		}
		request, untilDue := f.nextRequest(time.Now())
		if request == nil {
			f.pause(untilDue, true)
			continue
		}
		began := f.owner.env.Now()
		if err := f.roundTrip(link, watch, request); err != nil {
			return err
		}
		f.backoff = 0
		f.pauseForProducers(began)
	}
}

// wantsStream reports whether the leader should send new records without waiting for a fetch. Replicas
// that have much to copy would gain little, and are throttled and paced fetch by fetch.
func (f *fetcher) wantsStream() bool { return f.isAwaited && f.owner.opts.MayStream() }

// nextRequest returns the next request. If no partition is due, it returns nil, and the time until
// one is due.
func (f *fetcher) nextRequest(now time.Time) (_ *message.FetchRequest, untilDue time.Duration) {
	o, maxWait := f.owner.limits(), f.maxWait()
	f.mu.Lock()
	session, epoch := f.mu.session, f.mu.epoch
	for key := range f.mu.changed {
		f.wakeLocked(key)
	}
	if epoch == 0 || o.PartitionMaxBytes != f.parkedMaxBytes {
		for key := range f.mu.partitions {
			f.wakeLocked(key)
		}
	}
	f.mu.changed, f.mu.inFlight = nil, true // a map that is only cleared would stay as slow as at its largest
	f.mu.Unlock()
	f.parkedMaxBytes = o.PartitionMaxBytes
	f.dropParked()
	defer f.dropParked()
	m := &message.FetchRequest{
		ReplicaID: wire.NoBroker, MaxWaitMs: int32(maxWait.Milliseconds()), MinBytes: 1, MaxBytes: o.MaxBytes, SessionID: session, SessionEpoch: epoch,
		DescribeLogs: true, Streams: f.streams,
	}
	if epoch == 0 {
		m.MaxWaitMs = 0 // so that the session exists soon: only then can the leader be nudged
	}
	if f.timeSharePercent() < 100 {
		m.MaxBytes = min(m.MaxBytes, maxPieceBytes)
	}
	partitionMaxBytes := o.PartitionMaxBytes
	if f.viaBucket {
		m.MaxBytes, partitionMaxBytes = BucketFetchBytes, BucketFetchBytes
	}
	untilDue = time.Hour
	due := len(f.states) - len(f.awake) // the parked ones are in the session
	topics := map[wire.TopicID]int{}
	var budget requestBudget
	first := rand.IntN(len(f.awake) + 1) // so that each partition gets the budget of a throttle in turn
	for i := range f.awake {
		s := f.awake[(first+i)%len(f.awake)]
		key := s.partition.ID
		if s.mustLeaveSession {
			s.mustLeaveSession, s.inSession, f.toForget, m.MaxWaitMs = false, false, append(f.toForget, key), 0
			s.run.End()
			due++
			continue
		}
		if wait := s.retryAt.Sub(now); wait > 0 {
			untilDue = min(untilDue, wait)
			continue
		}
		if s.partition.AwaitsSync() {
			f.removeFromSession(key, s)
			s.backoff = backoff.Double(s.backoff, 2*time.Millisecond, maxSyncPoll)
			s.retryAt, untilDue = now.Add(s.backoff), min(untilDue, s.backoff)
			continue
		}
		q, ok := s.partition.NextFetch(f.leader)
		if !ok {
			f.removeFromSession(key, s)
			// The partition does not follow this leader now. It will be removed from this fetcher,
			// or will follow the leader again.
			s.retryAt = now.Add(o.Backoff)
			continue
		}
		maxBytes, throttledFor := budget.reserve(s, s.partition.bytesWorthFetching(partitionMaxBytes))
		if maxBytes == 0 {
			f.removeFromSession(key, s)
			untilDue = min(untilDue, throttledFor)
			continue
		}
		due++
		// Throttles, full disks and damage change without a call of noteChange.
		s.isAwake = !s.caughtUp || maxBytes != partitionMaxBytes || s.partition.log.Suspect() != ""
		beginsRun := f.streams && s.run.Fetch(q.Epoch, q.Position, replication.RunID(epoch))
		if !beginsRun && s.inSession && s.request == q && s.maxBytes == maxBytes {
			continue
		}
		s.request, s.maxBytes, s.inSession = q, maxBytes, true
		addToRequest(m, topics, key, s)
	}
	if due == 0 {
		f.mu.Lock()
		f.mu.inFlight = false
		f.mu.Unlock()
		return nil, untilDue
	}
	// If a partition in back-off becomes due earlier, the leader must respond by then.
	if untilDue < maxWait && m.MaxWaitMs > 0 {
		m.MaxWaitMs = int32(max(untilDue.Milliseconds(), 1))
	}
	f.addForgotten(m)
	return m, 0
}

// addToRequest adds a partition to a request. The parameter topics has the index of each topic in
// the request.
func addToRequest(m *message.FetchRequest, topics map[wire.TopicID]int, key wire.TopicIDPartition, s *fetchState) {
	i, ok := topics[key.Topic]
	if !ok {
		i = len(m.Topics)
		topics[key.Topic] = i
		m.Topics = append(m.Topics, message.FetchRequestTopic{TopicID: key.Topic})
	}
	m.Topics[i].Partitions = append(m.Topics[i].Partitions, message.FetchRequestPartition{
		Partition: key.Partition, CurrentLeaderEpoch: s.request.Epoch, FetchOffset: s.request.Offset, LastFetchedEpoch: s.request.LastEpoch,
		LogStartOffset: s.request.Start, PartitionMaxBytes: s.maxBytes, HighWatermark: s.partition.HighWatermark(),
		CleanedTo: s.request.CleanedTo, RemovedBelow: s.request.RemovedBelow, Run: int32(s.run.ID()),
	})
}

// removeFromSession makes the next request remove a partition from the session.
func (f *fetcher) removeFromSession(key wire.TopicIDPartition, s *fetchState) {
	s.run.End()
	if s.inSession {
		f.toForget = append(f.toForget, key)
		s.inSession = false
	}
}

// addForgotten adds to the request a list of the partitions that left the session, except those
// that the request names again.
func (f *fetcher) addForgotten(m *message.FetchRequest) {
	for _, key := range f.toForget {
		if s := f.states[key]; m.SessionEpoch > 0 && (s == nil || !s.inSession) {
			m.ForgottenTopics = append(m.ForgottenTopics, message.FetchRequestForgottenTopic{TopicID: key.Topic, Partitions: []wire.Partition{key.Partition}})
		}
	}
	f.toForget = f.toForget[:0]
}

// roundTrip sends one request and handles the response.
func (f *fetcher) roundTrip(link Link, watch *watchdog, m *message.FetchRequest) error {
	m.ReplicaState = message.FetchRequestReplicaState{ReplicaID: f.owner.env.Broker, ReplicaEpoch: f.owner.opts.BrokerEpoch()}
	watch.begin(f.maxWait() + f.owner.limits().Timeout)
	response, err := link.Fetch(m)
	watch.end()
	f.mu.Lock()
	f.mu.inFlight = false
	if err == nil && response.ErrorCode == wire.ErrNone {
		f.mu.session = response.SessionID
		f.mu.epoch = 0
		switch {
		case response.SessionID == 0:
		case m.SessionEpoch == 0:
			f.mu.epoch = max(f.owner.opts.FirstSessionEpoch, 1)
		default:
			f.mu.epoch = nextSessionEpoch(m.SessionEpoch)
		}
	}
	f.mu.Unlock()
	if err != nil {
		return err
	}
	defer link.Release()
	if response.ErrorCode != wire.ErrNone {
		return fmt.Errorf("fetch from broker %d: %w", f.leader, response.ErrorCode)
	}
	if f.idleResponses = min(f.idleResponses+1, maxWaitDoublings); len(response.Topics) > 0 {
		f.idleResponses = 0
	}
	now := time.Now()
	for i := range response.Topics {
		t := &response.Topics[i]
		for j := range t.Partitions {
			if err := f.handlePartition(now, wire.TopicIDPartition{Topic: t.TopicID, Partition: t.Partitions[j].PartitionIndex}, &t.Partitions[j]); err != nil {
				return err
			}
		}
	}
	if response.SessionID == 0 { // the leader keeps no session: the next fetch names all partitions
		for _, s := range f.states {
			s.inSession = false
			s.run.End()
		}
	}
	return nil
}

// handlePartition handles the response for one partition.
func (f *fetcher) handlePartition(now time.Time, key wire.TopicIDPartition, a *message.FetchResponsePartition) error {
	s := f.states[key]
	if f.streams && (s == nil || !s.run.Has(replication.RunID(a.Run))) {
		return nil
	}
	if s == nil {
		return fmt.Errorf("broker %d: %w", f.leader, errNotInSession)
	}
	response := replication.Response{
		Code: a.ErrorCode, HighWatermark: a.HighWatermark, LogStart: a.LogStartOffset,
		Diverges: a.DivergingEpoch.EndOffset >= 0, DivergingEpoch: a.DivergingEpoch.Epoch, DivergingEnd: a.DivergingEpoch.EndOffset,
	}
	if a.ErrorCode == wire.ErrOffsetOutOfRange {
		response.Seed = a.LogDescription
	} else if len(a.LogDescription) > 0 {
		if err := f.source.Decode(a.LogDescription); err != nil {
			return fmt.Errorf("broker %d: %w", f.leader, err)
		}
		response.Source = &f.source
	}
	if s.throttle != nil && len(a.Records) > 0 {
		s.throttle.Spend(len(a.Records))
	}
	kind, err := s.partition.HandleResponse(s.request, response, a.Records)
	var sentEnd *logcopy.Position
	if len(a.Records) > 0 && response.Source != nil {
		sentEnd = new(response.Source.End())
	}
	s.run.Handled(kind, sentEnd)
	s.caughtUp = kind == replication.Append && err == nil && a.HighWatermark <= s.partition.log.End()
	f.countForPacing(s, a)
	switch {
	case err != nil:
		f.owner.log.Error("could not follow the partition leader; retrying", "partition", s.partition.Name, "leader", f.leader, "error", err)
		s.backoff = f.owner.limits().Backoff
		if errors.Is(err, errBadRecords) && f.owner.env.OnBadRecords != nil {
			f.owner.env.OnBadRecords(s.partition, f.leader, s.request.Offset)
		}
	case kind == replication.Retry, kind == replication.Wait:
		f.owner.log.Debug("partition leader refused a fetch; retrying", "partition", s.partition.Name, "leader", f.leader, "code", a.ErrorCode.String())
		// No jitter: partitions that were refused together are retried in one request.
		s.backoff = backoff.Double(s.backoff, 2*time.Millisecond, f.owner.limits().Backoff)
	case kind == replication.ClearLog && response.Source != nil:
		f.owner.log.Info("emptied the log to copy it again: the partition leader has removed tombstones or markers that it lacks", "partition", s.partition.Name, "leader", f.leader,
			"fetched_from", s.request.Offset, "removed_below", response.Source.RemovedBelow)
		s.backoff = 0
		return nil
	case kind == replication.Truncate, kind == replication.ClearLog:
		f.owner.log.Info("truncated the log to agree with the partition leader's", "partition", s.partition.Name, "leader", f.leader, "epoch", s.request.Epoch,
			"fetched_from", s.request.Offset, "diverging_epoch", a.DivergingEpoch.Epoch, "end", s.partition.log.End())
		s.backoff = 0
		return nil
	default:
		s.backoff, s.mustLeaveSession = 0, kind == replication.Ignore
		return nil
	}
	s.retryAt = now.Add(s.backoff)
	f.removeFromSession(key, s)
	return nil
}

// countForPacing adds the response for one partition to the piece that was copied. It leaves out
// partitions that have caught up, since nothing is left to copy but new records, for which
// producers may be waiting. It also leaves out partitions that an operator has throttled (KIP-73),
// since the operator's limit is enough.
func (f *fetcher) countForPacing(s *fetchState, a *message.FetchResponsePartition) {
	if !f.copiesAddedReplicas {
		return
	}
	lastWatermark := s.leaderWatermark
	s.leaderWatermark = a.HighWatermark
	if s.caughtUp || s.throttle == f.owner.env.fetchThrottle {
		return
	}
	if lastWatermark >= 0 {
		f.pacedPiece.NewRecords += int64(max(a.HighWatermark-lastWatermark, 0))
	}
	if len(a.Records) > 0 {
		f.pacedPiece.CopiedRecords += int64(max(s.partition.log.End()-s.request.Offset, 0))
		f.pacedPartitions = append(f.pacedPartitions, s.partition)
	}
}

// pauseForProducers syncs what was copied with the last fetch, and then pauses as long as
// [replication.Pacing] says. The parameter began is the time when this fetch was sent. Without the
// sync, copied records would collect in the page cache, and the next sync of a producer's records
// would take long.
func (f *fetcher) pauseForProducers(began time.Duration) {
	piece, partitions := f.pacedPiece, f.pacedPartitions
	f.pacedPiece, f.pacedPartitions = replication.Piece{}, f.pacedPartitions[:0]
	percent := f.timeSharePercent()
	if len(partitions) == 0 || percent == 100 {
		return
	}
	for _, p := range partitions {
		_ = p.log.Sync() // an error closes the log, which the next fetch finds
	}
	now := f.owner.env.Now()
	piece.Took = now - began
	f.pause(f.pacing.PauseTime(now, percent, piece), false)
}
