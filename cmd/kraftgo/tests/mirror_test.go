package tests

import (
	"context"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
)

// startSource starts a cluster with three records in the topic orders, of which the group billing has read two.
func startSource(t *testing.T, sh *commandtest.Shell) *kraftgotest.Node {
	t.Helper()
	source := kraftgotest.Start(t, map[string]string{"group.initial.rebalance.delay.ms": "0"})
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "1", "-b", source.Client())
	sh.Must(t, "a\nb\nc\n", "produce", "orders", "-b", source.Client())
	sh.Must(t, "", "group", "reset", "billing", "--topic", "orders", "--to", "offset:2", "--yes", "-b", source.Client())
	return source
}

// openTransaction leaves a transaction open in a topic of a node.
func openTransaction(t *testing.T, node *kraftgotest.Node, topic string) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Client()), kgo.TransactionalID("open"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	if err = client.BeginTransaction(); err == nil {
		err = client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("open")}).FirstErr()
	}
	if err != nil {
		t.Fatal(err)
	}
	return client
}

var readOrders = []string{"consume", "orders", "--from", "start", "--until", "end", "--isolation", "read_uncommitted"}

func TestAMirrorSuggestsNoUserThatCannotBeAdded(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	sh.StartBroker(t, nil)
	client, err := kgo.NewClient(kgo.SeedBrokers(source.Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := access.SetPassword(t.Context(), operate.NewClient(client), "*", "a long password", access.Credential{Mechanism: "SCRAM-SHA-256", Iterations: 4096}); err != nil {
		t.Fatal(err)
	}
	plan := sh.Must(t, "", "mirror", "create", "old", "--from", source.Client(), "--dry-run")
	commandtest.WantTexts(t, plan, "missing user:", "a user cannot have the name *")
	if strings.Contains(plan, "user add") {
		t.Errorf("the plan suggests a command that is refused:\n%s", plan)
	}
}

func TestAMirrorFromItsCreationToItsCutOver(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	source, target := startSource(t, sh), sh.StartBroker(t, nil)
	sh.Must(t, "", "user", "add", "ann", "--generate", "--out", filepath.Join(t.TempDir(), "ann"), "-b", source.Client())
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "create", "old", "--from", source.Client(), "--dry-run"), "orders 1 1", "1 topic, 1 group", "missing user: ann")
	if got := sh.Must(t, "", "mirror", "list", "--format", "json"); got != "[]\n" {
		t.Errorf("after a dry run the mirrors are %s, want []", got)
	}
	sh.Must(t, "", "mirror", "create", "old", "--from-config", commandtest.WriteFile(t, "bootstrap.servers="+source.Client()))
	sh.WaitForOutput(t, "a b c", readOrders...)
	sh.WaitForOutput(t, "orders following 1 0 0 B", "mirror", "status")
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "list"), "old following "+source.Client()+" 1")
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "verify", "old"), "orders", "equal")
	commandtest.WantTexts(t, sh.Must(t, "", "__complete", "--", "mirror", "pause", ""), "old")
	if _, stderr, code := sh.Run("x\n", "produce", "orders"); code != 2 || !strings.Contains(stderr, "mirror old") {
		t.Errorf("a write to a mirrored topic: exit %d, %s; want 2 and the mirror's name", code, stderr)
	}
	sh.Must(t, "", "topic", "create", "local")
	sh.Must(t, "x\n", "produce", "local")
	sh.Fails(t, 2, "read-only copy that mirror old keeps", "topic", "copy", "local", "orders")
	q := &commandtest.Queue{T: t, Shell: sh, Group: "workers", Letters: "local"}
	q.WriteLetter("job", "orders", 0)
	q.Want("group resend GROUP --dead-letter-topic LETTERS --to-topic orders", 2, "read-only copy that mirror old keeps")
	sh.Fails(t, 2, "old", "mirror", "delete", "old")
	sh.Fails(t, 2, "does not exist", "mirror", "cutover", "other")

	producer := openTransaction(t, source, "orders")
	if stdout, stderr, code := sh.Run("", "mirror", "cutover", "old", "--quiet", "100ms"); code != 2 || !strings.Contains(stdout, "refused: ") || !strings.Contains(stderr, "transaction") {
		t.Errorf("a cut-over with an open transaction: exit %d, %s%s; want 2 and a refusal", code, stdout, stderr)
	}
	if err := producer.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	sh.WaitForOutput(t, "nothing is missing", "mirror", "cutover", "old", "--quiet", "100ms", "--dry-run")
	if _, stderr, code := sh.Run("", "mirror", "cutover", "old", "--timeout", "-1s"); code != 1 || !strings.Contains(stderr, "--timeout -1s") {
		t.Errorf("a cut-over with a negative timeout ends with %d and %q, want a refusal", code, stderr)
	}
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "status", "old"), "orders following")
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "cutover", "old", "--quiet", "100ms"),
		"topic orders is writable", "group billing goes on", "bootstrap.servers="+target.Client(), "'kraftgo user add ann'")
	sh.Must(t, "d\n", "produce", "orders")
	commandtest.WantTexts(t, sh.Must(t, "", "group", "export", "billing"), "orders,0,2")

	sh.Must(t, "late\n", "produce", "orders", "-b", source.Client())
	if _, stderr, code := sh.WaitForOutput(t, "the source has 1 record that", "mirror", "status", "old"); code != 2 {
		t.Errorf("the status with a late record: exit %d, %s; want 2", code, stderr)
	}
	status, _, _ := sh.Run("", "mirror", "status", "old")
	commandtest.WantTexts(t, status, "'kraftgo topic copy' and the arguments 'orders orders -b "+source.Client()+" --to-server THIS_CLUSTER --partition P --from offset:N', where P:N is 0:5")
	sh.Fails(t, 2, "copies nothing any more", "mirror", "alter", "old", "--topics", "newer")
	sh.Must(t, "", "mirror", "alter", "old", "--from", source.Client())
	if _, stderr, code := sh.Run("", "mirror", "delete", "old"); code != 0 || !strings.Contains(stderr, "from the offsets 0:5 on") {
		t.Errorf("the deletion with a late record: exit %d, %s; want 0, and where the record is", code, stderr)
	}
	commandtest.WantTexts(t, sh.Must(t, "", readOrders...), "a b c open d")
	sh.Must(t, "", "topic", "copy", "orders", "orders", "-b", source.Client(), "--to-server", target.Client(), "--partition", "0", "--from", "offset:5")
	commandtest.WantTexts(t, sh.Must(t, "", readOrders...), "a b c open d late")
}

func TestACutOverPromisesNoExactPlaceToAShareGroupThatMayRepeatRecords(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "group", "reset", "workers", "--share", "--topic", "orders", "--to", "offset:1", "--yes", "-b", source.Client())
	sh.Must(t, "", "mirror", "create", "old", "--from", source.Client())
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "cutover", "old", "--quiet", "100ms", "--wait"),
		"group billing goes on where it has stopped", "group workers goes on here; read", "not copied: group workers: it gets the offsets 1 to 2")
}

func TestAListOfTopicsWithCommasIsRefused(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	sh.StartBroker(t, nil)
	for flags, want := range map[string]string{
		"--exclude orders,logs": "orders|logs", "--topics orders,pay.*": "orders|pay.*",
		"--exclude orders|logs": "", "--topics o{1,2}rders": "", "--topics [a,o]rders": "", "--groups a,b": "",
	} {
		_, stderr, code := sh.Run("", append(strings.Fields("mirror create old --dry-run "+flags), "--from", source.Client())...)
		if code != min(len(want), 1) || strings.Contains(stderr, "matches no topic") != (want != "") || !strings.Contains(stderr, want) {
			t.Errorf("%s: got exit %d and %q, want a refusal only with the expression %q", flags, code, stderr, want)
		}
	}
}

func TestAlterChangesOnlyWhatItsFlagsName(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "mirror", "create", "old", "--from", source.Client(), "--topics", "ord.*", "--groups", "b.*", "--quotas", "--follow-deletes", "--rate", "5MB")
	want := mirrors.Options{Servers: []string{source.Client()}, Topics: "ord.*", Groups: "b.*", Quotas: true, FollowDeletes: true, BytesPerSecond: 5e6}
	for _, c := range []struct {
		flags  string
		change func()
	}{
		{"--rate 1MB", func() { want.BytesPerSecond = 1e6 }},
		{"--quotas=false --topics orders|more", func() { want.Quotas, want.Topics = false, "orders|more" }},
		{"--rate 0 --groups=", func() { want.BytesPerSecond, want.Groups = 0, "" }},
	} {
		sh.Must(t, "", append([]string{"mirror", "alter", "old"}, strings.Fields(c.flags)...)...)
		c.change()
		if got := commandtest.Parse[[]mirrors.Mirror](t, sh.Must(t, "", "mirror", "list", "--format", "json"))[0].Options; !reflect.DeepEqual(got, want) {
			t.Errorf("after %s: got %+v, want %+v", c.flags, got, want)
		}
	}
	sh.Must(t, "", "mirror", "pause", "old")
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "list"), "old paused")
	sh.Must(t, "", "mirror", "resume", "old")
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "list"), "old following")
}

func TestAFailoverShowsItsLossesAndNeedsYes(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	sh.StartBroker(t, nil)
	openTransaction(t, source, "orders")
	sh.Must(t, "", "mirror", "create", "old", "--from", source.Client())
	sh.WaitForOutput(t, "a b c open", readOrders...)
	source.Stop()
	if _, stderr, code := sh.WaitForOutput(t, "If the source is gone, 'kraftgo mirror failover old'", "mirror", "status", "old"); code != 2 {
		t.Errorf("the status without a source: exit %d, %s; want 2", code, stderr)
	}
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "failover", "old", "--dry-run"), "orders 0 4", "from offset 3 would be aborted")
	stdout, stderr, code := sh.Run("old\n", "mirror", "failover", "old")
	if commandtest.WantTexts(t, stdout+stderr, "would be aborted", "--yes"); code != 1 {
		t.Errorf("a failover in a script without --yes: exit %d, want 1", code)
	}
	if m := commandtest.Parse[[]mirrors.Mirror](t, sh.Must(t, "", "mirror", "list", "--format", "json"))[0]; m.TopicStates[0].State.IsWritable() {
		t.Fatalf("got %+v without --yes, want the topic still mirrored", m)
	}
	r := commandtest.Parse[switchResult](t, sh.Must(t, "", "mirror", "failover", "old", "--yes", "--format", "json"))
	if len(r.Topics) != 1 || !slices.Equal(r.Topics[0].Ends, []int64{4}) || len(r.Topics[0].Aborted) != 1 || r.DryRun || r.BootstrapServers == "" {
		t.Errorf("got %+v, want orders complete below 4, with one aborted transaction", r)
	}
	sh.Must(t, "d\n", "produce", "orders")
	sh.WaitForOutput(t, "a b c d", "consume", "orders", "--from", "start", "--until", "end", "--isolation", "read_committed")
}

func TestAFailoverIsNotReversed(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	target := sh.StartBroker(t, nil)
	sh.Must(t, "", "mirror", "create", "old", "--from", source.Client())
	sh.WaitForOutput(t, "a b c", readOrders...)
	sh.Must(t, "", "mirror", "failover", "old", "--yes")
	sh.Fails(t, 2, "has taken it over in a failover", "mirror", "create", "back", "--reverse", "--from", target.Client(), "-b", source.Client())
}

// The brokers log in to the source without the files that the command has read.
func TestAMirrorOfASecureCluster(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	secure := func(c *cluster.Config) { c.Secure = true }
	source, target := kraftgotest.Start(t, nil, secure), kraftgotest.Start(t, nil, secure)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", target.Client())
	sh.Setenv("KRAFTGO_COMMAND_CONFIG", filepath.Join(target.Dir(), datadir.AdminPropertiesName))
	atSource := func(stdin, line string) {
		sh.Must(t, stdin, append(strings.Fields(line), "-b", source.Client(), "--command-config", filepath.Join(source.Dir(), datadir.AdminPropertiesName))...)
	}
	login := filepath.Join(t.TempDir(), "mirror.properties")
	atSource("", "topic create orders --partitions 1")
	atSource("a\n", "produce orders")
	atSource("", "user add mirror --generate --out "+login)
	atSource("", "acl grant mirror describe topic *")
	create := []string{"mirror", "create", "old", "--from", source.Client(), "--from-config", login}
	if stdout, stderr, code := sh.Run("", append(create, "--dry-run")...); code != 2 || !strings.Contains(stdout, "missing permission at the source") {
		t.Errorf("a dry run without the right to read: exit %d, %s%s; want 2 and the right", code, stdout, stderr)
	}
	atSource("", "acl grant mirror read,describe-configs topic *")
	atSource("", "acl grant mirror describe group *")
	atSource("", "acl grant mirror describe cluster")
	sh.Must(t, "", append(create, "--dry-run")...)
	sh.Must(t, "", "profile", "set", "source", "-b", source.Client(), "--command-config", login)
	sh.Must(t, "", "mirror", "create", "old", "--from-profile", "source")
	if err := os.Remove(login); err != nil {
		t.Fatal(err)
	}
	sh.WaitForOutput(t, "a", readOrders...)
	sh.Fails(t, 2, "login", "mirror", "alter", "old", "--from", target.Client())
}

func TestWatchingAMirrorPrintsItsChanges(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "mirror", "create", "old", "--from", source.Client())
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var stdout, stderr commandtest.LockedBuffer
	done := make(chan int, 1)
	go func() {
		done <- sh.RunWith(ctx, nil, &stdout, &stderr, strings.Fields("mirror status --watch --format json old")...)
	}()
	wait.Until(t, "the first report is printed", func() bool { return strings.Contains(stdout.String(), `"state":"following"`) })
	sh.Must(t, "", "mirror", "pause", "old")
	wait.Until(t, "the pause is printed", func() bool { return strings.Contains(stdout.String(), `"state":"paused"`) })
	stop()
	if code := <-done; code != 0 {
		t.Errorf("exit %d, want 0: %s", code, &stderr)
	}
	for line := range strings.Lines(stdout.String()) {
		commandtest.Parse[mirrors.Mirror](t, line)
	}
}

func TestNamesFromASourceStayText(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "group", "reset", texttest.PlainHostileName, "--topic", "orders", "--to", "start", "--yes", "-b", source.Client())
	sh.Must(t, "", "mirror", "create", "old", "--from", source.Client(), "--groups", "(?s).*|\x1b\nforged")
	sh.WaitForOutput(t, "a b c", readOrders...)
	for _, line := range []string{"mirror alter old --rate 1MB", "mirror status", "mirror cutover old --quiet 100ms"} {
		stdout, stderr, _ := sh.Run("", strings.Fields(line)...)
		texttest.CheckStaysText(t, line, stdout+stderr)
		commandtest.WantTexts(t, stdout+stderr, "forged")
	}
}

func TestWrongMirrorFlagsSendNoRequest(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", "127.0.0.1:1")
	for line, want := range map[string]string{
		"create":                                    "which mirror?",
		"create m":                                  "Give --from HOST:PORT",
		"create m --from 127.0.0.1:x":               `--from 127.0.0.1:x: "x" is no port`,
		"create m --from 127.0.0.1:1 --topics *":    "want a regular expression",
		"create m --from-config a --from-profile b": "only one",
		"create m --from-config " + commandtest.WriteFile(t, "security.protocol=SSL\nssl.truststore.location=/nothing/such"): "/nothing/such",
		"create m --from-config " + commandtest.WriteFile(t, "bootstrap.server=127.0.0.1:1"):                                 "did you mean bootstrap.servers",
		"alter m":                    "what is to change?",
		"alter m --rate fast":        "or 0 for no limit",
		"cutover m --quiet 1m":       "at most 15s",
		"failover m --yes --dry-run": "only one",
		"pause m other":              "left over",
	} {
		sh.Fails(t, 1, want, strings.Fields("mirror "+line)...)
	}
}

func TestLateRecordsAreCopiedFromTheOffsetsInTheStatus(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	source, target := kraftgotest.Start(t, nil), sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "2", "-b", source.Client())
	sh.Must(t, "a\nb\n", "produce", "orders", "--partition", "0", "-b", source.Client())
	sh.Must(t, "c\n", "produce", "orders", "--partition", "1", "-b", source.Client())
	sh.Must(t, "", "mirror", "create", "old", "--from", source.Client())
	sh.Must(t, "", "mirror", "cutover", "old", "--quiet", "100ms")
	sh.Must(t, "late\n", "produce", "orders", "--partition", "1", "-b", source.Client())
	sh.WaitForOutput(t, "P:N is 0:2, 1:1", "mirror", "status", "old")
	sh.Must(t, "", "topic", "copy", "orders", "orders", "--partition", "1", "--from", "offset:1", "-b", source.Client(), "--to-server", target.Client())
	if got := slices.Sorted(strings.FieldsSeq(sh.Must(t, "", readOrders...))); !slices.Equal(got, []string{"a", "b", "c", "late"}) {
		t.Errorf("the topic has %q, want each record once", got)
	}
}

func TestAMirrorWithoutTopicsIsNotCutOver(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	sh.StartBroker(t, nil)
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "create", "old", "--from", source.Client(), "--topics", "orders*state"), "--topics is a regular expression")
	sh.Fails(t, 2, "has no topics", "mirror", "cutover", "old", "--quiet", "100ms")
	sh.Must(t, "", "mirror", "alter", "old", "--topics", "orders|state")
	commandtest.WantTexts(t, sh.Must(t, "", "mirror", "cutover", "old", "--quiet", "100ms"), "topic orders is writable")
}

func TestADryRunFindsAGroupThatHasReadFurtherHere(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "mirror", "create", "old", "--from", source.Client())
	sh.WaitForOutput(t, "orders,0,2", "group", "export", "billing")
	sh.Must(t, "", "consume", "orders", "--group", "billing", "--count", "1")
	sh.Fails(t, 2, "has read further here", "mirror", "cutover", "old", "--quiet", "100ms", "--dry-run")
}

func TestTheStatusHasAReasonOfManyPartitionsOnce(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startSource(t, sh)
	sh.Must(t, "", "topic", "create", "more", "--partitions", "3", "-b", source.Client())
	sh.StartBroker(t, nil)
	sh.Must(t, "", "mirror", "create", "old", "--from", source.Client())
	source.Stop()
	sh.WaitForOutput(t, "orders:0 is not copied now: for a reason above", "mirror", "status", "old")
}
