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
			&metadata.Feature{Name: metadata.VersionFeature, Level: metadata.LevelOfBackups - 1},
			&metadata.ConfigRecord{Resource: topicResource("t"), Name: config.RemoteDeleteOnDisable, Value: new("true")},
		}
		if isMirrored {
			note := metadata.Resource{Type: metadata.ResourceMirroredTopic, Name: "t"}
			records = append(records, &metadata.ConfigRecord{Resource: note, Name: MirrorKey, Value: new("m")}, &metadata.ConfigRecord{Resource: note, Name: MirrorTopicIDKey, Value: new(testTopicID.String())})
		}
		state := newStateWithTopic(t, 1, &metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1}, records...)
		state.commit(forgetCopiedTiering(state.image())...)
		if _, stays := state.image().Config(topicResource("t"))[config.RemoteDeleteOnDisable]; stays == isMirrored {
			t.Errorf("mirrored: %t; the setting stays: %t", isMirrored, stays)
		}
	}
}

func TestOnlyAValueEndsTheTieringThatTheClusterHasAdded(t *testing.T) {
	const remove = ""
	for _, c := range []struct {
		level      int16
		newTopics  string
		isMarked   bool
		request    string
		want       string
		wantSource Source
	}{
		{6, "true", true, remove, "true", SourceDefault},
		{6, "false", true, remove, "true", SourceDefault},
		{6, "true", false, remove, "true", SourceDefault}, // a topic from before the upgrade
		{5, "true", false, remove, "true", SourceTopic},
		{6, "false", false, remove, "false", SourceDefault}, // CheckTiering decides, as in Kafka
		{6, "true", true, "true", "true", SourceTopic},
		{6, "true", true, "false", "false", SourceTopic},
	} {
		for _, isIncremental := range []bool{false, true} {
			r := topicResource("t")
			state := newStateWithTopic(t, 1, &metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1},
				&metadata.Feature{Name: metadata.VersionFeature, Level: c.level},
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
