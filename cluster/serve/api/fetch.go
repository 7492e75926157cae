package api

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// firstVersionOfFormat2 is the first version whose clients read batches of format 2. For older
// clients the batches are converted in memory. So such a client gets less at a time: at most
// maxConvertedPerPartition of a partition, and maxConvertedPerRequest in all. A larger batch is
// sent only if it is the first one of the response.
const (
	firstVersionOfFormat2    = 4
	maxConvertedPerPartition = 1 << 20
	maxConvertedPerRequest   = 4 << 20
)

var fetchHandler = handleAsync(message.KeyFetch, func(b *Broker, r *listen.Request, m *message.FetchRequest) {
	f := &fetch{broker: b, request: r, version: r.Header.Version, readCommitted: m.IsolationLevel == 1, follower: wire.NoBroker}
	sessions := b.Sessions
	if connection, ok := r.Transport().(interface{ PeerBroker() wire.BrokerID }); ok { // from another broker
		f.follower, f.followerEpoch = connection.PeerBroker(), m.ReplicaState.ReplicaEpoch
		sessions = b.Followers.Sessions
		if m.SessionEpoch == 0 {
			b.Followers.dropIdleSessions()
		}
		if m.Streams {
			f.stream = enterStream(r)
			defer f.stream.leave()
		}
	}
	if max(m.ReplicaID, m.ReplicaState.ReplicaID) != f.follower {
		// Followers fetch on connections between brokers. Other clients must not claim to be a
		// follower, since a follower can move the high watermark.
		f.refuse(wire.ErrClusterAuthorizationFailed)
		return
	}
	if most := b.MaxFetchPartitions; f.follower == wire.NoBroker && most > 0 {
		n := 0
		for i := range m.Topics {
			n += len(m.Topics[i].Partitions)
		}
		if n > most {
			r.Abort(fmt.Sprintf("a fetch of %d partitions, and this broker has memory for %d at a time", n, most))
			return
		}
	}
	if f.version < firstVersionOfFormat2 {
		r.AwaitMemory() // the converted records are in memory
	}
	q := sessionFetch(m, f.version, f.follower)
	q.IsStream = f.stream != nil
	if q.Epoch == 0 {
		caller := r.Caller()
		q.Owner = replica.SessionOwner{User: caller.Principal.String(), Address: caller.Host}
	}
	session, full, code := sessions.Open(q)
	if code != wire.ErrNone {
		f.refuse(code)
		return
	}
	f.session, f.isFullFetch = session, full
	f.crossRackBytes = f.rackCounter(m)
	if m.ViaBucket && f.follower != wire.NoBroker && f.stream == nil && b.Bucket.MayUpload() {
		f.bucket = new(bucketRead)
	}
	if b.fetchesByRack() && f.follower == wire.NoBroker {
		f.rack = m.RackID
	}
	f.maxBytes = max(0, min(int(m.MaxBytes), b.settingsIn(b.Controller.Image()).Clients.FetchMaxBytes))
	if f.follower == wire.NoBroker {
		f.maxBytes, f.isOverQuota = b.limitByQuota(r, f.maxBytes)
	}
	if f.version < firstVersionOfFormat2 {
		f.maxBytes = min(f.maxBytes, maxConvertedPerRequest)
		// An old client may send its partitions in the same order each time. If every read began
		// with the first one, the last ones might never be read.
		f.firstTarget = rand.IntN(1 << 20)
	}
	f.minBytes = min(int(m.MinBytes), f.maxBytes)
	if s := f.stream; s != nil {
		s.maxBytes, f.maxBytes = f.maxBytes, s.window.Room(f.maxBytes)
	}
	f.read()
	if f.isAhead() {
		f.runAhead()
		return
	}
	if f.respondNow && f.follower == wire.NoBroker {
		f.confirmOffsetErrors()
	}
	wait := time.Duration(m.MaxWaitMs) * time.Millisecond
	if f.awaitsBucket && f.bytes == 0 {
		wait, f.minBytes = max(wait, remoteWait), max(f.minBytes, 1)
	}
	if wait <= 0 || f.available >= f.minBytes || f.respondNow || session.Len() == 0 || b.isStopping.Load() {
		f.reply()
		return
	}
	f.sessionEpoch = m.SessionEpoch
	if r.HoldsBudget() {
		wait = min(wait, maxWaitHoldingBudget)
	}
	f.deadline = time.Now().Add(wait)
	if waits, cancelled := f.startWait(); !waits {
		f.resume(cancelled)
	}
})

// maxWaitHoldingBudget limits the wait of a fetch that names very many partitions. Such a fetch
// holds request memory while it waits, and other requests need that memory. By default clients wait
// for half a second only, and once they have a session, their fetches name few partitions.
const maxWaitHoldingBudget = time.Second

// sessionFetch returns the part of a request that concerns its session. Before version 7 a fetch
// has no session. The result then has the epoch -1, as for a newer fetch without a session.
func sessionFetch(m *message.FetchRequest, version int16, follower wire.BrokerID) replica.SessionFetch {
	q := replica.SessionFetch{SessionID: m.SessionID, Epoch: m.SessionEpoch, ByID: version >= 13}
	if follower != wire.NoBroker {
		q.Wait = time.Duration(m.MaxWaitMs) * time.Millisecond
	}
	if version < 7 {
		q.Epoch = -1
	}
	for i := range m.Topics {
		t := &m.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			q.Targets = append(q.Targets, replica.FetchTarget{
				Topic: t.Topic, TopicID: t.TopicID, Partition: p.Partition, Offset: p.FetchOffset, MaxBytes: p.PartitionMaxBytes,
				LeaderEpoch: max(p.CurrentLeaderEpoch, wire.NoLeaderEpoch), LastEpoch: max(p.LastFetchedEpoch, wire.NoLeaderEpoch), LogStart: p.LogStartOffset,
				CleanedTo: p.CleanedTo, RemovedBelow: p.RemovedBelow, Run: replication.RunID(p.Run),
			})
		}
	}
	for _, t := range m.ForgottenTopics {
		for _, p := range t.Partitions {
			q.Forgotten = append(q.Forgotten, replica.FetchTarget{Topic: t.Topic, TopicID: t.TopicID, Partition: p})
		}
	}
	return q
}

// fetch is the state of one Fetch request. Only one goroutine at a time uses it.
type fetch struct {
	broker        *Broker
	request       *listen.Request
	version       int16
	readCommitted bool
	follower      wire.BrokerID    // the broker that fetches; NoBroker: a consumer fetches
	followerEpoch wire.BrokerEpoch // the broker epoch of the follower
	sessionEpoch  int32
	rack          string         // the consumer's rack, to find a replica near it; "": none is looked for
	hasReadOnce   bool           // read was called before, so noteFollower has done its work
	conditions    readConditions // of the present read
	deadline      time.Time
	session       *replica.Session
	isFullFetch   bool // the response must include every target
	minBytes      int
	maxBytes      int
	isOverQuota   bool                     // the consumer has to wait, and gets no records; see limitByQuota
	targets       []*replica.SessionTarget // those of the session that were not parked before the present read
	firstTarget   int                      // index of the target that is read first, modulo the number of targets

	crossRackBytes *atomic.Int64 // counts the records; nil: they stay in the rack
	bucket         *bucketRead   // nil: the response does not go through the bucket
	stream         *fetchStream  // nil: the fetch gets one response
	isLingering    bool          // the stream has a response, and waits for more records to go with it

	// topicCodes has the topics that the present read has checked for the consumer, with ErrNone
	// for those that the consumer may read; nil: nothing is checked, since there is no authorizer
	// or a follower fetches.
	topicCodes map[fetchedTopic]wire.ErrorCode

	// descriptions has the descriptions of the logs for all results of a follower, encoded, and
	// description is the one that was read last.
	descriptions []byte
	description  logcopy.Description

	results        []fetched // by target
	bytes          int       // of records in results
	available      int       // bytes that count for minBytes, see availableOf
	throttledBytes int       // of records in results that count for the replication throttle; 0 for a consumer
	isHeldBack     bool      // the replication throttle holds back records of some target
	awaitsBucket   bool      // the records of some target are on their way from the bucket
	// respondNow is true if the response must not wait for more records. One target is enough for
	// this, if its result is one of these:
	//
	//   - an error. For a consumer, those of isRefusal count only if all targets have one;
	//   - a log that diverges from what the client has fetched;
	//   - records from the bucket;
	//   - another replica to fetch from;
	//   - the first result that a follower gets in a leader epoch;
	//   - a new log start or high watermark that a follower must get at once.
	respondNow bool
}

// fetchedTopic is a topic as the request names it.
type fetchedTopic struct {
	name string
	id   wire.TopicID
}

// checkTopic returns ErrNone if the consumer may read a topic. Each read checks a topic once. The
// next read checks it again, since an ACL may have changed while the fetch waited.
func (f *fetch) checkTopic(t *replica.FetchTarget) wire.ErrorCode {
	topic := fetchedTopic{t.Topic, t.TopicID}
	code, known := f.topicCodes[topic]
	if !known {
		code = f.broker.checkTopic(f.request, auth.Read, t.Topic, t.TopicID, f.version >= 13)
		f.topicCodes[topic] = code
	}
	return code
}

// fetched is the result of reading one target.
type fetched struct {
	partition        *replica.Partition // nil: no replica here
	role             uint32             // of the partition, before the read
	isParked         bool               // the read has parked the target
	code             wire.ErrorCode
	highWatermark    wire.Offset
	lastStable       wire.Offset
	logStart         wire.Offset
	preferredReplica wire.BrokerID   // replica that the consumer should fetch from, or NoBroker
	isReferredBack   bool            // preferredReplica is the leader
	description      []byte          // of the log, or its seed, encoded, for a follower; empty: it gets none
	pending          context.Context // is done when the bucket has answered; nil: nothing is awaited
	aborted          []segment.AbortedTransaction
	isDiverging      bool // the log here differs from what the client fetched before
	divergingEpoch   wire.LeaderEpoch
	divergingEnd     wire.Offset
	slice            storage.Slice    // valid if size > 0 and converted is nil
	converted        []byte           // records in an old format, in memory
	size             int              // bytes of the records to send
	end              logcopy.Position // behind the records, for a follower
	offsetCount      int64            // number of offsets from the requested one to the end of these records
	available        int              // bytes that count for minBytes, see availableOf
	isThrottled      bool             // the replication throttle applies
	isHeldBack       bool             // the throttle allows nothing at the moment, or the records are collected for the bucket
}

// isUnusual reports whether the result has an error, a divergence or another replica to fetch from.
func (o *fetched) isUnusual() bool {
	return o.code != wire.ErrNone || o.isDiverging || o.preferredReplica != wire.NoBroker
}

// read reads the targets that are not parked. After a wait it is called again, and replaces the results.
func (f *fetch) read() {
	f.releaseRecords()
	f.findTargets()
	f.bytes, f.available, f.respondNow, f.throttledBytes, f.isHeldBack = 0, 0, false, 0, false
	f.descriptions, f.awaitsBucket = f.descriptions[:0], false
	if f.broker.Authorizer != nil && f.follower == wire.NoBroker {
		f.topicCodes = map[fetchedTopic]wire.ErrorCode{}
	}
	if f.bucket != nil {
		f.beginBucketRead()
	}
	refused := 0
	for k := range f.targets {
		i := (k + f.firstTarget) % len(f.targets)
		t, o := f.targets[i], &f.results[i]
		*o = fetched{highWatermark: -1, lastStable: -1, logStart: -1, preferredReplica: wire.NoBroker}
		if t.Cursor.IsHalted() {
			continue
		}
		unsent := t.Unsent()
		if f.topicCodes != nil {
			o.code = f.checkTopic(&unsent)
		}
		if o.code == wire.ErrNone {
			f.readTarget(o, &unsent)
		}
		if f.rack != "" {
			f.referToLeader(o)
		}
		if f.follower != wire.NoBroker {
			f.noteFollower(o, &unsent, t.Cursor.Confirmed())
			// In each leader epoch, a follower does not report what it has synced until it gets a
			// first response from the leader. Therefore this response must not wait. If consumers
			// may read from followers, a follower must also get a new high watermark at once.
			f.respondNow = f.respondNow || o.code == wire.ErrNone && (f.session.NeverSent(t) || t.StartMoved(o.logStart) || f.broker.fetchesByRack() && t.WatermarkMoved(o.highWatermark))
		}
		f.park(o, t)
		f.bytes += o.size
		f.available += o.available
		if o.isThrottled {
			f.throttledBytes += o.size
			f.isHeldBack = f.isHeldBack || o.isHeldBack
		}
		switch {
		case f.follower == wire.NoBroker && isRefusal(o.code):
			refused++
		case o.isReferredBack:
			// The fetch waits as usual, since the leader may not know better yet, and name this broker again.
		case o.isUnusual():
			f.respondNow = true
		}
	}
	f.respondNow = f.respondNow || refused == f.session.Len()
	f.hasReadOnce = true
}

// isRefusal reports whether a target has an error because the consumer may not read the topic, or
// because the metadata does not have the topic or partition. Consumers keep such targets in their
// fetches. If these errors were sent at once, a consumer of one such topic and of others without
// new records would fetch in a busy loop. So the fetch waits for the other targets, as in Kafka.
func isRefusal(code wire.ErrorCode) bool {
	return code == wire.ErrTopicAuthorizationFailed || code == wire.ErrUnknownTopicID || code == wire.ErrUnknownTopicOrPartition
}

// noteFollower notes where the log of a follower ends. This is the confirmed offset, if the read of t
// has found that the two logs agree. If the partition refuses the follower, the result of the target
// becomes an error.
func (f *fetch) noteFollower(o *fetched, t *replica.FetchTarget, confirmed wire.Offset) {
	switch {
	case o.code == wire.ErrOffsetOutOfRange && o.partition != nil && f.hasMissingRecords(o.partition.Log(), t):
		o.code = wire.ErrKafkaStorageError // it would delete them to begin again, so it waits until they are copied
	case (o.code == wire.ErrOffsetOutOfRange || o.code == wire.ErrOffsetMovedToTieredStorage) && o.partition != nil:
		o.code, o.logStart = wire.ErrOffsetOutOfRange, o.partition.Log().PresentStart() // where the follower can begin again
		f.addSeed(o)
	case o.code != wire.ErrNone, o.isDiverging, f.hasReadOnce:
	default:
		if code := o.partition.FollowerFetchedFrom(f.follower, f.followerEpoch, t.LeaderEpoch, confirmed, max(t.LogStart, 0)); code != wire.ErrNone {
			if o.size > 0 {
				o.slice.Release()
			}
			*o = fetched{partition: o.partition, code: code, highWatermark: -1, lastStable: -1, logStart: -1, preferredReplica: wire.NoBroker}
		} else {
			o.partition.FollowerCompacted(f.follower, f.followerEpoch, t.LeaderEpoch, logcopy.Compaction{CleanedTo: t.CleanedTo, RemovedBelow: t.RemovedBelow})
		}
	}
}

// hasMissingRecords reports whether a follower ends within the records that the log misses, and has some of them.
func (f *fetch) hasMissingRecords(log *storage.Log, t *replica.FetchTarget) bool {
	from, to, isMissing := log.Missing()
	return isMissing && from < t.Offset && t.Offset < to && t.LastEpoch != wire.NoLeaderEpoch && log.EpochAt(t.Offset-1) == t.LastEpoch &&
		f.broker.Controller.Image().IsOpen(metadata.GateLaggingCopies)
}

// readTarget reads one target into o. If that fails, it sets the error code in o.
func (f *fetch) readTarget(o *fetched, t *replica.FetchTarget) {
	o.partition, o.code = f.broker.findPartition(t.Topic, t.TopicID, f.version >= 13, t.Partition)
	if o.code != wire.ErrNone {
		return
	}
	p := o.partition
	o.role = p.Role()
	if !f.hasReadOnce {
		p.Traffic().Fetches.Add(1)
	}
	if o.code = f.checkServing(p, t.LeaderEpoch); o.code != wire.ErrNone {
		return
	}
	log := p.Log()
	high := p.HighWatermark()
	stable := log.LastStableOffset(high)
	switch c := f.compareEpochs(log, t); {
	case c.Unknown:
		o.code = f.outOfRangeCode()
		return
	case c.Diverges:
		o.isDiverging, o.divergingEpoch, o.divergingEnd = true, c.Epoch, c.End
		o.highWatermark, o.lastStable, o.logStart = high, stable, log.Start()
		return
	}
	if f.rack != "" {
		if o.preferredReplica = f.nearestReplica(p, t.Offset); o.preferredReplica != wire.NoBroker {
			o.highWatermark, o.lastStable, o.logStart = high, stable, log.Start()
			return
		}
	}
	limit := high
	switch {
	case f.follower != wire.NoBroker:
		limit = log.End()
	case f.readCommitted:
		limit = stable
	}
	maxBytes, minOneBatch := min(max(0, f.maxBytes-f.bytes), max(0, int(t.MaxBytes))), f.bytes == 0 && !f.isOverQuota
	if f.version < firstVersionOfFormat2 {
		maxBytes = min(maxBytes, maxConvertedPerPartition)
	}
	if f.bucket != nil && f.bucket.holdsBack(p) {
		maxBytes, minOneBatch, o.isHeldBack = 0, false, true
	} else if f.follower != wire.NoBroker && p.SendingThrottled(f.follower) {
		maxBytes, minOneBatch = f.limitThrottled(o, maxBytes, minOneBatch)
	}
	slice, code, err := f.readRecords(o, t, maxBytes, limit, minOneBatch)
	if err != nil {
		f.failRead(o, t, err)
		return
	}
	if o.code = code; code != wire.ErrNone {
		if code == wire.ErrOffsetOutOfRange {
			o.code = f.outOfRangeCode()
		}
		return
	}
	o.highWatermark, o.lastStable, o.logStart = high, stable, log.Start()
	if o.isHeldBack {
		return
	}
	o.slice, o.size, o.available = slice, slice.Len(), f.availableOf(&slice, maxBytes)
	if o.size > 0 {
		o.offsetCount = int64(slice.End() - t.Offset)
	}
	if f.bucket != nil && t.Offset+wire.Offset(o.offsetCount) < limit {
		f.bucket.isBehind = true
	}
}

// failRead sets the error code of a target whose log could not be read.
func (f *fetch) failRead(o *fetched, t *replica.FetchTarget, err error) {
	p := o.partition
	if o.code = f.checkServing(p, t.LeaderEpoch); o.code != wire.ErrNone {
		return // meanwhile the replica was removed, its disk failed, or it stopped serving this fetch
	}
	p.Traffic().FailedFetches.Add(1)
	f.broker.recordReadFailure("read", p, t.Offset, err)
	o.code = wire.ErrKafkaStorageError
}

// compareEpochs compares the position of a target with the log.
func (f *fetch) compareEpochs(log *storage.Log, t *replica.FetchTarget) logcopy.Comparison {
	at := logcopy.Position{Offset: t.Offset, LastEpoch: t.LastEpoch}
	if f.follower == wire.NoBroker {
		return logcopy.Compare(at, log.EpochEndForClients)
	}
	return logcopy.Compare(at, log.EpochEndOffset)
}

// readRecords reads the batches of a target. It adds to o what must fit these batches: the aborted
// transactions for a read_committed consumer, and the description of the log for a follower.
func (f *fetch) readRecords(o *fetched, t *replica.FetchTarget, maxBytes int, limit wire.Offset, minOneBatch bool) (slice storage.Slice, code wire.ErrorCode, err error) {
	if f.follower == wire.NoBroker {
		return f.readForConsumer(o, storage.Request{From: t.Offset, UpTo: limit, MaxBytes: maxBytes, MinOneBatch: minOneBatch, IsCommitted: f.readCommitted})
	}
	log := o.partition.Log()
	slice, code, err = storage.Source{Log: log}.Read(t.Offset, maxBytes, limit, minOneBatch, &f.description)
	live := storage.Source{Log: log}.LiveProducers(t.Offset)
	if live != nil {
		f.description.Producers = live
	}
	// Without records, a follower needs the description only to learn a higher RemovedBelow.
	if removed := f.description.RemovedBelow; err == nil && code == wire.ErrNone && (slice.Len() > 0 || removed > t.RemovedBelow && removed <= t.Offset) {
		start := len(f.descriptions)
		f.descriptions = f.description.AppendTo(slices.Grow(f.descriptions, 64))
		o.description = f.descriptions[start:]
		o.end = f.description.End()
	}
	return slice, code, err
}

// availableOf returns how many bytes of a partition count for minBytes. If maxBytes has kept
// batches out of the slice, their bytes count too, until maxBytes is reached. For example, if
// maxBytes is 1000 and there are two batches of 600 bytes, the slice has one of them, and 1000
// bytes count. A wait would not make room for the other one. If later segments have records, the
// response is sent at once, as in Kafka.
func (f *fetch) availableOf(s *storage.Slice, maxBytes int) int {
	unread, hasLaterSegments := s.Left()
	if hasLaterSegments {
		return max(f.minBytes, s.Len())
	}
	return max(s.Len(), int(min(int64(s.Len())+unread, int64(maxBytes))))
}

// outOfRangeCode returns the error code for an offset that the log does not have. A consumer that
// gets OFFSET_OUT_OF_RANGE resets its position. A broker that may have been replaced as the leader
// may have fewer records than the new leader. So it answers NOT_LEADER_OR_FOLLOWER instead, so that
// the consumer looks for the present leader. Kafka does not check this.
func (f *fetch) outOfRangeCode() wire.ErrorCode {
	if f.follower == wire.NoBroker && !f.broker.Alive() {
		return wire.ErrNotLeaderOrFollower
	}
	return wire.ErrOffsetOutOfRange
}

// limitThrottled limits the bytes that a follower gets of a throttled partition. It returns new
// values for maxBytes and minOneBatch. The limit is what the throttle allows at the moment, minus
// the throttled bytes that are already in this response.
func (f *fetch) limitThrottled(o *fetched, maxBytes int, minOneBatch bool) (int, bool) {
	o.isThrottled = true
	allowed := f.broker.Partitions.SendThrottle().Allowance() - int64(f.throttledBytes)
	if o.isHeldBack = allowed <= 0; o.isHeldBack {
		return 0, false
	}
	return int(min(int64(maxBytes), allowed)), minOneBatch
}

// firstVersionReadingFollowers is the first version whose consumers may fetch from followers.
const firstVersionReadingFollowers = 11

// checkServing returns ErrNone if the replica on this broker may serve this fetch, in the leader
// epoch that the client expects.
func (f *fetch) checkServing(p *replica.Partition, epoch wire.LeaderEpoch) wire.ErrorCode {
	if f.conditions.isLeadershipDoubtful && p.CheckLeads(epoch) == wire.ErrNone {
		return wire.ErrNotLeaderOrFollower
	}
	if f.follower == wire.NoBroker && f.version >= firstVersionReadingFollowers {
		return p.CheckServesReads(epoch)
	}
	return p.CheckLeads(epoch)
}

// releaseRecords releases the records of all results, which will not be sent.
func (f *fetch) releaseRecords() {
	for i := range f.results {
		o := &f.results[i]
		if o.size > 0 {
			o.slice.Release()
		}
		o.size, o.aborted = 0, nil
	}
}

// refuse answers the whole request with an error, and no partitions. Before version 7 the response
// has no field for that error, so such a client gets an empty response.
func (f *fetch) refuse(code wire.ErrorCode) {
	f.takeResponse().Reply(&message.FetchResponse{ErrorCode: code})
}

// fetchesByRack reports whether consumers fetch from a replica in their rack.
func (b *Broker) fetchesByRack() bool { return b.settingsIn(b.Controller.Image()).Clients.FetchByRack }
