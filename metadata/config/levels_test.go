package config_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

const releasedSettingsFile = "testdata/levels.txt"

// In a cluster of mixed versions, every controller must accept the same settings. A new setting
// with a released level would reach brokers that do not apply it.
func TestOnlyNewSettingsHaveTheNewestLevel(t *testing.T) {
	text, err := os.ReadFile(releasedSettingsFile)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Split(strings.TrimSpace(string(text)), "\n")[1:]
	var withReleasedLevel []string
	for _, k := range config.AllSettings {
		if k.Level > 0 && k.Level < metadata.MaxLevel {
			withReleasedLevel = append(withReleasedLevel, k.Scope.String()+" "+k.Name)
		}
	}
	for _, name := range slices.Concat(released, withReleasedLevel) {
		if slices.Contains(released, name) != slices.Contains(withReleasedLevel, name) {
			t.Errorf("%s: want level %d for a new setting, and a lower one with a line in %s for a released one", name, metadata.MaxLevel, releasedSettingsFile)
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
