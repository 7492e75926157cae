package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// A source's remote.log.delete.on.disable would let a later request delete records here.
func TestTieringSettingsThatAMirrorHasCopiedAreForgotten(t *testing.T) {
	for _, isMirrored := range []bool{false, true} {
		records := []metadata.Record{
			&metadata.Feature{Name: metadata.VersionFeature, Level: 3},
			&metadata.ConfigRecord{Resource: topicResource("t"), Name: config.RemoteDeleteOnDisable, Value: new("true")},
		}
		if isMirrored {
			note := metadata.Resource{Type: metadata.ResourceMirroredTopic, Name: "t"}
			records = append(records, &metadata.ConfigRecord{Resource: note, Name: MirrorKey, Value: new("m")}, &metadata.ConfigRecord{Resource: note, Name: MirrorTopicIDKey, Value: new(testTopicID.String())})
		}
		state := newStateWithTopic(t, 1, &metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1}, records...)
		state.commit(Migrate(state.image())...)
		if _, stays := state.image().Config(topicResource("t"))[config.RemoteDeleteOnDisable]; stays == isMirrored {
			t.Errorf("mirrored: %t; the setting stays: %t", isMirrored, stays)
		}
	}
}

func TestOnlyAValueEndsTheTieringThatTheClusterHasAdded(t *testing.T) {
	const remove = ""
	for _, c := range []struct {
		newTopics  string
		isMarked   bool
		request    string
		want       string
		wantSource Source
	}{
		{"true", true, remove, "true", SourceDefault},
		{"false", true, remove, "true", SourceDefault},
		{"true", false, remove, "true", SourceDefault},   // a topic from before the upgrade
		{"false", false, remove, "false", SourceDefault}, // CheckTiering decides, as in Kafka
		{"true", true, "true", "true", SourceTopic},
		{"true", true, "false", "false", SourceTopic},
	} {
		for _, isIncremental := range []bool{false, true} {
			r := topicResource("t")
			state := newStateWithTopic(t, 1, &metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1},
				&metadata.ConfigRecord{Resource: allBrokers, Name: config.TierNewTopics, Value: &c.newTopics},
				&metadata.ConfigRecord{Resource: r, Name: config.RemoteStorageEnable, Value: new("true")})
			if c.isMarked {
				state.commit(&metadata.ConfigRecord{Resource: r, Name: metadata.TieredByDefaultKey, Value: new("true")})
			}
			op, settings := OpSet, []Setting{{config.RemoteStorageEnable, &c.request}}
			if c.request == remove {
				op, settings = OpDelete, nil
			}
			records, refusal := ReplaceConfigs(state.image(), r, settings)
			if isIncremental {
				ops := []Alteration{{config.RemoteStorageEnable, op, &c.request}, {metadata.TieredByDefaultKey, OpDelete, nil}}
				records, refusal = IncrementalAlterConfigs(state.image(), r, ops, nil)
			}
			state.commit(Settings{}.KeepTiering(state.image(), r, records, op == OpSet)...)
			got := Settings{}.TopicValues(state.image(), "t", config.Lookup(config.Topic, config.RemoteStorageEnable))[0]
			if refusal != nil || got.Value != c.want || got.Source != c.wantSource {
				t.Errorf("%+v, incremental %t: the value is %+v; refusal %v", c, isIncremental, got, refusal)
			}
		}
	}
}
