package recordcmd

import (
	"strings"
	"testing"
)

func TestWhichTargetsKeepLessThanTheirSource(t *testing.T) {
	parse := func(text string, partitions int) keeping {
		k := keeping{map[string]string{"cleanup.policy": "delete", "retention.ms": "600000", "retention.bytes": "-1"}, partitions}
		for _, pair := range strings.Fields(text) {
			name, value, _ := strings.Cut(pair, "=")
			k.settings[name] = value
		}
		return k
	}
	for _, c := range []struct {
		source, target   string
		targetPartitions int // the source has 4
		needs            string
	}{
		{"", "", 4, ""},
		{"", "retention.ms=-1", 4, ""},
		{"", "retention.ms=599999", 4, "retention.ms=600000"},
		{"retention.ms=-1", "retention.bytes=5", 4, "retention.ms=-1 retention.bytes=-1"},
		{"retention.ms=9", "retention.ms=8", 4, "retention.ms=9ms"},
		{"", "cleanup.policy=compact", 4, "cleanup.policy=delete"},
		{"cleanup.policy=compact", "retention.bytes=5", 4, "cleanup.policy=compact"},
		{"cleanup.policy=compact", "cleanup.policy=compact,delete", 4, "cleanup.policy=compact"},
		{"cleanup.policy=compact", "cleanup.policy=compact retention.ms=1", 4, ""},
		{"cleanup.policy=compact", "retention.ms=-1", 4, ""},
		{"retention.bytes=4000000", "retention.bytes=4000000", 2, "retention.bytes=8000000"},
		{"retention.bytes=4000000", "retention.bytes=2000000", 8, ""},
	} {
		if _, needs := compareKeeping(parse(c.source, 4), parse(c.target, c.targetPartitions)); strings.Join(needs, " ") != c.needs {
			t.Errorf("want %+v; got that the target needs %q", c, needs)
		}
	}
}
