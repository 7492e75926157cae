//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const headlineMethod = `Clients and brokers share this machine. A cell has the median of its runs, and their range. No stall is left out of a percentile.
On every side, a load is repeated up to twice if the host of a virtual machine took over a tenth of the CPU time.
Brokers have their default settings, so kraftgo syncs before it acknowledges, and Kafka does not. With log.durability=replicated, kraftgo does not either.
cluster/tests/e2e/peer starts Kafka with a heap of 1 GB,
group.initial.rebalance.delay.ms=0, and as many replicas of internal topics as there are brokers. Topics with three replicas have min.insync.replicas=2.
The sides take turns, and those that wait are idle. Before a load is measured, Kafka runs it until its compilers take under a twentieth of its CPU time, and kraftgo runs it once.
Kafka's topics are deleted after each run (file.delete.delay.ms=100). kraftgo frees space slowly, so it gets new nodes for each load instead.
Full batches are those of franz-go: 64 KiB, a linger of 5 ms, no compression, six partitions. For latency and transactions it has no linger.
Three brokers reach each other through a relay that delays their bytes by the round trip of the row. Clients have no delay.
Small writers, committers and the cold reader send one prepared request at a time. In a failover, the libraries have their defaults.
` + librariesMethod

// headline has the flags and the results of 'bench headline'.
type headline struct {
	binaries    map[side]string // of kraftgo
	script, dir string
	pairs, runs int
	scale       float64
	smallHeap   string
	loads       string // a part of their names; "": all
	ballast     *ballast
	table       headlineTable
	stolen      []float64  // measurement.Stolen of all measured loads
	repeated    [sides]int // disturbed runs
}

// headlineCommand measures all figures of the README, and prints one table.
func headlineCommand(args []string) (err error) {
	var h headline
	flags := flag.NewFlagSet("headline", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	olderBinary := flags.String("older", "", "path of an older kraftgo, which gets a column of its own")
	flags.StringVar(&h.script, "peer", "cluster/tests/e2e/peer", "path of the script that runs Apache Kafka")
	flags.IntVar(&h.pairs, "pairs", 3, "how often each side runs each load")
	flags.IntVar(&h.runs, "runs", 5, "how many brokers are killed on each side")
	flags.Float64Var(&h.scale, "scale", 1, "length of the loads")
	flags.StringVar(&h.smallHeap, "heap", "256m", "the smallest heap with which Kafka bears the idle partitions, in steps of 64m")
	only := flags.String("only", "idle,failover,transactions,one,three", "the parts to run, with commas between them")
	flags.StringVar(&h.loads, "loads", "", "run only those loads of the part 'one' whose names have this text")
	fillMemory := flags.Bool("ballast", true, "fill free memory with the pages of a file before each run with full batches, so that no broker pays for fresh memory")
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), headlineMethod, "\n")
		flags.PrintDefaults()
	}
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *binary == "" {
		return errors.New("-kraftgo: the path of the binary is needed; 'just bench headline' builds it and gives it")
	}
	if h.pairs < 1 || h.runs < 1 || h.scale <= 0 {
		return errors.New("-pairs, -runs and -scale must be above 0")
	}
	parts := map[string]func() error{"one": h.oneBroker, "transactions": h.transactions, "three": h.threeBrokers, "idle": h.idle, "failover": h.failover}
	names := strings.Split(*only, ",")
	if i := slices.IndexFunc(names, func(name string) bool { return parts[name] == nil }); i >= 0 {
		return fmt.Errorf("-only: there is no part %q; want some of %s", names[i], flags.Lookup("only").DefValue)
	}
	h.binaries = map[side]string{ours: *binary, unsynced: *binary, older: *olderBinary}
	if err := h.checkSides(); err != nil {
		return err
	}
	if h.dir, err = os.MkdirTemp("", "headline-"); err != nil {
		return err
	}
	defer os.RemoveAll(h.dir)
	if *fillMemory {
		h.ballast = &ballast{}
		defer h.ballast.remove()
	}
	if err := h.printConditions(); err != nil {
		return err
	}
	for _, name := range names { // a failed part does not cost the figures of the others
		if partErr := parts[name](); partErr != nil {
			fmt.Fprintf(os.Stderr, "the part %s has failed: %v\n", name, partErr)
			err = errors.Join(err, fmt.Errorf("%s: %w", name, partErr))
		}
	}
	fmt.Print("\n", h.table.markdown())
	if len(h.stolen) > 0 {
		_, middle, high := spread(h.stolen)
		fmt.Printf("\nThe host of the machine took %.1f %% of the CPU time in the median run of a load, and at most %.1f %%.\n", middle, high)
		fmt.Printf("Repeated runs: %d of kraftgo, %d of Kafka.\n", h.repeated[ours]+h.repeated[unsynced]+h.repeated[older], h.repeated[kafka]+h.repeated[tunedKafka])
	}
	return err
}

var javaHeapSize = regexp.MustCompile(`^[1-9][0-9]*[kKmMgG]?$`)

// checkSides refuses flags that would otherwise fail only at their side's turn, minutes later.
func (h *headline) checkSides() error {
	if !javaHeapSize.MatchString(h.smallHeap) {
		return fmt.Errorf("-heap: %q is no size for Java's -Xmx; give one like 256m or 1g", h.smallHeap)
	}
	for _, s := range h.kraftgoSides() {
		if _, err := exec.LookPath(h.binaries[s]); err != nil {
			return fmt.Errorf("%w; give -kraftgo and -older the path of a kraftgo binary", err)
		}
	}
	return nil
}

// printConditions prints the commit, the machine and the method.
func (h *headline) printConditions() error {
	commit, err := exec.Command("git", "describe", "--always", "--dirty").Output()
	if err != nil {
		commit = []byte("unknown")
	}
	var system unix.Utsname
	bytes, memoryErr := memory("MemTotal")
	// At a rate that the disk cannot follow, the figures would be the wait behind earlier writes.
	syncs, diskErr := measureSyncedWrites(h.dir, 50)
	if err := errors.Join(unix.Uname(&system), memoryErr, diskErr); err != nil {
		return err
	}
	fmt.Printf("Commit %s; %d cores, %d GiB, Linux %s. The disk writes and syncs 4 KiB in %.2f ms, with a p99 of %.1f ms.\n%s",
		strings.TrimSpace(string(commit)), runtime.NumCPU(), bytes>>30, unix.ByteSliceToString(system.Release[:]), syncs.P50, syncs.P99, headlineMethod)
	return nil
}

// kraftgoSides returns the sides with a binary of kraftgo at its defaults.
func (h *headline) kraftgoSides() []side {
	return slices.DeleteFunc([]side{ours, older}, func(s side) bool { return h.binaries[s] == "" })
}

// note adds a value to the table, and shows it at once, since the whole command takes long.
func (h *headline) note(label, setting string, s side, value float64) {
	fmt.Fprintf(os.Stderr, "%s %s: %s: %s\n", time.Now().Format(time.TimeOnly), s, label, rounded(value))
	h.table.add(label, setting, s, value)
}

func (h *headline) scaled(d time.Duration) time.Duration { return time.Duration(float64(d) * h.scale) }

// startKraftgo starts a cluster whose directory is removed when it is stopped.
func (h *headline) startKraftgo(s side, brokers int) (*broker, error) {
	return h.startKraftgoWith(s, make([][]string, brokers))
}

// startKraftgoWith is startKraftgo with further arguments for each node.
func (h *headline) startKraftgoWith(s side, argsOfNodes [][]string) (*broker, error) {
	dir, err := os.MkdirTemp(h.dir, "")
	if err != nil {
		return nil, err
	}
	var args []string
	if s == unsynced {
		args = []string{"--set", "log." + replicated}
	}
	data := dir + "/data"
	nodes, err := startNodesWith(h.binaries[s], data, numberedDirs(data, len(argsOfNodes)), func(i int) []string { return slices.Concat(args, argsOfNodes[i]) })
	if err != nil {
		return nil, errors.Join(err, printLogs(dir))
	}
	b := brokerOf(nodes)
	stop := b.stop
	b.stop = func() error { return errors.Join(stop(), os.RemoveAll(dir)) }
	return b, nil
}
