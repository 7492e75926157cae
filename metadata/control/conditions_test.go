package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

type conditions = map[wire.BrokerID]condition.Set

// withConditions returns an image in which a healthy broker has got some conditions, without the
// elections that would follow.
func withConditions(m *metadata.Image, id wire.BrokerID, set condition.Set) *metadata.Image {
	note := func(key, value string) metadata.Record {
		return &metadata.ConfigRecord{Resource: brokerNotes(id), Name: key, Value: &value}
	}
	causes := map[condition.Set]metadata.Record{
		condition.Cordoned:      &metadata.ConfigRecord{Resource: ownResource(id), Name: config.CordonedLogDirs, Value: new("*")},
		condition.DirectoryFull: note(annotation.FullDirectory.Key, "true"),
		condition.Probation:     note(string(OnProbation), "{}"),
		condition.ClockSkew:     note(string(ClockFarOff), "true"),
		condition.NoBucket:      note(string(LacksBucket), "true"),
		condition.Slow:          note(string(FarSlower), "{}"),
		condition.DiskFull:      note(string(DiskFull), string(Full)),
		condition.DiskExhausted: note(string(DiskFull), string(Exhausted)),
		condition.Unreachable:   note(unreachedKey, "{}"),
		condition.ShuttingDown:  &metadata.BrokerState{Broker: id, Epoch: m.Broker(id).Epoch, ShuttingDown: true},
		condition.Fenced:        &metadata.BrokerState{Broker: id, Epoch: m.Broker(id).Epoch, Fenced: true},
	}
	for _, row := range condition.Table {
		if set.Has(row.Condition) {
			m = m.With(causes[row.Condition])
		}
	}
	return m
}

func TestEachConditionFollowsFromTheMetadata(t *testing.T) {
	healthy := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3)).image()
	for _, row := range condition.Table {
		all := AllConditions(withConditions(healthy, 2, row.Condition))
		if len(all) != 1 || all[2] != row.Condition {
			t.Errorf("got %v, want only %s for broker 2", all, row.Name)
		}
	}
}
