package tests

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// waitForMoves waits until no partition is being moved any more.
func waitForMoves(t *testing.T, sh *commandtest.Shell) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); sh.Must(t, "", "reassign", "status") != "nothing is being moved\n"; {
		if time.Now().After(end) {
			t.Fatalf("want no more moves after 30 s, got\n%s", sh.Must(t, "", "reassign", "status"))
		}
	}
	sh.WaitForAgreement(t)
}

// holders returns the ids of the brokers that have replicas of a topic, sorted.
func holders(t *testing.T, sh *commandtest.Shell, topic string) []int32 {
	t.Helper()
	sh.WaitForAgreement(t)
	var out []int32
	for _, p := range commandtest.Parse[[]operate.TopicDescription](t, sh.Must(t, "", "topic", "describe", topic, "--format", "json"))[0].Partitions {
		out = append(out, p.Replicas...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// listNodes returns the brokers that 'node list' shows.
func listNodes(t *testing.T, sh *commandtest.Shell) []operate.Broker {
	t.Helper()
	sh.WaitForAgreement(t)
	return commandtest.Parse[[]operate.Broker](t, sh.Must(t, "", "node", "list", "--format", "json"))
}

// A plan can be shown, written to a file, applied and watched to its end. Its moves can be begun
// without waiting, and cancelled. A new broker gets its share of the replicas, and a drained one
// keeps none.
func TestReassignCommands(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, map[string]string{"broker.rack": "a"})
	one.Join(map[string]string{"broker.rack": "b"})
	sh.Must(t, "", "topic", "create", "t", "--partitions", "6", "--replicas", "2")
	sh.WaitForTopic(t, "t")
	sh.Must(t, strings.Repeat("some text\n", 5000), "produce", "t")
	one.Join(map[string]string{"broker.rack": "b"})
	sh.WaitForAgreement(t)

	sh.Fails(t, 1, "what for?", "reassign", "plan")
	sh.Fails(t, 1, "--rate", "reassign", "plan", "--spread", "--rate", "fast")
	sh.Fails(t, 2, "broker 9 is not registered", "reassign", "plan", "--drain", "9")
	sh.Fails(t, 2, "topic none does not exist", "reassign", "plan", "--spread", "--topic", "none")
	sh.Must(t, "", "config", "set", "topic", "t", "balance=never")
	wait.Until(t, "a plan points out the topic that has opted out", func() bool {
		_, stderr, _ := sh.Run("", "reassign", "plan", "--spread")
		return strings.Contains(stderr, "or have balance=never: t;")
	})
	file := filepath.Join(t.TempDir(), "plan.json")
	shown, stderr, code := sh.Run("", "reassign", "plan", "--spread", "--out", file)
	if code != 0 || !strings.Contains(shown, "spread: ") || !strings.Contains(stderr, "are copied, about 1s at 50 MB/s") {
		t.Fatalf("exit %d, want 0, a plan to spread replicas and an estimate of 1s at 50 MB/s; got\n%s%s", code, shown, stderr)
	}
	if slices.Contains(holders(t, sh, "t"), 3) {
		t.Fatal("a plan has moved replicas to broker 3, want nothing changed")
	}
	_, stderr, code = sh.Run("", "reassign", "apply", file, "--watch", "--at-a-time", "2")
	if code != 0 || !strings.Contains(stderr, " partitions moved") {
		t.Fatalf("exit %d, want 0; got\n%s\nwant a text with %q", code, stderr, " partitions moved")
	}
	// Each partition has one replica in rack a, where broker 1 is alone.
	if n := listNodes(t, sh); n[0].ReplicaCount != 6 || n[1].ReplicaCount != 3 || n[2].ReplicaCount != 3 {
		t.Errorf("got %+v, want 6, 3 and 3 replicas on the brokers", n)
	}
	if next := commandtest.Parse[planReport](t, sh.Must(t, "", "reassign", "plan", "--spread", "--racks", "--format", "json")); len(next.Moves) != 0 {
		t.Errorf("a plan after all moves has %+v, want nothing to move", next)
	}

	_, stderr, code = sh.Run("", "node", "drain", "3", "--watch")
	if code != 0 || !strings.Contains(stderr, "broker 3 holds nothing\n") || slices.Contains(holders(t, sh, "t"), 3) {
		t.Fatalf("exit %d, want 0; got\n%s\nwant a text with %q", code, stderr, "broker 3 holds nothing\n")
	}
	if n := listNodes(t, sh)[2]; n.ReplicaCount != 0 || !n.Cordoned {
		t.Errorf("got %+v, want broker 3 cordoned and without replicas", n)
	}
	// With broker 3 cordoned, only brokers 1 and 2 remain, and each partition has two replicas.
	sh.Fails(t, 2, "cannot be emptied", "node", "drain", "2")
	sh.Must(t, "", "node", "uncordon", "2") // succeeds, though the refused drain has not cordoned broker 2
	sh.Must(t, "", "node", "uncordon", "3")

	sh.Must(t, "{\"version\":1,\"partitions\":[{\"topic\":\"t\",\"partition\":0,\"replicas\":[3,1]}]}", "reassign", "apply", "-")
	waitForMoves(t, sh)
	if got := holders(t, sh, "t"); !slices.Equal(got, []int32{1, 2, 3}) {
		t.Errorf("topic t is held by %v, want brokers 1, 2 and 3", got)
	}
	if got := sh.Must(t, "", "reassign", "cancel", "--all"); got != "cancelled 0\n" {
		t.Errorf("got %q, want 'cancelled 0'", got)
	}
	if got := sh.Must(t, "", "reassign", "cancel", "t:5"); got != "cancelled 0\n" { // the partition exists, and is not being moved
		t.Errorf("got %q, want 'cancelled 0'", got)
	}
	sh.Fails(t, 2, "partition t:6 does not exist: topic t has 6", "reassign", "cancel", "t:5", "t:6")
	sh.Fails(t, 2, "topic none does not exist", "reassign", "cancel", "none:0")
	if got := sh.Must(t, "", "reassign", "status", "--format", "json"); got != "[]\n" {
		t.Errorf("got %q, want '[]'", got)
	}
	sh.Fails(t, 2, "no such broker is registered", "reassign", "apply", commandtest.WriteFile(t, `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[9]}]}`))
	sh.Fails(t, 2, "t:0", "reassign", "apply", "--watch", commandtest.WriteFile(t, `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[9]}]}`))
	sh.Fails(t, 1, "twice", "reassign", "apply", commandtest.WriteFile(t, `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1]},{"topic":"t","partition":0,"replicas":[2]}]}`))
	sh.Fails(t, 1, "version 2", "reassign", "apply", commandtest.WriteFile(t, `{"version":2}`))
	sh.Fails(t, 1, "Either topics, or --all", "reassign", "cancel")
	sh.Fails(t, 1, "want TOPIC or TOPIC:PARTITION", "reassign", "cancel", "t:x")
}

// A wrong rate or number of partitions is refused before the command sends a request, since the
// first request of a drain would already cordon the broker.
func TestWrongMoveFlagsChangeNothing(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	for _, command := range []string{"drain", "decommission"} {
		sh.Fails(t, 1, "--throttle: \"fast\" is no number of bytes", "node", command, "1", "--throttle", "fast", "-b", "127.0.0.1:1")
		sh.Fails(t, 1, "--at-a-time 0: want a number from 1", "node", command, "1", "--at-a-time", "0", "-b", "127.0.0.1:1")
	}
}

// With --throttle, the command limits how fast replicas are copied while a plan is carried out. It
// does so with Kafka's settings for throttled replication. With --watch the command removes the
// limit at the end. Without --watch the limit stays until 'reassign unthrottle'. No limit is set if
// nothing is copied.
func TestReassignAtARate(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	one.Join(nil)
	one.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1", "--replicas", "1")
	sh.WaitForTopic(t, "t")
	sh.Must(t, strings.Repeat("some text\n", 500_000), "produce", "t", "--compression", "none")
	first := holders(t, sh, "t")[0]
	// The brokers are 1, 2 and 3. These are the two that do not have the topic yet.
	second, third := first%3+1, (first+1)%3+1
	// planTo writes a plan that moves the topic to one broker, and returns the name of its file.
	planTo := func(id int32) string {
		return commandtest.WriteFile(t, fmt.Sprintf(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[%d]}]}`, id))
	}
	// describeTopic returns the description of the topic as JSON, which includes its settings.
	describeTopic := func() string {
		return sh.Must(t, "", "topic", "describe", "t", "--format", "json")
	}
	sh.Fails(t, 1, "--throttle", "reassign", "apply", planTo(second), "--throttle", "slowly")

	_, stderr, code := sh.Run("", "reassign", "apply", planTo(second), "--throttle", "1")
	if code != 0 || !strings.Contains(stderr, "at most 1 B/s are copied") || !strings.Contains(stderr, "'kraftgo reassign unthrottle'") {
		t.Fatalf("exit %d, want 0; got\n%s\nwant a text with %q and %q", code, stderr, "at most 1 B/s are copied", "'kraftgo reassign unthrottle'")
	}
	if now := describeTopic(); !strings.Contains(now, fmt.Sprintf(`"0:%d"`, first)) || !strings.Contains(now, fmt.Sprintf(`"0:%d"`, second)) {
		t.Errorf("want both replicas throttled in the settings of the topic, got\n%s", now)
	}
	if lines := commandtest.Parse[[]moves.MoveStatus](t, sh.Must(t, "", "reassign", "status", "--format", "json")); len(lines) != 1 || lines[0].Copied > lines[0].TotalBytes/2 {
		t.Errorf("got %+v, want one move that has copied at most half of its bytes", lines)
	}
	if _, stderr, code := sh.Run("", "reassign", "cancel", "t"); code != 0 || !strings.Contains(stderr, "a throttle stays until 'kraftgo reassign unthrottle'") {
		t.Errorf("a cancellation: got exit %d and %q, want 0 and a note that the throttle stays", code, stderr)
	}
	sh.Must(t, "", "reassign", "apply", planTo(second), "--throttle", "1")
	if got := sh.Must(t, "", "reassign", "unthrottle"); got != "took the throttle from 2 brokers and 1 topic\n" {
		t.Errorf("got %q, want 'took the throttle from 2 brokers and 1 topic'", got)
	}
	waitForMoves(t, sh)

	_, stderr, code = sh.Run("", "reassign", "apply", planTo(third), "--watch", "--throttle", "100MB")
	if code != 0 || !strings.Contains(stderr, "1 of 1 partition moved") || strings.Contains(stderr, "stays") {
		t.Fatalf("exit %d, want 0; got\n%s\nwant a text with %q", code, stderr, "1 of 1 partition moved")
	}
	if now := describeTopic(); strings.Contains(now, "throttled") {
		t.Errorf("want no throttle left in the topic's settings, got %s", now)
	}
	if got := holders(t, sh, "t"); !slices.Equal(got, []int32{third}) {
		t.Errorf("topic t is held by %v, want broker %d alone", got, third)
	}
	if got := sh.Must(t, "", "reassign", "unthrottle"); got != "nothing is throttled\n" {
		t.Errorf("got %q, want 'nothing is throttled'", got)
	}

	// A plan that only takes a replica away copies nothing, so no limit is set.
	sh.Must(t, "", "topic", "create", "two", "--partitions", "1", "--replicas", "2")
	sh.WaitForTopic(t, "two")
	plan := commandtest.WriteFile(t, fmt.Sprintf(`{"version":1,"partitions":[{"topic":"two","partition":0,"replicas":[%d]}]}`, holders(t, sh, "two")[0]))
	if _, stderr, code := sh.Run("", "reassign", "apply", plan, "--throttle", "1"); code != 0 || strings.Contains(stderr, "at most") || strings.Contains(stderr, "stays") {
		t.Errorf("exit %d, want 0; got\n%s\nwant no word of a limit", code, stderr)
	}
	if got := sh.Must(t, "", "reassign", "unthrottle"); got != "nothing is throttled\n" {
		t.Errorf("after a plan that copies nothing: got %q, want 'nothing is throttled'", got)
	}
}

// A move that waits for a broker that is down is shown, and can be cancelled.
func TestReassignCancel(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	two := one.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "2", "--replicas", "1")
	sh.WaitForTopic(t, "t")
	two.Stop()
	sh.WaitForAgreement(t)
	p := commandtest.Parse[[]operate.TopicDescription](t, sh.Must(t, "", "topic", "describe", "t", "--format", "json"))[0].Partitions
	i := slices.IndexFunc(p, func(d operate.PartitionDescription) bool { return d.Replicas[0] == 1 })
	if i < 0 {
		t.Fatalf("got %+v, want a partition on broker 1", p)
	}
	partition := p[i].Partition
	sh.Must(t, fmt.Sprintf(`{"version":1,"partitions":[{"topic":"t","partition":%d,"replicas":[2]}]}`, partition), "reassign", "apply", "-")
	lines := commandtest.Parse[[]moves.MoveStatus](t, sh.Must(t, "", "reassign", "status", "--format", "json"))
	if len(lines) != 1 || !slices.Equal(lines[0].Adding, []int32{2}) || !slices.Equal(lines[0].Removing, []int32{1}) {
		t.Fatalf("got %+v, want one move from broker 1 to broker 2", lines)
	}
	if got := sh.Must(t, "", "reassign", "cancel", fmt.Sprintf("t:%d", partition)); got != "cancelled 1\n" {
		t.Fatalf("got %q, want 'cancelled 1'", got)
	}
	if got := sh.Must(t, "", "reassign", "status"); got != "nothing is being moved\n" {
		t.Fatalf("got %q, want 'nothing is being moved'", got)
	}
}

func TestAPlanDoesNotUndoALaterChangeOfReplicas(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartThreeBrokers(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1", "--replicas", "1")
	file := filepath.Join(t.TempDir(), "plan.json")
	sh.Must(t, "", "reassign", "plan", "--drain", fmt.Sprint(holders(t, sh, "t")[0]), "--topic", "t", "--out", file)
	for range 2 { // a plan that is complete may be applied again
		sh.Must(t, "", "reassign", "apply", file, "--watch")
	}
	sh.Must(t, "", "topic", "alter", "t", "--replicas", "3")
	waitForMoves(t, sh)
	sh.Fails(t, 2, "the replicas of t:0 have changed since the plan", "reassign", "apply", file)
}
