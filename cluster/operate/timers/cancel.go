package timers

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/producing"
	"github.com/kraftgo/kraftgo/replication/schedule"
)

// cancelTimeout is how long a cancellation is sent again.
const cancelTimeout = 15 * time.Second

// Cancel writes the cancellation of a timer, which must have its whole key and id. It produces with a client of
// its own, which has the given options. isInTime is false if the timer was due before the acknowledgement, and so
// may have been delivered.
func Cancel(ctx context.Context, c *operate.Client, options []kgo.Opt, topic string, t Timer) (isInTime bool, _ error) {
	own := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(cancelTimeout), kgo.ProducerBatchMaxBytes(producing.MaxBatchBytes)}
	client, err := kgo.NewClient(slices.Concat(options, own)...)
	if err != nil {
		return false, err
	}
	defer client.Close()
	headers := []kgo.RecordHeader{{Key: schedule.HeaderID, Value: t.ID}, {Key: schedule.HeaderCancel, Value: []byte("true")}}
	// An idempotent producer ignores the end of the context once it has sent the record.
	done := make(chan error, 1)
	client.Produce(ctx, &kgo.Record{Topic: topic, Partition: t.Partition, Key: t.Key, Headers: headers}, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kgo.ErrRecordTimeout) {
		return false, operate.Refuse("the cancellation was not acknowledged in time, and may or may not be written; see 'kraftgo cluster health', and try again")
	}
	isInTime = time.Now().UnixMilli() < int64(t.Due)
	return isInTime, mirrors.ExplainRefusedWrite(ctx, c, topic, operate.WrapError("cancel the timer in "+topic, err))
}

// TooLate is what a user must know if a cancellation was not in time.
const TooLate = "it was already due, so it may have been delivered all the same"
