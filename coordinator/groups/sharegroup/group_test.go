package sharegroup

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// topics has the number of partitions by name. A name has one letter.
type topics map[string]int

func (t topics) Version() int64              { return int64(t["a"]*1000 + t["b"]) }
func (t topics) Name(id wire.TopicID) string { return string(id[:1]) }
func (t topics) Topic(name string) (assignor.Topic, bool) {
	return assignor.Topic{ID: wire.TopicID{name[0]}, Partitions: t[name]}, t[name] > 0
}

// reload makes a group from stored records, in the order of their keys.
func reload(t *testing.T, s *Step, stored map[string][]byte) *Group {
	g := New("g")
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		k, v, err := record.DecodeGroupKey([]byte(key))
		if err == nil {
			_, err = record.Decode(v, stored[key])
		}
		if err != nil {
			t.Fatal(err)
		}
		g.Load(s, consumer.Record{Key: k, Value: v})
	}
	return g
}

// Members join, leave and expire, topics grow, and the coordinator changes. After one more heartbeat of each
// member, each knows its partitions, has about as many as its equals, and each partition has a member.
func TestAllPartitionsAreServed(t *testing.T) {
	for seed := range uint64(300) {
		random, all := rand.New(rand.NewPCG(seed, 0)), topics{"a": 1, "b": 3}
		s := &Step{Step: consumer.Step{Topics: all, Config: consumer.Config{SessionTimeout: time.Second, MaxSize: 100}}}
		g, stored := New("g"), map[string][]byte{}
		epochs, known := map[string]int32{}, map[string][]message.ShareGroupHeartbeatResponseTopicPartitions{}
		beat := func(id string, epoch int32, names ...string) {
			q := &message.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: id, MemberEpoch: epoch, SubscribedTopicNames: names}
			if refusal := g.Heartbeat(s, &consumer.Client{}, q); refusal != nil {
				t.Fatalf("seed %d: %+v gets %+v", seed, q, refusal)
			}
			if delete(epochs, id); epoch >= 0 {
				g.NoteTopics(s)
				a, _ := g.Respond(s, q)
				if epochs[id] = a.MemberEpoch; a.Assignment != nil {
					known[id] = a.Assignment.TopicPartitions
				}
			}
			for _, r := range g.TakeRecords() {
				key := string(record.AppendKey(nil, r.Key))
				if delete(stored, key); r.Value != nil {
					stored[key] = record.Append(nil, r.Value, 0)
				}
			}
		}
		for range 40 {
			id := fmt.Sprint("m", random.IntN(12))
			switch _, isMember := epochs[id]; random.IntN(6) {
			case 0:
				all[[]string{"a", "b"}[random.IntN(2)]] += 1 + random.IntN(3)
			case 1:
				g = reload(t, s, stored)
			case 2:
				if isMember {
					beat(id, consumer.LeaveEpoch)
				}
			default:
				beat(id, epochs[id], [][]string{{"a"}, {"b"}, {"b", "a", "x"}}[random.IntN(3)]...)
			}
		}
		for _, id := range slices.Sorted(maps.Keys(epochs)) {
			beat(id, epochs[id])
		}
		holders, counts := map[wire.TopicPartition]bool{}, map[string][]int{}
		for id := range epochs {
			names, n := g.members[id].SubscribedTopicNames, 0
			for _, topic := range known[id] {
				for _, p := range topic.Partitions {
					if n++; !slices.Contains(names, all.Name(topic.TopicID)) {
						t.Fatalf("seed %d: %s subscribes to %v, and has %v", seed, id, names, known[id])
					}
					holders[wire.TopicPartition{Topic: all.Name(topic.TopicID), Partition: p}] = true
				}
			}
			counts[fmt.Sprint(names)] = append(counts[fmt.Sprint(names)], n)
		}
		want := 0
		for _, name := range g.Topics() {
			want += all[name]
		}
		for _, list := range counts { // each topic can make a difference of one
			if len(holders) != want || slices.Min(list) == 0 || slices.Max(list) > slices.Min(list)+min(len(counts), 2) {
				t.Fatalf("seed %d: the topics %v are spread as %v", seed, all, known)
			}
		}
		if removed := g.Wake(time.Second); len(removed) != len(epochs) || g.State() != "Empty" {
			t.Fatalf("seed %d: %v of %d members have expired", seed, removed, len(epochs))
		}
	}
}

func TestNewMemberMovesOnlyWhatItGets(t *testing.T) {
	takers := []*taker{{had: []wire.Partition{0, 2, 4}}, {}, {had: []wire.Partition{1, 3, 5}}}
	spread(6, 0, takers)
	if got := fmt.Sprint(takers[0].has, takers[1].has, takers[2].has); got != "[0 2] [4 5] [1 3]" {
		t.Errorf("the members have %s, want [0 2] [4 5] [1 3]", got)
	}
}

func TestAWideGroupSharesItsPartitionsWithinItsLimit(t *testing.T) {
	s, g := &Step{Step: consumer.Step{Topics: topics{"a": 12}, Config: consumer.Config{SessionTimeout: time.Second, MaxSize: 100}}}, New("g")
	epochs := map[string]int32{}
	for _, test := range []struct{ members, maxPairs, want int }{{3, 0, 4}, {3, 100, 12}, {16, 100, 6}, {16, 0, 1}, {24, 1, 1}} {
		s.MaxPairs = test.maxPairs
		var sizes []int
		for i := range 2 * test.members { // the second round tells all members
			id := fmt.Sprint("m", i%test.members)
			q := &message.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: id, MemberEpoch: epochs[id], SubscribedTopicNames: []string{"a"}}
			if refusal := g.Heartbeat(s, &consumer.Client{}, q); refusal != nil {
				t.Fatal(refusal)
			}
			g.NoteTopics(s)
			a, _ := g.Respond(s, q)
			if epochs[id] = a.MemberEpoch; i >= test.members {
				sizes = append(sizes, len(a.Assignment.TopicPartitions[0].Partitions))
			}
		}
		if slices.Min(sizes) != test.want || slices.Max(sizes) > test.want+1 || g.Pairs() > max(test.maxPairs, 24) {
			t.Errorf("%+v: the members have %v partitions, and %d in all", test, sizes, g.Pairs())
		}
	}
}

// Each of several responses in a row is lost while the group changes.
func TestLostResponsesCostNoPartitionAndNoRejoin(t *testing.T) {
	all := topics{"a": 1}
	s, g := &Step{Step: consumer.Step{Topics: all, Config: consumer.Config{SessionTimeout: time.Second, MaxSize: 1}}}, New("g")
	beat := func(epoch int32, names ...string) *message.ShareGroupHeartbeatResponse {
		q := &message.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: names}
		if refusal := g.Heartbeat(s, &consumer.Client{}, q); refusal != nil {
			t.Fatalf("a heartbeat in epoch %d gets %+v", epoch, refusal)
		}
		g.NoteTopics(s)
		a, _ := g.Respond(s, q)
		return a
	}
	epoch := beat(0, "a").MemberEpoch
	for range 3 {
		all["a"]++
		g.RaiseEpoch()
		beat(epoch)
	}
	a := beat(beat(epoch).MemberEpoch)
	if a.Assignment == nil || len(a.Assignment.TopicPartitions[0].Partitions) != 4 {
		t.Errorf("after two responses that arrive, the member has %+v, want four partitions", a.Assignment)
	}
}
