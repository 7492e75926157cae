package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// eventsOf returns the events of a test that logs one line.
func eventsOf(test, logged, end string) (lines string) {
	for _, action := range []string{"run", "output", end} {
		lines += fmt.Sprintf(`{"Action":%q,"Package":"github.com/kraftgo/kraftgo/wire","Test":%q,"Output":"    a_test.go:7: %s\n"}`+"\n", action, test, logged)
	}
	return lines
}

func TestOnlyACompleteRunWithListedSkipsPasses(t *testing.T) {
	list := filepath.Join(t.TempDir(), "list")
	if err := os.WriteFile(list, []byte("# a comment\n\nwire TestB: needs root\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	allowed, err := readLists([]string{list})
	if err != nil {
		t.Fatal(err)
	}
	passed := eventsOf("TestA", "noise", "pass")
	const race = `\nWrite at 0x0c by goroutine 8:\n  f()\n      a.go:1\n\nPrevious read at 0x0c by main goroutine:\n  g()\n      b.go:2`
	for name, c := range map[string]struct{ events, wantError, wantOutput string }{
		"a listed skip":  {passed + eventsOf("TestB", "needs root", "skip"), "<nil>", "1 passed, 1 skipped"},
		"another reason": {passed + eventsOf("TestB", "needs Java", "skip"), "wire TestB: needs Java", ""},
		"another test":   {passed + eventsOf("TestC", "needs root", "skip"), "wire TestC: needs root", ""},
		"a failure":      {passed + eventsOf("TestB", "got 1", "fail"), "wire TestB\n    a_test.go:7: got 1", "got 1"},
		"a race":         {passed + eventsOf("TestB", race, "fail"), "a.go:1\nPrevious read at 0x0c by main goroutine:\n  g()\n      b.go:2", ""},
		"a timeout":      {passed + eventsOf("TestB", "the stacks", "pause"), "not finished: ", "the stacks"},
		"a slow test":    {`{"Action":"pass","Package":"a/wire","Test":"TestS","Elapsed":12.3}`, "<nil>", "wire TestS\t12s"},
		"only skips":     {eventsOf("TestB", "needs root", "skip"), "no test has passed", ""},
		"no events":      {"go: no such package\n", "no test has passed", "no such package"},
	} {
		var out strings.Builder
		err := newReport(&out, allowed, false).read(strings.NewReader(c.events))
		if !strings.Contains(fmt.Sprint(err), c.wantError) {
			t.Errorf("%s: got the error %v, want %q", name, err, c.wantError)
		}
		if !strings.Contains(out.String(), c.wantOutput) || strings.Contains(out.String(), "noise") {
			t.Errorf("%s: got the output %q; want %q, and none of the test that passed", name, &out, c.wantOutput)
		}
	}
}
