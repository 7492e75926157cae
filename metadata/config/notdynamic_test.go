package config

import (
	"testing"
)

// Released brokers send these texts, and released commands read them.
func TestTheRefusalsOfStaticSettingsKeepTheirTexts(t *testing.T) {
	const static = "Cannot update these configs dynamically: Set(log.dirs)"
	const notYet = "Cannot update these configs dynamically: Set(num.partitions): this needs level 3 of the feature kraftgo.version"
	if got := NotDynamicMessage("log.dirs"); got != static {
		t.Errorf("got %q, want %q", got, static)
	}
	for _, c := range []struct {
		message      string
		key          *Key
		needsRestart bool
	}{
		{static, Lookup(Broker, "log.dirs"), true},
		{notYet, nil, false},
		{"Cannot update these configs dynamically: [log.dirs]", nil, true}, // Kafka 4.4
		{"Cannot update these configs at default cluster level, broker id must be specified: [cordoned.log.dirs]", nil, false},
	} {
		if k, needsRestart := ParseNotDynamic(c.message); k != c.key || needsRestart != c.needsRestart {
			t.Errorf("%q: got %v, %v; want %v, %v", c.message, k, needsRestart, c.key, c.needsRestart)
		}
	}
}
