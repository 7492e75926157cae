package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// streamingLeader sends a list of responses, whatever the fetches say.
type streamingLeader struct {
	scriptedLeader
	responses []message.FetchResponsePartition
	fetches   []string // what each has said of the partition
	onFetch   func(count int)
}

func (l *streamingLeader) Dial(context.Context, wire.BrokerID) (Link, error) { return l, nil }

func (l *streamingLeader) Fetch(m *message.FetchRequest) (*message.FetchResponse, error) {
	said := "nothing"
	for _, t := range m.Topics {
		said = fmt.Sprintf("run %d at %d", t.Partitions[0].Run, t.Partitions[0].FetchOffset)
	}
	if m.SessionEpoch == 0 {
		said = fmt.Sprintf("a session with stream %t: %s", m.Streams, said)
	}
	l.fetches = append(l.fetches, said)
	l.onFetch(len(l.fetches))
	if len(l.responses) == 0 {
		l.onEnd()
		return nil, errors.New("the script is over")
	}
	next := l.responses[:1]
	l.responses = l.responses[1:]
	return &message.FetchResponse{SessionID: 1, Topics: []message.FetchResponseTopic{{TopicID: l.topic, Partitions: next}}}, nil
}

func TestAFollowerAppendsOnlyWhatContinuesItsRun(t *testing.T) {
	record := func(run int32, at wire.Offset) message.FetchResponsePartition {
		source := logcopy.Description{Next: at + 1, Epochs: []wire.EpochStart{{Epoch: 1}}}
		a := message.FetchResponsePartition{Run: run, Records: oneRecord(t, at, 1), LogDescription: source.AppendTo(nil)}
		a.DivergingEpoch.EndOffset = -1
		return a
	}
	var diverging message.FetchResponsePartition
	diverging.DivergingEpoch.Epoch, diverging.DivergingEpoch.EndOffset = 1, 1
	cutOff := record(0, 1)
	cutOff.Records = cutOff.Records[:20]
	const first = "a session with stream true: run 0 at 0"
	for name, c := range map[string]struct {
		responses    []message.FetchResponsePartition
		finalizedAt  int // the number of fetches before streams are allowed
		isCatchingUp bool
		want         []string
	}{
		"records in order": {
			responses: []message.FetchResponsePartition{record(0, 0), record(0, 1)},
			want:      []string{first, "run 0 at 1", "run 0 at 2"},
		},
		"a record from before a truncation": {
			responses: []message.FetchResponsePartition{record(0, 0), record(0, 1), diverging, record(0, 2), record(3, 1)},
			want:      []string{first, "run 0 at 1", "run 0 at 2", "run 3 at 1", "nothing", "run 3 at 2"},
		},
		"a record that was sent and not appended": {
			responses: []message.FetchResponsePartition{record(0, 0), cutOff, record(0, 2), record(2, 1)},
			want:      []string{first, "run 0 at 1", "run 2 at 1", "nothing", "run 2 at 2"},
		},
		"an upgrade": {
			responses: []message.FetchResponsePartition{record(0, 0), record(0, 1)}, finalizedAt: 2,
			want: []string{"a session with stream false: run 0 at 0", "run 0 at 1", "a session with stream true: run 0 at 2"},
		},
		"a replica outside the ISR": {isCatchingUp: true, want: []string{"a session with stream false: run 0 at 0"}},
	} {
		t.Run(name, func(t *testing.T) {
			p, _ := newTestPartition(t, Settings{})
			p.Follow(2, 1, !c.isCatchingUp, false)
			ctx, cancel := context.WithCancel(t.Context())
			mayStream := c.finalizedAt == 0
			leader := &streamingLeader{scriptedLeader: scriptedLeader{topic: p.ID.Topic, onEnd: cancel}, responses: c.responses}
			leader.onFetch = func(count int) { mayStream = count >= c.finalizedAt }
			set := newFetcherSet(ctx, p.env, leader, FetchOptions{MayStream: func() bool { return mayStream }}, slog.New(slog.DiscardHandler))
			set.assign(p)
			<-ctx.Done()
			set.close()
			if !slices.Equal(leader.fetches, c.want) {
				t.Errorf("broken: a follower appends only what continues its run: the fetches say %q, want %q", leader.fetches, c.want)
			}
		})
	}
}
