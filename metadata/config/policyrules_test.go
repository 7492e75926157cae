package config

import (
	"strings"
	"testing"
)

func TestRulesAllowValuesAndRanges(t *testing.T) {
	for _, c := range []struct{ rule, allowed, refused string }{
		{"retention.ms=1s..1m", "1000; 60000 ;+02000", "999;60001;-1;0"},
		{"retention.ms = 1s .. 1m | -1", "1000;-1", "9223372036854775807"},
		{"retention.ms=1s..", "1000;-1", "999"},
		{"retention.bytes=..1KiB", "0;1024", "1025;-1;-7"},
		{"local.retention.ms=..1h", "1", "-1;-2"},
		{"compression.zstd.level=-5..3", "-5;-1", "-6;4"},
		{"min.cleanable.dirty.ratio=0.1..0.5", "0.1;5e-1", "0.51"},
		{"backup.enable=True", "true; TRUE", "false"},
		{"cleanup.policy=delete", "delete", "compact;delete,compact;"},
		{"cleanup.policy=delete|compact", "compact, delete", ""},
	} {
		rules, err := ParseRules(c.rule)
		if err != nil {
			t.Fatal(err)
		}
		for want, values := range map[bool]string{true: c.allowed, false: c.refused} {
			for value := range strings.SplitSeq(values, ";") {
				if rules[0].Allows(value) != want {
					t.Errorf("%s allows %q: %t, want %t", c.rule, value, !want, want)
				}
			}
		}
	}
}

var badRules = map[string]string{
	"retention.ms<=7d":                        "want NAME=VALUE",
	"cleanup.policy=delete,compact":           "| between alternatives",
	"retension.ms=1":                          "did you mean retention.ms?",
	"retention.ms=":                           "missing",
	"retention.ms=-1..7d":                     "lower bound",
	"retention.ms=1y":                         "no unit",
	"retention.ms=1..2..3":                    "Not a number",
	"backup.enable=yes":                       "true or false",
	"retention.ms=1,retention.ms=2":           "two rules",
	"leader.replication.throttled.replicas=*": "reassignments need",
}

func TestABadRuleIsRefusedWithItsCause(t *testing.T) {
	for text, want := range badRules {
		if err := Lookup(Broker, PolicyConfigs).Check(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", text, err, want)
		}
	}
}

// A rule allows each word that it names, and no text makes the parser panic.
func FuzzParseRules(f *testing.F) {
	f.Add("durability=fsync|replicated,retention.ms=1h..30d|-1")
	for text := range badRules {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		rules, _ := ParseRules(text)
		for _, r := range rules {
			for _, word := range r.words {
				if !r.Allows(word) {
					t.Errorf("%q refuses %q", r.Text, word)
				}
			}
		}
	})
}
