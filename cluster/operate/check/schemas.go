package check

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Schemas returns the error with which the validation of a topic would refuse a record, and writes
// nothing. It returns nil if no leader says so, as with Apache Kafka.
func Schemas(ctx context.Context, c *operate.Client, topic kadm.TopicDetail, r *kgo.Record) error {
	// All partitions have the same rules.
	partitions := topic.Partitions.Sorted()
	led := slices.IndexFunc(partitions, func(p kadm.PartitionDetail) bool { return p.Leader >= 0 })
	if led < 0 {
		return nil
	}
	var headers []batch.RecordHeader
	for _, h := range r.Headers {
		headers = append(headers, batch.RecordHeader{Key: []byte(h.Key), Value: h.Value})
	}
	var b batch.Builder
	b.Reset(batch.Template{})
	if err := b.Append(wire.NoTimestamp, r.Key, r.Value, headers); err != nil {
		return err
	}
	built, err := b.Finish()
	if err != nil {
		return err
	}
	request := kmsg.NewPtrDescribeClusterRequest()
	admincall.CheckRecord.Request.Set(&request.UnknownTags, admincall.TrialRecord{Topic: topic.Topic, Partition: wire.Partition(partitions[led].Partition), Batch: built})
	ctx, cancel := context.WithTimeout(ctx, operate.ResponseTimeout)
	defer cancel()
	var reason string
	if response, err := operate.RequestTo[*kmsg.DescribeClusterResponse](ctx, c, partitions[led].Leader, request); err == nil {
		reason, _ = admincall.CheckRecord.Response.Get(&response.UnknownTags) // "" without a verdict
	}
	if reason == "" {
		return nil
	}
	return operate.WrapAnswer("write to "+topic.Topic, kerr.InvalidRecord, reason)
}
