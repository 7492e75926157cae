package backup

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/metadata"
)

func TestSettingsThatAreLeftBehindAreNamed(t *testing.T) {
	c := &Content{
		NodeSettings: []string{"given", "in.metadata", "left"},
		Protection:   datadir.LastStart{IsSecure: true, Settings: map[string]string{"cluster.acls": "enforced"}},
		Records:      []metadata.Record{&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceBroker}, Name: "in.metadata"}},
	}
	if got := fmt.Sprint(settingsLeftBehind(c, map[string]string{"given": ""})); got != "[left]" {
		t.Errorf("got %s, want [left]", got)
	}
}
