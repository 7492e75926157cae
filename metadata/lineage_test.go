package metadata

import (
	"bytes"
	"crypto/rand"
	"strconv"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// commitIn applies a command as a controller writes it, and returns the new position.
func commitIn(t *testing.T, s *State, term wire.Term, records ...Record) Position {
	t.Helper()
	c := Command{Term: term, Records: records}
	rand.Read(c.Request[:])
	if _, err := s.Apply(s.image.index+1, term, c); err != nil {
		t.Fatal(err)
	}
	return s.image.Position()
}

func throughSnapshot(t *testing.T, s *State) *State {
	t.Helper()
	var b bytes.Buffer
	if _, err := s.Snapshot().WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	restored, err := ReadSnapshot(&b)
	if err != nil {
		t.Fatal(err)
	}
	return restored
}

func TestAForkDescendsOnlyFromWhatCameBeforeIt(t *testing.T) {
	for name, fork := range map[string]func(*State){
		"an election":     func(s *State) { commitIn(t, s, 2) },
		"a fenced broker": func(s *State) { commitIn(t, s, 1, &BrokerState{Broker: 1, Fenced: true}) },
		"a recovery":      func(s *State) { s.BeginHistory(HistoryID{1, wire.UUID{1}}, 1) },
	} {
		original := NewState()
		shared := commitIn(t, original, 1, &Feature{Name: VersionFeature, Level: levelOfLineage}, &RegisterBroker{Broker: 1})
		stale := throughSnapshot(t, original)
		lost := []Position{commitIn(t, original, 1), commitIn(t, original, 2)}
		fork(stale)
		for range 5 {
			commitIn(t, stale, stale.image.term)
		}
		m := throughSnapshot(t, stale).Image()
		if !m.DescendsFrom(shared) || m.DescendsFrom(Position{}) {
			t.Errorf("%s: the fork has the branches %v; want it to descend from %v, and not from the zero position", name, m.branches(), shared)
		}
		for _, p := range lost {
			if m.DescendsFrom(p) || !original.Image().DescendsFrom(p) {
				t.Errorf("%s: the fork has the branches %v; want only the original to descend from %v", name, m.branches(), p)
			}
		}
	}
}

func TestTheLineageBeginsWithItsLevelAndIsBounded(t *testing.T) {
	s := NewState()
	if p := commitIn(t, s, 1, &Feature{Name: VersionFeature, Level: levelOfLineage - 1}); p != (Position{}) {
		t.Fatalf("got position %v below the level, want none", p)
	}
	first := commitIn(t, s, 1, &Feature{Name: VersionFeature, Level: levelOfLineage})
	for i := range maxBranches - 1 { // as many elections would take seconds
		s.applyAndHash(0, &ConfigRecord{Resource{ResourceLineage, strconv.Itoa(i)}, branchKey, new(strconv.Itoa(int(s.image.index)))})
		s.image.index++
	}
	if !s.Image().DescendsFrom(first) {
		t.Errorf("the first of %d branches is gone, want it kept", maxBranches)
	}
	commitIn(t, s, s.image.term+1)
	if m := throughSnapshot(t, s).Image(); m.DescendsFrom(first) || len(m.branches()) != maxBranches {
		t.Errorf("got %d branches, want the newest %d", len(m.branches()), maxBranches)
	}
}
