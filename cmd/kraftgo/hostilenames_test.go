package main

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// hostileName has escape sequences, a forged row, a byte that is not UTF-8, and a shell command.
// plainHostileName is the same as valid UTF-8.
const (
	hostileName      = plainHostileName + "\xfc"
	plainHostileName = "=g\x1b[2J\u009b\u202e\nforged\t';touch x;'"
)

// checkStaysText fails the test if a terminal would not show output as it is.
func checkStaysText(t *testing.T, source, output string) {
	t.Helper()
	for line := range strings.SplitSeq(output, "\n") {
		if !escape.IsVisible(strings.ReplaceAll(line, "\t", "")) || strings.HasPrefix(line, "forged") {
			t.Errorf("%s has the line %q, want names escaped", source, line)
		}
	}
}

// useHostileName makes name the id of a group with a member and an offset, of that member's client
// and instance, and of an open transaction.
func useHostileName(t *testing.T, address, name string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ClientID(name), kgo.ConsumerGroup(name), kgo.InstanceID(name), kgo.TransactionalID(name),
		kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
	defer cancel()
	if err := client.CommitRecords(ctx, client.PollRecords(ctx, 1).Records()...); err != nil {
		t.Fatal(err)
	}
	if err := client.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Key: []byte(name), Value: []byte(name)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func TestNamesFromClientsStayText(t *testing.T) {
	sh := newShell(t)
	node := sh.startBroker(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "cluster.acls": "stored"})
	t.Chdir(t.TempDir())
	sh.must(t, "", "topic", "create", "t", "--partitions", "1")
	sh.must(t, "a\nb\n", "produce", "t")
	useHostileName(t, node.Client(), hostileName)
	// This name is the escaped form of the other, and must not get the same metric labels.
	useHostileName(t, node.Client(), escape.Name(hostileName))

	for _, path := range []string{"/metrics", "/healthz", "/readyz"} {
		response, err := http.Get("http://" + node.Admin() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s: status %d, %v: %s; want 200", path, response.StatusCode, err, body)
		}
		checkStaysText(t, path, string(body))
		if n := bytes.Count(body, []byte("\nkafka_consumergroup_lag_sum{")); path == "/metrics" && n != 2 {
			t.Errorf("got the lag of %d groups, want 2", n)
		}
	}

	// Each of these must print the name. * stands for hostileName, and ? for plainHostileName.
	for _, line := range []string{
		"group list", "group list --lag", "group describe *", "group describe --all --lag", "group export * *", "group delete *", "group reset * --topic t --to start --execute",
		"txn list", "txn describe *", "txn abort *",
		"acl grant ? read group ?", "acl list", "acl can ? read group ?", "acl revoke ? read group ?", "acl revoke ? read group ?",
		"quota set --client-id ? --produce 1MB", "quota list", "quota resolve --client-id ?", "quota remove --client-id ?",
	} {
		words := strings.Fields(line)
		for i, word := range words {
			words[i] = strings.NewReplacer("*", hostileName, "?", plainHostileName).Replace(word)
		}
		stdout, stderr, _ := sh.command("", words...)
		checkStaysText(t, line, stdout+stderr)
		if !strings.Contains(stdout+stderr, "forged") {
			t.Errorf("%s printed %q, want the name in it", line, stdout+stderr)
		}
	}

	// All other commands for a cluster, alone and with the name as their argument.
	var visit func(path []string, list []*cli.Command)
	visit = func(path []string, list []*cli.Command) {
		for _, c := range list {
			words := append(slices.Clone(path), c.Name)
			visit(words, c.Subcommands)
			if findFlag(c.Flags, "bootstrap-server") == nil || slices.Contains(commandsWithoutNames, words[0]) || slices.Contains(commandsWithoutNames, strings.Join(words, " ")) {
				continue
			}
			for _, line := range [][]string{words, append(slices.Clone(words), hostileName)} {
				stdout, stderr, _ := sh.command("", line...)
				checkStaysText(t, strings.Join(words, " "), stdout+stderr)
			}
		}
	}
	visit(nil, newApp(environ.Env{}).Commands)
	checkStaysText(t, "completion", sh.must(t, "", "__complete", "--", "group", "describe", ""))

	node.Stop()
	dump := sh.must(t, "", "storage", "dump", node.Dir(), "--records")
	if checkStaysText(t, "storage dump", dump); !strings.Contains(dump, "forged") {
		t.Errorf("storage dump printed %q, want the name in it", dump)
	}
}

func TestNamesOfShareGroupsAndTheirLettersStayText(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	q := sh.newQueue(t)
	q.group = plainHostileName
	sh.must(t, hostileName, "produce", q.topic, "--key", hostileName)
	q.want("group reset GROUP --share --topic TOPIC --to start --yes", 0)
	q.must("group reset GROUP-other --topic TOPIC --to start --yes")
	check := func(lines ...string) {
		t.Helper()
		for _, line := range lines {
			stdout, stderr, _ := sh.command("", q.words(line)...)
			if checkStaysText(t, line, stdout+stderr); !strings.Contains(stdout+stderr, "forged") {
				t.Errorf("%s printed %q, want the name in it", line, stdout+stderr)
			}
		}
	}
	check("group dead-letters GROUP", "consume TOPIC --share GROUP-other")
	q.must("config set group GROUP errors.deadletterqueue.topic.name=LETTERS")
	q.reject(1)
	sh.waitForOutput(t, "PROBLEM", "cluster", "health")
	check("cluster health", "group describe GROUP", "group list --lag")
	q.useDeadLetters("true")
	q.awaitLetters(1)
	q.writeLetter("null", "GROUP", 0, "--header", "__dlq.errors.message="+hostileName)
	check("group dead-letters GROUP", "group resend GROUP --to-topic TOPIC --yes")
}

// commandsWithoutNames print no names from clients, and take seconds, run until they are stopped or write the user's files.
var commandsWithoutNames = []string{"bench", "console", "profile", "cluster bundle", "cluster check", "cluster restart"}

func TestExportedGroupsAreNoFormulas(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	node := sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t", "--partitions", "1")
	sh.must(t, "a\nb\nc\n", "produce", "t")
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	groups := []string{"=1+1", hostileName, " a", "a"}
	for i, group := range groups {
		if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), group, kadm.Offsets{"t": {0: {Topic: "t", At: int64(i), LeaderEpoch: -1}}}); err != nil {
			t.Fatal(err)
		}
	}
	file := sh.must(t, "", append([]string{"group", "export"}, groups...)...)
	if regexp.MustCompile(`(?m)^"?=`).MatchString(file) {
		t.Errorf("got\n%swant no line that begins a formula", file)
	}
	for i, group := range groups {
		if offsets, err := parseOffsets([]byte(file), group); err != nil || offsets["t"][0] != int64(i) {
			t.Errorf("group %q: read %v, %v; want offset %d", group, offsets, err, i)
		}
	}
}

func TestATerminalGetsRecordsAndJSONEscaped(t *testing.T) {
	t.Parallel()
	name := []byte(strings.ReplaceAll(plainHostileName, "\n", ""))
	record := &kgo.Record{Key: name, Value: name, Headers: []kgo.RecordHeader{{Key: string(name), Value: name}}}
	for _, text := range []string{"raw", "json", `%k %v %h\n`} {
		format, err := records.ParseFormat(text)
		if err != nil {
			t.Fatal(err)
		}
		before := format(nil, record)
		checkStaysText(t, "format "+text, string(forTerminal(format, text == "json")(nil, record)))
		if after := format(nil, record); !bytes.Equal(before, after) {
			t.Errorf("the record has become %q, want it unchanged", after)
		}
	}
	var out strings.Builder
	if _, err := io.WriteString(terminalJSON{&out}, "\"\u009b\"\n"); err != nil || parse[string](t, out.String()) != "\u009b" {
		t.Errorf("got %q, %v; want the same JSON value", out.String(), err)
	}
	checkStaysText(t, "JSON", out.String())
}

func TestBashCompletionQuotesNames(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("needs bash")
	}
	script := sh.must(t, "", "completion", "bash") + `
kraftgo() { printf '%s\n' '*' "${*: -1};b"; }
COMP_LINE='kraftgo group delete a\ ' COMP_POINT=24 _kraftgo
eval "printf '[%s]' ${COMPREPLY[*]}"`
	if got, err := exec.Command("bash", "-c", script).CombinedOutput(); err != nil || string(got) != "[*][a ;b]" {
		t.Errorf("got %q, %v; want the two names as one word each", got, err)
	}
}
