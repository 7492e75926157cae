package operate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/producing"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Resend says where the records of dead letters are sent again.
type Resend struct {
	Target   string // a topic that exists
	IsDryRun bool
	// Partitioner chooses the partition of each key for which it returns true, also in the record's own
	// topic. If it is nil, records keep their partition there, and Placer hashes keys in other topics.
	Partitioner func(key []byte, partitions int) (int32, bool)
	// Placer knows the hash of the target's keys. If it is nil, that is murmur2.
	Placer KeyPlacer
	// OnLetter is called for each letter that is not a duplicate, before its record is sent. It may be nil.
	OnLetter func(DeadLetter)
}

// KeyPlacer chooses the partitions of keys in one topic.
type KeyPlacer interface {
	// Check refuses a record whose partition is -1, if the right one is not known.
	Check(*kgo.Record) error
	// Partition returns false if the record of a key may go to any partition.
	Partition(key []byte, partitions int) (int32, bool)
}

// ResendResult counts the letters of a [Resend].
type ResendResult struct {
	Sent       int `json:"sent"`       // acknowledged; in a dry run, those that would be sent
	Duplicates int `json:"duplicates"` // left out, since an earlier letter is about the same record
	Unsendable int `json:"unsendable"`
}

// ResendDeadLetters writes the records of dead letters to a topic, with a new timestamp. The letters
// stay, so a second call sends the same records again. After an error, the result counts the records
// that are known to be written.
//
// It writes with a second Kafka client, which gets the options of c's. These must not name a group or
// a transactional id.
func (c *Client) ResendDeadLetters(ctx context.Context, d DeadLetters, r Resend) (result ResendResult, _ error) {
	if r.Target == d.Topic {
		return result, refuse("%s has the dead letters themselves: name the topic in which the records are to be processed", d.Topic)
	}
	w, err := c.newLetterWriter(ctx, r.Target)
	if err != nil {
		return result, err
	}
	defer w.producer.Close()
	w.chosen = r.Partitioner
	w.placer = r.Placer
	seen := map[[sha256.Size]byte]bool{}
	var writeErr error
	err = c.EachDeadRecord(ctx, d, []string{r.Target}, func(l DeadLetter) bool {
		id := l.recordID()
		if seen[id] {
			result.Duplicates++
			return true
		}
		if seen[id] = true; r.OnLetter != nil {
			r.OnLetter(l)
		}
		switch {
		case l.Record == nil:
			result.Unsendable++
		case r.IsDryRun:
			result.Sent++
			_, writeErr = w.newRecord(l)
		default:
			writeErr = w.add(ctx, l)
		}
		return writeErr == nil
	})
	if err = cmp.Or(writeErr, err); err == nil {
		err = w.flush(ctx)
	}
	result.Sent += w.written
	return result, c.ExplainRefusedWrite(ctx, r.Target, err)
}

// recordID is the same for two letters about one record. There are two if the record has died again
// after a reset, and in Apache Kafka or below level 4 if a leader has failed after it wrote the first. The
// content is part of the id, since a topic that is created again uses the same offsets.
func (l *DeadLetter) recordID() (id [sha256.Size]byte) {
	h := sha256.New()
	fmt.Fprintln(h, l.Origin)
	if l.Record != nil {
		fmt.Fprintln(h, len(l.Record.Key))
		h.Write(l.Record.Key)
		h.Write(l.Record.Value)
	}
	h.Sum(id[:0])
	return id
}

// A letterWriter waits for acknowledgements after this many records or bytes.
const (
	maxUnflushedRecords = 1000
	maxUnflushedBytes   = 4 << 20
)

// letterWriter writes records to one topic.
type letterWriter struct {
	producer   *kgo.Client
	limit      *producing.Limit
	topic      string
	partitions int
	byKey      kgo.TopicPartitioner
	chosen     func(key []byte, partitions int) (int32, bool) // [Resend.Partitioner]
	placer     KeyPlacer                                      // [Resend.Placer]
	unflushed  []letterRecord
	bytes      int // of unflushed
	written    int
}

// letterRecord is a record to write, and the place of its letter, by which a user can leave it out.
type letterRecord struct {
	*kgo.Record
	letter RecordPlace
}

// newLetterWriter returns a writer with a client of its own, whose end also ends the attempts to write.
func (c *Client) newLetterWriter(ctx context.Context, topic string) (*letterWriter, error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	detail, err := c.Topic(ctx, topic)
	if err != nil {
		return nil, err
	}
	limit := producing.FindLimit(ctx, c.kafka, topic)
	options := append(producing.WatchResponses(c.kafka, limit.NoteResponse), limit.Option(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	producer, err := kgo.NewClient(slices.Concat(c.kafka.Opts(), options)...)
	return &letterWriter{producer: producer, limit: limit, topic: topic, partitions: len(detail.Partitions), byKey: kgo.StickyKeyPartitioner(nil).ForTopic(topic)}, err
}

// newRecord returns the record to write for a letter, with its partition.
func (w *letterWriter) newRecord(l DeadLetter) (*kgo.Record, error) {
	origin := l.Record
	r := &kgo.Record{Topic: w.topic, Partition: -1, Key: origin.Key, Value: origin.Value, Headers: origin.Headers}
	isHome := origin.Topic == w.topic && int(origin.Partition) < w.partitions
	hashed, isHashed := int32(0), false
	switch {
	case w.chosen != nil:
		hashed, isHashed = w.chosen(r.Key, w.partitions)
	case isHome || r.Key == nil:
	case w.placer != nil:
		if err := w.placer.Check(r); err != nil {
			return nil, refuse("letter %s: %w", l.RecordPlace, err)
		}
		hashed, isHashed = w.placer.Partition(r.Key, w.partitions)
	default:
		hashed, isHashed = int32(w.byKey.Partition(r, w.partitions)), true
	}
	switch {
	case isHashed:
		r.Partition = hashed
	case isHome:
		r.Partition = origin.Partition
	default:
		r.Partition = int32((w.written + len(w.unflushed)) % w.partitions)
	}
	return r, nil
}

// add takes the Record of a letter.
func (w *letterWriter) add(ctx context.Context, l DeadLetter) error {
	r, err := w.newRecord(l)
	if err != nil {
		return err
	}
	w.unflushed, w.bytes = append(w.unflushed, letterRecord{r, l.RecordPlace}), w.bytes+len(r.Key)+len(r.Value)
	for _, h := range r.Headers {
		w.bytes += len(h.Key) + len(h.Value)
	}
	if len(w.unflushed) < maxUnflushedRecords && w.bytes < maxUnflushedBytes {
		return nil
	}
	return w.flush(ctx)
}

// flush sends the added records, and waits for their acknowledgements.
func (w *letterWriter) flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	var mu sync.Mutex // guards written and failure, also after a timeout
	var written int
	var failure error
	for _, r := range w.unflushed {
		w.producer.Produce(ctx, r.Record, func(_ *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				written++
			} else if failure == nil {
				failure = w.limit.Explain("the record of letter "+r.letter.String(), r.Record, err)
			}
		})
	}
	err := w.producer.Flush(ctx)
	mu.Lock()
	defer mu.Unlock()
	w.unflushed, w.bytes, w.written = nil, 0, w.written+written
	return WrapError("write to "+w.topic, cmp.Or(failure, err))
}

// ResendWarnings returns what an operator should know before the dead letters of a group are sent to
// a topic: other groups would get the records too, or the group itself would not.
func (c *Client) ResendWarnings(ctx context.Context, group, target string) (warnings []string) {
	readers, err := c.groupsThatRead(ctx, target)
	if err != nil {
		return []string{fmt.Sprintf("it is not known which groups read %s, and would get these records: %v", target, err)}
	}
	var others []string
	for _, name := range readers {
		if name != group {
			others = append(others, escape.Name(name))
		}
	}
	if len(others) > 0 {
		warnings = append(warnings, fmt.Sprintf("other groups read %s, and get these records too: %s", target, FormatNames(others)))
	} else if isRestricted, _ := c.IsRestricted(ctx); isRestricted { // false after an error
		warnings = append(warnings, fmt.Sprintf("groups that this user may not see may read %s, and would get these records too", target))
	}
	if len(others) == len(readers) {
		warnings = append(warnings, fmt.Sprintf("group %s does not read %s now", escape.Name(group), target))
	}
	return warnings
}

// groupsThatRead returns the groups that have offsets or assigned partitions in a topic, sorted.
func (c *Client) groupsThatRead(ctx context.Context, topic string) (readers []string, err error) {
	groups, err := c.listGroups(ctx)
	var shares, others []string
	for _, g := range groups {
		if g.Type == ShareGroup {
			shares = append(shares, g.Group)
		} else {
			others = append(others, g.Group)
		}
	}
	note := func(group string, partitions []GroupPartition, groupErr error) {
		err = cmp.Or(err, WrapError("look up the offsets of group "+group, groupErr))
		if slices.ContainsFunc(partitions, func(p GroupPartition) bool { return p.Topic == topic }) {
			readers = append(readers, group)
		}
	}
	for name, o := range c.fetchShareOffsets(ctx, shares...) {
		note(name, o.partitions, o.err)
	}
	for batch := range slices.Chunk(others, maxGroupsPerRequest) {
		members := c.groupMembers(ctx, batch)
		for name, answer := range c.admin.FetchManyOffsets(ctx, batch...) {
			note(name, groupPartitions(answer.Fetched, members[name]), answer.Err)
		}
	}
	slices.Sort(readers)
	return readers, err
}
