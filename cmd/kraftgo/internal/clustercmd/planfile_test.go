package clustercmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
)

// A plan that another program has saved is read correctly, or refused with the reason. A field that
// is missing or misspelt must not count as 0 or empty.
func TestNoPlanIsMisread(t *testing.T) {
	t.Parallel()
	const whole = `{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2,1],"log_dirs":["any","any"]}]}`
	for _, text := range []string{whole, "\ufeff" + whole, texttest.AsUTF16(whole), strings.ReplaceAll(whole, `"version":1,`, ""), strings.ReplaceAll(whole, ",", ",\r\n")} {
		if plan, err := parsePlan([]byte(text)); fmt.Sprint(plan) != "&{[{t 1 [2 1]}] [] [] false}" {
			t.Errorf("%s: got the plan %v and the error %v; want only partition t:1 with the replicas 2 and 1", text, plan, err)
		}
	}
	for _, text := range []string{`{"partitions":[]}`, `{"partitions":null}`} {
		if plan, err := parsePlan([]byte(text)); err != nil || len(plan.assignments) != 0 {
			t.Errorf("%s: got %v, %v; want an empty plan", text, plan, err)
		}
	}
	want := moves.ReplicaDir{TopicPartition: operate.TopicPartition{Topic: "t", Partition: 1}, Broker: 2, Path: "/data"}
	if plan, err := parsePlan([]byte(strings.Replace(whole, "any", "/data/", 1))); err != nil || len(plan.dirs) != 1 || plan.dirs[0] != want {
		t.Errorf("a plan with log_dirs: got %v, %v; want the directory of broker 2", plan, err)
	}
	for text, want := range map[string]string{
		"{\x00}\x00":                                        "UTF-16",
		`{"version":1,"topics":[{"topic":"t"}]}`:            "it lists topics",
		strings.Replace(whole, `"any","any"`, `"/data"`, 1): "2 replicas and 1 log_dirs",
		`{"version":1}`:                                     "no field partitions",
		strings.Replace(whole, `"topic":"t"`, `"topic":"`+"\xe9"+`"`, 1): "not UTF-8",
		strings.Replace(whole, `"partition":1,`, "", 1):                  "entry 1 of its partitions has no topic, or no partition",
		strings.Replace(whole, "partitions", "partition", 1):             `did you mean "partitions"?`,
		strings.Replace(whole, "replicas", "replica", 1):                 `did you mean "replicas"?`,
		strings.Replace(whole, `"version":1`, `"partitions":[]`, 1):      `"partitions" twice`,
		strings.Replace(whole, `"partition":1`, `"partition":"1"`, 1):    "partitions.0.partition is a string, and is to be a whole number",
		strings.Replace(whole, `"version":1`, `"version":2`, 1):          "version 2",
		"[" + whole + "]": "it is a JSON array",
		"Current partition replica assignment\n" + whole: "keep only the last line",
		"{\n\"version\":1,\n}":                           "line 3",
	} {
		if list, err := parsePlan([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q was read as the plan %v, %v; want an error with %q", text, list, err, want)
		}
	}
}
