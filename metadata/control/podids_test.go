package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// newRemovedBrokers returns brokers 1 and 2, after 3 and 4 were cordoned and removed. Broker 3 is still assigned a replica.
func newRemovedBrokers(t *testing.T) *testState {
	s := newStatefulSet(t, 4, &metadata.PartitionRecord{Replicas: []wire.BrokerID{1, 3}, ISR: []wire.BrokerID{1, 3}, Leader: 1})
	for _, id := range []wire.BrokerID{3, 4} {
		s.commit(&metadata.ConfigRecord{Resource: ownResource(id), Name: config.CordonedLogDirs, Value: new("*")})
		records, refusal := Unregister(s.image(), id)
		if refusal != nil {
			t.Fatal(refusal)
		}
		s.commit(records...)
	}
	return s
}

func TestWhichIDAPodGets(t *testing.T) {
	for name, c := range map[string]struct {
		directory              byte
		given, preferred, want wire.BrokerID
	}{
		"a free id":                       {9, -1, 0, 0},
		"that of a decommissioned broker": {9, -1, 4, 4},
		"that of a registered broker":     {9, -1, 2, 1002},
		"one with replicas":               {9, -1, 3, 1003},
		"one that is noted as successor":  {9, -1, 7, 1007},
		"a given id":                      {9, 8, 0, 8},
		"a known directory":               {2, -1, 0, -1},
	} {
		s := newRemovedBrokers(t)
		s.commit(successorNote(2, 7))
		r := metadata.RegisterBroker{Broker: c.given, Directory: wire.UUID{c.directory}}
		s.commit(TakePreferredID(s.image(), &r, c.preferred)...)
		if settings := s.image().Config(ownResource(r.Broker)); r.Broker != c.want || len(settings) > 0 {
			t.Errorf("%s: got the id %d with the settings %v, want %d without any", name, r.Broker, settings, c.want)
		}
	}
}

func TestOnlyADecommissionedBrokerRejoins(t *testing.T) {
	s := newRemovedBrokers(t)
	for id, want := range map[byte]bool{1: false, 3: false, 4: true, 9: false} {
		records, got := PlanRejoin(s.image(), wire.UUID{id})
		if got != want || len(records) > 0 != want {
			t.Errorf("broker %d may rejoin: %v, with %d records; want %v", id, got, len(records), want)
		}
		s.commit(records...)
	}
	if Cordoned(s.image(), &metadata.BrokerInfo{RegisterBroker: metadata.RegisterBroker{Broker: 4}}) {
		t.Error("broker 4 is cordoned after its return, want that it gets replicas")
	}
}
