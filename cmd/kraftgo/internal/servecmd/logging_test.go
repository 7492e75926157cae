package servecmd

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// With log.format=json, each line on standard error is a JSON object. The log has the version, the
// node and its addresses.
func TestALogInJSONHasOnlyJSONLines(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	name := filepath.Join(t.TempDir(), "log")
	errs, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer errs.Close()
	p := nodeProcess(t, sh, errs, t.TempDir(), "init", "--data", t.TempDir(), "--log-format", "json")
	send(t, p.Cmd, syscall.SIGTERM)
	<-p.Exited
	if !p.Cmd.ProcessState.Success() {
		t.Fatal(p.Cmd.ProcessState)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	events := map[string]map[string]any{}
	for line := range strings.Lines(string(text)) {
		event := map[string]any{}
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			t.Errorf("%v: %s", err, line)
			continue
		}
		events[event["msg"].(string)] = event
	}
	for event, fields := range map[string][]string{"starting": {"version", "directory"}, "ready": {"version", "cluster", "broker", "directory", "client", "internal", "gossip", "admin"}, "stopping": nil} {
		if events[event] == nil {
			t.Errorf("no line %q in:\n%s", event, text)
		}
		for _, f := range fields {
			if value := events[event][f]; value == nil || value == "" {
				t.Errorf("line %q has no %s: %v", event, f, events[event])
			}
		}
	}
}

// With log.format=json, the last line of the log has the reason why a node cannot run. No other
// text on standard error has it.
func TestAnErrorIsInTheLogInJSON(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	_, stderr, code := sh.Run("", "start", "--data", t.TempDir(), "--log-format", "json")
	last := stderr[strings.LastIndex(strings.TrimSuffix(stderr, "\n"), "\n")+1:]
	event := struct{ Level, Error string }{}
	if err := json.Unmarshal([]byte(last), &event); err != nil || code != 1 || event.Level != "ERROR" || event.Error == "" {
		t.Errorf("exit %d, want 1; the last line is no log line in JSON with level ERROR and an error (%v):\n%s", code, err, stderr)
	}
	sh.Fails(t, 1, "log.format", "start", "--data", t.TempDir(), "--log-format", "xml")
}

// The controller logs changes of topics and settings, brokers that join, shut down and come back,
// and why the node is not the controller any more.
func TestTheControllerLogsChanges(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	log := &commandtest.LockedBuffer{}
	logs := func(c *cluster.Config) { c.Log = slog.New(slog.NewTextHandler(log, nil)) }
	one := sh.StartBroker(t, nil)
	one.Stop()
	if err := one.Resume(logs); err != nil {
		t.Fatal(err)
	}
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", one.Client())
	two := one.Join(nil)
	one.Join(nil)
	waitForLog := func(text string) {
		t.Helper()
		for end := time.Now().Add(30 * time.Second); !strings.Contains(log.String(), text); {
			if time.Now().After(end) {
				t.Fatalf("no %q in the log:\n%s", text, log.String())
			}
			sh.Must(t, "", "topic", "list") // in place of a pause
		}
	}
	waitForLog(`msg="broker has joined" broker=3`)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "2", "--replicas", "2", "--config", "retention.ms=5000ms")
	sh.WaitForTopic(t, "t")
	waitForLog(`msg="topic created" topic=t partitions=2 replicas=2`)
	waitForLog(`msg="setting changed" topic=t setting=retention.ms value=5000`)
	sh.Must(t, "", "topic", "alter", "t", "--partitions", "3", "--delete-config", "retention.ms")
	waitForLog(`msg="setting removed" topic=t setting=retention.ms`)
	waitForLog(`msg="partitions added" topic=t partitions=3`)
	sh.Must(t, "", "topic", "delete", "t")
	waitForLog(`msg="topic deleted" topic=t`)
	two.Restart()
	waitForLog(`msg="broker shuts down" broker=2`)
	waitForLog(`msg="broker is back" broker=2`)
	sh.WaitForQuorum(t, "three voters", func(q operate.Quorum) bool { return commandtest.CountVoters(q) == 3 })
	one.Stop()
	if got := log.String(); !strings.Contains(got, `msg="this node is not the controller any more"`) || !strings.Contains(got, `reason="the node stops"`) {
		t.Errorf("want a log line with the reason why the node is not the controller any more, got\n%s", got)
	}
}

// The warnings of a start also appear on the terminal, with the attributes of their logger. Log
// lines below the level of a warning do not appear there. After the start, nothing more appears
// there.
func TestWarningsOfAStartAppearOnTheTerminal(t *testing.T) {
	t.Parallel()
	var file, terminal bytes.Buffer
	h := newStartHandler(slog.NewTextHandler(&file, nil), &terminal)
	log := slog.New(h).With("node", 2)
	log.Info("starting")
	log.Warn("default ports are taken", "listeners", "client")
	h.ended.Store(true)
	log.Warn("a later warning")
	if got, want := terminal.String(), "level=WARN msg=\"default ports are taken\" node=2 listeners=client\n"; got != want {
		t.Errorf("the terminal has %q, want %q", got, want)
	}
	if lines := strings.Count(file.String(), "\n"); lines != 3 {
		t.Errorf("the log has %d lines, want 3:\n%s", lines, file.String())
	}
}

// The reason why a node does not start reaches the terminal, also if its log goes elsewhere.
func TestAFailedStartIsShownOnTheTerminal(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	testEnd, commandEnd := commandtest.OpenTerminal(t)
	p := exec.Command(os.Args[0], "start", "--data", t.TempDir())
	p.Env, p.Stdout = sh.ProcessVariables(), commandEnd
	if err := p.Run(); err == nil {
		t.Fatal("an empty directory has started, want an error")
	}
	commandEnd.Close()
	if shown, _ := io.ReadAll(testEnd); !strings.Contains(string(shown), "kraftgo init") { // the read ends with an error
		t.Errorf("the terminal shows %q, want the reason", shown)
	}
}
