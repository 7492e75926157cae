package root

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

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
	ctx, cancel := context.WithTimeout(t.Context(), connection.RequestTimeout)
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
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "cluster.acls": "stored"})
	t.Chdir(t.TempDir()) // for relative file names; this rules out t.Parallel
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1")
	sh.Must(t, "a\nb\n", "produce", "t")
	useHostileName(t, node.Client(), texttest.HostileName)
	// This name is the escaped form of the other, and must not get the same metric labels.
	useHostileName(t, node.Client(), escape.Name(texttest.HostileName))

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
		texttest.CheckStaysText(t, path, string(body))
		if n := bytes.Count(body, []byte("\nkafka_consumergroup_lag_sum{")); path == "/metrics" && n != 2 {
			t.Errorf("got the lag of %d groups, want 2", n)
		}
	}

	// Each of these must print the name. * stands for texttest.HostileName, and ? for
	// texttest.PlainHostileName.
	for _, line := range []string{
		"group list", "group list --lag", "group describe *", "group describe --all --lag", "group export * *", "group delete *", "group reset * --topic t --to start --execute",
		"txn list", "txn describe *", "txn abort *",
		"acl grant ? read group ?", "acl list", "acl can ? read group ?", "acl revoke ? read group ?", "acl revoke ? read group ?",
		"quota set --client-id ? --produce 1MB", "quota list", "quota resolve --client-id ?", "quota remove --client-id ?",
	} {
		words := strings.Fields(line)
		for i, word := range words {
			words[i] = strings.NewReplacer("*", texttest.HostileName, "?", texttest.PlainHostileName).Replace(word)
		}
		stdout, stderr, _ := sh.Run("", words...)
		texttest.CheckStaysText(t, line, stdout+stderr)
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
			if cmdline.FindFlag(c.Flags, "bootstrap-server") == nil || slices.Contains(commandsWithoutNames, words[0]) || slices.Contains(commandsWithoutNames, strings.Join(words, " ")) {
				continue
			}
			for _, line := range [][]string{words, append(slices.Clone(words), texttest.HostileName)} {
				stdout, stderr, _ := sh.Run("", line...)
				texttest.CheckStaysText(t, strings.Join(words, " "), stdout+stderr)
			}
		}
	}
	visit(nil, newApp(environ.Env{}).Commands)
	texttest.CheckStaysText(t, "completion", sh.Must(t, "", "__complete", "--", "group", "describe", ""))

	node.Stop()
	dump := sh.Must(t, "", "storage", "dump", node.Dir(), "--records")
	if texttest.CheckStaysText(t, "storage dump", dump); !strings.Contains(dump, "forged") {
		t.Errorf("storage dump printed %q, want the name in it", dump)
	}
}

// commandsWithoutNames print no names from clients, and take seconds, run until they are stopped or write the user's files.
var commandsWithoutNames = []string{"bench", "console", "profile", "cluster bundle", "cluster check", "cluster restart", "kubernetes last-point"}

func TestBashCompletionQuotesNames(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("needs bash")
	}
	script := sh.Must(t, "", "completion", "bash") + `
kraftgo() { printf '%s\n' '*' "${*: -1};b"; }
COMP_LINE='kraftgo group delete a\ ' COMP_POINT=24 _kraftgo
eval "printf '[%s]' ${COMPREPLY[*]}"`
	if got, err := exec.Command("bash", "-c", script).CombinedOutput(); err != nil || string(got) != "[*][a ;b]" {
		t.Errorf("got %q, %v; want the two names as one word each", got, err)
	}
}
