package api

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// ShareLogs implements [shares.Logs] with the code that serves clients.
type ShareLogs struct{ Broker *Broker }

// LedPartition implements [shares.Logs].
func (l ShareLogs) LedPartition(id wire.TopicIDPartition) (*replica.Partition, wire.ErrorCode) {
	p, code := l.Broker.findPartition("", id.Topic, true, id.Partition)
	if code == wire.ErrNone {
		code = p.CheckLeads(wire.NoLeaderEpoch)
	}
	if code == wire.ErrNone && !l.Broker.MayServeReads() {
		code = wire.ErrNotLeaderOrFollower
	}
	return p, code
}

// These are the versions whose rules hold for what the broker does for share groups.
const (
	shareListOffsetsVersion = 8
	shareProduceVersion     = 12
)

// OffsetAt implements [shares.Logs].
func (l ShareLogs) OffsetAt(p *replica.Partition, timestamp int64) (wire.Offset, wire.ErrorCode) {
	a := message.ListOffsetsResponsePartition{Offset: -1, Timestamp: -1}
	q := message.ListOffsetsRequestPartition{PartitionIndex: p.ID.Partition, CurrentLeaderEpoch: wire.NoLeaderEpoch, Timestamp: timestamp}
	l.Broker.listOffset(shareListOffsetsVersion, &message.ListOffsetsRequest{ReplicaID: consumerID}, p.Name.Topic, q, &a)
	return a.Offset, a.ErrorCode
}

// AppendBatch implements [shares.Logs].
func (l ShareLogs) AppendBatch(ctx context.Context, p *replica.Partition, records []byte, extraBytes int) share.Refusal {
	s := p.Settings()
	if s.Mirror != "" {
		return share.Refusal{Code: wire.ErrInvalidRecord, Message: control.RefuseMirrored(s.Mirror).Message}
	}
	errorsLeft := 1
	o := validationOptions(p, s, shareProduceVersion, l.Broker.stamp(), &errorsLeft)
	o.MaxMessageBytes += extraBytes
	result, refusal := batch.Validate(records, &o)
	if refusal != nil {
		if len(refusal.Records) > 0 {
			refusal.Message = refusal.Records[0].Message
		}
		return share.Refusal{Code: refusal.Code, Message: refusal.Message}
	}
	done := make(chan replica.Outcome, 1)
	wait := replica.NewProduceWait(1, func(outcomes []replica.Outcome) { done <- outcomes[0] })
	p.Append(wait, 0, replica.AcksAll, storage.Append{Batches: result.Batch})
	const timeout, writeHere = 5 * time.Second, false
	wait.Start(timeout, writeHere)
	select {
	case outcome := <-done:
		if outcome.Err != nil {
			l.Broker.Faults.Record("append", p.Name, outcome.Err)
		}
		return share.Refusal{Code: outcome.Code}
	case <-ctx.Done():
		return share.Refusal{Code: wire.ErrRequestTimedOut}
	}
}

// ReadFailed implements [shares.Logs].
func (l ShareLogs) ReadFailed(p *replica.Partition, at wire.Offset, err error) {
	p.Traffic().FailedFetches.Add(1)
	l.Broker.recordReadFailure("read", p, at, err)
}
