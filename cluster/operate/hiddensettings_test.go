package operate

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// Apache Kafka has the level 0.
func TestOnlySettingsThatAClusterAcceptsGetTheirDefaults(t *testing.T) {
	keys := []*config.Key{config.Lookup(config.Topic, config.BackupEnable), config.Lookup(config.Topic, config.ReplicationBucketEnable)}
	for level, want := range map[int16]int{0: 0, 3: 0, 5: 1, 6: 2} {
		if got := addDefaults(nil, keys, level); len(got) != want {
			t.Errorf("at level %d: got %+v, want %d settings", level, got, want)
		}
	}
}
