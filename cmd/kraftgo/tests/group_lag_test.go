package tests

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// 'group list --lag' shows how many records a group has not read, and how old the first of them is.
func TestGroupLag(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "4")
	firstTimestamp := time.Now().Add(-time.Hour)
	for p := range 4 {
		var lines []string
		for i := range 10 { // record i is an hour minus i minutes old
			lines = append(lines, fmt.Sprintf(`{"value":"%s","timestamp":%d}`, strings.Repeat("x", 5000), firstTimestamp.Add(time.Duration(i)*time.Minute).UnixMilli()))
		}
		for _, line := range lines {
			sh.Must(t, line, "produce", "t", "--input", "json", "--partition", fmt.Sprint(p))
		}
	}
	sh.Must(t, "", "group", "reset", "slow", "--topic", "t", "--to", "offset:3", "--execute")
	sh.Must(t, "", "group", "reset", "done", "--topic", "t", "--to", "end", "--execute")
	var listed []struct {
		Group             string
		Lag, BehindMillis int64
	}
	if err := json.Unmarshal([]byte(sh.Must(t, "", "group", "list", "--lag", "--format", "json")), &listed); err != nil {
		t.Fatal(err)
	}
	if len(listed) != 2 || listed[0].Group != "slow" || listed[0].Lag != 28 || listed[1].Lag != 0 || listed[1].BehindMillis != 0 {
		t.Fatalf("groups are %+v, want group slow with a lag of 28 records, and then group done with a lag of 0", listed)
	}
	want := time.Since(firstTimestamp) - 3*time.Minute
	if got := time.Duration(listed[0].BehindMillis) * time.Millisecond; (got - want).Abs() > time.Minute/2 {
		t.Errorf("group slow is %s behind, want about %s", got, want)
	}
	var described []groups.GroupDescription
	if err := json.Unmarshal([]byte(sh.Must(t, "", "group", "describe", "slow", "--lag", "--format", "json")), &described); err != nil {
		t.Fatal(err)
	}
	for _, o := range described[0].Offsets {
		if o.BehindMillis == nil {
			t.Errorf("partition %d has no behindMillis, want at least %d", o.Partition, listed[0].BehindMillis)
		} else if *o.BehindMillis < listed[0].BehindMillis {
			t.Errorf("partition %d is %d ms behind, want at least %d", o.Partition, *o.BehindMillis, listed[0].BehindMillis)
		}
	}
	for _, what := range []string{"list", "describe slow"} {
		if got := sh.Must(t, "", append([]string{"group"}, strings.Fields(what)...)...); strings.Contains(got, "BEHIND") {
			t.Errorf("without --lag, 'group %s' prints\n%s\nwant no column BEHIND", what, got)
		}
	}
}

func TestAMemberThatHangsBeforeItsFirstCommit(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, map[string]string{"group.initial.rebalance.delay.ms": "0"})
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1")
	sh.Must(t, "a\nb\nc\nd\n", "produce", "t")
	sh.Must(t, "", "topic", "trim", "t", "--until", "offset:1", "--execute")
	member, err := kgo.NewClient(kgo.SeedBrokers(node.Client()), kgo.ConsumerGroup("slow"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	if err := member.PollRecords(t.Context(), 1).Err(); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"group list --lag":               `slow +classic +Stable +1 +0\.\.3 +-\n`,
		"group list --lag --format json": `"uncommitted": 3\n`,
		"group describe slow --lag":      `\nlag +0\.\.3\n`,
		"group describe --all --lag":     `\n1 +0\.\.3 +-\n`,
	} {
		if out, stderr, _ := sh.Run("", strings.Fields(line)...); !regexp.MustCompile(want).MatchString(out) || !strings.Contains(stderr, "group slow has never committed") {
			t.Errorf("%s printed\n%s%swant %q, and a note about the group", line, out, stderr, want)
		}
	}
	response, err := http.Get("http://" + node.Admin() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	got := regexp.MustCompile(`.*consumergroup="slow".*`).FindAllString(string(metrics), -1)
	if want := []string{`kraftgo_group_members{consumergroup="slow",state="Stable",type="classic"} 1`, `kraftgo_group_uncommitted_records{consumergroup="slow",topic="t"} 3`}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got the series %q, %v; want %q", got, err, want)
	}
}

func TestALagSaysHowMuchOfItIsDeleted(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Ends(t, 0, "", "topic create t --partitions 1")
	sh.Ends(t, 0, "a\nb\nc\nd\ne\n", "produce t")
	sh.Ends(t, 0, "", "group reset slow --topic t --to offset:1 --yes")
	sh.Ends(t, 0, "", "group reset fast --topic t --to offset:4 --yes")
	sh.Ends(t, 0, "", "topic trim t --until offset:3 --yes")
	const note = "the lag of group slow (2 offsets) includes records that were deleted"
	sh.Ends(t, 0, "", "group list --lag", "slow classic Empty 0 4", note)
	sh.Ends(t, 0, "", "group describe --all", "t 0 1 5 4", note)
	sh.Ends(t, 0, "", "group describe slow --format json", `"deleted": 2`)
}
