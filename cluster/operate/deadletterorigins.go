package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxProducerClockLead is by how much a record's timestamp may be later than that of its dead letter.
const maxProducerClockLead = time.Minute

// EachDeadRecord is [Client.EachDeadLetter], but reads the records that were not copied from their
// origins. So each letter has either Record or Unsendable.
//
// Any client that may write to the dead letter topic can make up a letter. So that this does not
// disclose other topics, origins are read only in the group's own topics and in those of trusted.
func (c *Client) EachDeadRecord(ctx context.Context, d DeadLetters, trusted []string, visit func(DeadLetter) bool) error {
	if d.Read == nil {
		d.Read = c.newRecordReader()
	}
	o := &origins{client: c, letters: d, trusted: trusted, topics: map[string]originTopic{}, failures: map[TopicPartition]error{}}
	err := c.EachDeadLetter(ctx, d, func(l DeadLetter) bool {
		if !l.IsCopied {
			if err := o.read(ctx, &l); err != nil {
				l.Unsendable = err.Error()
			}
		}
		return ctx.Err() == nil && visit(l)
	})
	return cmp.Or(err, WrapError("read the dead letters of group "+d.Group, ctx.Err()))
}

// origins reads the records that dead letters refer to. It remembers failures, so that each costs
// its timeout only once.
type origins struct {
	client     *Client
	letters    DeadLetters
	trusted    []string
	partitions *shareOffsets // of the group; nil: not requested yet
	topics     map[string]originTopic
	failures   map[TopicPartition]error
}

// originTopic has the bounds of a topic's partitions. For those that are missing, err is the reason.
type originTopic struct {
	starts, ends map[int32]int64
	err          error
}

// read sets the letter's Record, or returns why the origin does not have it.
func (o *origins) read(ctx context.Context, l *DeadLetter) error {
	at, offset := TopicPartition{l.Origin.Topic, l.Origin.Partition}, l.Origin.Offset
	t, ok := o.topics[at.Topic]
	if !ok {
		t = o.lookUp(ctx, at.Topic)
		o.topics[at.Topic] = t
	}
	start, hasStart := t.starts[at.Partition]
	end, hasEnd := t.ends[at.Partition]
	switch {
	case !hasStart || !hasEnd:
		return cmp.Or(t.err, fmt.Errorf("topic %s has no partition %d", at.Topic, at.Partition))
	case offset < start:
		return errors.New("retention or a trim has deleted the record")
	case offset < end && o.failures[at] == nil:
		o.failures[at] = o.letters.Read(ctx, at, offset, offset+1, func(r *kgo.Record) bool {
			l.Record = l.copyContent(r)
			return false
		})
	}
	if l.Record == nil {
		return cmp.Or(o.failures[at], errors.New("there is no committed record at that offset any more"))
	}
	// A letter names its topic without the id. The times are the only sign of another topic.
	if l.Record.Timestamp.Sub(time.UnixMilli(l.Timestamp)) > maxProducerClockLead {
		l.Record = nil
		return errors.New("the record at that offset is newer than the letter, so the topic may have been deleted and created again")
	}
	return nil
}

func (o *origins) lookUp(ctx context.Context, topic string) originTopic {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	if !slices.Contains(o.trusted, topic) {
		if o.partitions == nil {
			partitions, err := o.client.sharePartitions(ctx, o.letters.Group)
			o.partitions = &shareOffsets{partitions, err}
		}
		if !slices.ContainsFunc(o.partitions.partitions, func(p GroupPartition) bool { return p.Topic == topic }) {
			return originTopic{err: cmp.Or(o.partitions.err, fmt.Errorf("topic %s is deleted, or is not one of the group's topics%s; an origin there is read only to send it to that topic",
				topic, o.client.ifRestricted(ctx, ", or this user may not read it")))}
		}
	}
	starts, startErr := o.client.FindOffsets(ctx, Position{Kind: AtStart}, topic)
	ends, err := o.client.EndOffsets(ctx, true, topic)
	if err = cmp.Or(startErr, err); errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = fmt.Errorf("topic %s is deleted", topic)
	}
	return originTopic{starts[topic], ends[topic], err}
}
