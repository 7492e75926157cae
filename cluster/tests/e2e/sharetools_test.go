package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// Kafka's own tools consume in share groups, and list, describe, reset and delete them.
func TestClientToolsWithShareGroups(t *testing.T) {
	tier.Second(t)
	k, c := kafkaTools(t), startTxnCluster(t)
	client := c.client()
	defer client.Close()
	admin := kadm.NewClient(client)
	const groups, console = "consumer.group.ShareGroupCommand", "consumer.ConsoleShareConsumer"
	with := func(args ...string) []string { return append([]string{"--bootstrap-server", c.servers}, args...) }
	ofWorkers := func(args ...string) []string { return with(append(args, "--group", "workers")...) }
	awaitNoLag := func(group string) {
		t.Helper()
		wait.Until(t, "group "+group+" has no lag", func() bool {
			lag, err := shareLag(t.Context(), admin, group, "jobs", 1)
			return err == nil && lag == 0
		})
	}
	if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, "jobs"); err != nil {
		t.Fatal(err)
	}
	var lines strings.Builder
	for i := range 100 {
		fmt.Fprintf(&lines, "job%d\n", i)
	}
	k.run(lines.String(), "ConsoleProducer", with("--topic", "jobs"), nil)
	k.run("", "FeatureCommand", with("describe"), []string{`share.version\s+SupportedMinVersion: 0\s+SupportedMaxVersion: 2\s+FinalizedVersionLevel: 2`})
	k.run("", "kafka.admin.ConfigCommand", ofWorkers("--alter", "--add-config", "share.auto.offset.reset=earliest"), []string{"Completed"})
	consume := func(count int, want string, args ...string) {
		t.Helper()
		args = append(args, "--topic", "jobs", "--max-messages", fmt.Sprint(count), "--timeout-ms", "30000", "--formatter-property", "print.delivery=true")
		k.run("", console, ofWorkers(args...), []string{fmt.Sprintf("Processed a total of %d messages", count), want})
	}
	consume(100, `(?s)^Delivery:1\tjob0\n.*Delivery:1\tjob99\n`)
	awaitNoLag("workers")

	member := c.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.ClientID("member"), kgo.FetchMaxWait(100*time.Millisecond))
	defer member.Close()
	wait.Until(t, "the member has its partition", func() bool {
		described, err := admin.DescribeShareGroups(t.Context(), "workers")
		members := described["workers"].Members
		return err == nil && len(members) == 1 && len(members[0].Assignment) == 1
	})
	k.run("", "GroupsCommand", with("--list"), []string{`workers +Share +share`})
	k.run("", groups, with("--list", "--state"), []string{`workers +Stable`})
	k.run("", groups, ofWorkers("--describe", "--state"), []string{`workers +\S+ +\(\d+\) +Stable +1`})
	k.run("", groups, ofWorkers("--describe", "--members", "--verbose"), []string{`workers +\S+ +/127.0.0.1 +member +1 +\d+ +jobs:0`})
	if text, _ := k.tryRun("", groups, ofWorkers("--delete")...); !strings.Contains(text, "not EMPTY") {
		t.Errorf("delete a group with a member: want a refusal, got\n%s", text)
	}
	member.Close()

	k.run("", groups, ofWorkers("--reset-offsets", "--topic", "jobs", "--to-earliest", "--execute"), []string{`workers +jobs +0 +0`})
	k.run("", groups, ofWorkers("--describe", "--offsets"), []string{`workers +jobs +0 +0 +100\s`})
	consume(1, `^Delivery:1\tjob0\n`, "--release")
	consume(100, `^Delivery:[23]\tjob0\n`, "--reject")
	awaitNoLag("workers")
	k.run("", groups, ofWorkers("--reset-offsets", "--topic", "jobs", "--to-latest", "--execute"), []string{`workers +jobs +0 +100`})
	k.run("", groups, ofWorkers("--describe", "--offsets", "--verbose"), []string{`workers +jobs +0 +\S+ +100 +0\s`})
	k.run("", groups, ofWorkers("--delete-offsets", "--topic", "jobs"), []string{`jobs +Successful`})
	k.run("", groups, ofWorkers("--describe", "--offsets"), []string{`has no offset information`})
	k.run("", groups, ofWorkers("--delete"), []string{`'workers'.* was successful`})
	if text := k.run("", groups, with("--list"), nil); strings.Contains(text, "workers") {
		t.Errorf("the deleted group is still listed:\n%s", text)
	}

	for _, mode := range []string{"auto", "sync", "async"} {
		text := k.run("", "VerifiableShareConsumer", with("--topic", "jobs", "--group-id", mode, "--max-messages", "100", "--acknowledgement-mode", mode, "--offset-reset-strategy", "earliest"), []string{`"name":"shutdown_complete"`})
		counts := map[string]int{}
		for line := range strings.Lines(text) {
			var event struct {
				Name    string
				Count   int
				Success bool
			}
			if json.Unmarshal([]byte(line), &event) == nil && (event.Name != "offsets_acknowledged" || event.Success) {
				counts[event.Name] += event.Count
			}
		}
		if counts["records_consumed"] != 100 || counts["offsets_acknowledged"] != 100 {
			t.Errorf("VerifiableShareConsumer in mode %s: want 100 records consumed and acknowledged, got\n%s", mode, text)
		}
		awaitNoLag(mode)
	}
}
