package queues

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
)

// SentLettersGroup returns the consumer group whose offsets in a dead letter topic say which letters of a share group
// were sent again. Every broker stores offsets, and mirrors and backups carry them.
func SentLettersGroup(group string) string { return group + admincall.SentLettersSuffix }

const (
	// maxSentBytes is the default of offset.metadata.max.bytes.
	maxSentBytes = 4096
	// sentRetention outlasts every letter. The offsets go with their topic.
	sentRetention = 100 * 365 * 24 * time.Hour
	// lastCommitWithRetention is the last version of OffsetCommit in which a client chooses the retention.
	lastCommitWithRetention = 4
)

// sentLetters has the sent letters in each partition of a dead letter topic.
type sentLetters map[int32]*sentOffsets

// sentOffsets are the offsets of a partition at which the group has no unsent letter.
type sentOffsets struct {
	runs []offsetRun // sorted, with gaps between them
	// newest is the latest timestamp of a sent letter. An offset with its own retention has no topic id, so this is what
	// tells the letters of a re-created topic from those that were sent.
	newest int64
}

// offsetRun has the offsets from one to before another.
type offsetRun struct{ from, end int64 }

func (s sentLetters) in(partition int32) *sentOffsets {
	if s[partition] == nil {
		s[partition] = new(sentOffsets)
	}
	return s[partition]
}

func (s sentLetters) clone() sentLetters {
	out := sentLetters{}
	for partition, o := range s {
		out[partition] = &sentOffsets{slices.Clone(o.runs), o.newest}
	}
	return out
}

// find returns the index of the first run that ends after an offset.
func (o *sentOffsets) find(offset int64) int {
	i, _ := slices.BinarySearchFunc(o.runs, offset+1, func(r offsetRun, end int64) int { return cmp.Compare(r.end, end) })
	return i
}

func (o *sentOffsets) has(offset int64) bool {
	i := o.find(offset)
	return i < len(o.runs) && o.runs[i].from <= offset
}

// cutAt forgets all offsets from one on.
func (o *sentOffsets) cutAt(offset int64) {
	i := o.find(offset)
	if i < len(o.runs) {
		from := o.runs[i].from
		o.runs = o.runs[:i]
		o.addRun(from, offset)
	}
}

// canAdd reports whether the metadata of a commit has space for a letter. It leaves some for numbers to grow.
func (o *sentOffsets) canAdd(l *DeadLetter) bool {
	if i := o.find(l.afterPrevious - 1); i < len(o.runs) && o.runs[i].from <= l.Offset+1 {
		return true // it needs no new run
	}
	_, metadata := o.encode()
	return len(metadata) < maxSentBytes-100
}

// add takes a letter, and the offsets since the group's letter before it, so that those of other groups leave no gaps.
func (o *sentOffsets) add(l *DeadLetter) {
	o.newest = max(o.newest, l.Timestamp)
	o.addRun(l.afterPrevious, l.Offset+1)
}

func (o *sentOffsets) addRun(from, end int64) {
	if from >= end {
		return
	}
	first := o.find(from - 1)
	last := first
	for ; last < len(o.runs) && o.runs[last].from <= end; last++ {
		from, end = min(from, o.runs[last].from), max(end, o.runs[last].end)
	}
	o.runs = slices.Replace(o.runs, first, last, offsetRun{from, end})
}

// encode returns the offset to commit, before which all letters are sent. The metadata has newest, and then the lengths of
// each gap and run, as far as they fit.
func (o *sentOffsets) encode() (offset int64, metadata string) {
	runs := o.runs
	if len(runs) > 0 && runs[0].from == 0 {
		offset, runs = runs[0].end, runs[1:]
	}
	text, at := strconv.AppendInt(nil, o.newest, 10), offset
	for _, r := range runs {
		longer := fmt.Appendf(text, " %d %d", r.from-at, r.end-r.from)
		if len(longer) > maxSentBytes {
			break
		}
		text, at = longer, r.end
	}
	return offset, string(text)
}

// decodeSentOffsets undoes encode. After a reset of the group, which leaves no metadata, the offset alone counts.
func decodeSentOffsets(offset int64, metadata string) *sentOffsets {
	const anyTime = 1<<48 - 1
	o := &sentOffsets{newest: anyTime}
	offset = min(max(offset, 0), math.MaxInt64/2)
	o.addRun(0, offset)
	var numbers []int64
	for word := range strings.SplitSeq(metadata, " ") {
		n, err := strconv.ParseUint(word, 10, 48) // sums cannot overflow
		if err != nil {
			return o
		}
		numbers = append(numbers, int64(n))
	}
	o.newest = numbers[0]
	for rest := numbers[1:]; len(rest) >= 2; rest = rest[2:] {
		from := offset + rest[0]
		offset = from + rest[1]
		o.addRun(from, offset)
	}
	return o
}

func fetchSentLetters(ctx context.Context, c *operate.Client, d DeadLetters) (sentLetters, error) {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	group := SentLettersGroup(d.Group)
	fetched, err := c.Admin.FetchOffsets(ctx, group)
	if err == nil {
		err = fetched.Error()
	}
	if err != nil {
		return nil, operate.WrapError("look up the sent letters in group "+group, err)
	}
	sent := sentLetters{}
	for partition, o := range fetched[d.Topic] {
		sent[partition] = decodeSentOffsets(o.At, o.Metadata)
	}
	return sent, nil
}

// fitSentLetters makes the notes fit the present log. Offsets before its start count as sent. Notes are ahead of the log if
// that was cut or created again, and would then hide new letters.
func fitSentLetters(ctx context.Context, c *operate.Client, d DeadLetters, sent sentLetters) error {
	starts, startErr := c.FindOffsets(ctx, operate.Position{Kind: operate.AtStart}, d.Topic)
	ends, err := c.EndOffsets(ctx, true, d.Topic)
	if err = cmp.Or(startErr, err); err != nil {
		return err
	}
	for _, r := range d.Ranges {
		o, start, end := sent.in(r.Partition), starts[d.Topic][r.Partition], ends[d.Topic][r.Partition]
		firstNewer := func(from, until int64) (offset int64) {
			offset = until
			err = cmp.Or(err, d.Read(ctx, operate.TopicPartition{Topic: d.Topic, Partition: r.Partition}, from, until, func(record *kgo.Record) bool {
				if record.Timestamp.UnixMilli() > o.newest {
					offset = record.Offset
				}
				return offset == until
			}))
			return offset
		}
		// A sent letter ends the last run, so one record shows whether the notes are about this log.
		if n := len(o.runs); n > 0 && o.runs[n-1].end > start {
			if last := o.runs[n-1].end - 1; last >= end || firstNewer(last, last+1) == last {
				o.cutAt(firstNewer(start, end))
			}
		}
		o.addRun(0, start)
	}
	return err
}

// newSentLettersClient returns a client for commitSentLetters.
func newSentLettersClient(c *operate.Client) (*kgo.Client, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), lastCommitWithRetention)
	return kgo.NewClient(append(slices.Clip(c.Kafka.Opts()), kgo.MaxVersions(versions))...)
}

func commitSentLetters(ctx context.Context, client *kgo.Client, d DeadLetters, sent sentLetters) error {
	if len(d.Ranges) == 0 {
		return nil
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.RetentionTimeMillis = SentLettersGroup(d.Group), sentRetention.Milliseconds()
	topic := kmsg.OffsetCommitRequestTopic{Topic: d.Topic}
	for _, r := range d.Ranges { // another call may be sending those of other partitions
		offset, metadata := sent.in(r.Partition).encode()
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: r.Partition, Offset: offset, Metadata: &metadata})
	}
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(ctx, client)
	if err == nil {
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	return operate.WrapError("note the sent letters in group "+request.Group, err)
}
