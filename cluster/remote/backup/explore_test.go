//go:build explore

package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket"
)

// explore visits every state of a model, and returns the number of states and the shortest steps to one that breaks a rule.
func explore[S comparable](next func(s S, step func(what string, to S)), broken func(S) string) (states int, trace string) {
	type origin struct {
		from S
		what string
	}
	var first S
	seen := map[S]origin{first: {}}
	for queue := []S{first}; len(queue) > 0; queue = queue[1:] {
		s := queue[0]
		if rule := broken(s); rule != "" {
			steps := []string{"broken: " + rule}
			for ; s != first; s = seen[s].from {
				steps = append(steps, seen[s].what)
			}
			slices.Reverse(steps)
			return len(seen), strings.Join(steps, "\n")
		}
		next(s, func(what string, to S) {
			if _, ok := seen[to]; !ok {
				seen[to], queue = origin{s, what}, append(queue, to)
			}
		})
	}
	return len(seen), ""
}

// exploreWithMistakes requires that a model keeps its rules, and that it breaks them with each of the mistakes.
func exploreWithMistakes[S comparable](t *testing.T, model func(mistake string) func(S, func(string, S)), broken func(S) string, mistakes ...string) {
	states, trace := explore(model(""), broken)
	if t.Logf("%d states", states); trace != "" {
		t.Error(trace)
	}
	for _, mistake := range mistakes {
		if _, trace := explore(model(mistake), broken); trace == "" {
			t.Errorf("no rule is broken with the mistake %q", mistake)
		}
	}
}

// instantWorld has three partitions, each led by its own broker at first. Any watermark may rise at any time, so the hold
// and its timer do not appear. A partition may get a new leader, of which the old one never learns.
type instantWorld struct {
	committed [3]int8 // the true watermarks
	seen      [3]int8 // those of the first leaders; one that was elected just before the point begins below the true one
	isDeposed [3]bool

	phase      [3]int8 // of each broker: 0 before the hold, 1 after it, 2 after the release
	noted      [3]int8
	hasInstant bool
	atInstant  [3]int8
	isLoose    bool
	isDone     bool
}

func instantModel(mistake string) func(instantWorld, func(string, instantWorld)) {
	return func(w instantWorld, step func(string, instantWorld)) {
		if w.isDone {
			return
		}
		for p := range 3 {
			change := func(what string, isPossible bool, f func(*instantWorld)) {
				if to := w; isPossible {
					f(&to)
					step(fmt.Sprint(what, " ", p), to)
				}
			}
			isSettled := w.seen[p] == w.committed[p] || w.isDeposed[p]
			change("an earlier leader commits", w.phase == [3]int8{} && w.committed[p] == 0, func(w *instantWorld) { w.committed[p]++ })
			change("settle", !isSettled, func(w *instantWorld) { w.seen[p] = w.committed[p] })
			change("commit", isSettled && w.committed[p] < 2, func(w *instantWorld) {
				if w.committed[p]++; !w.isDeposed[p] {
					w.seen[p]++
				}
			})
			change("elect another leader", isSettled && !w.isDeposed[p], func(w *instantWorld) { w.isDeposed[p] = true })
			change("hold", w.phase[p] == 0, func(w *instantWorld) {
				w.phase[p], w.noted[p], w.isLoose = 1, w.seen[p], w.isLoose || !isSettled && mistake != "unsettled watermark"
			})
			change("release", w.phase[p] == 1 && (w.hasInstant || mistake == "early release"), func(w *instantWorld) {
				w.phase[p], w.isLoose = 2, w.isLoose || w.seen[p] != w.noted[p] && mistake != "no comparison"
			})
		}
		if to := w; !w.hasInstant && !slices.Contains(w.phase[:], 0) {
			to.hasInstant, to.atInstant = true, w.committed
			step("the last answer to the hold arrives", to)
		}
		if to := w; w.hasInstant && w.phase == [3]int8{2, 2, 2} {
			to.isDone, to.isLoose = true, w.isLoose || slices.Contains(w.isDeposed[:], true) && mistake != "elections are ignored"
			step("the controller reads the committed metadata", to)
		}
	}
}

// An exact point has the watermarks that the cluster had at one instant.
func TestExploreTheInstantOfAPoint(t *testing.T) {
	exploreWithMistakes(t, instantModel, func(w instantWorld) string {
		if w.isDone && !w.isLoose && w.noted != w.atInstant {
			return fmt.Sprintf("the point has %v, and the cluster had %v", w.noted, w.atInstant)
		}
		return ""
	}, "no comparison", "early release", "unsettled watermark", "elections are ignored")
}

const (
	modelPoints  = 4
	modelObjects = 2
)

// sweepWorld has two controllers, of which one is deposed and does not know it, a leader that writes pieces, and sweeps that
// may use any earlier horizon. Every point counts as older than the window. Sets of objects are bit masks.
type sweepWorld struct {
	newest, horizon int8
	names           [modelPoints + 1]uint8 // of each committed point
	written         [modelPoints + 1]int8  // 1 more than the names of a point in the bucket
	isForked        bool

	objects        int8
	numbers        [modelObjects]int8
	stored, unused uint8 // in the bucket; known to the leader, and in no point yet
	prepared       int8  // the number of the last point that the leader has heard of

	tries [2]struct {
		number int8 // 0: none
		names  uint8
	}
}

func sweepModel(mistake string) func(sweepWorld, func(string, sweepWorld)) {
	return func(w sweepWorld, step func(string, sweepWorld)) {
		if to := w; w.objects < modelObjects && w.prepared > 0 {
			to.numbers[w.objects], to.stored, to.unused, to.objects = w.prepared+1, w.stored|1<<w.objects, w.unused|1<<w.objects, w.objects+1
			step("the leader writes a piece", to)
		}
		for c, try := range w.tries {
			for names := range uint8(1 << modelObjects) {
				if to := w; w.newest < modelPoints && names&^w.mayName(mistake) == 0 {
					to.tries[c].number, to.tries[c].names, to.prepared = w.newest+1, names, w.newest+1
					step(fmt.Sprintf("controller %d prepares point %d with %b", c, w.newest+1, names), to)
				}
			}
			if to := w; try.number == w.newest+1 {
				to.newest, to.names[try.number], to.unused, to.horizon = try.number, try.names, w.unused&^try.names, w.nextHorizon()
				step(fmt.Sprintf("controller %d commits", c), to)
			}
			if to, n := w, try.number; n != 0 && (n <= w.newest && w.names[n] == try.names || mistake == "write before the commit") {
				to.written[n], to.isForked = int8(try.names)+1, w.isForked || w.written[n] != 0 && w.written[n] != int8(try.names)+1
				step(fmt.Sprintf("controller %d writes point %d", c, n), to)
			}
		}
		for horizon := int8(1); horizon <= w.horizon; horizon++ {
			for o := range w.objects {
				if to := w; (w.numbers[o] < horizon || mistake == "sweep new objects") && w.names[horizon]&(1<<o) == 0 {
					to.stored &^= 1 << o
					step(fmt.Sprintf("a sweep with horizon %d deletes object %d", horizon, o), to)
				}
			}
		}
	}
}

// mayName returns the objects that the next point may name.
func (w *sweepWorld) mayName(mistake string) uint8 {
	names := w.names[w.newest]
	for o := range w.objects {
		if isRecent := w.numbers[o] >= w.newest; w.unused&(1<<o) != 0 && (isRecent || mistake == "name an old piece") || mistake == "name a dropped piece" {
			names |= 1 << o
		}
	}
	return names
}

func (w *sweepWorld) nextHorizon() int8 {
	parent := &bucket.Point{Name: bucket.PointName{Number: int64(w.newest)}, Horizon: bucket.PointName{Number: int64(max(w.horizon, 1))}}
	var later []bucket.PointName
	for n := parent.Horizon.Number + 1; n <= parent.Name.Number; n++ {
		later = append(later, bucket.PointName{Number: n})
	}
	return int8(bucket.NextHorizon(parent, later, time.UnixMilli(0).Add(time.Hour), time.Second).Number)
}

// The bucket has one point with each number, and all objects of the points that are kept.
func TestExploreCommitsAndSweeps(t *testing.T) {
	exploreWithMistakes(t, sweepModel, func(w sweepWorld) string {
		for n := w.horizon; n <= w.newest; n++ {
			if w.names[n]&^w.stored != 0 {
				return fmt.Sprintf("point %d lacks an object", n)
			}
		}
		if w.isForked {
			return "two points have the same number"
		}
		return ""
	}, "write before the commit", "sweep new objects", "name an old piece", "name a dropped piece")
}
