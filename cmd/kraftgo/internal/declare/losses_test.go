package declare

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestChangesThatDeleteRecords(t *testing.T) {
	unreadable := func() []operate.Setting { return nil }
	for _, test := range []struct {
		have, change string // a value may be followed by /SYNONYM:VALUE; a name alone is unset
		isLoss       bool
	}{
		{"retention.ms=10", "retention.ms=9", true},
		{"retention.ms=10", "retention.ms=10", false},
		{"retention.ms=10", "retention.ms=-1", false},
		{"retention.ms=-1", "retention.ms=99999999999", true},
		{"", "retention.ms=99999999999", true},
		{"retention.bytes=-1", "retention.bytes=0", true},
		{"retention.bytes=5", "retention.bytes=6", false},
		{"local.retention.ms=-2", "local.retention.ms=5", true},
		{"local.retention.bytes=6", "local.retention.bytes=5", true},
		{"retention.ms=3600001/log.retention.hours:1", "retention.ms", true},
		{"retention.ms=3600000/log.retention.hours:1", "retention.ms", false},
		{"retention.ms=1/log.retention.hours:-1", "retention.ms", false},
		{"retention.ms=1", "retention.ms", true},
		{"retention.ms=1/other.name:5", "retention.ms", true},
		{"", "cleanup.policy=compact", true},
		{"", "cleanup.policy=compact,delete", true},
		{"cleanup.policy=", "cleanup.policy=delete", true},
		{"cleanup.policy=compact,delete", "cleanup.policy=compact", false},
		{"cleanup.policy=compact/log.cleanup.policy:delete", "cleanup.policy", true},
		{"cleanup.policy=compact retention.ms=10", "retention.ms=9", false},
		{"cleanup.policy=compact delete.retention.ms=10", "delete.retention.ms=9", true},
		{"cleanup.policy=compact min.compaction.lag.ms=10", "min.compaction.lag.ms=0", true},
		{"min.compaction.lag.ms=10", "min.compaction.lag.ms=0", false},
		{"remote.storage.enable=true", "remote.storage.enable", true},
		{"remote.storage.enable=false", "remote.storage.enable=true", false},
		{"remote.log.delete.on.disable=false", "remote.log.delete.on.disable=true", true},
		{"unclean.leader.election.enable=false", "unclean.leader.election.enable=true", true},
		{"segment.ms=10", "segment.ms=9", false},
	} {
		have := map[string]reported{cleanupPolicy: {value: "delete"}}
		for word := range strings.FieldsSeq(test.have) {
			name, rest, _ := strings.Cut(word, "=")
			value, synonym, _ := strings.Cut(rest, "/")
			s := reported{value: value, synonyms: []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{{Name: name, Value: &value, Source: kmsg.ConfigSourceDynamicTopicConfig}}}
			if name, value, ok := strings.Cut(synonym, ":"); ok {
				s.synonyms = append(s.synonyms, kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Name: name, Value: &value, Source: kmsg.ConfigSourceStaticBrokerConfig})
			}
			have[name] = s
		}
		name, value, isSet := strings.Cut(test.change, "=")
		if got := lossesOf(&Change{settings: []setting{{name: name, value: value, isUnset: !isSet}}}, have, unreadable); (len(got) > 0) != test.isLoss {
			t.Errorf("%s, then %s: the losses are %q, want one: %v", test.have, test.change, got, test.isLoss)
		}
	}
}
