package replica

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// scriptedLeader is a leader with a list of responses. It records how long each fetch may wait.
type scriptedLeader struct {
	hasPartition []bool  // for each response: whether it has the partition
	maxWaits     []int32 // MaxWaitMs of each fetch
	topic        wire.TopicID
	onEnd        context.CancelFunc // called by the first fetch after the last response
}

func (s *scriptedLeader) Dial(context.Context, wire.BrokerID) (Link, error) { return s, nil }
func (s *scriptedLeader) Report(context.Context, wire.BrokerID, wire.BrokerEpoch, []Report, func()) error {
	return errors.New("not in this script")
}
func (s *scriptedLeader) ReportNow(wire.BrokerID, wire.BrokerEpoch, []Report, func()) bool {
	return false
}
func (s *scriptedLeader) Nudge(context.Context, wire.BrokerID, int32, int32) error {
	return errors.New("not in this script")
}
func (s *scriptedLeader) Release()     {}
func (s *scriptedLeader) Close() error { return nil }

func (s *scriptedLeader) Interrupt() {}

func (s *scriptedLeader) Fetch(m *message.FetchRequest) (*message.FetchResponse, error) {
	if len(s.hasPartition) == 0 {
		s.onEnd()
		return nil, errors.New("the script is over")
	}
	s.maxWaits = append(s.maxWaits, m.MaxWaitMs)
	a := &message.FetchResponse{SessionID: 1}
	if s.hasPartition[0] {
		partition := message.FetchResponsePartition{}
		partition.DivergingEpoch.EndOffset = -1 // the logs agree
		a.Topics = []message.FetchResponseTopic{{TopicID: s.topic, Partitions: []message.FetchResponsePartition{partition}}}
	}
	s.hasPartition = s.hasPartition[1:]
	return a, nil
}

// After a response without partitions, the next fetch may wait longer at the leader. After a
// response with a partition, it may wait as long as configured (MaxWait). A wait is prolonged to a
// quarter of LagMax at most, since otherwise an idle follower would seem to lag. If MaxWait is
// longer than that quarter, each wait is as long as MaxWait.
func TestFetchesWaitLongerWhileNothingChanges(t *testing.T) {
	for _, c := range []struct {
		maxWait, lagMax time.Duration // a maxWait of 0 is the default, 500 ms
		// want is MaxWaitMs of each fetch. The first one does not wait, so that the session exists
		// soon.
		want []int32
	}{
		{0, 30 * time.Second, []int32{0, 500, 1000, 2000, 2000, 500, 1000}},
		{0, 6 * time.Second, []int32{0, 500, 1000, 1500, 1500, 500, 1000}},
		{0, time.Second, []int32{0, 500, 500, 500, 500, 500, 500}},
		// A fetch waits an hour at most, even if MaxWait is longer. Twice this MaxWait, in
		// milliseconds, would overflow the int32 in the request.
		{20 * 24 * time.Hour, 1000 * 24 * time.Hour, []int32{0, 3600000, 3600000, 3600000, 3600000, 3600000, 3600000}},
	} {
		_, d := newDisk(t)
		r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
		if err := d.Add(r); err != nil {
			t.Fatal(err)
		}
		env := NewSingleBrokerEnv(1)
		env.LagMax = c.lagMax
		p := NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), env, d.Log(r.Key()), Settings{}, 0)
		p.Follow(2, 1, true, false)
		ctx, cancel := context.WithCancel(t.Context())
		leader := &scriptedLeader{hasPartition: []bool{true, false, false, false, true, false, false}, topic: r.TopicID, onEnd: cancel}
		set := newFetcherSet(ctx, env, leader, FetchOptions{MaxWait: c.maxWait}, slog.New(slog.DiscardHandler))
		set.assign(p)
		<-ctx.Done()
		set.close()
		if !slices.Equal(leader.maxWaits, c.want) {
			t.Errorf("MaxWait %s, LagMax %s: the fetches may wait %v ms, want %v", c.maxWait, c.lagMax, leader.maxWaits, c.want)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// slowLeader is a leader whose responses take ten milliseconds. Each response has one record.
type slowLeader struct {
	scriptedLeader
	records       [][]byte
	nextRecord    int         // index of the next record
	highWatermark wire.Offset // the high watermark in all responses
	fetchedAt     []time.Time
	maxBytes      []int32 // maximum bytes of each fetch
	log           *storage.Log
	durable       []wire.Offset // durable end of log at each fetch
}

func (l *slowLeader) Dial(context.Context, wire.BrokerID) (Link, error) { return l, nil }
func (l *slowLeader) Fetch(m *message.FetchRequest) (*message.FetchResponse, error) {
	if l.nextRecord == len(l.records) {
		l.onEnd()
		return nil, errors.New("the script is over")
	}
	l.fetchedAt, l.maxBytes, l.durable = append(l.fetchedAt, time.Now()), append(l.maxBytes, m.MaxBytes), append(l.durable, l.log.Durable())
	<-time.After(10 * time.Millisecond)
	partition := message.FetchResponsePartition{HighWatermark: l.highWatermark, Records: l.records[l.nextRecord]}
	partition.DivergingEpoch.EndOffset = -1
	l.nextRecord++
	return &message.FetchResponse{SessionID: 1, Topics: []message.FetchResponseTopic{{TopicID: l.topic, Partitions: []message.FetchResponsePartition{partition}}}}, nil
}

// Replicas that a reassignment adds are copied in small pieces, until they have caught up. Each
// piece is synced before the next is fetched. After each piece there is a pause, so that copying
// takes only the configured share of the time. There are no such pauses for other replicas, even if
// they are outside the ISR and have much to copy. There are none for replicas that an operator has
// throttled, since that limit is enough.
func TestAddedReplicasAreCopiedInPieces(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name             string
		added, throttled bool
		share            int             // of the time, in percent
		wantMaxBytes     int32           // maximum bytes of a fetch
		want             []time.Duration // from each fetch to the next
		wantDurable      wire.Offset     // Durable of the follower's log at the second fetch; the log is synced only when the fetcher asks for it
	}{
		{"added", true, false, 50, 1 << 20, []time.Duration{20 * ms, 20 * ms, 10 * ms, 10 * ms}, 1},
		{"added, a fifth", true, false, 20, 1 << 20, []time.Duration{50 * ms, 50 * ms, 10 * ms, 10 * ms}, 1},
		{"added, without a limit", true, false, 100, 10 << 20, []time.Duration{10 * ms, 10 * ms, 10 * ms, 10 * ms}, 0},
		{"added, and throttled by an operator", true, true, 50, 1 << 20, []time.Duration{10 * ms, 10 * ms, 10 * ms, 10 * ms}, 0},
		{"outside the ISR, but not added", false, false, 50, 10 << 20, []time.Duration{10 * ms, 10 * ms, 10 * ms, 10 * ms}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, d := newDisk(t)
				r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
				if err := d.Add(r); err != nil {
					t.Fatal(err)
				}
				env := NewSingleBrokerEnv(1)
				env.prepare()
				env.moveShare.Store(int32(c.share))
				if err := d.Log(r.Key()).SetOptions(storage.Options{Replicated: true}); err != nil {
					t.Fatal(err)
				}
				s := Settings{}
				if c.throttled {
					s.ThrottledFollower = replication.ParseThrottled("*", 1)
				}
				p := NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), env, d.Log(r.Key()), s, 0)
				p.added.Store(c.added)
				p.Follow(2, 1, false, false)
				ctx, cancel := context.WithCancel(t.Context())
				// With the third record, the follower has caught up. Then there are no more pauses.
				leader := &slowLeader{highWatermark: 3, log: p.log, scriptedLeader: scriptedLeader{topic: r.TopicID, onEnd: cancel}}
				for i := range 5 {
					leader.records = append(leader.records, oneRecord(t, wire.Offset(i), 1))
				}
				set := newFetcherSet(ctx, env, leader, FetchOptions{}, slog.New(slog.DiscardHandler))
				set.assign(p)
				<-ctx.Done()
				set.close()
				var got []time.Duration
				for i := range leader.fetchedAt[1:] {
					got = append(got, leader.fetchedAt[i+1].Sub(leader.fetchedAt[i]))
				}
				if !slices.Equal(got, c.want) || leader.maxBytes[0] != c.wantMaxBytes {
					t.Errorf("times between the fetches %v, maximum bytes %d; want %v and %d", got, leader.maxBytes[0], c.want, c.wantMaxBytes)
				}
				if leader.durable[1] != c.wantDurable {
					t.Errorf("synced up to %d at the second fetch, want %d", leader.durable[1], c.wantDurable)
				}
				if end := p.log.End(); end != 5 {
					t.Errorf("%d records were copied, want 5", end)
				}
				if err := d.Close(); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}
