package e2e

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/workers"
)

const orderedTopic = "ordered"

// orderedRun is the ordered queue of TestLeftAlone.
type orderedRun struct {
	*orderedQueue
	endWriter func()
}

// startOrdered needs the finalized upgrade.
func (l *aloneLoad) startOrdered(seed uint64) {
	t := l.t
	l.mustCommand(l.admin, "topic", "create", orderedTopic, "--partitions", "12")
	awaitTopics(t, l.client, orderedTopic)
	setGroupSettings(t, l.client, orderedTopic, "kraftgo.share.ordering=key", "share.auto.offset.reset=earliest", "share.record.lock.duration.ms=15000")
	q := &orderedQueue{t: t, login: append(kgoOptions(t, l.clients), kgo.AlwaysRetryEOF()), writtenAt: map[workers.Record]time.Time{}}
	q.options = workers.Options{Bootstrap: l.clients.address, Topic: orderedTopic, Group: orderedTopic, Mode: workers.Share, Members: 4, WorkMillis: 20, FirstWorkMillis: 20}
	q.restart(0, false)
	l.ordered = &orderedRun{q, writeKeys(t, q.login, seed, q)}
}

func (r *orderedRun) awaitRecords(want int) {
	r.t.Helper()
	eventuallyWithin(r.t, 3*time.Minute, "the ordered queue goes on", func() error {
		pauseFor(r.t, 200*time.Millisecond)
		if got := r.effects.Records(); got < want {
			return fmt.Errorf("%d records are done, want %d", got, want)
		}
		return nil
	})
}

func (r *orderedRun) finish() {
	r.endWriter()
	written := len(r.writtenAt)
	r.awaitRecords(written)
	r.end[0](true)
	r.t.Logf("figures: the ordered queue has had %d records, with %d effects", written, len(r.effects.Sorted()))
	if err := r.effects.CheckOrder(); err != nil {
		r.t.Error(err)
	}
}
