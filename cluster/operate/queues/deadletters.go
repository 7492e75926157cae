package queues

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
)

// letterHeaderPrefix begins the names of the headers that a broker adds to a dead letter.
const letterHeaderPrefix = "__dlq.errors."

// DeadLetterQuery says where to look for the dead letters of a share group.
type DeadLetterQuery struct {
	Topic       string                             // "": the group's dead letter topic
	Partitions  []int32                            // of that topic; nil: all
	From, Until *operate.Position                  // nil: the start, and the end
	Key         func(context.Context, []byte) bool // chooses letters by the keys of their records; nil: all
}

// DeadLetters is a fixed part of a dead letter topic, in which the letters of one group count.
type DeadLetters struct {
	Group, Topic string
	Ranges       []OffsetRange      // sorted by partition
	Pending      string             // says how many letters are not written yet, and why; "": none
	Read         fetch.RecordReader // nil: one without limits for the size of records
	// Key is that of the query. [EachDeadLetter] does not apply it, since a key may be at the origin.
	Key func(context.Context, []byte) bool
	// SentErr says why no letter is marked as sent, although some may be.
	SentErr error

	sent sentLetters
}

// mayMatch reports whether Key chooses a letter whose origin was read. A letter whose key is lost may be a wanted one.
func (d *DeadLetters) mayMatch(ctx context.Context, l *DeadLetter) bool {
	if d.Key != nil && l.Record == nil {
		l.Unsendable += ". So its key is unknown, and may be another one"
	}
	return d.Key == nil || l.Record == nil || d.Key(ctx, l.Record.Key)
}

// OffsetRange has the offsets of a partition from From to before End.
type OffsetRange struct {
	Partition int32
	From, End int64
}

// RecordPlace says where a record is.
type RecordPlace struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// String returns the place as TOPIC:PARTITION@OFFSET.
func (p RecordPlace) String() string {
	return operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}.String() + "@" + strconv.FormatInt(p.Offset, 10)
}

// DeadLetter says that a share group has given up a record.
type DeadLetter struct {
	RecordPlace             // of the letter
	Timestamp   int64       `json:"timestamp"` // when the letter was written, in milliseconds since 1970
	Origin      RecordPlace `json:"origin"`    // of the record
	Deliveries  int         `json:"deliveries"`
	Reason      string      `json:"reason"`
	IsCopied    bool        `json:"copied"` // the letter has the content of the record
	IsSent      bool        `json:"sent"`   // its record was sent again
	// Omitted says why the broker has left the content out, although the group copies records.
	Omitted string `json:"omitted,omitempty"`
	// Record has the key, the value and the headers, without those that the broker has added. It is
	// nil if they are not copied, and were not read from the origin.
	Record *kgo.Record `json:"-"`
	// Unsendable says why Record could not be read from the origin, or may not return there.
	Unsendable string `json:"unsendable,omitempty"`

	afterPrevious int64 // the group has no other letter from this offset to the letter's
}

// NotSendable says why a letter has Unsendable, in a sentence.
func (l *DeadLetter) NotSendable() string {
	if l.IsCopied {
		return fmt.Sprintf("letter %s is about %s, and %s", l.RecordPlace, l.Origin, l.Unsendable)
	}
	return fmt.Sprintf("letter %s has no copy of %s, and %s", l.RecordPlace, l.Origin, l.Unsendable)
}

// FindDeadLetters returns the offsets that a query stands for now. Letters that are written later are
// not in the result.
func FindDeadLetters(ctx context.Context, c *operate.Client, group string, q DeadLetterQuery) (DeadLetters, error) {
	out := DeadLetters{Group: group, Topic: q.Topic, Key: q.Key}
	if out.Topic == "" {
		var err error
		if out.Topic, err = deadLetterTopicOf(ctx, c, group); err != nil {
			return out, err
		}
	}
	if err := c.CheckPartitions(ctx, []string{out.Topic}, q.Partitions); err != nil {
		if problem := DeadLetterTopicProblem(ctx, c, out.Topic); problem != "" && q.Topic == "" && len(q.Partitions) == 0 {
			return out, operate.Refuse("%s", problem)
		}
		return out, err
	}
	if n, cause := PendingLetters(ctx, c, group, func(operate.TopicPartition) bool { return true }); n > 0 {
		out.Pending = fmt.Sprintf("dead records without a letter so far: %d; %s", n, cmp.Or(cause, "try again in a moment"))
	}
	ends, err := c.EndOffsets(ctx, true, out.Topic)
	from, fromErr := c.FindOffsets(ctx, *cmp.Or(q.From, &operate.Position{Kind: operate.AtStart}), out.Topic)
	until, untilErr := c.FindOffsets(ctx, *cmp.Or(q.Until, &operate.Position{Kind: operate.AtEnd}), out.Topic)
	if err = cmp.Or(err, fromErr, untilErr); err != nil {
		return out, err
	}
	for _, p := range slices.Sorted(maps.Keys(ends[out.Topic])) {
		r := OffsetRange{p, from[out.Topic][p], min(until[out.Topic][p], ends[out.Topic][p])}
		if r.From < r.End && (len(q.Partitions) == 0 || slices.Contains(q.Partitions, p)) {
			out.Ranges = append(out.Ranges, r)
		}
	}
	out.sent, out.SentErr = fetchSentLetters(ctx, c, out)
	return out, nil
}

// EachDeadLetter calls visit for the group's letters, in the order of partitions and offsets, until
// it returns false. Letters of other groups, and records that are no letters, are left out.
func EachDeadLetter(ctx context.Context, c *operate.Client, d DeadLetters, visit func(DeadLetter) bool) error {
	if d.Read == nil {
		d.Read = fetch.NewRecordReader(c)
	}
	if d.sent != nil {
		if err := fitSentLetters(ctx, c, d, d.sent); err != nil {
			return err
		}
	}
	goesOn := true
	for _, r := range d.Ranges {
		afterPrevious := r.From
		err := d.Read(ctx, operate.TopicPartition{Topic: d.Topic, Partition: r.Partition}, r.From, r.End, func(record *kgo.Record) bool {
			if letter, ok := parseDeadLetter(record, d.Group); ok {
				letter.afterPrevious, afterPrevious = afterPrevious, letter.Offset+1
				letter.IsSent = d.sent != nil && d.sent.in(r.Partition).has(letter.Offset)
				goesOn = visit(letter)
			}
			return goesOn
		})
		if err != nil || !goesOn {
			return err
		}
	}
	return nil
}

// parseDeadLetter returns false if a record is no dead letter of the group.
func parseDeadLetter(r *kgo.Record, group string) (DeadLetter, bool) {
	// The broker's headers come last, so they replace those of the same names that the record had.
	fields := map[string]string{}
	for _, h := range r.Headers {
		if name, ok := strings.CutPrefix(h.Key, letterHeaderPrefix); ok {
			if name == "topic" { // the first header of a letter; the record may have been a letter itself
				delete(fields, "content.omitted")
			}
			fields[name] = string(h.Value)
		}
	}
	partition, partitionErr := strconv.ParseUint(fields["partition"], 10, 31)
	offset, offsetErr := strconv.ParseUint(fields["offset"], 10, 62)
	if fields["group"] != group || fields["topic"] == "" || partitionErr != nil || offsetErr != nil {
		return DeadLetter{}, false
	}
	letter := DeadLetter{
		RecordPlace: RecordPlace{r.Topic, r.Partition, r.Offset}, Timestamp: r.Timestamp.UnixMilli(),
		Origin: RecordPlace{fields["topic"], int32(partition), int64(offset)}, Reason: fields["message"], Omitted: fields["content.omitted"],
	}
	letter.Deliveries, _ = strconv.Atoi(fields["delivery.count"]) // 0: not known
	if content := letter.copyContent(r); content.Key != nil || content.Value != nil || len(content.Headers) > 0 {
		letter.Record, letter.IsCopied = content, true
	}
	return letter, true
}

// copyContent returns a copy of a record without the headers of dead letters, at the letter's origin.
func (l *DeadLetter) copyContent(r *kgo.Record) *kgo.Record {
	out := &kgo.Record{Topic: l.Origin.Topic, Partition: l.Origin.Partition, Offset: l.Origin.Offset, Timestamp: r.Timestamp, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	for _, h := range r.Headers {
		if !strings.HasPrefix(h.Key, letterHeaderPrefix) {
			out.Headers = append(out.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
		}
	}
	return out
}
