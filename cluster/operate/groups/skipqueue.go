package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/wire"
)

// QueueSkip is the part of a [Skip] that is about a share group.
type QueueSkip struct {
	share.Standing
	IsRetry bool `json:"retry"`
	// IsDropped says that the group is known to have no dead letter topic.
	IsDropped bool `json:"dropped"`
}

// ErrRecordIsHeld is the reason why [SkipRecord] refuses a record of a share group.
var ErrRecordIsHeld = errors.New("a member may be working on it")

// State says what the record waits for.
func (q *QueueSkip) State() string {
	switch {
	case q.IsHeld:
		return "held by " + HolderName(q.Holder)
	case q.DelayMillis > 0:
		return "waits " + operate.FormatDuration((time.Duration(q.DelayMillis)*time.Millisecond + time.Second - 1).Truncate(time.Second)) + " for its retry"
	}
	return "waits for a member, or for an earlier record with its key"
}

// HolderName returns the words for the holder of a record.
func HolderName(member string) string {
	if member == "" {
		return "a member that got it from an earlier leader"
	}
	return "member " + escape.Name(member)
}

func (q *QueueSkip) warnings() []string {
	if q.IsRetry || !q.IsDropped {
		return []string{}
	}
	return []string{"the group has no dead letter topic, so nothing will remind you of this record"}
}

// planQueueSkip is PlanSkip for a share group. Without an offset it takes the oldest unfinished record.
func planQueueSkip(ctx context.Context, c *operate.Client, g GroupDescription, q SkipQuery) (Skip, error) {
	p, err := findStuckPartition(ctx, c, g, q)
	if err != nil {
		return Skip{}, err
	}
	s := Skip{Group: g.Group, OffsetChange: OffsetChange{Topic: p.Topic, Partition: p.Partition, Committed: p.Committed, New: *p.Committed}}
	bounds, err := findLogBounds(ctx, c, s.at())
	if err != nil {
		return Skip{}, err
	}
	reader := skipReader{at: s.at(), logBounds: bounds, committed: fetch.NewRecordReader(c), uncommitted: fetch.NewRecordReaderAt(c, fetch.Uncommitted)}
	switch from := max(*p.Committed, bounds.start); {
	case q.Offset == nil && from >= bounds.end:
		return Skip{}, operate.Refuse("group %s has no lag in %s: there is no record to skip", escape.Name(g.Group), s.at())
	case q.Offset == nil:
		s.Record, err = reader.nextRecord(ctx, from)
	case *q.Offset < bounds.start || *q.Offset >= bounds.end:
		return Skip{}, bounds.refuseOffset(s.at(), *q.Offset)
	default:
		s.Record, err = reader.recordAt(ctx, *q.Offset)
	}
	if err != nil {
		return Skip{}, err
	}
	s.Offset, s.Queue = s.Record.Offset, &QueueSkip{IsRetry: q.IsRetry}
	if settings, err := c.Settings(ctx, operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: g.Group}, DeadLetterTopicSetting); err == nil {
		s.Queue.IsDropped = *cmp.Or(settings[0].Value, new("")) == ""
	}
	if s.Queue.Standing, err = actOnRecord(ctx, c, s, admincall.ShowRecord); err != nil || s.Queue.Deliveries > 0 {
		return s, err
	}
	// The letter of an aborted record would have its content, and a resend would publish that.
	committed, err := reader.first(ctx, reader.committed, s.Offset, min(s.Offset+1, bounds.stable))
	if err == nil && committed == nil {
		err = operate.Refuse("offset %d of %s is in a transaction that is aborted or still open, and no member has got it. Leave the offset out to see the group's next record", s.Offset, s.at())
	}
	return s, err
}

func skipInQueue(ctx context.Context, c *operate.Client, s Skip) error {
	action := admincall.SkipRecord
	if s.Queue.IsRetry {
		action = admincall.RetryRecord
	}
	before, err := actOnRecord(ctx, c, s, action)
	if err == nil && before.IsHeld {
		return operate.Refuse("offset %d of %s is held by %s, and %w. Nothing was changed", s.Offset, s.at(), HolderName(before.Holder), ErrRecordIsHeld)
	}
	return err
}

// actOnRecord returns the state of the plan's record before an action. It refuses a record that is finished.
func actOnRecord(ctx context.Context, c *operate.Client, s Skip, action admincall.QueueAction) (share.Standing, error) {
	doing := fmt.Sprintf("%s offset %d of %s in group %s", action, s.Offset, s.at(), escape.Name(s.Group))
	request := &kmsg.AlterShareGroupOffsetsRequest{GroupID: s.Group}
	admincall.QueueRecord.Request.Set(&request.UnknownTags, admincall.QueueRecordRequest{
		Topic: s.Topic, Partition: wire.Partition(s.Partition), Offset: wire.Offset(s.Offset), Action: action,
	})
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return share.Standing{}, operate.WrapError(doing, err)
	}
	before, err := admincall.QueueRecord.Response.Get(&response.UnknownTags)
	switch refusal := operate.WrapCode(doing, response.ErrorCode, response.ErrorMessage); {
	case errors.Is(err, admincall.ErrAbsent) && !errors.Is(refusal, kerr.GroupAuthorizationFailed):
		return before, operate.Refuse("%s: only kraftgo 0.8 or newer can do that. This cluster gives a record up after share.delivery.count.limit deliveries", doing)
	case refusal != nil || err != nil:
		return before, cmp.Or(refusal, err)
	case before.IsFinished:
		return before, operate.Refuse("group %s has already finished offset %d of %s. Nothing was changed", escape.Name(s.Group), s.Offset, s.at())
	}
	return before, nil
}
