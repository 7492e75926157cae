package api

import (
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// These numbers stand in a request in place of a timestamp, and ask for certain offsets. Kafka's
// ListOffsetsRequest defines them.
const (
	latestTimestamp      = -1
	earliestTimestamp    = -2
	maxTimestamp         = -3 // asks for the record with the largest timestamp
	earliestLocal        = -4
	latestTiered         = -5
	earliestPendingLocal = -6
)

// These replica ids in a request stand for clients (Kafka's ListOffsetsRequest). A debugging client
// may send its request to any replica, and also gets offsets above the high watermark.
const (
	consumerID  wire.BrokerID = -1
	debuggingID wire.BrokerID = -2
)

// maxTierLookUps is the time after which a request begins no further look-up that may wait for the bucket.
const maxTierLookUps = 8 * time.Second

// tierLookUpsAtOnce is how many of these a request makes at a time. Each has a batch in memory.
const tierLookUpsAtOnce = 32

var listOffsetsHandler = handle(message.KeyListOffsets, func(b *Broker, r *listen.Request, m *message.ListOffsetsRequest) message.Response {
	occurrences := map[wire.TopicPartition]int{}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			occurrences[wire.TopicPartition{Topic: t.Name, Partition: p.PartitionIndex}]++
		}
	}
	const refused = -1 // in occurrences: the response has the refusal of this partition already
	response := &message.ListOffsetsResponse{}
	var lookUps []tierLookUp
	var unread unreadFinder
	for _, t := range m.Topics {
		out := message.ListOffsetsResponseTopic{Name: t.Name}
		isAllowed := b.may(r, auth.Describe, auth.Topic, t.Name)
		for _, q := range t.Partitions {
			a := message.ListOffsetsResponsePartition{PartitionIndex: q.PartitionIndex, Timestamp: -1, Offset: -1, LeaderEpoch: wire.NoLeaderEpoch}
			name := wire.TopicPartition{Topic: t.Name, Partition: q.PartitionIndex}
			switch n := occurrences[name]; {
			case !isAllowed:
				a.ErrorCode = wire.ErrTopicAuthorizationFailed
			case n == refused:
				continue
			case n > 1:
				a.ErrorCode = wire.ErrInvalidRequest
				occurrences[name] = refused
			default:
				if (q.Timestamp >= 0 || q.Timestamp == maxTimestamp) && control.IsTiered(b.Controller.Image(), t.Name) {
					lookUps = append(lookUps, tierLookUp{q, len(response.Topics), len(out.Partitions)})
					break
				}
				b.listOffset(r.Header.Version, m, t.Name, q, &a)
				if q.Unread != "" && a.ErrorCode == wire.ErrNone {
					a.Unread, a.ErrorCode = unread.find(b, t.Name, q)
				}
			}
			out.Partitions = append(out.Partitions, a)
		}
		response.Topics = append(response.Topics, out)
	}
	if lookUps != nil {
		r.BeginWait()
		b.lookUpInTiers(r.Header.Version, m, lookUps, response)
	}
	return response
})

// tierLookUp is a search by time that may wait for the bucket.
type tierLookUp struct {
	request          message.ListOffsetsRequestPartition
	topic, partition int // its place in the response
}

func (b *Broker) lookUpInTiers(version int16, m *message.ListOffsetsRequest, lookUps []tierLookUp, response *message.ListOffsetsResponse) {
	var group errgroup.Group
	group.SetLimit(tierLookUpsAtOnce)
	begin := time.Now()
	for _, l := range lookUps {
		topic := &response.Topics[l.topic]
		a := &topic.Partitions[l.partition]
		group.Go(func() error {
			if time.Since(begin) > maxTierLookUps {
				a.ErrorCode = wire.ErrKafkaStorageError // the client retries these partitions
			} else {
				b.listOffset(version, m, topic.Name, l.request, a)
			}
			return nil
		})
	}
	_ = group.Wait() // the response has the errors
}

// listOffset puts the offset for one requested timestamp into the response, or an error code.
func (b *Broker) listOffset(version int16, m *message.ListOffsetsRequest, topic string, q message.ListOffsetsRequestPartition, a *message.ListOffsetsResponsePartition) {
	var p *replica.Partition
	var code wire.ErrorCode
	if m.ReplicaID != debuggingID {
		p, code = b.findLedPartition(topic, q.PartitionIndex, q.CurrentLeaderEpoch)
	} else if p, code = b.findPartition(topic, wire.TopicID{}, false, q.PartitionIndex); code == wire.ErrNone {
		code = p.CheckServesReads(q.CurrentLeaderEpoch)
	}
	if code != wire.ErrNone {
		a.ErrorCode = code
		return
	}
	if m.ReplicaID == consumerID && q.Timestamp != earliestTimestamp && q.Timestamp != earliestLocal && !p.HasSettledWatermark() {
		// The high watermark may be lower than the one that clients saw before this broker led
		// (KIP-207).
		a.ErrorCode = wire.ErrOffsetNotAvailable
		if version < 5 {
			a.ErrorCode = wire.ErrLeaderNotAvailable
		}
		return
	}
	if version == 0 {
		b.oldStyleOffsets(p, q, a)
		return
	}
	log := p.Log()
	limit := log.End()
	switch {
	case m.ReplicaID != consumerID:
	case m.IsolationLevel == 1:
		limit = p.LastStableOffset()
	default:
		limit = p.HighWatermark()
	}
	switch q.Timestamp {
	case latestTimestamp:
		a.Offset, a.LeaderEpoch = limit, log.LatestEpoch()
	case earliestTimestamp, earliestLocal:
		if q.Timestamp == earliestLocal && version < 8 {
			a.ErrorCode = wire.ErrUnsupportedVersion
			return
		}
		if a.Offset = log.Start(); q.Timestamp == earliestLocal {
			a.Offset = log.LocalStart()
		}
		a.LeaderEpoch = log.EpochAt(a.Offset)
	case latestTiered, earliestPendingLocal:
		if q.Timestamp == latestTiered && version < 9 || q.Timestamp == earliestPendingLocal && version < 11 {
			a.ErrorCode = wire.ErrUnsupportedVersion
		} else if a.Offset = tieredOffset(p, q.Timestamp); a.Offset >= 0 {
			a.LeaderEpoch = log.EpochAt(a.Offset)
		}
	case maxTimestamp:
		if version < 7 {
			a.ErrorCode = wire.ErrUnsupportedVersion
			return
		}
		b.maxTimestampOffset(p, limit, a)
	default:
		if q.Timestamp < 0 {
			a.ErrorCode = wire.ErrUnsupportedVersion
			return
		}
		ts, from := wire.Timestamp(q.Timestamp), log.Start()
		// BatchAtTimestamp returns a batch that has records of this time or later. But if the log
		// begins within that batch, all of these records can lie below the log start. If they do,
		// the next batch is searched.
		for missed := true; missed; {
			from, missed = b.timestampOffset(p, limit, a,
				func() (storage.Slice, error) { return log.BatchAtTimestamp(ts, from) },
				func(h batch.Header, maxBytes int) (wire.Offset, wire.Timestamp, bool, error) {
					return batch.FirstAtOrAfter(h, ts, from, maxBytes)
				})
		}
	}
}

// tieredOffset returns the offset for latestTiered or earliestPendingLocal, or -1.
func tieredOffset(p *replica.Partition, which int64) wire.Offset {
	log := p.Log()
	end := max(min(wire.Offset(p.Tiering().Uploaded.Load()), p.LastStableOffset()), log.LocalStart())
	switch {
	case !p.Settings().IsTiered:
	case which == latestTiered && end > log.Start():
		return end - 1
	case which == earliestPendingLocal && log.Size() > 0:
		return end
	}
	return -1
}

// maxTimestampOffset puts the offset and timestamp of the record with the largest timestamp into
// the response. Deleted records do not count.
func (b *Broker) maxTimestampOffset(p *replica.Partition, limit wire.Offset, a *message.ListOffsetsResponsePartition) {
	log := p.Log()
	start, isPartlyDeleted := log.Start(), false
	next, _ := b.timestampOffset(p, limit, a,
		func() (storage.Slice, error) { return log.BatchOfMaxTimestampFrom(start) },
		func(h batch.Header, maxBytes int) (wire.Offset, wire.Timestamp, bool, error) {
			if isPartlyDeleted = h.BaseOffset() < start; isPartlyDeleted {
				return maxTimestampFrom(h, start, maxBytes)
			}
			return batch.MaxTimestampRecord(h, maxBytes)
		})
	if !isPartlyDeleted || a.ErrorCode != wire.ErrNone {
		return
	}
	// The batch was chosen for its largest timestamp, which may be that of a deleted record. Then a
	// later batch may have a larger timestamp than the remaining records of this batch.
	later := *a
	b.timestampOffset(p, limit, &later, func() (storage.Slice, error) { return log.BatchOfMaxTimestampFrom(next) }, batch.MaxTimestampRecord)
	if later.ErrorCode != wire.ErrNone || later.Timestamp > a.Timestamp {
		*a = later
	}
}

// maxTimestampFrom is [batch.MaxTimestampRecord] for the records from the offset start on. It finds
// the largest timestamp by binary search.
func maxTimestampFrom(h batch.Header, start wire.Offset, maxBytes int) (o wire.Offset, t wire.Timestamp, found bool, err error) {
	low, high := wire.Timestamp(0), h.MaxTimestamp()
	for try := low; low <= high; try = low + (high-low)/2 {
		offset, at, ok, err := batch.FirstAtOrAfter(h, try, start, maxBytes)
		if err != nil {
			return 0, 0, false, err
		}
		if ok {
			o, t, found = offset, at, true
			low = at + 1
		} else {
			high = try - 1
		}
	}
	return o, t, found, nil
}

// timestampOffset looks for a record in one batch. The function get returns the batch. The function
// find searches the batch, and decompresses its records in pieces if they have more bytes than its
// second parameter. If find has found a record and its offset is below limit, timestampOffset puts
// the offset and the timestamp of the record into the response.
//
// The result next is the offset after the batch. The result missed is true if find has found no
// record. If there is no batch, or after an error, the results are 0 and false.
func (b *Broker) timestampOffset(p *replica.Partition, limit wire.Offset, a *message.ListOffsetsResponsePartition, get func() (storage.Slice, error), find func(batch.Header, int) (wire.Offset, wire.Timestamp, bool, error)) (next wire.Offset, missed bool) {
	slice, err := get()
	if err != nil {
		if !isReportedElsewhere(err) {
			b.Faults.Record("look-up by timestamp", p.Name, err)
		}
		a.ErrorCode = wire.ErrKafkaStorageError
		return 0, false
	}
	if slice.Len() == 0 {
		return 0, false
	}
	defer slice.Release()
	h, err := slice.ReadBatch()
	if err != nil {
		head := make(batch.Header, batch.HeaderSize)
		_, _ = slice.ReadInto(head) // after an error, the first segment is checked
		b.recordReadFailure("look-up by timestamp", p, head.BaseOffset(), err)
		a.ErrorCode = wire.ErrKafkaStorageError
		return 0, false
	}
	offset, ts, found, err := find(h, maxPlainBytes(p.Settings().MaxMessageBytes))
	if err != nil {
		b.Faults.Record("look-up by timestamp", p.Name, err)
		a.ErrorCode = wire.ErrCorruptMessage
		return 0, false
	}
	if found && offset < limit {
		a.Offset, a.Timestamp, a.LeaderEpoch = offset, int64(ts), h.LeaderEpoch()
	}
	return h.NextOffset(), !found
}

// oldStyleOffsets answers version 0, with the offsets that [storage.Log.OffsetsBefore] returns.
// Those above the high watermark are replaced by the high watermark.
func (b *Broker) oldStyleOffsets(p *replica.Partition, q message.ListOffsetsRequestPartition, a *message.ListOffsetsResponsePartition) {
	for _, o := range p.Log().OffsetsBefore(q.Timestamp, int(q.MaxNumOffsets)) {
		if high := p.HighWatermark(); o > high {
			o = high
		}
		a.OldStyleOffsets = append(a.OldStyleOffsets, o)
	}
}

var offsetForLeaderEpochHandler = handle(message.KeyOffsetForLeaderEpoch, func(b *Broker, r *listen.Request, m *message.OffsetForLeaderEpochRequest) message.Response {
	response := &message.OffsetForLeaderEpochResponse{}
	mayAll := b.mayClusterQuietly(r, auth.ClusterAction)
	check := leaderCheck{broker: b, request: r}
	for _, t := range m.Topics {
		isAllowed := mayAll || b.may(r, auth.Describe, auth.Topic, t.Topic)
		out := message.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
		for _, q := range t.Partitions {
			a := message.OffsetForLeaderEpochResponsePartition{Partition: q.Partition, LeaderEpoch: wire.NoLeaderEpoch, EndOffset: -1}
			if !isAllowed {
				a.ErrorCode = wire.ErrTopicAuthorizationFailed
			} else if p, code := b.findLedPartition(t.Topic, q.Partition, q.CurrentLeaderEpoch); code != wire.ErrNone {
				a.ErrorCode = code
			} else if epoch, _ := p.LedEpoch(); q.LeaderEpoch > epoch && !check.confirms(p, epoch) {
				a.ErrorCode = wire.ErrNotLeaderOrFollower
			} else {
				a.LeaderEpoch, a.EndOffset = p.Log().EpochEndForClients(q.LeaderEpoch)
			}
			out.Partitions = append(out.Partitions, a)
		}
		response.Topics = append(response.Topics, out)
	}
	return response
})
