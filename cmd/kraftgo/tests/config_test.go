package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// 'config reference' lists all settings. The settings that have an effect come first. The settings
// without an effect follow, in one group for each reason.
func TestTheReferenceHasEverySetting(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	inForce, without, found := strings.Cut(sh.Must(t, "", "config", "reference"), "\nSettings of Kafka that have no effect here.")
	if !found {
		t.Fatal("'config reference' has no list of settings without effect, want one")
	}
	for _, k := range config.All(config.Broker) {
		part := inForce
		if k.Support != config.InForce {
			part = without
		}
		if !strings.Contains(part, " "+k.Name) {
			t.Errorf("%s is in the wrong list, or in none", k.Name)
		}
	}
}

func TestTheReferenceIsSearchedByWords(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	for words, want := range map[string]string{"RETENTION": "log.retention.hours", "console export": "console.export.enable", "browsers": "console.hosts"} {
		for _, format := range []string{"table", "json"} {
			got := sh.Must(t, "", append([]string{"config", "reference", "--format", format}, strings.Fields(words)...)...)
			if !strings.Contains(got, want) || strings.Contains(got, "gossip.listener") {
				t.Errorf("%s as %s: got %s; want %s, and no unrelated setting", words, format, got, want)
			}
		}
	}
	sh.Fails(t, 1, "no setting has", "config", "reference", "nonsense")
}
