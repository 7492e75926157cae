package queues

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// Resend says where the records of dead letters are sent again.
type Resend struct {
	Target   string // a topic that exists; "": each record returns to its own
	IsDryRun bool
	IsAgain  bool // letters that were sent before are sent too
	// Partitioner chooses the partition of each key for which it returns true, also in the record's own
	// topic. If it is nil, records keep their partition there, and a KeyPlacer hashes keys in other topics.
	Partitioner func(key []byte, partitions int) (int32, bool)
	// OnTarget is called for each topic before the first record for it. It returns what knows the hash of the topic's keys.
	// If it is nil, that is murmur2.
	OnTarget func(topic string) KeyPlacer
	// OnWarning gets what an operator should know, before the first record that it is about. It may be nil.
	OnWarning func(string)
	// OnLetter is called for each letter that is neither a duplicate nor left out as sent, before its record is sent. It may be nil.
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
	SentBefore int `json:"sentBefore"` // left out, since an earlier call has sent them
}

// ResendDeadLetters writes the records of dead letters again, with a new timestamp, and notes the letters as sent
// in their [SentLettersGroup]. After an error, the result counts the records that are known to be written.
//
// It writes with further Kafka clients, which get the options of c's. These must not name a group or
// a transactional id.
func ResendDeadLetters(ctx context.Context, c *operate.Client, d DeadLetters, r Resend) (ResendResult, error) {
	if r.Target == d.Topic {
		return ResendResult{}, operate.Refuse("%s has the dead letters themselves: name the topic in which the records are to be processed", d.Topic)
	}
	if d.Read == nil {
		d.Read = fetch.NewRecordReader(c)
	}
	s := &resender{Resend: r, client: c, letters: d, origins: NewOrigins(c, d, r.Target)}
	s.writers, s.isWritten, s.originTopics = map[string]*letterWriter{}, map[[sha256.Size]byte]bool{}, map[string]bool{}
	defer s.close()
	if err := s.open(ctx); err != nil {
		return s.result, err
	}
	var takeErr error
	err := EachDeadLetter(ctx, c, s.letters, func(l DeadLetter) bool {
		takeErr = s.take(ctx, l)
		return takeErr == nil
	})
	// What comes before a refused letter is sent, so that the next call can go on behind it.
	flushErr := s.flush(ctx)
	return s.result, cmp.Or(takeErr, err, flushErr)
}

// A resender waits for acknowledgements after this many records or bytes.
const (
	maxUnflushedRecords = 1000
	maxUnflushedBytes   = 4 << 20
)

// resender is one call of [ResendDeadLetters].
type resender struct {
	Resend
	client       *operate.Client
	committer    *kgo.Client
	letters      DeadLetters
	sent         sentLetters // those whose records are acknowledged
	planned      sentLetters // also those that are not flushed
	origins      *Origins
	writers      map[string]*letterWriter
	isWritten    map[[sha256.Size]byte]bool // for each record so far
	duplicates   []*chosenLetter            // since the last flush
	result       ResendResult
	originTopics map[string]bool // of the records so far

	unflushedRecords, unflushedBytes int
}

// open looks up the sent letters anew, since a preview may be old.
func (s *resender) open(ctx context.Context) (err error) {
	if s.sent, err = fetchSentLetters(ctx, s.client, s.letters); err != nil {
		return err
	}
	if err := fitSentLetters(ctx, s.client, s.letters, s.sent); err != nil {
		return err
	}
	s.planned, s.letters.sent = s.sent.clone(), nil
	if s.IsDryRun {
		return nil
	}
	if s.committer, err = newSentLettersClient(s.client); err != nil {
		return err
	}
	return s.commit(ctx) // a missing right shows before any record is sent
}

func (s *resender) close() {
	for _, w := range s.writers {
		w.producer.Close()
	}
	if s.committer != nil {
		s.committer.Close()
	}
}

// take handles the next letter.
func (s *resender) take(ctx context.Context, l DeadLetter) error {
	l.IsSent = s.sent.in(l.Partition).has(l.Offset)
	isLeftOut := l.IsSent && !s.IsAgain
	if !isLeftOut || s.letters.Key != nil {
		s.origins.Read(ctx, &l)
	}
	switch {
	case ctx.Err() != nil:
		return operate.WrapError("read the dead letters of group "+s.letters.Group, ctx.Err())
	case !s.letters.mayMatch(ctx, &l), isLeftOut && l.Unsendable != "":
		return nil
	case isLeftOut:
		s.result.SentBefore++
		s.planned.in(l.Partition).add(&l) // closes the gap before a letter that was sent alone
		s.sent.in(l.Partition).add(&l)
		return nil
	}
	// Any client that may write to the dead letter topic can make up a letter, and so choose its topic.
	if s.Target == "" && l.Record != nil {
		if err := s.origins.checkTopic(ctx, l.Origin.Topic); err != nil {
			l.Record, l.Unsendable = nil, err.Error()
		}
	}
	c := &chosenLetter{DeadLetter: l, id: l.recordID()}
	_, isDuplicate := s.isWritten[c.id]
	if !isDuplicate {
		s.isWritten[c.id] = false
		if s.OnLetter != nil {
			s.OnLetter(l)
		}
	}
	if l.Record != nil {
		if err := s.plan(c); err != nil {
			return err
		}
	}
	switch {
	case isDuplicate:
		s.result.Duplicates++
		c.Record = nil // there may be many
		s.duplicates = append(s.duplicates, c)
	case l.Record == nil:
		s.result.Unsendable++
	default:
		return s.send(ctx, c)
	}
	return nil
}

// chosenLetter is a letter whose record a call is to send.
type chosenLetter struct {
	DeadLetter
	id      [sha256.Size]byte // of its record
	isNoted bool              // the notes have space for it
}

// plan refuses a letter that could not be noted as sent, unless the caller accepts that.
func (s *resender) plan(l *chosenLetter) error {
	o := s.planned.in(l.Partition)
	if l.isNoted = o.canAdd(&l.DeadLetter); l.isNoted {
		o.add(&l.DeadLetter)
	} else if !s.IsAgain {
		return operate.Refuse("letter %s cannot be noted as sent, since sent and unsent letters alternate %d times in its partition. Send the others too, or remove them with "+
			"'kraftgo topic trim'. With --again --partition %d --from offset:%d, the rest is sent without a note", l.RecordPlace, len(o.runs), l.Partition, l.Offset)
	}
	return nil
}

// note is called when a letter's record is acknowledged.
func (s *resender) note(l *chosenLetter) {
	s.isWritten[l.id] = true
	if l.isNoted {
		s.sent.in(l.Partition).add(&l.DeadLetter)
	}
}

func (s *resender) send(ctx context.Context, l *chosenLetter) (err error) {
	topic := cmp.Or(s.Target, l.Origin.Topic)
	w := s.writers[topic]
	if w == nil {
		if w, err = newLetterWriter(ctx, s.client, topic); err != nil {
			return err
		}
		if s.writers[topic], w.chosen = w, s.Partitioner; s.OnTarget != nil {
			w.placer = s.OnTarget(topic)
		}
	}
	s.warn(ctx, l.Origin.Topic, topic)
	r, err := w.newRecord(l.DeadLetter)
	if err != nil {
		return err
	}
	if s.IsDryRun {
		s.result.Sent++
		return nil
	}
	w.unflushed = append(w.unflushed, letterRecord{r, l})
	s.unflushedRecords++
	s.unflushedBytes += len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		s.unflushedBytes += len(h.Key) + len(h.Value)
	}
	if s.unflushedRecords < maxUnflushedRecords && s.unflushedBytes < maxUnflushedBytes {
		return nil
	}
	return s.flush(ctx)
}

// warn is called for each record, with the topics from which it comes and to which it goes.
func (s *resender) warn(ctx context.Context, origin, target string) {
	if s.OnWarning == nil || s.originTopics[origin] {
		return
	}
	s.originTopics[origin] = true
	switch {
	case s.Target == "" || len(s.originTopics) == 1:
		for _, warning := range ResendWarnings(ctx, s.client, s.letters.Group, target) {
			s.OnWarning(warning)
		}
	case len(s.originTopics) == 2:
		s.OnWarning("the records of several topics are mixed in " + target + "; without a target, each returns to its own")
	}
}

// flush writes the records, and then notes the letters of the acknowledged ones. A crash between the two repeats
// records, and loses none.
func (s *resender) flush(ctx context.Context) (err error) {
	if s.IsDryRun {
		return nil
	}
	for topic, w := range s.writers {
		written, writeErr := w.flush(ctx)
		for _, l := range written {
			s.note(l)
		}
		s.result.Sent += len(written)
		err = cmp.Or(err, mirrors.ExplainRefusedWrite(ctx, s.client, topic, writeErr))
	}
	for _, l := range s.duplicates {
		if s.isWritten[l.id] {
			s.note(l)
		}
	}
	s.duplicates, s.unflushedRecords, s.unflushedBytes = nil, 0, 0
	if commitErr := s.commit(ctx); commitErr != nil {
		return errors.Join(err, fmt.Errorf("%w; the next run sends up to %s again", commitErr, plural.Count(min(s.result.Sent, maxUnflushedRecords), "record")))
	}
	return err
}

// commit also works after an interrupt, which must not make the next call repeat records.
func (s *resender) commit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), operate.RequestTimeout)
	defer cancel()
	return commitSentLetters(ctx, s.committer, s.letters, s.sent)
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
		fmt.Fprintln(h, len(l.Record.Value))
		h.Write(l.Record.Value)
		fmt.Fprintf(h, "%q", l.Record.Headers)
	}
	h.Sum(id[:0])
	return id
}

// ResendWarnings returns what an operator should know before the dead letters of a group are sent to
// a topic: other groups would get the records too, or the group itself would not.
func ResendWarnings(ctx context.Context, c *operate.Client, group, target string) (warnings []string) {
	readers, err := groupsThatRead(ctx, c, target)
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
		warnings = append(warnings, fmt.Sprintf("other groups read %s, and get these records too: %s", target, operate.FormatNames(others)))
	} else if isRestricted, _ := access.IsRestricted(ctx, c); isRestricted { // false after an error
		warnings = append(warnings, fmt.Sprintf("groups that this user may not see may read %s, and would get these records too", target))
	}
	if len(others) == len(readers) {
		warnings = append(warnings, fmt.Sprintf("group %s does not read %s now", escape.Name(group), target))
	}
	return warnings
}

// groupsThatRead returns the groups that have offsets or assigned partitions in a topic, sorted.
func groupsThatRead(ctx context.Context, c *operate.Client, topic string) (readers []string, err error) {
	listed, err := groups.ListWithoutCounts(ctx, c)
	var shares, others []string
	for _, g := range listed {
		if g.Type == groups.ShareGroup {
			shares = append(shares, g.Group)
		} else {
			others = append(others, g.Group)
		}
	}
	note := func(group string, partitions []groups.GroupPartition, groupErr error) {
		err = cmp.Or(err, operate.WrapError("look up the offsets of group "+group, groupErr))
		if slices.ContainsFunc(partitions, func(p groups.GroupPartition) bool { return p.Topic == topic }) {
			readers = append(readers, group)
		}
	}
	for name, o := range groups.FetchShareOffsets(ctx, c, shares...) {
		note(name, o.Partitions, o.Err)
	}
	for batch := range slices.Chunk(others, groups.MaxGroupsPerRequest) {
		members := groups.Members(ctx, c, batch)
		for name, answer := range c.Admin.FetchManyOffsets(ctx, batch...) {
			note(name, groups.GroupPartitions(answer.Fetched, members[name]), answer.Err)
		}
	}
	slices.Sort(readers)
	return readers, err
}
