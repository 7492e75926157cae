// Package schematest has helpers for the tests of the schema formats: it finds the libraries of
// other languages that they compare with, builds large texts, and measures memory.
package schematest

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Tool returns the directory into which cluster/tests/e2e/clients/install has put a tool. It skips the
// test unless the variable KRAFTGO_CLIENTS names the tool.
func Tool(t *testing.T, name string) string {
	t.Helper()
	if !slices.Contains(strings.Split(os.Getenv("KRAFTGO_CLIENTS"), ","), name) {
		t.Skipf("KRAFTGO_CLIENTS does not name %s", name)
	}
	home := os.Getenv("KRAFTGO_CLIENTS_HOME")
	if home == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			t.Fatal(err)
		}
		home = filepath.Join(cache, "kraftgo-clients")
	}
	if _, err := os.Stat(filepath.Join(home, name, ".complete")); err != nil {
		t.Fatalf("%s is missing; 'cluster/tests/e2e/clients/install %[1]s' installs it", name)
	}
	return filepath.Join(home, name)
}

// Ask runs a program that prints one line of JSON for each line of JSON that it reads.
func Ask[Answer, Question any](t *testing.T, questions []Question, program string, args ...string) []Answer {
	t.Helper()
	var input, problems bytes.Buffer
	for _, q := range questions {
		if err := json.NewEncoder(&input).Encode(q); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdin, cmd.Stderr = &input, &problems
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s failed: %v\n%s", program, err, problems.Bytes())
	}
	answers, decoder := make([]Answer, len(questions)), json.NewDecoder(bytes.NewReader(output))
	for i := range answers {
		if err := decoder.Decode(&answers[i]); err != nil {
			t.Fatalf("answer %d of %d: %v", i+1, len(answers), err)
		}
	}
	return answers
}

// List joins count copies of a pattern with commas. In each, <i> is its index and <j> the next one.
func List(count int, pattern string) string {
	items := make([]string, count)
	for i := range items {
		items[i] = strings.ReplaceAll(strings.ReplaceAll(pattern, "<i>", strconv.Itoa(i)), "<j>", strconv.Itoa(i+1))
	}
	return strings.Join(items, ",")
}

// Nest puts a text into depth pairs of texts.
func Nest(depth int, before, inner, after string) string {
	return strings.Repeat(before, depth) + inner + strings.Repeat(after, depth)
}

// Memory returns how many bytes f allocates, and by how much it grows its stack. It empties pools
// first. No other test may run at the same time.
//
// With the race detector it runs f and returns 0. Pools then drop their items at random, so the figure
// would differ from run to run, and from that of the released program.
func Memory(f func()) int {
	if raceDetector {
		f()
		return 0
	}
	runtime.GC()
	runtime.GC()
	var before, after runtime.MemStats
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
	}()
	<-done
	return int(after.TotalAlloc-before.TotalAlloc) + max(int(after.StackInuse)-int(before.StackInuse), 0)
}

// CheckMemoryBytes fails the test unless MemoryBytes is within a factor of two of what a schema holds.
func CheckMemoryBytes(t *testing.T, parse func() schema.Schema) {
	t.Helper()
	heapBytes := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	copies := make([]schema.Schema, 30)
	before := heapBytes()
	for i := range copies {
		copies[i] = parse()
	}
	if held, got := (heapBytes()-before)/len(copies), copies[0].MemoryBytes(); got < held/2 || got > 2*held {
		t.Errorf("%.100s: MemoryBytes is %d; want about %d", copies[0].Text(), got, held)
	}
}

// Verdict checks a pair, and returns "compatible", "too large", or the problems, one in each line.
func Verdict(t testing.TB, reader, writer schema.Schema) string {
	t.Helper()
	problems, err := reader.ProblemsReading(t.Context(), writer)
	switch {
	case errors.Is(err, schema.ErrTooLarge):
		return "too large"
	case err != nil:
		t.Fatal(err)
	case problems == nil:
		return "compatible"
	case len(problems) > schema.MaxProblems:
		t.Errorf("got %d problems; want at most %d", len(problems), schema.MaxProblems)
	}
	var lines []string
	for _, p := range problems {
		if p.Place == "" || p.Reason == "" || p.Advice == "" {
			t.Errorf("got the problem %q; want a place, a reason and advice", p)
		}
		lines = append(lines, p.String())
	}
	return strings.Join(lines, "\n")
}

// CheckError fails the test unless err has the text want in it, or is nil if want is "".
func CheckError(t testing.TB, what string, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
		t.Errorf("%.300s: got the error %.500v; want %q", what, err, want)
	}
}
