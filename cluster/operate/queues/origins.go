package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
)

// maxProducerClockLead is by how much a record's timestamp may be later than that of its dead letter.
const maxProducerClockLead = time.Minute

// EachDeadRecord is [EachDeadLetter] for the letters that Key chooses, but reads the records that were not copied from their
// origins. So each letter has either Record or Unsendable. See [NewOrigins] for trusted.
func EachDeadRecord(ctx context.Context, c *operate.Client, d DeadLetters, trusted []string, visit func(DeadLetter) bool) error {
	if d.Read == nil {
		d.Read = fetch.NewRecordReader(c)
	}
	o := NewOrigins(c, d, trusted...)
	err := EachDeadLetter(ctx, c, d, func(l DeadLetter) bool {
		o.Read(ctx, &l)
		return ctx.Err() == nil && (!d.mayMatch(ctx, &l) || visit(l))
	})
	return cmp.Or(err, operate.WrapError("read the dead letters of group "+d.Group, ctx.Err()))
}

// NewOrigins returns a reader of origins, which uses d.Read.
//
// Any client that may write to the dead letter topic can make up a letter. So that this does not
// disclose other topics, origins are read only in the group's own topics and in those of trusted.
func NewOrigins(c *operate.Client, d DeadLetters, trusted ...string) *Origins {
	return &Origins{client: c, letters: d, trusted: trusted, topics: map[string]originTopic{}, failures: map[operate.TopicPartition]error{}}
}

// Origins reads the records that dead letters refer to. It remembers failures, so that each costs
// its timeout only once.
type Origins struct {
	client    *operate.Client
	letters   DeadLetters
	trusted   []string
	ownTopics map[string]bool // of the group; nil: not requested yet
	ownErr    error
	ifHidden  string // a further reason why a topic is not among them
	topics    map[string]originTopic
	failures  map[operate.TopicPartition]error
}

// originTopic has the bounds of a topic's partitions. For those that are missing, err is the reason.
type originTopic struct {
	starts, ends map[int32]int64
	err          error
}

// Read gives a letter without a copy its Record, or else Unsendable.
func (o *Origins) Read(ctx context.Context, l *DeadLetter) {
	if l.IsCopied {
		return
	}
	if err := o.read(ctx, l); err != nil {
		l.Unsendable = err.Error()
	}
}

// read sets the letter's Record, or returns why the origin does not have it.
func (o *Origins) read(ctx context.Context, l *DeadLetter) error {
	at, offset := operate.TopicPartition{Topic: l.Origin.Topic, Partition: l.Origin.Partition}, l.Origin.Offset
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

// checkTopic refuses a topic that is neither trusted nor one of the group's.
func (o *Origins) checkTopic(ctx context.Context, topic string) error {
	if slices.Contains(o.trusted, topic) {
		return nil
	}
	if o.ownTopics == nil {
		ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
		defer cancel()
		var partitions []groups.GroupPartition
		partitions, o.ownErr = groups.SharePartitions(ctx, o.client, o.letters.Group)
		o.ownTopics, o.ifHidden = map[string]bool{}, access.IfRestricted(ctx, o.client, ", or this user may not read it")
		for _, p := range partitions {
			o.ownTopics[p.Topic] = true
		}
	}
	if o.ownTopics[topic] {
		return nil
	}
	return cmp.Or(o.ownErr, fmt.Errorf("topic %s is deleted, or is not one of the group's topics%s; such a topic is used only if you name it as the target", topic, o.ifHidden))
}

func (o *Origins) lookUp(ctx context.Context, topic string) originTopic {
	if err := o.checkTopic(ctx, topic); err != nil {
		return originTopic{err: err}
	}
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	starts, startErr := o.client.FindOffsets(ctx, operate.Position{Kind: operate.AtStart}, topic)
	ends, err := o.client.EndOffsets(ctx, true, topic)
	if err = cmp.Or(startErr, err); errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = fmt.Errorf("topic %s is deleted", topic)
	}
	return originTopic{starts[topic], ends[topic], err}
}
