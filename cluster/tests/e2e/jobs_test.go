package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// The daily jobs in testdata/jobs.txt print what that file shows. JOBS_SERVERS names the brokers of
// another cluster to run them on, for example of Apache Kafka. That cluster must not yet have the
// topics and groups of the jobs.
func TestDailyJobs(t *testing.T) {
	tier.NeedsLinux(t, "GNU's tools and /dev/full")
	tier.Second(t)
	t.Parallel()
	text, err := os.ReadFile("testdata/jobs.txt")
	if err != nil {
		t.Fatal(err)
	}
	servers := os.Getenv("JOBS_SERVERS")
	if servers == "" {
		servers = startTestCluster(t, 3, "--set", noDiskLimit).nodes[0].clientAddr
	}
	dir, commands := t.TempDir(), t.TempDir()
	if err := os.Symlink(binary(t), filepath.Join(commands, "kraftgo")); err != nil {
		t.Fatal(err)
	}
	environment := append(os.Environ(), "XDG_CONFIG_HOME="+dir, "KRAFTGO_BOOTSTRAP_SERVER="+servers, "PATH="+commands+":"+os.Getenv("PATH"))
	jobs := readJobs(string(text))
	if len(jobs) < 50 {
		t.Fatalf("there are %d commands, want at least 50", len(jobs))
	}
	for _, j := range jobs {
		c := exec.Command("bash", "-c", j.command)
		c.Dir, c.Env = dir, environment
		got := j.run(t, c)
		if !outputMatches(j.output, got) {
			t.Fatalf("%s\nprinted\n%s\nwant\n%s", j.command, strings.Join(got, "\n"), strings.Join(j.output, "\n"))
		}
	}
}

// job is a command with its expected output. The test stops the command when it has printed
// stopAfter lines. If stopAfter is 0, the command ends by itself.
type job struct {
	command   string
	output    []string
	stopAfter int
}

func readJobs(text string) (out []job) {
	for _, line := range strings.Split(text, "\n") {
		command, isCommand := strings.CutPrefix(line, "$ ")
		after, stops := strings.CutPrefix(line, "^C ")
		switch last := len(out) - 1; {
		case isCommand:
			out = append(out, job{command: command})
		case line == "" || strings.HasPrefix(line, "#"):
		case stops:
			out[last].stopAfter, _ = strconv.Atoi(after)
		default:
			out[last].output = append(out[last].output, line)
		}
	}
	return out
}

// jobTimeout is how long a job may take.
const jobTimeout = 2 * time.Minute

// run runs the command, and returns the lines that it has printed. The command must succeed.
func (j *job) run(t *testing.T, c *exec.Cmd) []string {
	t.Helper()
	w := &outputWatcher{stopAfter: j.stopAfter, reached: make(chan struct{})}
	c.Stdout, c.Stderr = w, w
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- c.Wait() }()
	reached, late := w.reached, time.After(jobTimeout)
	if j.stopAfter == 0 {
		reached = nil
	}
	for {
		select {
		case <-reached:
			reached = nil
			_ = syscall.Kill(-c.Process.Pid, syscall.SIGINT) // it may have ended
		case <-late:
			_ = syscall.Kill(-c.Process.Pid, syscall.SIGKILL)
			<-exited
			t.Fatalf("%s runs for more than %s, and has printed\n%s", j.command, jobTimeout, strings.Join(w.lines(), "\n"))
		case err := <-exited:
			if err != nil {
				t.Fatalf("%s: %v\n%s", j.command, err, strings.Join(w.lines(), "\n"))
			}
			return w.lines()
		}
	}
}

// outputWatcher is a writer that keeps the output of a command. When the output has stopAfter
// lines, outputWatcher closes the channel reached.
type outputWatcher struct {
	stopAfter int
	reached   chan struct{}
	mu        sync.Mutex // guards text
	text      []byte
}

func (w *outputWatcher) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := bytes.Count(w.text, []byte("\n"))
	w.text = append(w.text, b...)
	if before < w.stopAfter && bytes.Count(w.text, []byte("\n")) >= w.stopAfter {
		close(w.reached)
	}
	return len(b), nil
}

// lines returns the lines that are not empty.
func (w *outputWatcher) lines() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(strings.Split(string(w.text), "\n"), func(line string) bool { return strings.TrimSpace(line) == "" })
}

// Each example in the help of the commands that are listed below is one of the jobs in jobs.txt, or
// is left out for a reason.
func TestDailyJobsHaveAllExamples(t *testing.T) {
	jobs, err := os.ReadFile("testdata/jobs.txt")
	if err != nil {
		t.Fatal(err)
	}
	// An example that contains one of these texts need not be in jobs.txt as it is.
	leftOut := []string{
		"backup:9092",               // another cluster
		"kafka-1:9092",              // another cluster
		"--registry",                // a schema registry
		"schedule.orders",           // the jobs also run on Kafka; the tests of the commands have timers
		"topic undelete",            // needs a bucket
		"topic restore",             // needs a bucket
		"billing-pod-2",             // needs a static member
		"--unclean",                 // needs a partition that has lost its leader
		"config reference",          // asks no cluster
		"cluster health || echo",    // a job runs cluster health without this script around it
		"cluster health --watch",    // runs until it is stopped
		"--command-config",          // needs a login
		"--data /var/lib/kraftgo",   // a directory of this machine
		"--log /var/log/",           // a file of this machine
		"bench produce\n",           // a job runs it with the option --rate
		"bench produce --rate 5000", // a job runs it for a shorter time
		"bench latency",             // a job runs it for a shorter time
		"--clients 3 --format json", // a job runs it without these options
	}
	help := exec.Command(binary(t), "manual", "commands")
	text, err := help.Output()
	if err != nil {
		t.Fatal(err)
	}
	wanted := 0
	for _, section := range strings.Split(string(text), "\n## kraftgo ")[1:] {
		if !slices.ContainsFunc([]string{"topic ", "consume", "produce", "group ", "bench ", "config ", "profile ", "cluster health", "cluster check", "cluster bundle"}, func(c string) bool { return strings.HasPrefix(section, c) }) {
			continue
		}
		_, examples, _ := strings.Cut(section, "Example:\n\n")
		examples, _, _ = strings.Cut(examples, "\n\n")
		for _, example := range strings.Split(strings.Split(examples, "```")[0], "\n") {
			example = strings.TrimSpace(example)
			if example == "" || slices.ContainsFunc(leftOut, func(part string) bool { return strings.Contains(example+"\n", part) }) {
				continue
			}
			if wanted++; !strings.Contains(string(jobs), "$ "+example) {
				t.Errorf("no job runs the example %q", example)
			}
		}
	}
	if wanted < 40 {
		t.Errorf("the help has %d examples, want at least 40", wanted)
	}
}
