package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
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
		below, took, err := q.sendLetters(c, dead, maxBytes)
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
		// A batch that takes long to decompress must not keep a processor and the memory for that busy.
		if err != nil && !pause(s.ctx, max(min(25*time.Millisecond<<min(failures, 10), maxLetterPause), min(time.Duration(failures), 20)*took)) {
			return
		}
	}
}

var errTooLarge = errors.New("raise its max.message.bytes")

// sendLetters writes the letters of the first dead records: those below the offset that it returns.
// took is the time in which it has built them.
func (q *queue) sendLetters(c *groupSettings, dead []share.Range, maxBytes int) (below wire.Offset, took time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(q.s.ctx, callTimeout)
	defer cancel()
	t, err := q.s.letterTopic(ctx, c.deadLetterTopic)
	if err != nil {
		return 0, took, err
	}
	partition := q.partition()
	q.s.building <- struct{}{}
	began := time.Now()
	raw, below, err := q.buildLetters(partition.Log(), c, dead, maxBytes)
	took = time.Since(began)
	<-q.s.building
	if code := q.checkLeads(partition); err == nil && code != wire.ErrNone { // records may have seemed to be gone
		return 0, took, fmt.Errorf("their partition is not available (%s); bring its brokers back", code)
	}
	if storage.IsDamage(err) {
		q.s.opts.Logs.ReadFailed(partition, below, err)
	}
	if errors.Is(err, compress.ErrTooLarge) {
		return 0, took, fmt.Errorf("the record at offset %d cannot be copied (%w); turn errors.deadletterqueue.copy.record.enable off", below, err)
	}
	if err != nil {
		return 0, took, fmt.Errorf("the record at offset %d cannot be copied (%w); wait for its repair, or turn errors.deadletterqueue.copy.record.enable off", below, err)
	}
	to := wire.TopicIDPartition{Topic: t.ID, Partition: q.id.Partition % wire.Partition(len(t.Partitions))}
	leader := leaderOf(q.s.opts.Image(), to)
	if len(raw) > maxSentLetterBytes && leader != q.s.opts.Broker {
		return 0, took, fmt.Errorf("a letter has %d bytes, and at most %d can go to another broker; turn errors.deadletterqueue.copy.record.enable off", len(raw), maxSentLetterBytes)
	}
	ctx, cancel = context.WithTimeout(q.s.ctx, callTimeout) // the letters may have taken longer than the first one
	defer cancel()
	a, err := q.s.call(ctx, leader, &call{Letters: &letters{to, raw}})
	switch {
	case err != nil:
		return 0, took, fmt.Errorf("partition %d of topic %s is not available (%w); bring its brokers back", to.Partition, t.Name, err)
	case a.Refusal.Code == wire.ErrMessageTooLarge || a.Refusal.Code == wire.ErrRecordListTooLarge:
		return 0, took, fmt.Errorf("a letter has %d bytes, which is too large for topic %s; %w", len(raw), t.Name, errTooLarge)
	case a.Refusal.Code != wire.ErrNone:
		return 0, took, fmt.Errorf("partition %d of topic %s refuses them (%s); see its settings and replicas", to.Partition, t.Name, cmp.Or(a.Refusal.Message, a.Refusal.Code.String()))
	}
	return below, took, nil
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
