package workload

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// view is what a read_committed consumer has got from one replica, in one or more fetches.
type view struct {
	at                  time.Time // of the last response
	from, end           int64     // the range of offsets that was read
	start, stable, high int64     // log start, last stable offset and high watermark in the last response
	records             []*kgo.Record
	corruption          error                               // why the batches at end could not be decoded; nil: all could
	responses           []*kmsg.FetchResponseTopicPartition // for the trace of a failure

	// These are set by the check of the view, for the check of the next one.
	suspicions  []*violation
	stableSince time.Time
}

// runReader reads and checks all replicas of the i-th broker again and again, until ctx ends.
func (w *Workload) runReader(ctx context.Context, i int) {
	for backoff.Sleep(ctx, w.options.CheckPause) {
		w.checkBroker(ctx, w.brokers()[i])
	}
}

// checkBroker reads and checks the replicas that a broker serves now. It returns their views.
func (w *Workload) checkBroker(ctx context.Context, broker int32) map[partitionName]*view {
	begun := time.Now()
	views := w.readReplicas(ctx, broker, w.model.names(anyPartition))
	for name, v := range views {
		if w.damage.mayBeServed(replicaName{broker, name}, begun) {
			delete(views, name)
			continue
		}
		w.count("replicas checked")
		for _, found := range w.model.check(name, broker, v) {
			w.report(found.rule, name, "on broker %d, %s%s", broker, found.text, w.model.trace(name))
		}
	}
	return views
}

// readReplicas reads the replicas of a broker from the log start to the last stable offset. It
// leaves out those that the broker does not have, or does not serve now.
func (w *Workload) readReplicas(ctx context.Context, broker int32, names []partitionName) map[partitionName]*view {
	ids, starts := w.locate(ctx, broker, names)
	reading, done := map[partitionName]*view{}, map[partitionName]*view{}
	for name, start := range starts {
		reading[name] = &view{from: start, end: start}
	}
	for len(reading) > 0 {
		request := kmsg.NewPtrFetchRequest()
		request.IsolationLevel, request.SessionEpoch, request.MaxBytes = 1, -1, 16<<20
		topics := map[[16]byte]string{}
		for name, v := range reading {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = name.number, v.end, 1<<20
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{TopicID: ids[name.topic], Partitions: []kmsg.FetchRequestTopicPartition{p}})
			topics[ids[name.topic]] = name.topic
		}
		response, err := w.ask(ctx, broker, request)
		if err != nil {
			break
		}
		unfinished := map[partitionName]*view{}
		for _, t := range response.(*kmsg.FetchResponse).Topics {
			for i, p := range t.Partitions {
				name := partitionName{topics[t.TopicID], p.Partition}
				switch v := reading[name]; {
				case v == nil || p.ErrorCode != 0:
				case v.add(&t.Partitions[i]):
					unfinished[name] = v
				default:
					done[name] = v
				}
			}
		}
		reading = unfinished
	}
	return done
}

var decompressor = kgo.DefaultDecompressor()

// add adds the response to a fetch at v.end, and reports whether there is more to read. The client
// library decides which records a read_committed consumer gets.
func (v *view) add(p *kmsg.FetchResponseTopicPartition) (hasMore bool) {
	got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: v.end, IsolationLevel: kgo.ReadCommitted()}, p, decompressor, nil)
	// Writers go on during a read. It ends near the last stable offset, and does not follow them.
	hasMore = got.Err == nil && next > v.end && next < p.LastStableOffset && (len(v.responses) == 0 || next < v.stable)
	v.at, v.start, v.stable, v.high = time.Now(), p.LogStartOffset, p.LastStableOffset, p.HighWatermark
	v.records, v.responses, v.corruption = append(v.records, got.Records...), append(v.responses, p), got.Err
	v.end = max(v.end, min(next, v.stable))
	return hasMore
}

// debuggingReplicaID makes a follower answer ListOffsets too.
const debuggingReplicaID = -2

// locate asks a broker for the ids of topics, and for the log starts of the replicas that it has.
func (w *Workload) locate(ctx context.Context, broker int32, names []partitionName) (ids map[string][16]byte, starts map[partitionName]int64) {
	metadata, err := w.ask(ctx, broker, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, nil
	}
	ids, starts = map[string][16]byte{}, map[partitionName]int64{}
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = debuggingReplicaID
	for _, t := range metadata.(*kmsg.MetadataResponse).Topics {
		wanted := kmsg.ListOffsetsRequestTopic{Topic: *t.Topic}
		for _, name := range names {
			if name.topic == *t.Topic {
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Partition, p.Timestamp = name.number, -2 // the earliest offset
				wanted.Partitions = append(wanted.Partitions, p)
			}
		}
		if len(wanted.Partitions) > 0 {
			ids[*t.Topic], request.Topics = t.TopicID, append(request.Topics, wanted)
		}
	}
	response, err := w.ask(ctx, broker, request)
	if err != nil {
		return nil, nil
	}
	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if kerr.ErrorForCode(p.ErrorCode) == nil {
				starts[partitionName{t.Topic, p.Partition}] = p.Offset
			}
		}
	}
	return ids, starts
}

// ask sends a request to one broker.
func (w *Workload) ask(ctx context.Context, broker int32, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return w.client.Broker(int(broker)).Request(ctx, request)
}
