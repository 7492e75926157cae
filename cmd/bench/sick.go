//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

// sickBench has the flags of 'bench sick'.
type sickBench struct {
	binary, script, logs                      string
	faults, victims, programs                 string
	settings                                  []string
	partitions, rate                          int
	warmUp, before, duration, window, timeout time.Duration
	isVerbose                                 bool
}

// sickCase is a row of the table. Each is measured by a process in namespaces of its own, for the
// network and for processes. So it disturbs no other network, and leaves nothing behind.
type sickCase struct {
	Condition, Victim, Program string
	Dir, Logs                  string
}

// sickCaseVariable passes a sickCase to its process, as JSON.
const sickCaseVariable = "BENCH_SICK_CASE"

func conditionNames() (names []string) {
	for _, c := range conditions {
		names = append(names, c.name)
	}
	return names
}

func conditionNamed(name string) condition {
	return conditions[slices.IndexFunc(conditions, func(c condition) bool { return c.name == name })]
}

func (b *sickBench) parse(args []string) error {
	flags := flag.NewFlagSet("sick", flag.ContinueOnError)
	flags.StringVar(&b.binary, "kraftgo", "", "path of the kraftgo binary, which also reports the health of Kafka")
	flags.StringVar(&b.script, "peer", "cluster/tests/e2e/peer", "path of the script that fetches Apache Kafka")
	flags.StringVar(&b.faults, "faults", strings.Join(conditionNames(), ","), "the faults, with commas between them")
	flags.StringVar(&b.victims, "victims", "broker,controller", "which node has the fault")
	flags.StringVar(&b.programs, "programs", "kraftgo,kafka", "which brokers to measure")
	flags.StringVar(&b.logs, "logs", "", "keep the logs of the nodes in this directory")
	flags.IntVar(&b.partitions, "partitions", 12, "how many partitions the topic has, with three replicas each")
	flags.IntVar(&b.rate, "rate", 50, "records a second to each partition")
	flags.DurationVar(&b.warmUp, "warm-up", 2*time.Second, "how long to write before anything is measured; Kafka gets 20 s more, for its compiler")
	flags.DurationVar(&b.before, "before", 4*time.Second, "how long to measure before the fault")
	flags.DurationVar(&b.duration, "for", 25*time.Second, "how long to measure during the fault")
	flags.DurationVar(&b.window, "window", 3*time.Second, "the time that one p90 covers")
	flags.DurationVar(&b.timeout, "timeout", 500*time.Millisecond, "how long a broker may take for a produce request; the client waits 250 ms more")
	flags.BoolVar(&b.isVerbose, "v", false, "also print when the fault began, and the p90 of each window, to standard error")
	flags.Func("set", "a setting `KEY=VALUE` for the nodes of kraftgo; may be repeated", func(s string) error {
		b.settings = append(b.settings, s)
		return nil
	})
	if err := flags.Parse(args); err != nil {
		return err
	}
	switch {
	case b.binary == "":
		return errors.New("give -kraftgo PATH")
	case b.partitions < 1 || b.rate < 1:
		return errors.New("-partitions and -rate must be at least 1")
	case b.before < time.Second || b.window < time.Second || b.duration < b.window:
		return errors.New("-before and -window must be at least 1s, and -for at least as long as -window")
	case os.Getuid() != 0:
		return errors.New("run this as root, since it makes network namespaces")
	}
	return errors.Join(checkChoices(b.faults, conditionNames()...), checkChoices(b.victims, "broker", "controller"), checkChoices(b.programs, "kraftgo", "kafka"))
}

func checkChoices(list string, known ...string) error {
	for name := range strings.SplitSeq(list, ",") {
		if !slices.Contains(known, name) {
			return fmt.Errorf("there is no %q; want some of %s", name, strings.Join(known, ","))
		}
	}
	return nil
}

func (b *sickBench) cases() (all []sickCase) {
	for name := range strings.SplitSeq(b.faults, ",") {
		for victim := range strings.SplitSeq(b.victims, ",") {
			for program := range strings.SplitSeq(b.programs, ",") {
				all = append(all, sickCase{Condition: name, Victim: victim, Program: program})
			}
		}
	}
	return all
}

// sickCommand measures what one sick node of three costs producers, and prints a table.
func sickCommand(args []string) error {
	b := &sickBench{}
	if err := b.parse(args); err != nil {
		return err
	}
	if text := os.Getenv(sickCaseVariable); text != "" && os.Getpid() == 1 {
		c := &sickCluster{sickBench: b}
		if err := json.Unmarshal([]byte(text), &c.sickCase); err != nil {
			return err
		}
		return c.measure()
	}
	if strings.Contains(b.programs, "kafka") {
		if err := b.fetchKafka(); err != nil {
			return err
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	fmt.Printf("Three brokers, %d partitions with three replicas, acks=all, %d records a second to each partition, faults of %s. ", b.partitions, b.rate, b.duration)
	fmt.Printf("A p90 is that of the worst partition, for the records that were sent within %s. It is usual within %s of the partition's p90 before. ", b.window, usualMargin)
	fmt.Print("A record that waits until the fault ends counts with that time.\n\n")
	fmt.Print("| fault | victim | brokers | p90 before | worst p90 | usual from | worst p90 from 15 s | lost | demoted | health first said |\n|---|---|---|---|---|---|---|---|---|---|\n")
	var errs []error
	for _, c := range b.cases() {
		if err := b.runApart(ctx, c); err != nil && ctx.Err() == nil {
			errs = append(errs, fmt.Errorf("%s, %s, %s: %w", c.Condition, c.Victim, c.Program, err))
		}
	}
	return errors.Join(append(errs, ctx.Err())...)
}

func (b *sickBench) fetchKafka() error {
	home, err := kafkaHome()
	if err != nil {
		return err
	}
	return run("env", "PEER_HOME="+home, b.script, "get")
}

// runApart runs the process of a case.
func (b *sickBench) runApart(ctx context.Context, c sickCase) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if c.Dir, err = os.MkdirTemp("", "sick-"); err != nil {
		return err
	}
	defer os.RemoveAll(c.Dir)
	c.Logs = cmp.Or(b.logs, c.Dir)
	if err := os.MkdirAll(c.Logs, 0o755); err != nil {
		return err
	}
	text, _ := json.Marshal(c) // it has only strings
	cmd := exec.CommandContext(ctx, "unshare", append([]string{"--net", "--pid", "--mount-proc", "--kill-child", self}, os.Args[1:]...)...)
	cmd.Env = append(os.Environ(), sickCaseVariable+"="+string(text))
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd.Run()
}

// measure runs a case, and prints its row.
func (c *sickCluster) measure() error {
	// Each syncGate waits in a system call, and must not keep a processor of the runtime from the client.
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 3)
	if err := c.start(); err != nil {
		return err
	}
	w, err := acked.Start(acked.Options{
		Seeds: c.seeds, Topic: sickTopic, Partitions: c.partitions, Rate: c.rate, ValueSize: 100,
		ClientOptions: []kgo.Opt{kgo.ProduceRequestTimeout(c.timeout), kgo.UnknownTopicRetries(-1)},
	})
	if err != nil {
		return err
	}
	if c.Program == "kafka" {
		pause(20 * time.Second)
	}
	pause(c.warmUp + c.before)
	if err := c.chooseVictim(); err != nil {
		return err
	}
	begun := time.Now()
	// The fault lasts a second longer, or its end would let the last records look fast.
	during, cancel := context.WithTimeout(context.Background(), c.duration+time.Second)
	defer cancel()
	findings := make(chan []healthFinding, 1)
	go func() { findings <- c.watchHealth(during, begun) }()
	if err := conditionNamed(c.Condition).apply(during, c); err != nil {
		return err
	}
	lost, lossErr := countLost(w)
	r := c.assessRecovery(func(partition int, from, to time.Duration) []time.Duration {
		return w.LatenciesOfSent(partition, begun.Add(from), begun.Add(to))
	})
	found := <-findings
	aside, err := c.describeSettingAside(found)
	victim := fmt.Sprint(c.Victim, " ", c.victim.id)
	fmt.Printf("| %s | %s | %s | %s | %s | %s | %s |\n", c.Condition, victim, c.Program, r, lost, aside, formatFindings(found))
	if c.isVerbose {
		var millis []int64
		for _, d := range r.windows {
			millis = append(millis, d.Milliseconds())
		}
		fmt.Fprintf(os.Stderr, "began at %s; p90 in ms from each second: %v\n", begun.Format("15:04:05.000"), millis)
	}
	return errors.Join(lossErr, err)
}

// countLost stops the writer, and returns a cell of the table with the acknowledged records that the
// topic lacks. Any wrong record is an error too.
func countLost(w *acked.Writer) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
	defer cancel()
	if err := w.Stop(ctx); err != nil {
		return "not known", fmt.Errorf("wait for the last acknowledgements: %w", err)
	}
	v, err := w.Check(ctx)
	for err != nil && ctx.Err() == nil { // the victim may be starting again
		pause(time.Second)
		v, err = w.Check(ctx)
	}
	if err != nil {
		return "not known", err
	}
	cell := fmt.Sprintf("%d of %d", v.Lost, v.Acked)
	if v.Failed > 0 {
		cell += fmt.Sprintf("; %d refused (%v)", v.Failed, v.LastError)
	}
	if !v.OK() {
		return cell, errors.New(v.String())
	}
	return cell, nil
}
