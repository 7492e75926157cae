package control

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// newlyFounded returns the level and the defaults of a cluster that this release has founded.
func newlyFounded(more ...metadata.Record) []metadata.Record {
	return slices.Concat(withLevel(metadata.MaxLevel), FoundedDefaults(), more)
}

func withLevel(level int16, more ...metadata.Record) []metadata.Record {
	return append([]metadata.Record{featureRecord(metadata.VersionFeature, level)}, more...)
}

func TestLeaderAndControllerHaveOneMinimum(t *testing.T) {
	two := topicSetting(MinInSyncSetting, "2")
	for name, c := range map[string]struct {
		cluster          []metadata.Record
		replicas, adding []wire.BrokerID
		want             int
	}{
		"one replica":              {newlyFounded(), ids(1), nil, 1},
		"two replicas":             {newlyFounded(), ids(1, 2), nil, 1},
		"three replicas":           {newlyFounded(), ids(1, 2, 3), nil, 2},
		"four replicas":            {newlyFounded(), ids(1, 2, 3, 4), nil, 2},
		"raised from one to three": {newlyFounded(), ids(1, 2, 3), ids(2, 3), 1},
		"two brokers were removed": {newlyFounded(), ids(1, 8, 9), nil, 1},
		"set to 1":                 {newlyFounded(topicSetting(MinInSyncSetting, "1")), ids(1, 2, 3), nil, 1},
		"set, and brokers removed": {newlyFounded(two), ids(1, 8, 9), nil, 2},
		"an upgraded cluster":      {withLevel(metadata.MinLevel), ids(1, 2, 3), nil, 1},
		"a sole replica moves":     {withLevel(metadata.MinLevel, two), ids(2, 1), ids(2), 1},
	} {
		state := newStateWithTopic(t, 4, &metadata.PartitionRecord{Replicas: c.replicas, Adding: c.adding, ISR: ids(1), Leader: 1}, c.cluster...)
		ofLeader := Settings{Broker: 1}.MinInSync(state.image(), "t", new(state.partition()))
		ofController := newElectionRules(state.image()).minInSyncOf("t", c.replicas, c.adding)
		if ofLeader != c.want || ofController != c.want {
			t.Errorf("%s: the leader needs %d replicas, and the controller assumes %d; want %d", name, ofLeader, ofController, c.want)
		}
	}
}

func TestATopicShowsTheDefaultMinimumOfItsPartitions(t *testing.T) {
	for replicas, want := range map[int]string{1: "1", 2: "1", 3: "2"} {
		state := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3)[:replicas], ISR: ids(1), Leader: 1}, newlyFounded()...)
		if got := (Settings{Broker: 1}).TopicText(state.image(), "t", MinInSyncSetting); got != want {
			t.Errorf("%d replicas: got %s, want %s", replicas, got, want)
		}
	}
}

// In both cases the leader begins to acknowledge alone, without a change of any setting.
func TestEligibilityEndsWhenTheMinimumFallsByItself(t *testing.T) {
	state := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: ids(1), ELR: ids(2), Leader: 1}, newlyFounded()...)
	records, _ := Unregister(state.image(), 3)
	state.commit(records...)
	if p := state.partition(); len(p.ELR) > 0 {
		t.Errorf("after the third broker was removed: got %+v, want no ELR", p)
	}
	moving := &metadata.PartitionRecord{Replicas: ids(1, 2, 3), Adding: ids(2, 3), ISR: ids(1), ELR: ids(2), Leader: 1}
	state = newStateWithTopic(t, 3, moving, withLevel(4, topicSetting(MinInSyncSetting, "2"))...)
	state.commit(Migrate(state.image())...)
	if p := state.partition(); len(p.ELR) > 0 {
		t.Errorf("after a migration during a move: got %+v, want no ELR", p)
	}
}
