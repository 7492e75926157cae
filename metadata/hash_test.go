package metadata

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/wire"
)

// Each record leads to a state with another hash than all states before. If a change is undone, the
// state has the same hash as before the change.
func TestDifferentStatesHaveDifferentHashes(t *testing.T) {
	s := NewState()
	index := wire.Index(0)
	seen := map[Hash]int{s.Image().Hash(): -1}
	apply := func(r Record) Hash {
		index++
		if _, err := s.Apply(index, 1, Command{Term: 1, Records: []Record{r}}); err != nil {
			t.Fatal(err)
		}
		return s.Image().Hash()
	}
	one, two := "1", "2"
	topic := wire.UUID{1}
	resource := Resource{ResourceTopic, "t"}
	for i, r := range []Record{
		&Cluster{ID: "c"}, &RegisterBroker{Broker: 1}, &BrokerState{Broker: 1}, &BrokerState{Broker: 1, ShuttingDown: true}, &TopicRecord{Name: "t", ID: topic},
		&PartitionRecord{Topic: topic, Replicas: []wire.BrokerID{1, 2}}, &PartitionChange{Topic: topic, ISR: []wire.BrokerID{1}},
		&ConfigRecord{resource, "a", &one}, &ConfigRecord{resource, "a", &two}, &ConfigRecord{resource, "b", &two}, &ProducerIDs{Next: 9},
		&BrokerIDs{Next: 9}, &Feature{Name: "f", Level: 1}, &Feature{Name: "f", Level: 2}, &RemoveTopic{Topic: topic}, &UnregisterBroker{Broker: 1},
		&RemovedBrokerDirectory{Directory: topic, Broker: 1}, &RemovedBrokerDirectory{Directory: wire.UUID{2}, Broker: 2},
	} {
		h := apply(r)
		if earlier, same := seen[h]; same {
			t.Errorf("record %d (%T) leads to the same hash as record %d (-1: the empty state); want another hash", i, r, earlier)
		}
		seen[h] = i
	}
	before := s.Image().Hash()
	apply(&RemovedBrokerDirectory{Directory: wire.UUID{3}, Broker: 3})
	if got := apply(&RemovedBrokerDirectory{Directory: wire.UUID{3}, Readmitted: true}); got != before {
		t.Errorf("after a directory was removed and readmitted, the hash is %s; want %s as before", got, before)
	}
	apply(&ConfigRecord{resource, "a", &one})
	if got := apply(&ConfigRecord{resource, "a", nil}); got != before {
		t.Errorf("after a setting was set and removed, the hash is %s; want %s as before", got, before)
	}
}

// The methods plus and minus undo each other, and a hash is read back unchanged from its text.
func TestHashArithmeticAndText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := Hash{rapid.Uint64().Draw(t, "high"), rapid.Uint64().Draw(t, "low")}
		o := Hash{rapid.Uint64().Draw(t, "other high"), rapid.Uint64().Draw(t, "other low")}
		if h.plus(o).minus(o) != h || h.minus(o).plus(o) != h || h.plus(o) != o.plus(h) {
			t.Fatal("plus and minus do not undo each other, or plus depends on the order")
		}
		text, err := h.MarshalText()
		if err != nil {
			t.Fatal(err)
		}
		var back Hash
		if err := back.UnmarshalText(text); err != nil || back != h {
			t.Fatalf("hash %s was read back from its text as %s, error %v", h, back, err)
		}
		if back.UnmarshalText(text[1:]) == nil {
			t.Fatal("UnmarshalText accepted 31 digits; want an error")
		}
	})
}
