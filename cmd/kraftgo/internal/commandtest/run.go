package commandtest

import (
	"bytes"
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// Run runs one command line in this process, with stdin as its standard input. It returns what
// the command printed, and its exit code.
func (sh *Shell) Run(stdin string, args ...string) (stdout, stderr string, code int) {
	var out bytes.Buffer
	var errs LockedBuffer
	code = sh.RunWith(context.Background(), strings.NewReader(stdin), &out, &errs, args...)
	return out.String(), slowAnswerNotice.ReplaceAllString(errs.String(), ""), code
}

// slowAnswerNotice matches a line that any command may print on a busy machine. Run leaves it out,
// since a test that counts lines would otherwise assert a limit of time.
var slowAnswerNotice = regexp.MustCompile(`(?m)^kraftgo: no answer yet; still waiting\..*\n`)

// Must runs a command that has to succeed, and returns its standard output.
func (sh *Shell) Must(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	out, stderr, code := sh.Run(stdin, args...)
	if code != 0 {
		t.Fatalf("kraftgo %q: exit %d, %s", args, code, stderr)
	}
	return out
}

// Fails runs a command that has to end with the given exit code, and with one line on standard
// error that contains the parameter text.
func (sh *Shell) Fails(t *testing.T, code int, text string, args ...string) {
	t.Helper()
	out, stderr, got := sh.Run("", args...)
	if got != code || !strings.Contains(stderr, text) || !strings.HasPrefix(stderr, "kraftgo: ") || strings.Count(stderr, "\n") != 1 {
		t.Errorf("kraftgo %q: exit %d, want %d, with one line about %q; standard error:\n%s\nstandard output:\n%s", args, got, code, text, stderr, out)
	}
}

// Ends runs a command that must end with code, and print the texts on either stream.
func (sh *Shell) Ends(t *testing.T, code int, stdin, line string, texts ...string) {
	t.Helper()
	out, stderr, got := sh.Run(stdin, strings.Fields(line)...)
	if got != code {
		t.Errorf("kraftgo %s: exit %d, want %d; it printed:\n%s%s", line, got, code, out, stderr)
	}
	WantTexts(t, out+stderr, texts...)
}

// WaitForOutput repeats a command until its standard output has a text, and returns its results.
func (sh *Shell) WaitForOutput(t *testing.T, text string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Logf("the last output: %s%s", stdout, stderr)
		}
	}()
	wait.Until(t, strings.Join(args, " ")+" prints "+text, func() bool {
		stdout, stderr, code = sh.Run("", args...)
		return strings.Contains(strings.Join(strings.Fields(stdout), " "), text)
	})
	return stdout, stderr, code
}
