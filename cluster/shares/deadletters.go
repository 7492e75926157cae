package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// letters is a batch of dead letters for a partition.
type letters struct {
	Partition wire.TopicIDPartition `json:"Partition"`
	Batch     []byte                `json:"Batch"`
}

const (
	// These limit the letters of one batch. A single letter may be larger.
	maxLetters     = 2000
	maxLetterBytes = 512 << 10
	// maxSentLetterBytes fit into a call between brokers, which has 16 MiB, as base64.
	maxSentLetterBytes = 12<<20 - 1<<10
	// quietFailures is how many attempts in a row may fail before that is a problem. It covers an election.
	quietFailures  = 3
	maxLetterPause = 2 * time.Second
)

// writeLetters writes dead letters until no record of the queue is dead, or the queue is dropped.
func (q *queue) writeLetters() {
	s, failures, maxBytes := q.s, 0, maxLetterBytes
	for {
		var dead []share.Range
		c := s.settingsOf(q.group.id)
		// No letter is written before the death is stored, nor after a reset has given it up.
		ticket, _ := q.step(c, func(wire.Timestamp) {
			if dead = q.machine.DeadRecords(maxLetters); len(dead) == 0 {
				q.isWritingLetters = false
				return
			}
			s.mu.Lock()
			q.drawTicketLocked()
			s.mu.Unlock()
		})
		s.store(q.group.id)
		if len(dead) == 0 || q.awaitStored(s.ctx, ticket) != wire.ErrNone {
			return
		}
		below, err := q.sendLetters(c, dead, maxBytes)
		if errors.Is(err, errTooLarge) && maxBytes > 0 { // the topic may take single ones
			maxBytes /= 8
			continue
		}
		if failures++; err == nil {
			failures = 0
		}
		q.step(c, func(wire.Timestamp) {
			if err == nil {
				q.machine.Bury(dead, below)
				q.letterProblem = ""
			} else if problem := "dead letters cannot be written: " + err.Error(); failures > quietFailures && problem != q.letterProblem {
				q.letterProblem = problem
				s.opts.Log.Warn("could not write the dead letters of a share group", "group", q.group.id, "partition", q.name, "error", err)
				s.mu.Lock()
				q.drawTicketLocked()
				s.mu.Unlock()
			}
		})
		s.store(q.group.id)
		if err != nil && !pause(s.ctx, min(25*time.Millisecond<<min(failures, 10), maxLetterPause)) {
			return
		}
	}
}

var errTooLarge = errors.New("raise its max.message.bytes")

// sendLetters writes the letters of the first dead records: those below the offset that it returns.
func (q *queue) sendLetters(c *groupSettings, dead []share.Range, maxBytes int) (below wire.Offset, _ error) {
	ctx, cancel := context.WithTimeout(q.s.ctx, callTimeout)
	defer cancel()
	t, err := q.s.letterTopic(ctx, c.deadLetterTopic)
	if err != nil {
		return 0, err
	}
	partition := q.partition()
	q.s.building <- struct{}{}
	raw, below, err := q.buildLetters(partition.Log(), c, dead, maxBytes)
	<-q.s.building
	if code := q.checkLeads(partition); err == nil && code != wire.ErrNone { // records may have seemed to be gone
		return 0, fmt.Errorf("their partition is not available (%s); bring its brokers back", code)
	}
	if err != nil {
		return 0, fmt.Errorf("the record at offset %d cannot be copied (%w); wait for its repair, or turn errors.deadletterqueue.copy.record.enable off", below, err)
	}
	to := wire.TopicIDPartition{Topic: t.ID, Partition: q.id.Partition % wire.Partition(len(t.Partitions))}
	leader := leaderOf(q.s.opts.Image(), to)
	if len(raw) > maxSentLetterBytes && leader != q.s.opts.Broker {
		return 0, fmt.Errorf("a letter has %d bytes, and at most %d can go to another broker; turn errors.deadletterqueue.copy.record.enable off", len(raw), maxSentLetterBytes)
	}
	a, err := q.s.call(ctx, leader, &call{Letters: &letters{to, raw}})
	switch {
	case err != nil:
		return 0, fmt.Errorf("partition %d of topic %s is not available (%w); bring its brokers back", to.Partition, t.Name, err)
	case a.Refusal.Code == wire.ErrMessageTooLarge || a.Refusal.Code == wire.ErrRecordListTooLarge:
		return 0, fmt.Errorf("a letter has %d bytes, which is too large for topic %s; %w", len(raw), t.Name, errTooLarge)
	case a.Refusal.Code != wire.ErrNone:
		return 0, fmt.Errorf("partition %d of topic %s refuses them (%s); see its settings and replicas", to.Partition, t.Name, cmp.Or(a.Refusal.Message, a.Refusal.Code.String()))
	}
	return below, nil
}

// letterTopic returns the topic with a name, if it may get dead letters. The group's members need no right
// to write to it, so it must have allowed this use.
func (s *Service) letterTopic(ctx context.Context, name string) (*metadata.Topic, error) {
	image := s.opts.Image()
	switch settings := s.opts.Settings(image); {
	case name == "":
		return nil, errors.New("the group has no dead letter topic any more; set " + config.DeadLetterTopic + ", or reset the group")
	case control.CheckTopicName(name) != "":
		return nil, fmt.Errorf("no topic can have the name %q; change the group's %s", name, config.DeadLetterTopic)
	case !strings.HasPrefix(name, settings.DeadLetterPrefix) || control.InternalTopic(name):
		return nil, fmt.Errorf("the name of topic %s does not begin with %q; change the group's %s", name, settings.DeadLetterPrefix, config.DeadLetterTopic)
	case image.Topic(name) == nil && settings.CreatesDeadLetterTopics:
		if err := s.opts.CreateTopics(ctx, name); err != nil {
			return nil, fmt.Errorf("topic %s could not be created (%w); create it with %s=true", name, err, config.DeadLettersEnabled)
		}
		image = s.opts.Image()
	}
	t := image.Topic(name)
	if t == nil {
		return nil, fmt.Errorf("topic %s does not exist; create it with %s=true", name, config.DeadLettersEnabled)
	}
	if own := image.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: name}); !strings.EqualFold(strings.TrimSpace(own[config.DeadLettersEnabled]), "true") {
		return nil, fmt.Errorf("topic %s does not allow them; set its %s=true", name, config.DeadLettersEnabled)
	}
	return t, nil
}

// buildLetters returns a batch with the letters of the records below an offset. Its headers and texts are
// those of Kafka (KIP-1191). After an error, the offset is that of the record which has caused it.
func (q *queue) buildLetters(log *storage.Log, c *groupSettings, dead []share.Range, maxBytes int) (_ batch.Header, below wire.Offset, err error) {
	var b batch.Builder
	var headers []batch.RecordHeader
	from, now, count := source{log: log}, wire.Timestamp(time.Now().UnixMilli()), 0
	add := func(name, value string) {
		headers = append(headers, batch.RecordHeader{Key: []byte("__dlq.errors." + name), Value: []byte(value)})
	}
all:
	for _, r := range dead {
		for below = r.First; below <= r.Last; below++ {
			var record batch.Record
			if c.copiesRecords {
				if record, err = from.recordAt(below); err != nil && count == 0 {
					return nil, below, err
				} else if err != nil {
					break all
				}
			}
			headers = record.Headers(headers[:0])
			add("topic", q.name.Topic)
			add("partition", strconv.Itoa(int(q.id.Partition)))
			add("offset", strconv.FormatInt(int64(below), 10))
			add("group", q.group.id)
			add("delivery.count", strconv.Itoa(int(r.Deliveries)))
			if r.State == share.Rejected {
				add("message", "Offset rejected by client.")
			} else {
				add("message", "Offset delivery count exceeded the threshold.")
			}
			if count == 0 {
				b.Reset(batch.Template{Codec: from.codec}) // a record that fitted only when compressed must fit again
			} else if b.SizeWith(now, record.Key, record.Value, headers) > maxBytes {
				break all
			}
			if err := b.Append(now, record.Key, record.Value, headers); err != nil {
				return nil, below, err
			}
			count++
		}
	}
	raw, err := b.Finish()
	return raw, below, err
}

// source reads single records of a log, at rising offsets.
type source struct {
	log     *storage.Log
	end     wire.Offset // of the batch that records reads
	codec   batch.Codec
	records batch.Iterator
	next    batch.Record
	hasNext bool
}

// maxPlainBytes limits the uncompressed records of a batch. It is above what a producer may send.
const maxPlainBytes = 1 << 30

// recordAt returns the record at an offset. It is empty if retention or compaction has removed it.
func (s *source) recordAt(o wire.Offset) (batch.Record, error) {
	if o >= s.end {
		slice, _, err := s.log.Read(o, 1, s.log.End(), true)
		if slice.Len() == 0 {
			return batch.Record{}, err
		}
		defer slice.Release()
		raw := make([]byte, slice.Len())
		if _, err := slice.ReadInto(raw); err != nil {
			return batch.Record{}, err
		}
		h, err := batch.Parse(raw)
		if err == nil {
			err = h.CheckCRC()
		}
		if err != nil {
			return batch.Record{}, err
		}
		plain, err := h.Plain(nil, maxPlainBytes)
		if err != nil {
			return batch.Record{}, err
		}
		s.end, s.codec, s.records = h.NextOffset(), h.Codec(), h.Iterate(plain)
		s.hasNext = s.records.Next(&s.next)
	}
	for s.hasNext && s.next.Offset < o {
		s.hasNext = s.records.Next(&s.next)
	}
	if s.hasNext && s.next.Offset == o {
		return s.next, nil
	}
	return batch.Record{}, s.records.Err()
}
