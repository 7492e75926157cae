package sim

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// envNumber returns the value of an environment variable, or defaultValue if the variable is not
// set to a number.
func envNumber(name string, defaultValue uint64) uint64 {
	// go test caches a result together with the environment variables that the test has read. It
	// does not notice that TestMain reads SIM_MENU, so read the variable again here.
	os.Getenv("SIM_MENU")
	if v, err := strconv.ParseUint(os.Getenv(name), 10, 64); err == nil {
		return v
	}
	return defaultValue
}

// TestMain reads SIM_MENU. This variable names the faults of all runs, for example
// "delete,delete,flap,kill".
func TestMain(m *testing.M) {
	if names := os.Getenv("SIM_MENU"); names != "" {
		onlyFaults = strings.Split(names, ",")
	}
	for _, name := range onlyFaults {
		if faultNamed(name) == nil {
			fmt.Fprintf(os.Stderr, "SIM_MENU: there is no fault %q; cluster/tests/sim/faults.go has their names\n", name)
			os.Exit(2)
		}
	}
	os.Exit(m.Run())
}

// No seed breaks a rule of the package doc. SIM_SEEDS is the number of seeds, and SIM_FIRST is the
// first one.
func TestSimulate(t *testing.T) {
	simulate(t, envNumber("SIM_FIRST", 0), envNumber("SIM_SEEDS", 500))
}

// No seed breaks a rule in runs that have only a few chosen faults. These faults have runs of their
// own, since each of them would happen too rarely among all the others.
//
// Such runs have found the following mistakes in the code. Each entry begins with the first fault
// of the run that found the mistake:
//
//   - fill: a suspect replica had fetched its records again, but its suspect mark could not be
//     removed, since the disk was full. Because of the mark, the replica emptied its log at the
//     start of a later leader epoch, although it was eligible to lead.
//   - behind: a leader that adopted a whole image of the metadata used the new ISR with the
//     min.insync.replicas of the old image.
//   - delete: after a deletion, a leader's log began in the middle of a batch. The log of a
//     follower diverged within that batch. The follower cut its log there. The leader then sent the
//     whole batch again and again, and the follower could not append it.
//   - durability: with durability=replicated, a replica lost acknowledged records in a power loss.
//     It counted as valid nevertheless, because the topic had durability=fsync by the time that its
//     broker was back.
func TestSimulateOptInFaults(t *testing.T) {
	tier.Second(t)
	if len(onlyFaults) > 0 {
		t.Skip("SIM_MENU names the faults")
	}
	defer func() { onlyFaults = nil }()
	for _, names := range []string{
		"fill,wipe,flap,flap,kill,min,cut",
		"behind,min,min,flap,kill,cut,pause,hang,deaf",
		"delete,delete,delete,flap,kill,cut,pause,power,wipe,deaf,min",
		"force,kill,power,flap,cut,usurp",
		"durability,durability,power,kill,flap,blackout,usurp,cut",
	} {
		onlyFaults = strings.Split(names, ",")
		t.Run(onlyFaults[0], func(t *testing.T) { simulate(t, envNumber("SIM_FIRST", 0), envNumber("SIM_SEEDS", 100)) })
	}
}

// simulate runs the given number of seeds, two at a time. The parameter first is the lowest seed.
// The test fails if a rule is broken, or if these runs had too few acknowledged records, elections
// or truncated logs to test the rules.
func simulate(t *testing.T, first, seeds uint64) {
	if testing.Short() {
		seeds = min(seeds, 50)
	}
	var next, events, acked, truncated, elected atomic.Uint64
	var mu sync.Mutex
	faults := map[string]int{}
	next.Store(first)
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			for seed := next.Add(1) - 1; seed < first+seeds && !t.Failed(); seed = next.Add(1) - 1 {
				r := Run(seed, false)
				if r.Broken != "" {
					t.Errorf("seed %d: broken: %s", seed, r.Broken)
				}
				events.Add(uint64(r.Events))
				acked.Add(uint64(r.Acked))
				truncated.Add(uint64(r.Truncations))
				elected.Add(uint64(r.Elections))
				mu.Lock()
				for name, n := range r.Faults {
					faults[name] += n
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	t.Logf("%d seeds, %d events, %d records acknowledged, %d leaders elected, %d logs truncated, faults %v", seeds, events.Load(), acked.Load(), elected.Load(), truncated.Load(), faults)
	if !t.Failed() && (acked.Load() < 50*seeds || elected.Load() < 5*seeds || truncated.Load() < seeds) {
		t.Errorf("%d seeds had %d acknowledged records, %d elections and %d truncated logs; want at least 50, 5 and 1 a seed, to test the rules", seeds, acked.Load(), elected.Load(), truncated.Load())
	}
}

// Two runs of a seed have the same trace. The test runs five seeds, or only the seed SIM_SEED.
func TestSimulateTwice(t *testing.T) {
	seeds := []uint64{0, 1, 2, 3, 4}
	if os.Getenv("SIM_SEED") != "" {
		seeds = []uint64{envNumber("SIM_SEED", 0)}
	}
	for _, seed := range seeds {
		a, b := bytes.Split(Run(seed, true).Trace, []byte("\n")), bytes.Split(Run(seed, true).Trace, []byte("\n"))
		for i := range min(len(a), len(b)) {
			if !bytes.Equal(a[i], b[i]) {
				t.Fatalf("seed %d differs in line %d:\n%s\n%s", seed, i+1, a[i], b[i])
			}
		}
		if len(a) != len(b) {
			t.Fatalf("seed %d has %d lines in one run and %d in the other; want the same", seed, len(a), len(b))
		}
		t.Logf("seed %d: %d lines, twice", seed, len(a))
	}
}

// TestSimulateOne prints the trace of the seed SIM_SEED.
func TestSimulateOne(t *testing.T) {
	if os.Getenv("SIM_SEED") == "" {
		t.Skip("SIM_SEED names no seed")
	}
	r := Run(envNumber("SIM_SEED", 0), true)
	fmt.Printf("%s", r.Trace)
	fmt.Printf("%d events, %d acknowledged, faults %v, hash %x\n", r.Events, r.Acked, r.Faults, r.Hash)
	if r.Broken != "" {
		t.Errorf("broken: %s", r.Broken)
	}
}
