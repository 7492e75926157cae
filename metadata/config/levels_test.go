package config_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

const releasedLevelsFile = "testdata/levels.txt"

var resourceTypes = map[config.Scope]metadata.ResourceType{
	config.Topic: metadata.ResourceTopic, config.Broker: metadata.ResourceBroker,
	config.Group: metadata.ResourceGroup, config.ClientMetrics: metadata.ResourceClientMetrics,
}

// acceptedLevels returns the level from which each setting can be changed, and that of each value
// with a level of its own. The keys are as in releasedLevelsFile.
func acceptedLevels() map[string]int16 {
	levels := map[string]int16{}
	for _, k := range config.AllSettings {
		if k.Level == 0 {
			continue
		}
		name := k.Scope.String() + " " + k.Name
		record := &metadata.ConfigRecord{Resource: metadata.Resource{Type: resourceTypes[k.Scope]}, Name: k.Name}
		levels[name] = max(metadata.LevelOf(record), k.ChangeLevel)
		for _, value := range k.OneOf {
			record.Value = new(" " + value) // values are stored as they were given
			if level := metadata.LevelOf(record); level > levels[name] {
				levels[name+"="+value] = level
			}
		}
	}
	return levels
}

// In a cluster of mixed versions, every controller must accept the same settings. A new setting
// with a released level would reach brokers that do not apply it.
func TestReleasedSettingsKeepTheirLevelsAndNewOnesHaveTheNewest(t *testing.T) {
	text, err := os.ReadFile(releasedLevelsFile)
	if err != nil {
		t.Fatal(err)
	}
	unlisted := acceptedLevels()
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		want, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		if got := fmt.Sprint(unlisted[name]); got != want {
			t.Errorf("%s has level %s; want %s, with which it was released", name, got, want)
		}
		delete(unlisted, name)
	}
	for name, level := range unlisted {
		if level != metadata.MaxLevel {
			t.Errorf("%s has level %d; want %d for a new setting, or a line in %s for a released one", name, level, metadata.MaxLevel, releasedLevelsFile)
		}
	}
}

// A setting that no request can change needs a level too if a new cluster stores it.
func TestTheDefaultsOfANewClusterHaveLevels(t *testing.T) {
	for _, record := range control.FoundedDefaults() {
		if k := config.Lookup(config.Broker, record.(*metadata.ConfigRecord).Name); k != nil && k.Level == 0 {
			t.Errorf("%s has no Level; want one, since the metadata of a new cluster has the setting", k.Name)
		}
	}
}
