// Package chaos is the driver of the tests that cause faults in real processes. A test names its
// faults and their schedule in a [Plan], and [Run] causes, logs and undoes them in rounds.
package chaos

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"
)

// DefaultSeed is the seed if CHAOS_SEED is not set.
const DefaultSeed = 1

// Seed logs and returns the seed for the random decisions of a test.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(DefaultSeed)
	if text := os.Getenv("CHAOS_SEED"); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("CHAOS_SEED is %q, want a number that is not negative", text)
		}
	}
	t.Logf("seed %d", seed)
	return seed
}

// Faults has faults by name. Each function causes its fault on a node, numbered from 0, and
// returns the function that undoes it.
type Faults map[string]func(node int) (undo func())

// Names returns the names in order, so that a seed always chooses the same faults.
func (f Faults) Names() []string { return slices.Sorted(maps.Keys(f)) }

// Bind returns the faults of a table for one cluster.
func Bind[C any](cluster C, table map[string]func(C, int) func()) Faults {
	faults := Faults{}
	for name, cause := range table {
		faults[name] = func(node int) func() { return cause(cluster, node) }
	}
	return faults
}

// Step is a fault of a round. After its Pause the next step begins, or the round's faults end.
type Step struct {
	Fault string
	Node  int
	Pause time.Duration
}

// Schedule returns the steps of a round. Rounds are numbered from 0.
type Schedule func(round int) []Step

// AtRandom gives each round one fault on one node, which lasts up to 12 s longer than shortest.
func AtRandom(random *rand.Rand, names []string, nodes int, shortest time.Duration) Schedule {
	return func(int) []Step {
		name := names[random.IntN(len(names))]
		node := random.IntN(nodes)
		return []Step{{name, node, shortest + time.Duration(random.IntN(12_000))*time.Millisecond}}
	}
}

// Plan says which faults occur, and for how long.
type Plan struct {
	Faults   Faults
	Schedule Schedule
	// Rounds begin until Duration has passed, and after that while NeedsRound returns true.
	Duration   time.Duration
	NeedsRound func(round int) bool // may be nil
	// AfterRound is called when the faults of a round have been undone, in the order of its steps.
	AfterRound func(round int)
}

// Run carries out a plan, and returns how often each fault has occurred.
func Run(t testing.TB, p Plan) (counts map[string]int) {
	t.Helper()
	counts = map[string]int{}
	begin := time.Now()
	for round := 0; time.Since(begin) < p.Duration || p.NeedsRound != nil && p.NeedsRound(round); round++ {
		var undos []func()
		for _, s := range p.Schedule(round) {
			cause := p.Faults[s.Fault]
			if cause == nil {
				t.Fatalf("there is no fault %q, want one of %q", s.Fault, p.Faults.Names())
			}
			t.Logf("%6.1f s: round %d: %s, node %d, then %s", time.Since(begin).Seconds(), round, s.Fault, s.Node+1, s.Pause)
			undos = append(undos, cause(s.Node))
			counts[s.Fault]++
			time.Sleep(s.Pause)
		}
		for _, undo := range undos {
			undo()
		}
		p.AfterRound(round)
	}
	t.Logf("%6.1f s: the faults have ended: %v", time.Since(begin).Seconds(), counts)
	return counts
}
