package fetch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const (
	// replicaFetchBytes is how many bytes of records a ReplicaReader requests at a time.
	replicaFetchBytes = 1 << 20
	// ReplicaPollInterval is the time between two requests to a replica that is not ready.
	ReplicaPollInterval = 50 * time.Millisecond
	// emptyFetchesForGap is how many responses in a row must be empty before a ReplicaReader
	// concludes that compaction has left no batch below the last stable offset.
	emptyFetchesForGap = 3
)

// ReplicaSource answers requests for one replica of a partition.
type ReplicaSource interface {
	// Fetch sends a Fetch request. The error code of the partition is returned as the error.
	Fetch(ctx context.Context, offset int64, maxBytes int32) (*kmsg.FetchResponseTopicPartition, error)
	// LogStart returns the first offset of the replica.
	LogStart(ctx context.Context) (int64, error)
}

// BrokerReplica is the ReplicaSource of a replica on a broker, leader or follower.
type BrokerReplica struct {
	Client  *operate.Client
	Broker  int32
	At      operate.TopicPartition
	TopicID [16]byte
	// Isolation is Committed or Uncommitted. A response to the latter lists no aborted
	// transactions, so a ReplicaReader returns their records too.
	Isolation int8
}

// Fetch implements [ReplicaSource].
func (b BrokerReplica) Fetch(ctx context.Context, offset int64, maxBytes int32) (*kmsg.FetchResponseTopicPartition, error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = b.At.Partition, offset, maxBytes
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.TopicID, topic.Partitions = b.At.Topic, b.TopicID, []kmsg.FetchRequestTopicPartition{partition}
	for {
		request := kmsg.NewPtrFetchRequest()
		request.ReplicaID, request.SessionEpoch, request.IsolationLevel, request.MaxBytes = -1, -1, b.Isolation, maxBytes
		request.Topics = []kmsg.FetchRequestTopic{topic}
		attempt, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
		response, err := operate.RequestTo[*kmsg.FetchResponse](attempt, b.Client, b.Broker, request)
		cancel()
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err != nil {
			return nil, err
		}
		var answer *kmsg.FetchResponseTopicPartition
		if len(response.Topics) == 1 && len(response.Topics[0].Partitions) == 1 {
			answer = &response.Topics[0].Partitions[0]
		}
		// A client that is over its quota gets no records, although the replica has some.
		if response.ThrottleMillis > 0 && (answer == nil || answer.ErrorCode == 0 && len(answer.RecordBatches) == 0) {
			if !backoff.Sleep(ctx, time.Duration(response.ThrottleMillis)*time.Millisecond) {
				return nil, ctx.Err()
			}
			continue
		}
		if answer == nil {
			return nil, errPartitionOmitted
		}
		return answer, kerr.ErrorForCode(answer.ErrorCode)
	}
}

var errPartitionOmitted = errors.New("the response does not have the partition")

// LogStart implements [ReplicaSource].
func (b BrokerReplica) LogStart(ctx context.Context) (int64, error) {
	const anyReplica, earliest = -2, -2 // with this replica id, followers answer too
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Partition, partition.Timestamp = b.At.Partition, earliest
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic, topic.Partitions = b.At.Topic, []kmsg.ListOffsetsRequestTopicPartition{partition}
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID, request.Topics = anyReplica, []kmsg.ListOffsetsRequestTopic{topic}
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	response, err := operate.RequestTo[*kmsg.ListOffsetsResponse](ctx, b.Client, b.Broker, request)
	if err != nil {
		return 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return 0, errPartitionOmitted
	}
	answer := response.Topics[0].Partitions[0]
	return answer.Offset, kerr.ErrorForCode(answer.ErrorCode)
}

// ReplicaReader reads the records of one replica as a read_committed consumer does. It holds the
// records of one response at a time.
type ReplicaReader struct {
	Broker   int32
	Source   ReplicaSource
	Patience time.Duration // how long failed requests are repeated

	Start, Stable, High int64 // log start, last stable offset and high watermark of the latest response
	HasGaps             bool  // some offsets have no record, so the log was compacted at some time

	records []*kgo.Record // fetched, and not consumed yet
	next    int64         // offset of the next fetch
}

// ReplicaError says why a replica cannot be compared.
type ReplicaError struct {
	Reader *ReplicaReader
	Reason error
}

// Error implements error.
func (e *ReplicaError) Error() string { return e.Reason.Error() }

// Unwrap returns the reason.
func (e *ReplicaError) Unwrap() error { return e.Reason }

// request fetches from offset, or from the log start if that is higher. It returns the offset that
// it has used.
func (r *ReplicaReader) request(ctx context.Context, offset int64, maxBytes int32) (*kmsg.FetchResponseTopicPartition, int64, error) {
	for deadline := time.Now().Add(r.Patience); ; {
		offset = max(offset, r.Start)
		answer, err := r.Source.Fetch(ctx, offset, maxBytes)
		if err == nil {
			r.Start, r.Stable, r.High = max(r.Start, answer.LogStartOffset), answer.LastStableOffset, answer.HighWatermark
			return answer, offset, nil
		}
		if errors.Is(err, kerr.OffsetOutOfRange) {
			if start, err := r.Source.LogStart(ctx); err == nil && start > offset {
				r.Start = start
				continue
			}
		}
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return nil, 0, err
		}
		if time.Now().After(deadline) {
			return nil, 0, &ReplicaError{r, operate.WrapError(fmt.Sprintf("fetch offset %d", offset), err)}
		}
		if !backoff.Sleep(ctx, ReplicaPollInterval) {
			return nil, 0, ctx.Err()
		}
	}
}

// Refresh updates start, stable and high.
func (r *ReplicaReader) Refresh(ctx context.Context) error {
	_, _, err := r.request(ctx, r.Start, 1)
	return err
}

// Rewind drops the fetched records, so that the records from offset on are fetched anew.
func (r *ReplicaReader) Rewind(offset int64) { r.records, r.next = nil, offset }

// Peek skips the records below from, and returns the next one without consuming it. It returns nil
// if there is none below end, which the last stable offset of the replica must have reached.
func (r *ReplicaReader) Peek(ctx context.Context, from, end int64) (*kgo.Record, error) {
	for {
		for len(r.records) > 0 && r.records[0].Offset < from {
			r.records = r.records[1:]
		}
		if len(r.records) > 0 {
			if r.records[0].Offset >= end {
				return nil, nil
			}
			return r.records[0], nil
		}
		if r.next = max(r.next, from); r.next >= end {
			return nil, nil
		}
		if err := r.fill(ctx, end); err != nil {
			return nil, err
		}
	}
}

// fill fetches until next has advanced.
func (r *ReplicaReader) fill(ctx context.Context, end int64) error {
	deadline := time.Now().Add(r.Patience)
	for empty := 0; ; {
		answer, offset, err := r.request(ctx, r.next, replicaFetchBytes)
		if err != nil {
			return err
		}
		stored := 0
		options := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted()}
		fetched, next := kgo.ProcessFetchPartition(options, answer, kgo.DefaultDecompressor(), func(m kgo.FetchBatchMetrics) { stored += m.NumRecords })
		switch {
		case fetched.Err != nil:
			return &ReplicaError{r, fmt.Errorf("the batch at offset %d is corrupt: %w", next, fetched.Err)}
		case next > offset || offset >= end:
			r.records, r.next, r.HasGaps = fetched.Records, next, r.HasGaps || int64(stored) < next-offset
			return nil
		case len(answer.RecordBatches) == 0 && r.Stable >= end && empty < emptyFetchesForGap:
			if empty++; empty == emptyFetchesForGap {
				if own, ok := r.Source.(BrokerReplica); ok && own.mayBeTiered(ctx) {
					break // the bucket may be slow
				}
				r.next, r.HasGaps = end, true
				return nil
			}
		case time.Now().After(deadline):
			return &ReplicaError{r, fmt.Errorf("it returns no records at offset %d", offset)}
		}
		if !backoff.Sleep(ctx, ReplicaPollInterval) {
			return ctx.Err()
		}
	}
}

// The isolation levels of a fetch.
const (
	Uncommitted int8 = 0
	Committed   int8 = 1
)

// mayBeTiered reports whether records of the replica may be in the bucket. A follower may have given up more than its leader.
func (r BrokerReplica) mayBeTiered(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, operate.SlowResponseTimeout)
	defer cancel()
	start, err := r.Client.LocalStart(ctx, r.At)
	return err != nil || start > 0
}
