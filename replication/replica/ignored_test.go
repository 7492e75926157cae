package replica

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// idleLeader has one partition that ends at offset 1, and a real fetch session. It answers five fetches.
type idleLeader struct {
	scriptedLeader
	session     *Session
	fetches     int
	duringFirst func()
}

func (l *idleLeader) Dial(context.Context, wire.BrokerID) (Link, error) { return l, nil }

func (l *idleLeader) Fetch(m *message.FetchRequest) (*message.FetchResponse, error) {
	if l.fetches++; l.fetches == 1 {
		l.duringFirst()
	} else if l.fetches > 5 {
		l.onEnd()
		return nil, errors.New("the script is over")
	}
	for _, t := range m.Topics {
		l.session.put(FetchTarget{TopicID: l.topic, LeaderEpoch: t.Partitions[0].CurrentLeaderEpoch})
	}
	if len(m.ForgottenTopics) > 0 {
		l.session.drop(targetKey{id: l.topic})
	}
	a := &message.FetchResponse{SessionID: 1}
	for _, t := range l.session.Targets() {
		if l.session.NoteResult(t, 0, false, 1, 0) {
			partition := message.FetchResponsePartition{HighWatermark: 1}
			partition.DivergingEpoch.EndOffset = -1
			a.Topics = []message.FetchResponseTopic{{TopicID: l.topic, Partitions: []message.FetchResponsePartition{partition}}}
		}
	}
	return a, nil
}

// Retention empties a follower's log while its first fetch is under way, so it ignores the response.
// The leader has nothing new, and takes no writes until the follower is in sync.
func TestAFollowerThatIgnoresAResponseGetsAnother(t *testing.T) {
	_, d := newDisk(t)
	r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
	if err := d.Add(r); err != nil {
		t.Fatal(err)
	}
	log, env := d.Log(r.Key()), NewSingleBrokerEnv(1)
	if _, _, err := log.AppendAsFollower(oneRecord(t, 0, 1)); err != nil {
		t.Fatal(err)
	}
	env.LagMax = time.Minute
	p := NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), env, log, Settings{}, 0)
	p.Follow(2, 2, false, false)
	ctx, cancel := context.WithCancel(t.Context())
	leader := &idleLeader{scriptedLeader: scriptedLeader{topic: r.TopicID, onEnd: cancel}, session: newSession(SessionFetch{ByID: true}), duringFirst: func() {
		if _, err := log.SetLogStart(1); err != nil {
			t.Error(err)
		}
	}}
	set := newFetcherSet(ctx, env, leader, FetchOptions{}, slog.New(slog.DiscardHandler))
	set.assign(p)
	<-ctx.Done()
	set.close()
	if !p.Describe().Validated {
		t.Error("the follower does not know that its log agrees with the leader's, so it never joins the ISR")
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}
