package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const (
	// replicaFetchBytes is how many bytes of records a replicaReader requests at a time.
	replicaFetchBytes = 1 << 20
	// replicaPollInterval is the time between two requests to a replica that is not ready.
	replicaPollInterval = 50 * time.Millisecond
	// emptyFetchesForGap is how many responses in a row must be empty before a replicaReader
	// concludes that compaction has left no batch below the last stable offset.
	emptyFetchesForGap = 3
)

// replicaSource answers requests for one replica of a partition.
type replicaSource interface {
	// fetch sends a Fetch. The error code of the partition is returned as the error.
	fetch(ctx context.Context, offset int64, maxBytes int32) (*kmsg.FetchResponseTopicPartition, error)
	logStart(ctx context.Context) (int64, error)
}

// brokerReplica is the replicaSource of a replica on a broker, leader or follower.
type brokerReplica struct {
	client  *Client
	broker  int32
	at      TopicPartition
	topicID [16]byte
	// isolation is fetchCommitted or fetchUncommitted. A response to the latter lists no aborted
	// transactions, so a replicaReader returns their records too.
	isolation int8
}

func (b brokerReplica) fetch(ctx context.Context, offset int64, maxBytes int32) (*kmsg.FetchResponseTopicPartition, error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = b.at.Partition, offset, maxBytes
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.TopicID, topic.Partitions = b.at.Topic, b.topicID, []kmsg.FetchRequestTopicPartition{partition}
	for {
		request := kmsg.NewPtrFetchRequest()
		request.ReplicaID, request.SessionEpoch, request.IsolationLevel, request.MaxBytes = -1, -1, b.isolation, maxBytes
		request.Topics = []kmsg.FetchRequestTopic{topic}
		attempt, cancel := context.WithTimeout(ctx, RequestTimeout)
		response, err := requestTo[*kmsg.FetchResponse](attempt, b.client, b.broker, request)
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

func (b brokerReplica) logStart(ctx context.Context) (int64, error) {
	const anyReplica, earliest = -2, -2 // with this replica id, followers answer too
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Partition, partition.Timestamp = b.at.Partition, earliest
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic, topic.Partitions = b.at.Topic, []kmsg.ListOffsetsRequestTopicPartition{partition}
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID, request.Topics = anyReplica, []kmsg.ListOffsetsRequestTopic{topic}
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	response, err := requestTo[*kmsg.ListOffsetsResponse](ctx, b.client, b.broker, request)
	if err != nil {
		return 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return 0, errPartitionOmitted
	}
	answer := response.Topics[0].Partitions[0]
	return answer.Offset, kerr.ErrorForCode(answer.ErrorCode)
}

// replicaReader reads the records of one replica as a read_committed consumer does. It holds the
// records of one response at a time.
type replicaReader struct {
	broker   int32
	source   replicaSource
	patience time.Duration // how long failed requests are repeated

	start, stable, high int64 // log start, last stable offset and high watermark of the latest response
	hasGaps             bool  // some offsets have no record, so the log was compacted at some time

	records []*kgo.Record // fetched, and not consumed yet
	next    int64         // offset of the next fetch
}

// replicaError says why a replica cannot be compared.
type replicaError struct {
	reader *replicaReader
	reason error
}

// Error implements error.
func (e *replicaError) Error() string { return e.reason.Error() }

// Unwrap returns the reason.
func (e *replicaError) Unwrap() error { return e.reason }

// request fetches from offset, or from the log start if that is higher. It returns the offset that
// it has used.
func (r *replicaReader) request(ctx context.Context, offset int64, maxBytes int32) (*kmsg.FetchResponseTopicPartition, int64, error) {
	for deadline := time.Now().Add(r.patience); ; {
		offset = max(offset, r.start)
		answer, err := r.source.fetch(ctx, offset, maxBytes)
		if err == nil {
			r.start, r.stable, r.high = max(r.start, answer.LogStartOffset), answer.LastStableOffset, answer.HighWatermark
			return answer, offset, nil
		}
		if errors.Is(err, kerr.OffsetOutOfRange) {
			if start, err := r.source.logStart(ctx); err == nil && start > offset {
				r.start = start
				continue
			}
		}
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return nil, 0, err
		}
		if time.Now().After(deadline) {
			return nil, 0, &replicaError{r, WrapError(fmt.Sprintf("fetch offset %d", offset), err)}
		}
		if !backoff.Sleep(ctx, replicaPollInterval) {
			return nil, 0, ctx.Err()
		}
	}
}

// refresh updates start, stable and high.
func (r *replicaReader) refresh(ctx context.Context) error {
	_, _, err := r.request(ctx, r.start, 1)
	return err
}

// rewind drops the fetched records, so that the records from offset on are fetched anew.
func (r *replicaReader) rewind(offset int64) { r.records, r.next = nil, offset }

// peek skips the records below from, and returns the next one without consuming it. It returns nil
// if there is none below end, which the last stable offset of the replica must have reached.
func (r *replicaReader) peek(ctx context.Context, from, end int64) (*kgo.Record, error) {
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
func (r *replicaReader) fill(ctx context.Context, end int64) error {
	deadline := time.Now().Add(r.patience)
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
			return &replicaError{r, fmt.Errorf("the batch at offset %d is corrupt: %w", next, fetched.Err)}
		case next > offset || offset >= end:
			r.records, r.next, r.hasGaps = fetched.Records, next, r.hasGaps || int64(stored) < next-offset
			return nil
		case len(answer.RecordBatches) == 0 && r.stable >= end && empty < emptyFetchesForGap:
			if empty++; empty == emptyFetchesForGap {
				if own, ok := r.source.(brokerReplica); ok && own.mayBeTiered(ctx) {
					break // the bucket may be slow
				}
				r.next, r.hasGaps = end, true
				return nil
			}
		case time.Now().After(deadline):
			return &replicaError{r, fmt.Errorf("it returns no records at offset %d", offset)}
		}
		if !backoff.Sleep(ctx, replicaPollInterval) {
			return ctx.Err()
		}
	}
}
