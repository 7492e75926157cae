package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

func TestElectionsKeepTrimmedRecordsDeleted(t *testing.T) {
	stale := logUpTo(90, 90)
	trimmed := func(s ReplicaState) ReplicaState {
		s.IsTrimmed = true
		return s
	}
	emptied := ReplicaState{LastEpoch: wire.NoLeaderEpoch, Start: 90, End: 90}
	tiered := topicSetting(config.RemoteStorageEnable, "true")
	for name, c := range map[string]struct {
		records []metadata.Record
		second  ReplicaState
		want    wire.BrokerID
	}{
		"trimmed":                 {nil, trimmed(stale.from(50)), 2},
		"trimmed to its end":      {nil, trimmed(emptied), 2},
		"trimmed, but shorter":    {nil, trimmed(logUpTo(80, 80).from(50)), 1},
		"the same start":          {nil, trimmed(stale), 1},
		"lost files":              {nil, stale.from(50), 1},
		"a wrong retention":       {nil, emptied, 1},
		"a trimmed tier":          {[]metadata.Record{tiered}, trimmed(stale.from(50)), 2},
		"a lost tier":             {[]metadata.Record{tiered}, stale.from(50), 1},
		"a lost tier and no file": {[]metadata.Record{tiered}, emptied, 1},
	} {
		for _, p := range []metadata.PartitionRecord{{ELR: ids(1, 2)}, {ELR: ids(1)}, {LastKnownELR: ids(1, 2)}, {}} {
			p.Replicas, p.Leader, p.LeaderEpoch = ids(1, 2), wire.NoBroker, 5
			state := newStateWithTopic(t, 2, &p, c.records...)
			survey := reports{1: stale, 2: c.second}.results()
			state.commit(ElectEligible(state.image(), state.image(), survey)...)
			state.commit(ElectLeaderless(state.image(), func(string) bool { return p.LastKnownELR == nil }, survey)...)
			if got := state.partition().Leader; got != c.want {
				t.Errorf("%s, with ELR %v and last known ELR %v: broker %d leads, want %d", name, p.ELR, p.LastKnownELR, got, c.want)
			}
		}
	}
}

func TestALogWithoutItsOldestFilesIsElectedLast(t *testing.T) {
	for end, p := range map[wire.Offset]metadata.PartitionRecord{
		95: {ELR: ids(2), LastKnownELR: ids(1)}, // its last records are not committed
		90: {LastKnownELR: ids(1, 2)},
	} {
		lacking := logUpTo(end, 90).from(50)
		lacking.HasLostStart = true
		p.Replicas, p.Leader, p.LeaderEpoch = ids(1, 2), wire.NoBroker, 5
		state := newStateWithTopic(t, 2, &p)
		survey := reports{1: lacking, 2: logUpTo(90, 90)}.results()
		state.commit(ElectEligible(state.image(), state.image(), survey)...)
		state.commit(ElectLeaderless(state.image(), func(string) bool { return false }, survey)...)
		if got := state.partition().Leader; got != 2 {
			t.Errorf("with ELR %v, broker %d leads, want 2", p.ELR, got)
		}
	}
}
