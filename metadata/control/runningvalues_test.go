package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// A request cannot set a value that deletes all records or shuts all clients out. A start with such
// a value goes on working.
func TestHarmfulValuesAreRefusedWhileBrokersRun(t *testing.T) {
	m := metadata.NewState().Image()
	for _, c := range []struct{ name, harmful, lowest string }{
		{"log.retention.hours", "0", "-1"},
		{"log.retention.minutes", "0", "1"},
		{"connections.max.idle.ms", "999", "1000"},
		{"connections.max.idle.ms", " 0", "-1"},
		{"offsets.topic.segment.bytes", "1048575", "1048576"},
		{"transaction.state.log.segment.bytes", "1", "1048576"},
	} {
		if _, refusal := ReplaceConfigs(m, allBrokers, []Setting{{Name: c.name, Value: &c.harmful}}); refusal == nil {
			t.Errorf("%s=%s is accepted, want a refusal", c.name, c.harmful)
		}
		if _, refusal := ReplaceConfigs(m, allBrokers, []Setting{{Name: c.name, Value: &c.lowest}}); refusal != nil {
			t.Errorf("%s=%s is refused (%v), want it accepted", c.name, c.lowest, refusal)
		}
		if err := config.Lookup(config.Broker, c.name).CheckFileValue(c.harmful); err != nil {
			t.Errorf("a start with %s=%s is refused (%v), want it accepted", c.name, c.harmful, err)
		}
	}
}
