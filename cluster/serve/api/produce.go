package api

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/clients"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/registry"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
	"github.com/kraftgo/kraftgo/wire/message"
)

// maxPlainBytes returns the limit for the decompressed size of a compressed batch: 32 times the
// largest message that the topic allows, but at least 32 MiB and at most 64 MiB.
func maxPlainBytes(maxMessage int) int { return min(32*max(maxMessage, 1<<20), 64<<20) }

// maxProducePartitions limits the partitions of one request, and so the size of its response. A
// request of 100 MB has room for 13 million partitions without records.
const maxProducePartitions = 100_000

// longAppendBytes is the size from which a request counts as long: to append its records takes
// longer than to write a response. So the responses to earlier requests are written before such an
// append.
const longAppendBytes = 64 << 10

var produceHandler = handleAsync(message.KeyProduce, func(b *Broker, r *listen.Request, m *message.ProduceRequest) {
	p := &produce{broker: b, request: r, message: m, errorsLeft: batch.MaxRecordErrors, recordBytes: len(r.Body)}
	acks := replica.Acks(m.Acks)
	n := 0
	for i := range m.Topics {
		n += len(m.Topics[i].Partitions)
	}
	if n > maxProducePartitions {
		r.Abort("too many partitions in a produce request")
		return
	}
	p.refusals = make([]*batch.Refusal, n)
	p.partitions = make([]*replica.Partition, n)
	p.logStarts = make([]wire.Offset, n)
	if len(r.Body) >= longAppendBytes {
		r.BeginLongWork()
	}
	wait := replica.NewProduceWait(n, p.respond)
	now := b.stamp()
	// A leader that may have been fenced must not acknowledge records that only it has. With
	// acks=all no check is needed, because records are acknowledged only when all in-sync replicas
	// have them.
	p.maybeFenced = acks != replica.AcksAll && !b.Alive()
	var topicCodes []wire.ErrorCode // for each topic of the request; nil: there is no authorizer
	if b.Authorizer != nil {
		topicCodes = p.checkTopics()
	}
	if m.Acks == 0 && !p.maybeFenced {
		topicCodes = p.awaitNewPartitions(topicCodes)
	}
	p.joinTransaction(topicCodes)
	i := 0
	for t := range m.Topics {
		topic := &m.Topics[t]
		b.noteTopic(r, clients.Writes, topic.Name, topic.TopicID)
		for q := range topic.Partitions {
			if topicCodes != nil && topicCodes[t] != wire.ErrNone {
				wait.Refuse(i, topicCodes[t])
			} else {
				p.append(wait, i, acks, now, topic, &topic.Partitions[q])
			}
			// A later request may be completed first. Its response must not have a lower start than this one.
			if partition := p.partitions[i]; partition != nil {
				p.logStarts[i] = partition.Log().Start()
			}
			i++
		}
	}
	p.confirmSequenceErrors(wait)
	minWait := minProduceWait
	if acks == replica.AcksAll {
		minWait = minProduceWaitAcksAll
	}
	// If the client seems to wait for this response, no other request of the client waits to be
	// read. This goroutine then has nothing else to do, and may write the records to disk itself.
	isLast := r.IsLast()
	if isLast {
		r.BeginWait()
	}
	r.ReleaseBody() // the records are in the logs
	wait.Start(max(time.Duration(m.TimeoutMs)*time.Millisecond, minWait), isLast)
})

// These are lower limits for the timeout of a Produce request: a shorter timeout is raised to the
// limit. If the timeout were shorter than a sync, the broker would refuse records that it is about
// to acknowledge.
//
// With acks=1 the limit can be high, because clients do not expect that the timeout is observed.
// Kafka does not sync, and answers such requests without regard to the timeout.
//
// With acks=all the limit must be low. Kafka observes the timeout of such requests. A client waits
// for the response only a little longer than the timeout, because the broker may be suspended. A
// later response would come too late.
const (
	minProduceWait        = time.Second
	minProduceWaitAcksAll = 100 * time.Millisecond
)

// produce is the state of one Produce request.
type produce struct {
	broker      *Broker
	request     *listen.Request
	message     *message.ProduceRequest
	refusals    []*batch.Refusal     // for each partition of the request, in its order; nil: its batch is valid
	partitions  []*replica.Partition // in the same order; nil: no replica here, or refused before the look-up
	logStarts   []wire.Offset        // in the same order: the log start offsets after the appends
	verified    []verification       // in the same order; nil: the coordinator of the transaction was not asked
	maybeFenced bool                 // the controller may have fenced this broker; only set if acks is not all
	// errorsLeft is how many more invalid records the response may list. Without this limit it
	// could be very long, since a request may name one partition ten thousand times.
	errorsLeft  int
	recordBytes int // size of the whole request, which has little beside the records
	appending   int // index of the partition whose append runs
}

// checkTopics returns an error code for each topic of the request: ErrNone if the client may write
// to the topic. Records of a transaction need a transactional id that the client may use. If the
// request has records of a transaction, but not such an id, all topics are refused.
func (p *produce) checkTopics() []wire.ErrorCode {
	b, r, m := p.broker, p.request, p.message
	codes := make([]wire.ErrorCode, len(m.Topics))
	if hasTransaction(m) && (m.TransactionalID == nil || !b.may(r, auth.Write, auth.TransactionalID, *m.TransactionalID)) {
		for t := range codes {
			codes[t] = wire.ErrTransactionalIDAuthorizationFailed
		}
		return codes
	}
	for t := range m.Topics {
		codes[t] = b.checkTopic(r, auth.Write, m.Topics[t].Name, m.Topics[t].TopicID, r.Header.Version >= 13)
	}
	return codes
}

// hasTransaction reports whether a request has records of a transaction.
func hasTransaction(m *message.ProduceRequest) bool {
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if h := batch.Header(p.Records); len(h) >= batch.HeaderSize && h[magicOffset] == 2 && h.Transactional() {
				return true
			}
		}
	}
	return false
}

// magicOffset is the index in a batch of the byte that has the version of its format.
const magicOffset = 16

// append validates and appends the records of one partition. If it refuses them, it sets outcome i
// of wait.
func (p *produce) append(wait *replica.ProduceWait, i int, acks replica.Acks, now stamp, topic *message.ProduceRequestTopic, q *message.ProduceRequestPartition) {
	if acks < replica.AcksAll || acks > replica.AcksLeader {
		wait.Refuse(i, wire.ErrInvalidRequiredAcks)
		return
	}
	if p.maybeFenced {
		wait.Refuse(i, wire.ErrNotLeaderOrFollower)
		return
	}
	version := p.request.Header.Version
	partition, code := p.broker.findPartition(topic.Name, topic.TopicID, version >= 13, q.Index)
	if code != wire.ErrNone {
		wait.Refuse(i, code)
		return
	}
	p.partitions[i] = partition
	if control.InternalTopic(partition.Name.Topic) {
		wait.Refuse(i, wire.ErrInvalidTopicException)
		return
	}
	s := partition.Settings()
	if s.Mirror != "" {
		// Clients show the message of INVALID_RECORD, and do not retry. Those before Kafka 2.4 do not know the code.
		p.refusals[i] = &batch.Refusal{Code: wire.ErrInvalidRecord, Message: control.RefuseMirrored(s.Mirror).Message}
		wait.Refuse(i, wire.ErrInvalidRecord)
		return
	}
	if s.IsSchedule {
		now = now.forTimers()
	}
	o := validationOptions(partition, s, version, now, &p.errorsLeft)
	result, refusal := batch.Validate(q.Records, &o)
	if refusal == nil {
		refusal = p.checkTimers(partition, &result)
	}
	if refusal == nil {
		refusal = p.checkSchemas(partition.Name.Topic, s, result.Batch)
	}
	if refusal != nil {
		p.refusals[i] = refusal
		wait.Refuse(i, refusal.Code)
		return
	}
	if result.Batch.Transactional() && p.message.TransactionalID == nil {
		wait.Refuse(i, wire.ErrTransactionalIDAuthorizationFailed) // a transaction needs a transactional id
		return
	}
	var guard storage.VerificationGuard
	if p.verified != nil {
		if code := p.verified[i].code; code != wire.ErrNone {
			wait.Refuse(i, code)
			return
		}
		guard = p.verified[i].guard
	}
	p.broker.Metrics.ProducedBytes.Add(float64(len(result.Batch)))
	p.appending = i
	partition.Append(wait, i, acks, storage.Append{Batches: result.Batch, Guard: guard, AwaitsEarlierBatches: true, Gate: p})
}

// checkSchemas validates a batch by the settings of a topic.
func (p *produce) checkSchemas(topic string, s *replica.Settings, records batch.Header) *batch.Refusal {
	if !s.Validation.IsOn() {
		return nil
	}
	return p.broker.Registry.Validate(registry.Batch{
		Topic: topic, Rules: &s.Validation, Records: records, MaxRecordBytes: maxPlainBytes(s.MaxMessageBytes), ErrorsLeft: &p.errorsLeft, Client: p.request,
	})
}

// validationOptions returns how a partition with some settings checks a batch.
func validationOptions(p *replica.Partition, s *replica.Settings, version int16, now stamp, errorsLeft *int) batch.Options {
	o := batch.Options{
		TopicPartition: p.Name, ProduceVersion: version, Now: now.at,
		Compacted: s.Compact, MaxMessageBytes: s.MaxMessageBytes, MaxPlainBytes: maxPlainBytes(s.MaxMessageBytes),
		ErrorsLeft: errorsLeft,
	}
	o.TimestampBeforeMax, o.TimestampAfterMax = now.widenLimits(s.TimestampBeforeMs, s.TimestampAfterMs)
	if s.LogAppendTime {
		o.TimestampType = batch.LogAppendTime
	}
	if s.Codec != replica.CodecProducer {
		o.Recompress, o.Codec, o.Level = true, compress.Codec(s.Codec), s.Level
	}
	return o
}

// respond completes the request. It is called when every partition has its outcome.
func (p *produce) respond(outcomes []replica.Outcome) {
	p.recordFaults(outcomes)
	if p.message.Acks == 0 {
		p.finishWithoutResponse(outcomes)
		return
	}
	// This broker's session with the controller may have ended since the append, for example
	// because the process was suspended for a while.
	if p.message.Acks == int16(replica.AcksLeader) && !p.broker.Alive() {
		for i := range outcomes {
			if outcomes[i].Code == wire.ErrNone {
				outcomes[i].Code = wire.ErrNotLeaderOrFollower
			}
		}
	}
	response := &message.ProduceResponse{Topics: make([]message.ProduceResponseTopic, len(p.message.Topics))}
	var hintedLeaders []wire.BrokerID
	i := 0
	for t := range p.message.Topics {
		topic := &p.message.Topics[t]
		out := &response.Topics[t]
		out.Name, out.TopicID = topic.Name, topic.TopicID
		out.Partitions = make([]message.ProduceResponsePartition, len(topic.Partitions))
		for q := range topic.Partitions {
			a := &out.Partitions[q]
			a.Index = topic.Partitions[q].Index
			p.fillPartition(a, i, &outcomes[i])
			if a.ErrorCode == wire.ErrNotLeaderOrFollower || a.ErrorCode == wire.ErrFencedLeaderEpoch {
				hintedLeaders = p.addLeaderHint(a, topic, hintedLeaders)
			}
			i++
		}
	}
	if len(hintedLeaders) > 0 && p.request.Header.Version >= 10 {
		for _, e := range nodeEndpoints(p.broker.Controller.Image(), p.request.Listener(), hintedLeaders) {
			response.NodeEndpoints = append(response.NodeEndpoints, message.ProduceResponseNodeEndpoint(e))
		}
	}
	response.ThrottleTimeMs = p.throttle()
	p.request.Reply(response)
}

// recordFaults notes for health, readiness and metrics which partitions could not be written, and
// which could.
func (p *produce) recordFaults(outcomes []replica.Outcome) {
	for i := range outcomes {
		switch o := &outcomes[i]; {
		case o.Err != nil:
			p.broker.Faults.Record("append", p.partitions[i].Name, o.Err)
		case o.Code == wire.ErrNone:
			p.broker.Faults.Clear(p.partitions[i].Name)
		}
	}
}

// throttle spends the client's quota for the records of the request, refused ones too, and returns
// the milliseconds that the client is throttled.
func (p *produce) throttle() int32 {
	return p.broker.spendProduced(p.request, p.recordBytes)
}

// finishWithoutResponse completes a request with acks=0. After an error it closes the connection.
// This is the only way in which such a producer learns of an error.
func (p *produce) finishWithoutResponse(outcomes []replica.Outcome) {
	// With a response, the client would also be charged for the work of the request. Without one,
	// only the quota for produced bytes throttles the client, as in Kafka.
	p.request.ThrottleFor(p.throttle())
	for i := range outcomes {
		if code := outcomes[i].Code; code != wire.ErrNone {
			clientOf(p.request).CountCode(code)
			p.request.Abort("produce with acks=0 failed: " + code.String())
			return
		}
	}
	p.request.NoReply()
}

// fillPartition puts the outcome of partition i of the request into the response.
func (p *produce) fillPartition(a *message.ProduceResponsePartition, i int, o *replica.Outcome) {
	a.ErrorCode = storageErrorAs(o.Code, p.request.Header.Version >= firstProduceWithStorageError)
	a.BaseOffset, a.LogAppendTimeMs, a.LogStartOffset = -1, -1, -1
	a.CurrentLeader.LeaderID, a.CurrentLeader.LeaderEpoch = wire.NoBroker, wire.NoLeaderEpoch
	if refusal := p.refusals[i]; refusal != nil {
		a.ErrorMessage = textOrNil(refusal.Message)
		if refusal.ByLog {
			a.LogStartOffset = p.logStartOfRefusal(i, o.Code)
		}
		for _, e := range refusal.Records {
			a.RecordErrors = append(a.RecordErrors, message.ProduceResponseRecordError{BatchIndex: e.Index, BatchIndexErrorMessage: textOrNil(e.Message)})
		}
		return
	}
	if o.Code == wire.ErrKafkaStorageError && p.partitions[i] != nil && p.partitions[i].LacksRoom() {
		a.ErrorMessage = new("The disk of a replica is full. The partition takes records again when there is free space.")
	}
	if o.Code != wire.ErrNone {
		// If the log starts past its last record, franz-go takes a refusal of its sequence or epoch for
		// harmless. It gets a new epoch, which aborts its transaction, and then commits only the rest.
		if start := p.logStartOfRefusal(i, o.Code); start == 0 || p.message.TransactionalID == nil {
			a.LogStartOffset = start
		}
		return
	}
	a.BaseOffset, a.LogStartOffset = o.Appended.First, p.logStarts[i]
	// For a duplicate batch, Kafka returns the timestamp that it stored, whatever the topic's
	// timestamp type is.
	if p.partitions[i].Settings().LogAppendTime || o.Appended.Duplicate {
		a.LogAppendTimeMs = int64(o.Appended.MaxTimestamp)
	}
}

// logStartOfRefusal returns the log start offset for a partition whose records were refused, or -1.
// Kafka sends the offset if the append reached the log, except for errors which mean that the log
// or the batch may be damaged (ReplicaManager.appendRecordsToLeader).
func (p *produce) logStartOfRefusal(i int, code wire.ErrorCode) wire.Offset {
	switch code {
	case wire.ErrUnknownTopicOrPartition, wire.ErrUnknownTopicID, wire.ErrNotLeaderOrFollower, wire.ErrMessageTooLarge, wire.ErrRecordListTooLarge,
		wire.ErrCorruptMessage, wire.ErrKafkaStorageError, wire.ErrInvalidTopicException, wire.ErrInvalidRequiredAcks, wire.ErrInvalidTxnState, wire.ErrTransactionalIDAuthorizationFailed:
		return -1
	}
	if p.partitions[i] == nil {
		return -1
	}
	return p.logStarts[i]
}

// addLeaderHint puts the leader according to the metadata into the response for a partition
// (KIP-951). It returns hintedLeaders with that leader.
func (p *produce) addLeaderHint(a *message.ProduceResponsePartition, topic *message.ProduceRequestTopic, hintedLeaders []wire.BrokerID) []wire.BrokerID {
	leader, epoch, ok := findLeader(p.broker.Controller.Image(), topic.Name, topic.TopicID, a.Index)
	if !ok {
		return hintedLeaders
	}
	a.CurrentLeader.LeaderID, a.CurrentLeader.LeaderEpoch = leader, epoch
	if !slices.Contains(hintedLeaders, leader) {
		hintedLeaders = append(hintedLeaders, leader)
	}
	return hintedLeaders
}
