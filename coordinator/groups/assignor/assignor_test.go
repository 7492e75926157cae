package assignor

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func newTopics(partitions ...int) (topics []Topic) {
	for i, n := range partitions {
		topics = append(topics, Topic{ID: wire.TopicID{byte(i)}, Partitions: n})
	}
	return topics
}

// assign runs an assignor, checks that each subscribed partition has one owner that subscribes to
// it, and stores the result in the members. It returns how many partitions have changed hands.
func assign(t *testing.T, f Func, topics []Topic, members []Member) (moved int) {
	t.Helper()
	before, owners := map[wire.TopicIDPartition]int{}, map[wire.TopicIDPartition]int{}
	for i, m := range members {
		for _, p := range m.Has {
			before[p] = i
		}
	}
	for i, list := range f(topics, members) {
		for _, p := range list {
			if _, twice := owners[p]; twice || !slices.Contains(members[i].Topics, int(p.Topic[0])) || int(p.Partition) >= topics[p.Topic[0]].Partitions {
				t.Fatalf("member %d of %+v gets %v, which has an owner, or is not subscribed", i, members, p)
			}
			if old, had := before[p]; had && old != i {
				moved++
			}
			owners[p] = i
		}
		if members[i].Has = list; !slices.IsSortedFunc(list, Compare) {
			t.Fatalf("%v is not sorted", list)
		}
	}
	want := 0
	for i, topic := range topics {
		if slices.ContainsFunc(members, func(m Member) bool { return slices.Contains(m.Topics, i) }) {
			want += topic.Partitions
		}
	}
	if len(owners) != want {
		t.Fatalf("%d partitions are assigned, want %d", len(owners), want)
	}
	return moved
}

func TestRandomGroupsAreCompleteEvenAndSticky(t *testing.T) {
	for seed := range uint64(400) {
		random, name := rand.New(rand.NewPCG(seed, 0)), []string{"uniform", "range"}[seed%2]
		topics := newTopics(1+random.IntN(12), 1+random.IntN(12), 1+random.IntN(4))
		var members []Member
		for range 12 {
			if len(members) > 1 && random.IntN(3) == 0 {
				i := random.IntN(len(members))
				members = slices.Delete(members, i, i+1)
			} else {
				members = append(members, Member{Topics: slices.DeleteFunc([]int{0, 1, 2}, func(int) bool { return seed%4 < 2 && random.IntN(3) == 0 })})
			}
			assign(t, ByName(name), topics, members)
			if moved := assign(t, ByName(name), topics, members); moved > 0 {
				t.Fatalf("seed %d: a second %s assignment moves %d partitions", seed, name, moved)
			}
			for _, a := range members {
				for _, b := range members {
					for _, p := range a.Has {
						size := func(m Member) int {
							return len(slices.DeleteFunc(slices.Clone(m.Has), func(q wire.TopicIDPartition) bool { return name == "range" && q.Topic != p.Topic }))
						}
						if slices.Contains(b.Topics, int(p.Topic[0])) && size(a) > size(b)+1 {
							t.Fatalf("seed %d: %s is not even: %+v could give %v to %+v", seed, name, a, p, b)
						}
					}
				}
			}
		}
	}
}

func TestAJoinAndALeaveMoveNoMoreThanTheyMust(t *testing.T) {
	for _, name := range []string{"uniform", "range"} {
		topics, members := newTopics(300), []Member{}
		for n := 1; n <= 40; n++ {
			members = append(members, Member{Topics: []int{0}})
			if moved := assign(t, ByName(name), topics, members); n > 1 && moved != 300/n {
				t.Fatalf("%s: member %d takes %d partitions from others, want %d", name, n, moved, 300/n)
			}
		}
		for len(members) > 1 {
			members = members[1:]
			if moved := assign(t, ByName(name), topics, members); moved > 0 {
				t.Fatalf("%s: %d partitions move between members that stay", name, moved)
			}
		}
	}
}

func TestRangeGivesAMemberTheSameNumbersOfEqualTopics(t *testing.T) {
	topics, members := newTopics(7, 7), []Member{}
	for range 5 {
		members = append(members, Member{Topics: []int{0, 1}})
		assign(t, Range, topics, members)
		for _, m := range members {
			for _, p := range m.Has {
				if p.Topic[0] ^= 1; !slices.Contains(m.Has, p) {
					t.Fatalf("a member has %v, want also %v", m.Has, p)
				}
			}
		}
	}
}

func TestUniformPrefersTheRackOfAReplica(t *testing.T) {
	rackOf := func(p wire.Partition) string { return fmt.Sprint("r", p*p%7%3) }
	topics := newTopics(21)
	topics[0].Racks = func(p wire.Partition) []string { return []string{rackOf(p)} }
	members := []Member{{Rack: "r0", Topics: []int{0}}, {Rack: "r1", Topics: []int{0}}, {Rack: "r2", Topics: []int{0}}}
	assign(t, Uniform, topics, members)
	for i, want := range []int{3, 7, 6} { // the racks have 3, 12 and 6 partitions
		m := members[i]
		if near := slices.DeleteFunc(slices.Clone(m.Has), func(p wire.TopicIDPartition) bool { return rackOf(p.Partition) != m.Rack }); len(m.Has) != 7 || len(near) != want {
			t.Errorf("the member in %s has %d partitions, %d in its rack; want 7 and %d", m.Rack, len(m.Has), len(near), want)
		}
	}
}
