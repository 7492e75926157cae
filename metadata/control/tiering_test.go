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

func TestReplacedSettingsKeepTheTieringThatTheClusterHasAdded(t *testing.T) {
	other := Setting{"retention.ms", new("1")}
	for _, c := range []struct {
		newTopics, isTiered string
		given               Setting
		wantAdded           bool
	}{
		{"true", "true", other, true},
		{"true", "true", Setting{config.RemoteStorageEnable, new("false")}, false},
		{"true", "false", other, false},
		{"false", "true", other, false}, // it is refused, as in Kafka
	} {
		state := newStateWithTopic(t, 1, &metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1},
			&metadata.ConfigRecord{Resource: allBrokers, Name: config.TierNewTopics, Value: &c.newTopics},
			&metadata.ConfigRecord{Resource: topicResource("t"), Name: config.RemoteStorageEnable, Value: &c.isTiered})
		if got := (Settings{}).KeepTiering(state.image(), topicResource("t"), []Setting{c.given}); (len(got) == 2) != c.wantAdded {
			t.Errorf("%+v: the settings are %v", c, got)
		}
	}
}
