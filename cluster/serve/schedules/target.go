package schedules

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/replication/schedule"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// This file has the call to the leader of a target, and what that leader does.
//
// A request is the topic id, the partition int32, Delivery.Since int64, Delivery.IsForeign as a byte, and
// the batch. The response is a verdict as JSON.

// verdict is the result of a delivery. Without an error code, Last is the parameter of [schedule.Sender.Sent].
type verdict struct {
	Code wire.ErrorCode `json:"code"`
	Last wire.Offset    `json:"last"`
}

// leaderCheckInterval is how often a call looks whether its broker still leads. A hung broker never responds.
const leaderCheckInterval = 100 * time.Millisecond

func (s *Service) leaderOf(id wire.TopicIDPartition) wire.BrokerID {
	if t := s.opts.Image().TopicByID(id.Topic); t != nil {
		return t.Partitions[id.Partition].Leader
	}
	return wire.NoBroker
}

// deliver has the leader of a partition serve a delivery.
func (s *Service) deliver(to wire.TopicIDPartition, d schedule.Delivery) (v verdict, _ error) {
	leader := s.leaderOf(to)
	if leader == s.opts.Broker {
		return s.receive(s.ctx, to, d)
	}
	b := s.opts.Image().Broker(leader)
	if b == nil {
		return v, errors.New("the partition has no leader")
	}
	request := wire.AppendUUID(make([]byte, 0, 32+len(d.Batch)), to.Topic)
	request = wire.AppendInt32(request, int32(to.Partition))
	request = wire.AppendInt64(request, int64(d.Since))
	request = append(wire.AppendBool(request, d.IsForeign), d.Batch...)

	timeout := 2 * commitTimeout
	if d.Since != wire.NoTimestamp {
		timeout = time.Hour // the search may read much of the log
	}
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	s.running.Go(func() {
		for backoff.Sleep(ctx, leaderCheckInterval) && s.leaderOf(to) == leader {
		}
		cancel()
	})
	response, err := s.opts.Call(ctx, b, request)
	if err != nil {
		return v, fmt.Errorf("broker %d: %w", leader, err)
	}
	err = json.Unmarshal(response, &v)
	return v, err
}

// ServeBroker serves the call of a broker that leads a partition of a schedule topic.
func (s *Service) ServeBroker(ctx context.Context, request []byte) ([]byte, error) {
	r := wire.NewReader(request)
	to := wire.TopicIDPartition{Topic: r.UUID(), Partition: wire.Partition(r.Int32())}
	d := schedule.Delivery{Since: wire.Timestamp(r.Int64()), IsForeign: r.Bool()}
	d.Batch = r.Raw(r.Remaining())
	if r.Err() != nil {
		return nil, r.Err()
	}
	v, err := s.receive(ctx, to, d)
	if err != nil {
		return nil, err
	}
	return json.Marshal(v)
}

// receive appends a delivery to a partition that this broker leads, unless the log has it.
func (s *Service) receive(ctx context.Context, to wire.TopicIDPartition, d schedule.Delivery) (verdict, error) {
	p := s.opts.Partitions.Partition(to)
	if p == nil {
		return verdict{Code: wire.ErrNotLeaderOrFollower}, nil
	}
	epoch, isLeader := p.LedEpoch()
	if !isLeader || p.Settings().Mirror != "" {
		return verdict{Code: wire.ErrNotLeaderOrFollower}, nil
	}
	h, err := s.fitToTarget(p, d.Batch)
	if err != nil {
		return verdict{}, err
	}
	if d.IsForeign || d.Since != wire.NoTimestamp && !knowsProducer(p.Log(), h) && !mutant.SkipDeliverySearch.On() {
		last, err := findBatch(ctx, p.Log(), h, d.Since)
		isCommitted := last < p.HighWatermark()
		switch code := p.CheckLeads(epoch); {
		case code != wire.ErrNone: // the log may have been cut during the search
			return verdict{Code: code}, nil
		case err != nil:
			return verdict{}, fmt.Errorf("search the log for an earlier delivery: %w", err)
		case !isCommitted:
			return verdict{Code: wire.ErrNotEnoughReplicasAfterAppend}, nil
		case last != schedule.NoOffset || d.IsForeign:
			return verdict{Last: last}, nil
		}
	}
	outcome := appendAndWait(ctx, p, epoch, storage.Append{Batches: h, MayExceedSegment: true})
	switch outcome.Code {
	case wire.ErrOutOfOrderSequenceNumber, wire.ErrInvalidProducerEpoch: // the log has lost earlier batches of the producer
		return verdict{Last: schedule.NoOffset}, nil
	}
	return verdict{Code: outcome.Code, Last: outcome.Appended.Last}, nil
}

// fitToTarget gives a batch the codec and the kind of timestamp of a topic. No limit of the topic applies, since
// a refused batch would block all later timers for good.
func (s *Service) fitToTarget(p *replica.Partition, records []byte) (batch.Header, error) {
	const latestProduceVersion = 12
	now, _ := s.now()
	o := batch.Options{
		TopicPartition: p.Name, ProduceVersion: latestProduceVersion, Now: now,
		TimestampBeforeMax: math.MaxInt64, TimestampAfterMax: math.MaxInt64, MaxMessageBytes: math.MaxInt32, MaxPlainBytes: math.MaxInt32,
	}
	settings := p.Settings()
	if settings.LogAppendTime {
		o.TimestampType = batch.LogAppendTime
	}
	if settings.Codec != replica.CodecProducer {
		o.Recompress, o.Codec, o.Level = true, compress.Codec(settings.Codec), settings.Level
	}
	result, refusal := batch.Validate(records, &o)
	if refusal != nil {
		return nil, errors.New(refusal.Message)
	}
	return result.Batch, nil
}

// knowsProducer reports whether a log would recognize a batch that it has.
func knowsProducer(log *storage.Log, h batch.Header) bool {
	return slices.ContainsFunc(log.ActiveProducers(), func(p storage.Producer) bool { return p.ID == h.ProducerID() })
}

// findBatch returns the last offset of the batch with the producer and the sequences of h, or NoOffset. It
// looks only at batches with a timestamp from `since` on.
func findBatch(ctx context.Context, log *storage.Log, h batch.Header, since wire.Timestamp) (wire.Offset, error) {
	head := make(batch.Header, batch.HeaderSize)
	for from, end := log.Start(), log.End(); from < end; from = head.NextOffset() {
		slice, err := log.BatchAtTimestamp(since, from)
		if err != nil || slice.Len() == 0 {
			return schedule.NoOffset, err
		}
		_, err = slice.ReadInto(head)
		slice.Release()
		if err := errors.Join(err, ctx.Err()); err != nil {
			return schedule.NoOffset, err
		}
		if head.ProducerID() == h.ProducerID() && head.BaseSequence() == h.BaseSequence() && head.LastSequence() == h.LastSequence() {
			return head.LastOffset(), nil
		}
	}
	return schedule.NoOffset, nil
}
