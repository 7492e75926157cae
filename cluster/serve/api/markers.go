package api

import (
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// writeTxnMarkersHandler serves clients that end a transaction without its coordinator, such as a
// tool that aborts a hanging one. Brokers send their markers to [Broker.ServeBroker].
var writeTxnMarkersHandler = handleAsync(message.KeyWriteTxnMarkers, func(b *Broker, r *listen.Request, m *message.WriteTxnMarkersRequest) {
	if !b.mayClusterQuietly(r, auth.Alter) && !b.mayCluster(r, auth.ClusterAction) {
		a, _ := newMarkersResponse(m, wire.ErrClusterAuthorizationFailed)
		r.Reply(a)
		return
	}
	for _, q := range m.Markers {
		for _, t := range q.Topics {
			if control.MirrorOf(b.Controller.Image(), t.Name) != "" { // the transaction must end at the source
				a, _ := newMarkersResponse(m, wire.ErrPolicyViolation)
				r.Reply(a)
				return
			}
		}
	}
	b.writeMarkers(m, func(a *message.WriteTxnMarkersResponse) { r.Reply(a) })
})

// newMarkersResponse returns a response with the same code for each partition, and the number of
// partitions.
func newMarkersResponse(m *message.WriteTxnMarkersRequest, code wire.ErrorCode) (a *message.WriteTxnMarkersResponse, count int) {
	a = &message.WriteTxnMarkersResponse{Markers: make([]message.WriteTxnMarkersResponseMarker, len(m.Markers))}
	for i, q := range m.Markers {
		out := &a.Markers[i]
		out.ProducerID = q.ProducerID
		for _, t := range q.Topics {
			topic := message.WriteTxnMarkersResponseTopic{Name: t.Name}
			for _, p := range t.PartitionIndexes {
				topic.Partitions = append(topic.Partitions, message.WriteTxnMarkersResponsePartition{PartitionIndex: p, ErrorCode: code})
				count++
			}
			out.Topics = append(out.Topics, topic)
		}
	}
	return a, count
}

// markersTimeout bounds how long the in-sync replicas may take to get a marker. The coordinator
// sends it again after that.
const markersTimeout = 5 * time.Second

// writeMarkers writes markers to partitions of this broker. A marker ends a transaction in its
// partition. The response has the markers in the order of the request. For partitions of
// __consumer_offsets, the group coordinator writes the marker, and then commits or drops the
// offsets of the transaction.
func (b *Broker) writeMarkers(m *message.WriteTxnMarkersRequest, reply func(*message.WriteTxnMarkersResponse)) {
	a, count := newMarkersResponse(m, wire.ErrNone)
	if count == 0 {
		reply(a)
		return
	}
	// The function done is called twice: once when all partitions of __consumer_offsets have their
	// markers or errors, and once when all partitions of other topics have theirs. The second call
	// sends the response.
	done := shard.CallAfter(2, func() { reply(a) })
	var codes []*wire.ErrorCode // of the partitions of other topics
	// The function groupsDone makes the call of done for __consumer_offsets. It counts all
	// partitions, since the number of those of __consumer_offsets is not known yet. It is called
	// for each partition, and once after the loop. For a partition of another topic, the loop calls
	// it at once.
	groupsDone := shard.CallAfter(count+1, done)
	wait := replica.NewProduceWait(count, func(outcomes []replica.Outcome) {
		for i, code := range codes {
			*code = outcomes[i].Code
		}
		done()
	})
	for i := range m.Markers {
		q := &m.Markers[i]
		marker := batch.Marker{Commit: q.TransactionResult, ProducerID: q.ProducerID, ProducerEpoch: q.ProducerEpoch, CoordinatorEpoch: q.CoordinatorEpoch}
		for j, t := range q.Topics {
			for k, index := range t.PartitionIndexes {
				code := &a.Markers[i].Topics[j].Partitions[k].ErrorCode
				if t.Name == control.OffsetsTopic {
					b.Groups.EndTransaction(index, marker, int16(q.TransactionVersion), func(c wire.ErrorCode) {
						*code = markerCode(c)
						groupsDone()
					})
					continue
				}
				b.writeMarker(wait, len(codes), wire.TopicPartition{Topic: t.Name, Partition: index}, marker, int16(q.TransactionVersion))
				codes = append(codes, code)
				groupsDone()
			}
		}
	}
	for i := len(codes); i < count; i++ { // the outcomes for partitions of __consumer_offsets are not used
		wait.Refuse(i, wire.ErrNone)
	}
	groupsDone()
	const writeHere = false // another goroutine writes the appended markers to disk
	wait.Start(markersTimeout, writeHere)
}

// markerCode converts the code that the group coordinator has returned for a marker. If the
// coordinator is not on this broker, or is not ready, the result is NOT_LEADER_OR_FOLLOWER. After
// this code the sender of the marker looks for the leader of the partition.
func markerCode(code wire.ErrorCode) wire.ErrorCode {
	switch code {
	case wire.ErrNotCoordinator, wire.ErrCoordinatorNotAvailable, wire.ErrCoordinatorLoadInProgress:
		return wire.ErrNotLeaderOrFollower
	}
	return code
}

// writeMarker appends a marker to a partition. It sets outcome i of wait, now or when the marker is
// replicated.
func (b *Broker) writeMarker(wait *replica.ProduceWait, i int, p wire.TopicPartition, m batch.Marker, version int16) {
	partition, code := b.findPartition(p.Topic, wire.TopicID{}, false, p.Partition)
	if code != wire.ErrNone {
		wait.Refuse(i, code)
		return
	}
	if needsNoMarker(partition, m.ProducerID) {
		wait.Refuse(i, b.confirmNoMarker(partition, m.ProducerID))
		return
	}
	var builder batch.Builder
	raw, err := batch.BuildMarker(&builder, m, b.stamp().at, wire.NoLeaderEpoch)
	if err != nil {
		wait.Refuse(i, wire.ErrUnknownServerError)
		return
	}
	partition.Append(wait, i, replica.AcksAll, storage.Append{Batches: raw, Origin: storage.FromCoordinator, TransactionVersion: version})
}
