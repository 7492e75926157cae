package shares

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// These limit the letters of one batch. A single letter may be larger.
	maxLetters     = 2000
	maxLetterBytes = 512 << 10
	// quietFailures is how many attempts in a row may fail before that is a problem. It covers an election.
	quietFailures  = 3
	maxLetterPause = 2 * time.Second
)

// errLettersFail names no group and no cause. The queue's problem has these, for clients that may
// describe the group.
var errLettersFail = errors.New("a share group cannot finish its dead records")

// letterWriter writes the dead letters of a queue. A queue has at most one at a time.
type letterWriter struct {
	*queue
	maxBytes int // of a batch with several letters
	// from is above 0 while dead records that could not be read are passed over. They are tried again
	// when the later ones have their letters.
	from     wire.Offset
	omission omission
	failures int
	pause    time.Duration // after the last failure
	worker   *background.Worker
	took     time.Duration // to build letters, since the last pause or success
}

// writeLetters writes dead letters until no record of the queue is dead, or the queue is dropped.
func (q *queue) writeLetters() {
	w := letterWriter{queue: q, maxBytes: maxLetterBytes, worker: q.s.opts.Duties.Start(q.s.ctx, background.DeadLetters, "")}
	defer w.worker.End()
	for goesOn := true; goesOn; {
		w.worker.Expect(0)
		var dead []share.Range
		var last share.LetterBatch
		c := q.s.settingsOf(q.group.id)
		q.step(c, func(wire.Timestamp) {
			dead, last = q.machine.DeadRecordsFrom(w.from, maxLetters), q.letterBatch
			q.isWritingLetters = len(dead) > 0 || w.from > 0
		})
		q.s.store(q.group.id)
		switch {
		case len(dead) > 0:
			goesOn = w.handle(c, w.send(c, dead, last))
		case w.from > 0:
			w.from, goesOn = 0, w.backOff()
		default:
			return
		}
	}
}

// handle takes the result of an attempt. It reports whether the writer goes on.
func (w *letterWriter) handle(c *groupSettings, err error) bool {
	var unreadable *unreadableError
	switch {
	case err == nil:
		if w.from == 0 {
			w.failures, w.pause, w.took = 0, 0, 0
			w.worker.Report("", nil)
		}
		return true
	case errors.Is(err, errDropped):
		return false
	case errors.Is(err, errBuildAgain):
		return w.s.ctx.Err() == nil
	case errors.As(err, &unreadable):
		isFirst := w.from == 0
		w.from = unreadable.offset + 1
		return !isFirst || w.noteFailure(c, err)
	}
	return w.noteFailure(c, err) && w.backOff()
}

// noteFailure makes a lasting failure the queue's problem. It reports whether the queue still exists: only a
// call to the coordinator shows that a reset has given the letters up.
func (w *letterWriter) noteFailure(c *groupSettings, err error) bool {
	w.failures++
	w.worker.Report("", errLettersFail)
	return w.stepAndStore(c, func() {
		if problem := "dead letters cannot be written: " + err.Error(); w.failures > quietFailures && problem != w.letterProblem {
			w.letterProblem = problem
			w.s.opts.Log.Warn("could not write the dead letters of a share group", "group", w.group.id, "partition", w.name, "error", err)
		}
	})
}

// stepAndStore calls f with the queue's turn, and waits until the coordinator has confirmed the state. It
// returns false if the queue is dropped.
func (q *queue) stepAndStore(c *groupSettings, f func()) bool {
	ticket, _ := q.step(c, func(wire.Timestamp) {
		f()
		q.s.mu.Lock()
		defer q.s.mu.Unlock()
		q.drawTicketLocked()
	})
	q.s.store(q.group.id)
	return q.awaitStored(q.s.ctx, ticket) == wire.ErrNone
}

// backOff waits after a failure. A batch that takes long to decompress must not keep a processor and the
// memory for that busy.
func (w *letterWriter) backOff() bool {
	w.pause = backoff.Double(w.pause, 50*time.Millisecond, maxLetterPause) // no jitter: failures are counted
	d := max(w.pause, min(time.Duration(w.failures), 20)*w.took)
	w.took = 0
	w.worker.Expect(d)
	return backoff.Sleep(w.s.ctx, d)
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
