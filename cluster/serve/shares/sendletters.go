package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// letters is a batch of dead letters for a partition.
type letters struct {
	Partition wire.TopicIDPartition `json:"Partition"`
	Batch     []byte                `json:"Batch"`
}

const (
	// maxSentLetterBytes fit into a call between brokers, which has 16 MiB, as base64 and beside the group's id.
	maxSentLetterBytes = 12<<20 - 64<<10
	// letterHeaderBytes is more than the headers of a letter have, without the group's id.
	letterHeaderBytes = 1 << 10
)

var (
	errDropped = errors.New("the queue is dropped")
	// errBuildAgain says that the writer has changed its limits, so that the next batch is smaller.
	errBuildAgain = errors.New("the letters are too large")
)

// unreadableError says that the letter of a record has to wait, while later ones can be written.
type unreadableError struct {
	error
	offset wire.Offset
}

// send writes one batch with the letters of the first dead records, and finishes these. If the last batch may
// have been appended, it sends that one again.
func (w *letterWriter) send(c *groupSettings, dead []share.Range, last share.LetterBatch) error {
	ctx, cancel := context.WithTimeout(w.s.ctx, callTimeout)
	defer cancel()
	t, err := w.s.letterTopic(ctx, c.deadLetterTopic)
	if err != nil {
		return err
	}
	next := share.LetterBatch{To: wire.TopicIDPartition{Topic: t.ID, Partition: w.id.Partition % wire.Partition(len(t.Partitions))}}
	isRepeat := len(last.Records) > 0 && last.To.Topic == t.ID
	if isRepeat {
		next.To, dead = last.To, last.Records
	}
	b, err := w.build(c, dead, isRepeat)
	if err != nil {
		return err
	}
	for _, r := range dead {
		if r.Last = min(r.Last, b.below-1); r.Len() > 0 {
			next.Records = append(next.Records, r)
		}
	}
	isRepeat = isRepeat && slices.Equal(next.Records, last.Records)
	if next.Producer, next.Sequence = last.Producer, last.Sequence; !isRepeat && (next.To != last.To || len(last.Records) > 0) {
		if next.Producer, err = w.newProducerID(); err != nil {
			return err
		}
		next.Sequence = 0
	}
	b.raw.SetProducer(next.Producer, 0, next.Sequence)
	b.raw.SetCRC()
	// No letter is written before the death and the batch are stored, nor after a reset has given it up.
	if !w.stepAndStore(c, func() { w.setLetterBatch(next) }) {
		return errDropped
	}
	refusal, err := w.deliver(next.To, b.raw)
	if err != nil {
		return fmt.Errorf("partition %d of topic %s is not available (%w); bring its brokers back", next.To.Partition, t.Name, err)
	}
	if refusal.Code != wire.ErrNone {
		return w.handleRefusal(c, refusal, t, b, next, isRepeat)
	}
	w.step(c, func(wire.Timestamp) {
		w.machine.Bury(next.Records, b.below)
		if w.setLetterBatch(next.Next()); w.from == 0 {
			w.letterProblem = ""
		}
	})
	return nil
}

// setLetterBatch is called with the queue's turn.
func (q *queue) setLetterBatch(b share.LetterBatch) {
	if old := q.letterBatch; b.Producer != old.Producer || b.Sequence != old.Sequence || !slices.Equal(b.Records, old.Records) {
		q.sequence++
	}
	q.letterBatch = b
}

func (w *letterWriter) newProducerID() (wire.ProducerID, error) {
	ctx, cancel := context.WithTimeout(w.s.ctx, callTimeout)
	defer cancel()
	id, err := w.s.opts.NewProducerID(ctx)
	if err != nil {
		return id, fmt.Errorf("the controller gives no producer id (%w); bring the voters back", err)
	}
	return id, nil
}

// build returns the letters of the first dead records. For a repeat, a record that cannot be read is an error
// even if it is not the first, since a shorter batch would not be recognized.
func (w *letterWriter) build(c *groupSettings, dead []share.Range, isRepeat bool) (builtLetters, error) {
	partition, maxBytes := w.partition(), w.maxBytes
	if isRepeat { // a letter grows if its record is gone meanwhile
		maxBytes *= 2
	}
	w.s.building <- struct{}{}
	began := time.Now()
	b, err := w.buildLetters(partition.Log(), c, dead, maxBytes, w.omission)
	w.took += time.Since(began)
	<-w.s.building
	if code := w.checkLeads(partition); code != wire.ErrNone { // records may have seemed to be gone
		return b, fmt.Errorf("their partition is not available (%s); bring its brokers back", code)
	}
	if err == nil || b.raw != nil && !isRepeat { // the next attempt meets the error first
		return b, nil
	}
	if errors.Is(err, compress.ErrTooLarge) {
		return b, w.omit(b.below, "the record is too large to be decompressed")
	}
	if errors.Is(err, storage.ErrRemote) {
		return b, fmt.Errorf("the record at offset %d is not at hand (%w); 'kraftgo bucket status' shows whether the bucket works", b.below, err)
	}
	if storage.IsDamage(err) {
		w.s.opts.Logs.ReadFailed(partition, b.below, err)
	}
	err = fmt.Errorf("the record at offset %d cannot be copied (%w); wait for its repair, or turn errors.deadletterqueue.copy.record.enable off", b.below, err)
	if !isRepeat {
		err = &unreadableError{err, b.below}
	}
	return b, err
}

// omit makes the next attempt write the letter of a record without its content.
func (w *letterWriter) omit(offset wire.Offset, reason string) error {
	w.omission = omission{offset, reason}
	w.s.opts.Log.Warn("a dead letter is written without its content", "group", w.group.id, "partition", w.name, "offset", offset, "reason", reason)
	return errBuildAgain
}

// deliver has the leader of a partition append a batch.
func (w *letterWriter) deliver(to wire.TopicIDPartition, raw batch.Header) (share.Refusal, error) {
	leader := leaderOf(w.s.opts.Image(), to)
	if len(raw) > maxSentLetterBytes && leader != w.s.opts.Broker && leader != wire.NoBroker {
		return share.Refusal{Code: wire.ErrMessageTooLarge}, nil
	}
	ctx, cancel := context.WithTimeout(w.s.ctx, callTimeout)
	defer cancel()
	a, err := w.s.call(ctx, leader, &call{Group: []byte(w.group.id), Letters: &letters{to, raw}})
	if err != nil {
		return share.Refusal{}, err
	}
	return a.Refusal, nil
}

// handleRefusal prepares the next attempt after a partition has refused a batch, and returns the error.
func (w *letterWriter) handleRefusal(c *groupSettings, r share.Refusal, t *metadata.Topic, b builtLetters, sent share.LetterBatch, isRepeat bool) error {
	switch r.Code {
	case wire.ErrMessageTooLarge, wire.ErrRecordListTooLarge:
		if !isRepeat { // so the sequence is still unused
			w.step(c, func(wire.Timestamp) {
				w.setLetterBatch(share.LetterBatch{To: sent.To, Producer: sent.Producer, Sequence: sent.Sequence})
			})
		}
		if sent.Count() > 1 {
			w.maxBytes /= 8
			return errBuildAgain
		}
		if b.hasContent {
			reason := fmt.Sprintf("the letter would be too large: it has %d bytes, and the limits are its topic's max.message.bytes and 12 MiB", len(b.raw))
			return w.omit(sent.Records[0].First, reason)
		}
		return fmt.Errorf("a letter has %d bytes, which is too large for topic %s; raise its max.message.bytes", len(b.raw), t.Name)
	case wire.ErrOutOfOrderSequenceNumber, wire.ErrInvalidProducerEpoch: // the topic has lost letters in an unclean election
		w.step(c, func(wire.Timestamp) { w.setLetterBatch(share.LetterBatch{}) })
	}
	return fmt.Errorf("partition %d of topic %s refuses them (%s); see its settings and replicas", sent.To.Partition, t.Name, cmp.Or(r.Message, r.Code.String()))
}

// appendLetters serves a call with letters. A single letter may exceed the topic's max.message.bytes by its
// headers. So it has the content of every record that a topic with the same limit has taken.
func (s *Service) appendLetters(ctx context.Context, group []byte, l *letters) share.Refusal {
	p, code := s.opts.Logs.LedPartition(l.Partition)
	if code != wire.ErrNone {
		return share.Refusal{Code: code}
	}
	extraBytes := 0
	if h, err := batch.ParseHead(l.Batch); err == nil && h.Count() == 1 {
		extraBytes = letterHeaderBytes + len(group)
	}
	return s.opts.Logs.AppendBatch(ctx, p, l.Batch, extraBytes)
}
