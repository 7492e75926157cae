package api

import (
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// highWatermarkSentinel stands for the high watermark if a request has it in place of an offset.
const highWatermarkSentinel = -1

// deletion is the state of one DeleteRecords request.
type deletion struct {
	broker        *Broker
	request       *listen.Request
	response      message.DeleteRecordsResponse
	partitions    []*replica.Partition // for each partition of the request, in its order; nil: refused
	upTo          []wire.Offset        // the records below this offset are deleted
	lowWatermarks []wire.Offset        // as they were right after the leader had deleted its records
}

// The response is sent when the records are deleted on all replicas that could become the next
// leader (see [replica.Partition.LowWatermark]), or at the timeout. Kafka's DelayedDeleteRecords
// waits in the same way, but for all live replicas.
var deleteRecordsHandler = handleAsync(message.KeyDeleteRecords, func(b *Broker, r *listen.Request, m *message.DeleteRecordsRequest) {
	r.BeginWait()
	d := &deletion{broker: b, request: r}
	n := 0
	for _, t := range m.Topics {
		n += len(t.Partitions)
	}
	d.partitions, d.upTo, d.lowWatermarks = make([]*replica.Partition, n), make([]wire.Offset, n), make([]wire.Offset, n)
	wait := replica.NewProduceWait(n, d.respond) // a ProduceWait serves DeleteRecords too
	i := 0
	for _, t := range m.Topics {
		out := message.DeleteRecordsResponseTopic{Name: t.Name}
		isAllowed := b.may(r, auth.Delete, auth.Topic, t.Name)
		for _, q := range t.Partitions {
			out.Partitions = append(out.Partitions, message.DeleteRecordsResponsePartition{PartitionIndex: q.PartitionIndex, LowWatermark: -1})
			if isAllowed {
				d.deleteFrom(wait, i, t.Name, q.PartitionIndex, q.Offset)
			} else {
				wait.Refuse(i, wire.ErrTopicAuthorizationFailed)
			}
			i++
		}
		d.response.Topics = append(d.response.Topics, out)
	}
	r.ReleaseBody()
	wait.Start(max(time.Duration(m.TimeoutMs)*time.Millisecond, 0), false)
})

// deleteFrom deletes the records of one partition below an offset. If the request cannot be served
// for this partition, deleteFrom calls wait.Refuse. The partition has the index i in the request.
func (d *deletion) deleteFrom(wait *replica.ProduceWait, i int, topic string, n wire.Partition, before wire.Offset) {
	p, before, code := d.broker.resolveDeletion(topic, n, before)
	if code != wire.ErrNone {
		wait.Refuse(i, code)
		return
	}
	d.partitions[i], d.upTo[i] = p, before
	p.DeleteRecords(wait, i, before)
	d.lowWatermarks[i] = p.LowWatermark()
}

// resolveDeletion returns a partition, and the offset below which its records are to be deleted.
// This is the offset in the request, or the high watermark if the request has
// highWatermarkSentinel. It returns an error code if the records may not be deleted.
func (b *Broker) resolveDeletion(topic string, n wire.Partition, before wire.Offset) (*replica.Partition, wire.Offset, wire.ErrorCode) {
	if control.InternalTopic(topic) {
		return nil, 0, wire.ErrInvalidTopicException
	}
	p, code := b.findPartition(topic, wire.TopicID{}, false, n)
	if code == wire.ErrNone {
		code = p.CheckLeads(wire.NoLeaderEpoch)
	}
	if code != wire.ErrNone {
		return nil, 0, code
	}
	if s := p.Settings(); !s.Delete || s.Mirror != "" { // its cleanup.policy does not have delete, or it follows its source
		return nil, 0, wire.ErrPolicyViolation
	}
	high := p.HighWatermark()
	if before == highWatermarkSentinel {
		before = high
	}
	if before < 0 || before > high {
		return nil, 0, wire.ErrOffsetOutOfRange
	}
	if p.Settings().IsSchedule && before > max(p.Log().HeldFrom(), p.Log().Start()) { // it would delete a pending timer
		return nil, 0, wire.ErrPolicyViolation
	}
	return p, before, wire.ErrNone
}

// respond sends the response. It is called when every partition has its outcome.
func (d *deletion) respond(outcomes []replica.Outcome) {
	i := 0
	for t := range d.response.Topics {
		for q := range d.response.Topics[t].Partitions {
			out, o, p := &d.response.Topics[t].Partitions[q], &outcomes[i], d.partitions[i]
			switch out.ErrorCode = o.Code; {
			case o.Code == wire.ErrNone:
				out.LowWatermark = max(p.LowWatermark(), d.upTo[i]) // LowWatermark is -1 if this broker has stopped leading
			case o.Code == wire.ErrRequestTimedOut:
				out.LowWatermark = d.lowWatermarks[i]
			case o.Err != nil:
				d.broker.Faults.Record("delete of records", p.Name, o.Err)
			}
			i++
		}
	}
	d.request.Reply(&d.response)
}
