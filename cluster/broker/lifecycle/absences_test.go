package lifecycle

import (
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// nodeMetadata is the metadata of a node, with the Absences that the node notes.
type nodeMetadata struct {
	t        *testing.T
	state    *metadata.State
	absences Absences
}

func (f *nodeMetadata) commit(at time.Time, records ...metadata.Record) {
	f.t.Helper()
	m := f.state.Image()
	if _, err := f.state.Apply(m.Index()+1, 1, metadata.Command{Term: 1, Records: records}); err != nil {
		f.t.Fatal(err)
	}
	f.absences.Follow(at, f.state.Image(), records)
}

// A broker that stays absent counts as lost after the configured time, however often the controller
// changes meanwhile.
func TestANewControllerGoesOnCountingAbsences(t *testing.T) {
	const session, lostAfter = 9 * time.Second, 15 * time.Minute
	start := time.Unix(1000, 0)
	at := func(d time.Duration) time.Time { return start.Add(d) }
	state, _ := clusterMetadata(t, 3)
	f := &nodeMetadata{t: t, state: state}
	f.absences.Follow(start, state.Image(), nil)
	epoch := state.Image().Broker(3).Epoch
	fence := &metadata.BrokerState{Broker: 3, Epoch: epoch, Fenced: true}
	f.commit(at(time.Minute), fence)
	f.commit(at(2*time.Minute), fence) // a second record does not begin a new absence
	// checkLost checks which brokers count as lost at the time d, for a controller whose term began
	// at the time termStart. Both times are counted from start.
	checkLost := func(termStart, d time.Duration, want ...wire.BrokerID) {
		t.Helper()
		s := newSessions(at(termStart), session, f.state.Image(), &f.absences)
		if got := s.deadFor(at(d), f.state.Image(), lostAfter); !slices.Equal(got, want) {
			t.Errorf("controller since %s, at %s: brokers %v count as lost, want %v", termStart, d, got, want)
		}
	}
	checkLost(10*time.Minute, 16*time.Minute-time.Millisecond)
	checkLost(10*time.Minute, 16*time.Minute, 3)
	// All brokers may have been suspended together. So a new controller first gives them the length
	// of a session to send a heartbeat.
	checkLost(time.Hour, time.Hour+session-time.Millisecond)
	checkLost(time.Hour, time.Hour+session, 3)

	// The broker was unfenced for a minute.
	f.commit(at(20*time.Minute), &metadata.BrokerState{Broker: 3, Epoch: epoch})
	f.commit(at(21*time.Minute), fence)
	checkLost(30*time.Minute, 36*time.Minute-time.Millisecond)
	checkLost(30*time.Minute, 36*time.Minute, 3)

	// The broker registered, and was not unfenced.
	f.commit(at(40*time.Minute), &metadata.RegisterBroker{Broker: 3, Directory: wire.UUID{3}, Generation: 1})
	checkLost(50*time.Minute, 55*time.Minute-time.Millisecond)
	checkLost(50*time.Minute, 55*time.Minute, 3)

	// The absence of an unregistered broker began when it was fenced. If it was not fenced, the
	// absence began when it was unregistered. Broker 1 is not absent, so absentSince returns the
	// present time.
	for _, id := range []wire.BrokerID{2, 3} {
		f.commit(at(time.Hour), &metadata.UnregisterBroker{Broker: id, Epoch: f.state.Image().Broker(id).Epoch})
	}
	for id, want := range map[wire.BrokerID]time.Duration{1: 2 * time.Hour, 2: time.Hour, 3: 40 * time.Minute} {
		if got := f.absences.absentSince(at(2*time.Hour), id, -1).Sub(start); got != want {
			t.Errorf("broker %d is absent since %s, want %s", id, got, want)
		}
	}

	// A snapshot does not show when a broker was unregistered. Unregistered brokers that have
	// replicas count as absent from the moment at which the snapshot is installed.
	f.commit(at(2*time.Hour), &metadata.TopicRecord{Name: "t", ID: wire.TopicID{1}},
		&metadata.PartitionRecord{Topic: wire.TopicID{1}, Replicas: []wire.BrokerID{1, 3}, ISR: []wire.BrokerID{1}, Leader: 1})
	f.absences.Follow(at(2*time.Hour), f.state.Image(), nil)
	if got := f.absences.absentSince(at(3*time.Hour), 3, -1).Sub(start); got != 2*time.Hour {
		t.Errorf("broker 3 is absent since %s, want 2h", got)
	}
}
