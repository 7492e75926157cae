package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"
)

// testName names a test, or a package if Test is empty.
type testName struct{ Package, Test string }

// event is a line of the input: see 'go doc test2json'.
type event struct {
	testName
	Action, Output string
	Elapsed        float64 // in seconds
}

type report struct {
	out       io.Writer
	allowed   allowedSkips
	isVerbose bool

	running         map[testName][]string // with the output so far
	passed, skipped int
	problems        []error
}

func newReport(out io.Writer, allowed allowedSkips, isVerbose bool) *report {
	return &report{out: out, allowed: allowed, isVerbose: isVerbose, running: map[testName][]string{}}
}

// read handles all events, and returns what is wrong with the run.
func (r *report) read(in io.Reader) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(r.out, lines.Text())
			continue
		}
		r.handle(e)
	}
	for test, output := range r.running { // after a timeout or a panic, this output has the cause
		r.print(output)
		r.problems = append(r.problems, fmt.Errorf("not finished: %s %s", test.Package, test.Test))
	}
	if r.passed == 0 {
		r.problems = append(r.problems, errors.New("no test has passed"))
	}
	fmt.Fprintf(r.out, "tests and subtests: %d passed, %d skipped\n", r.passed, r.skipped)
	return errors.Join(append(r.problems, lines.Err())...)
}

func (r *report) handle(e event) {
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "start", "run":
		r.running[e.testName] = nil
	case "output":
		if output, ok := r.running[e.testName]; !ok {
			fmt.Fprint(r.out, e.Output)
		} else if !strings.HasPrefix(e.Output, "=== ") {
			r.running[e.testName] = append(output, e.Output)
		}
	case "pass", "skip", "fail":
		r.finish(e, r.running[e.testName])
		delete(r.running, e.testName)
	}
}

func (r *report) finish(e event, output []string) {
	switch {
	case e.Action == "fail":
		r.print(output)
		r.problems = append(r.problems, fmt.Errorf("failed: %s %s%s%s", e.Package, e.Test, firstMessages(output), firstRace(output)))
	case e.Test == "":
		if e.Action == "pass" && len(output) > 0 {
			r.print(output[len(output)-1:]) // the line with "ok" and the time
		}
	case e.Action == "skip":
		r.skipped++
		if skip := describeSkip(e.testName, output); !r.allowed.has(skip) {
			r.problems = append(r.problems, fmt.Errorf("skipped, and in no list of .ci/skips: %s", skip))
		}
	default:
		r.passed++
		if r.isVerbose {
			r.print(output)
		} else if e.Elapsed >= slowSeconds {
			fmt.Fprintf(r.out, "slow\t%s %s\t%.0fs\n", path.Base(e.Package), e.Test, e.Elapsed)
		}
	}
}

// slowSeconds is the time from which a test that passes is named, so that a log shows where its time went.
const slowSeconds = 10

func (r *report) print(lines []string) { fmt.Fprint(r.out, strings.Join(lines, "")) }

// messageStart matches the first line of what a test has logged with one call.
var messageStart = regexp.MustCompile(`^\s+\w+\.go:\d+: `)

// firstMessages returns the beginnings of a test's first messages, for the summary. The logs of its
// nodes follow them, so they are gone where only the end of the output is kept.
func firstMessages(output []string) string {
	const maxMessages = 6
	var lines []string
	for _, line := range output {
		if messageStart.MatchString(line) && len(lines) < maxMessages {
			lines = append(lines, fmt.Sprintf("\n    %.400s", strings.TrimSpace(line)))
		}
	}
	return strings.Join(lines, "")
}

// racingAccess matches an access in a report of the race detector, with the top three calls of its stack.
var racingAccess = regexp.MustCompile(`(?m)^\w.* at 0x\w+ by .*:(\n  .*){1,6}`)

// firstRace returns both accesses of a test's first data race, for the summary. A rare race may not
// show again, and the whole report is too long for the end of the output.
func firstRace(output []string) (accesses string) {
	for _, access := range racingAccess.FindAllString(strings.Join(output, ""), 2) {
		accesses += "\n" + access
	}
	return accesses
}
