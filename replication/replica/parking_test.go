package replica

import (
	"log/slog"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// After each random change of its partitions, a fetcher builds one request. The leader's session must then
// have what a visit of all partitions would send, and the fetcher must have visited few.
func TestAFetcherMissesNoChangeOfAParkedPartition(t *testing.T) {
	_, d := newDisk(t)
	defer d.Close()
	env := NewSingleBrokerEnv(1)
	env.prepare()
	f := &fetcher{owner: newFetcherSet(t.Context(), env, nil, FetchOptions{}, slog.New(slog.DiscardHandler)), leader: 2, states: map[wire.TopicIDPartition]*fetchState{}}
	f.mu.partitions = map[wire.TopicIDPartition]*Partition{}
	var partitions []*Partition
	for i := range wire.Partition(20) {
		r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t", Partition: i}
		if err := d.Add(r); err != nil {
			t.Fatal(err)
		}
		if err := d.Log(r.Key()).SetOptions(storage.Options{Compaction: &storage.Compaction{MinLag: time.Hour}}); err != nil {
			t.Fatal(err)
		}
		p := NewPartition(wire.TopicPartition{Topic: "t", Partition: i}, r.Key(), env, d.Log(r.Key()), Settings{}, 0)
		p.Follow(2, 1, true, false)
		f.add(p)
		partitions = append(partitions, p)
	}
	random, session, visits := rand.New(rand.NewPCG(1, 1)), map[wire.Partition]FollowerFetch{}, 0
	const steps = 2000
	for step := range steps {
		p := partitions[random.IntN(len(partitions))]
		q, follows := p.NextFetch(2)
		var err error
		switch event := random.IntN(100); {
		case !follows:
			p.Follow(2, wire.LeaderEpoch(step+1), true, false)
			f.add(p)
		case event < 30: // the response to another fetcher
			_, err = p.HandleResponse(q, replication.Response{HighWatermark: q.Offset + 1}, oneRecord(t, q.Offset, q.Epoch))
		case event < 45:
			_, err = p.log.SetLogStart(p.log.End())
		case event < 60:
			p.log.AllowRemovalBelow(p.log.End())
		case event < 70 && p.log.End() > p.log.Start():
			_, err = p.log.Truncate(p.log.End() - 1)
		case event < 85:
			p.Follow(2, wire.LeaderEpoch(step+1), true, false)
			f.add(p)
		case event < 90:
			f.remove(p)
		case event < 95: // as when its disk fails, the partition stays with the fetcher
			p.Resign()
		}
		if err != nil {
			t.Fatal(err)
		}
		visits += len(f.awake) + len(f.mu.changed)
		m, _ := f.nextRequest(time.Time{}.Add(time.Duration(step) * time.Minute)) // each pause after an error is over
		applyToSession(t, f, m, session)
		want := map[wire.Partition]FollowerFetch{}
		for key, p := range f.mu.partitions {
			if q, follows := p.NextFetch(2); follows {
				want[key.Partition] = q
			}
		}
		if !maps.Equal(session, want) {
			t.Fatalf("step %d: the session has\n%v, want\n%v", step, session, want)
		}
	}
	if visits > 5*steps {
		t.Errorf("%d requests have visited %d partitions, want at most five each", steps, visits)
	}
}

// applyToSession plays a leader that has nothing new, and responds only for new leader epochs.
func applyToSession(t *testing.T, f *fetcher, m *message.FetchRequest, session map[wire.Partition]FollowerFetch) {
	f.mu.epoch, f.mu.inFlight = f.mu.epoch+1, false
	for _, topic := range m.ForgottenTopics {
		delete(session, topic.Partitions[0])
	}
	for _, topic := range m.Topics {
		for _, q := range topic.Partitions {
			isNew := session[q.Partition].Epoch != q.CurrentLeaderEpoch
			session[q.Partition] = FollowerFetch{
				Epoch: q.CurrentLeaderEpoch, Position: logcopy.Position{Offset: q.FetchOffset, LastEpoch: q.LastFetchedEpoch},
				Start: q.LogStartOffset, CleanedTo: q.CleanedTo, RemovedBelow: q.RemovedBelow,
			}
			if !isNew {
				continue
			}
			a := message.FetchResponsePartition{HighWatermark: q.FetchOffset}
			a.DivergingEpoch.EndOffset = -1
			if err := f.handlePartition(time.Time{}, wire.TopicIDPartition{Topic: topic.TopicID, Partition: q.Partition}, &a); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// An idle partition would otherwise keep each session that was ever parked in it.
func TestASessionThatEndsLeavesItsPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := newTestPartition(t, Settings{})
		p.Lead(ledByBroker1(1, 0, 1))
		c := NewSessions(10, 10, time.Now)
		for _, isBusy := range []bool{false, true} {
			s, _, _ := c.Open(SessionFetch{Targets: []FetchTarget{target("t", 0)}})
			s.SetClient(SessionClient{Follower: wire.NoBroker})
			s.NoteResult(s.Targets()[0], 0, false, 0, 0)
			if !s.Park(s.Targets()[0], p, p.Role()) {
				t.Fatal("a consumer at the end is not parked")
			}
			if !isBusy {
				s.Release()
			}
			c.Open(SessionFetch{SessionID: s.ID, Epoch: -1})
			if isBusy {
				s.Release()
			}
			if synctest.Wait(); p.parkedCount.Load() != 0 {
				t.Errorf("a session that was closed (while in use: %t) is still parked", isBusy)
			}
		}
	})
}
