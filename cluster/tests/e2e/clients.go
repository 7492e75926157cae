package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// clientsHome returns the directory in which clients/install puts the clients.
func clientsHome(t testing.TB) string {
	t.Helper()
	if dir := os.Getenv("KRAFTGO_CLIENTS_HOME"); dir != "" {
		return dir
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(cache, "kraftgo-clients")
}

// skipUnlessSelected skips the test with -short. It also skips the test if the variable
// KRAFTGO_CLIENTS is set and does not name the client. If the test goes on, the result is true if
// KRAFTGO_CLIENTS names the client, and false if the variable is not set.
func skipUnlessSelected(t *testing.T, name string) bool {
	t.Helper()
	if testing.Short() {
		t.Skipf("client %s: skipped by -short", name)
	}
	names, set := os.LookupEnv("KRAFTGO_CLIENTS")
	if set && !slices.Contains(strings.Split(names, ","), name) {
		t.Skipf("client %s: KRAFTGO_CLIENTS does not name it", name)
	}
	return set
}

// findMissing returns the directory or the command that a client needs and that is missing, or ""
// if nothing is missing.
func findMissing(home, name string, commands ...string) (missing string) {
	dir := filepath.Join(home, name)
	if _, err := os.Stat(filepath.Join(dir, ".complete")); err != nil {
		missing = dir
	}
	for _, command := range commands {
		if _, err := exec.LookPath(command); err != nil {
			missing = command
		}
	}
	return missing
}

// requireClient returns the directory of a client. If this directory or one of the commands is
// missing, requireClient skips the test, or fails it if KRAFTGO_CLIENTS names the client.
func requireClient(t *testing.T, name string, commands ...string) string {
	t.Helper()
	selected := skipUnlessSelected(t, name)
	dir := filepath.Join(clientsHome(t), name)
	missing := findMissing(clientsHome(t), name, commands...)
	switch {
	case missing == "":
	case selected:
		t.Fatalf("client %s: %s is missing; 'just scenario clients' installs it", name, missing)
	default:
		t.Skipf("client %s: %s is missing; 'just scenario clients' installs it", name, missing)
	}
	return dir
}

// startNodeForClient starts a one-node cluster for the checks that a client's program makes. These
// programs expect three partitions in a topic that is created without a number of partitions.
func startNodeForClient(t *testing.T, args ...string) *process {
	t.Helper()
	return startNode(t, append([]string{"--set", "group.initial.rebalance.delay.ms=0", "--set", "num.partitions=3"}, args...)...)
}

// checkLine is the line of JSON that a client's program prints for each of its checks.
type checkLine struct {
	Check  string `json:"check"`
	OK     *bool  `json:"ok"`
	MS     int64  `json:"ms"`
	Detail string `json:"detail"`
}

// runChecks runs a client's program with the given arguments, and logs its checks. The test fails
// if a check fails, if there is none, or if the program returns an error. If the last argument is a
// number, the program takes it as the number of records in its largest check.
func runChecks(t *testing.T, timeout time.Duration, command string, args ...string) {
	t.Helper()
	stdout, stderr, err := runCommand(t, timeout, "", command, args...)
	checks := parseChecks(t, stdout)
	for _, c := range checks {
		if !*c.OK {
			t.Errorf("FAILED %s (%d ms): %s", c.Check, c.MS, c.Detail)
			continue
		}
		t.Logf("ok     %s (%d ms) %s", c.Check, c.MS, c.Detail)
	}
	if err != nil || len(checks) == 0 {
		t.Errorf("%s: %d checks, %v\n%s", command, len(checks), err, stderr)
	}
}

// parseChecks returns the checks in the output of a client's program, and logs the other lines.
func parseChecks(t *testing.T, stdout []byte) (checks []checkLine) {
	t.Helper()
	lines := bufio.NewScanner(bytes.NewReader(stdout))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var c checkLine
		if json.Unmarshal(lines.Bytes(), &c) != nil || c.OK == nil {
			t.Logf("%s", lines.Text())
			continue
		}
		checks = append(checks, c)
	}
	return checks
}

// runCommand runs a command with the given standard input. It returns when the command has ended,
// or with an error when the timeout has passed.
func runCommand(t testing.TB, timeout time.Duration, input, command string, args ...string) (stdout, stderr []byte, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, command, args...)
	cmd.Stdin = strings.NewReader(input)
	// After the timeout, SIGQUIT makes a program of Java or Go print its threads.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
	cmd.WaitDelay = 5 * time.Second
	cmd.SysProcAttr = platform.DieWithParent()
	var out, errOutput bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOutput
	err = cmd.Run()
	if ctx.Err() != nil {
		err = errors.Join(err, ctx.Err())
	}
	return out.Bytes(), errOutput.Bytes(), err
}

// clientSource returns the path of a source file in the folder clients, which has the programs that
// run the clients.
func clientSource(t testing.TB, parts ...string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join(append([]string{"clients"}, parts...)...))
	if err != nil {
		t.Fatal(err)
	}
	return path
}
