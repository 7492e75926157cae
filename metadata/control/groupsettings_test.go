package control

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

func TestSettingsOfGroupsThatContradictEachOther(t *testing.T) {
	m := newStateWithTopic(t, 1, &metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1}).image()
	for setting, want := range map[string]string{
		"group.consumer.heartbeat.interval.ms=50000":  "must be greater than",
		"group.consumer.min.session.timeout.ms=70000": "must not be above",
		"group.consumer.session.timeout.ms=3000":      "", // the broker chooses an interval that fits
		"group.consumer.heartbeat.interval.ms=100":    "",
	} {
		name, value, _ := strings.Cut(setting, "=")
		refusal := Settings{Broker: 1}.CheckGroupLimits(m, allBrokers, []metadata.Record{&metadata.ConfigRecord{Resource: allBrokers, Name: name, Value: &value}})
		if (refusal == nil) != (want == "") || refusal != nil && !strings.Contains(refusal.Message, want) {
			t.Errorf("%s: got %v, want %q", setting, refusal, want)
		}
	}
}
