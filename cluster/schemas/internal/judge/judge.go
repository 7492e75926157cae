// Package judge has what the checks of Avro and JSON Schema share: a limit on their work, a table of
// verdicts that copes with recursive schemas, and the places and problems that they report.
package judge

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Budget limits a computation by a count of steps, by the depth of its recursion, and by a context.
// Once it is used up it stays so, and the results of the computation mean nothing.
type Budget struct {
	ctx       context.Context
	task      string
	stepsLeft int64
	nextPoll  int64 // the context is looked at when stepsLeft falls below this
	depthLeft int
	err       error
}

const stepsPerPoll = 1 << 14

// NewBudget returns a budget. task is the subject of its error, such as "comparing the schemas".
func NewBudget(ctx context.Context, task string, steps int64, depth int) Budget {
	return Budget{ctx: ctx, task: task, stepsLeft: steps, nextPoll: steps + 1, depthLeft: depth}
}

// Spend counts steps, and reports whether the computation may go on.
func (b *Budget) Spend(steps int) bool {
	b.stepsLeft -= int64(steps)
	return b.stepsLeft >= b.nextPoll || b.poll()
}

func (b *Budget) poll() bool {
	if b.err == nil {
		b.err = b.ctx.Err()
	}
	if b.err == nil && b.stepsLeft < 0 {
		b.err = fmt.Errorf("%w: %s takes too many steps", schema.ErrTooLarge, b.task)
	}
	if b.err != nil {
		b.stepsLeft = -1
	}
	b.nextPoll = max(b.stepsLeft-stepsPerPoll, 0)
	return b.err == nil
}

// Enter spends steps on a level of recursion. If it returns true, Leave must be called.
func (b *Budget) Enter(steps int) bool {
	if b.depthLeft == 0 && b.err == nil {
		b.err, b.stepsLeft = fmt.Errorf("%w: %s leads too deep", schema.ErrTooLarge, b.task), -1
	}
	if !b.Spend(steps) {
		return false
	}
	b.depthLeft--
	return true
}

// Leave ends a level of recursion.
func (b *Budget) Leave() { b.depthLeft++ }

// Err returns nil, the error of the context, or one that wraps [schema.ErrTooLarge].
func (b *Budget) Err() error { return b.err }

// Verdicts remembers which claims hold. A claim about recursive schemas depends on itself, so it
// is assumed to hold while it is being decided. The zero value is empty.
type Verdicts[Claim comparable] struct {
	known map[Claim]bool
	held  []Claim // the claims that are true in known, in the order in which they were begun
}

// Decide returns the verdict on a claim, and calls decide if there is none yet.
func (v *Verdicts[Claim]) Decide(claim Claim, decide func() bool) bool {
	if holds, ok := v.known[claim]; ok {
		return holds
	}
	if v.known == nil {
		v.known = map[Claim]bool{}
	}
	first := len(v.held)
	v.known[claim], v.held = true, append(v.held, claim)
	if decide() {
		return true
	}
	// The claims that were found true meanwhile may rest on the wrong assumption.
	for _, later := range v.held[first:] {
		delete(v.known, later)
	}
	v.known[claim], v.held = false, v.held[:first]
	return false
}

// Place is a path in a schema. A check that only wants a verdict passes nil, which stays nil.
type Place struct {
	parent          *Place
	separator, name string
	depth           int
	// head is the last of the steps that are kept at the start of a long path, or nil in a short one.
	head *Place
}

// keptSteps is how many steps are printed at each end of a long path.
const keptSteps = 10

// Root returns the start of a path.
func Root(name string) *Place { return &Place{name: name, depth: 1} }

func (p *Place) step(separator, name string) *Place {
	if p == nil {
		return nil
	}
	next := &Place{p, separator, name, p.depth + 1, p.head}
	if p.depth == keptSteps {
		next.head = p
	}
	return next
}

// Field returns the place of a field of p.
func (p *Place) Field(name string) *Place { return p.step(".", name) }

// Inside returns p with a suffix, such as "[]".
func (p *Place) Inside(suffix string) *Place { return p.step("", suffix) }

// String returns the path. Its time does not depend on the depth.
func (p *Place) String() string {
	var steps []string
	for ; p != nil; p = p.parent {
		if len(steps) == keptSteps && p.depth > keptSteps+1 {
			steps, p = append(steps, gap), p.head
		}
		steps = append(steps, p.separator+jsontext.Shorten(p.name))
	}
	return joinBackwards(steps)
}

// gap stands for the middle of a long path.
const gap = "(...)"

// joinBackwards joins the steps of a path from the last to the first.
func joinBackwards(steps []string) string {
	if slices.Reverse(steps); len(steps) > 2*keptSteps+1 {
		steps = slices.Concat(steps[:keptSteps], []string{gap}, steps[len(steps)-keptSteps:])
	}
	return strings.Join(steps, "")
}

// Problems collects different problems, at most [schema.MaxProblems].
type Problems []schema.Problem

// IsFull reports whether further problems are dropped.
func (p Problems) IsFull() bool { return len(p) == schema.MaxProblems }

// Add records a problem unless at is nil. It returns false, which is the verdict of its caller.
func (p *Problems) Add(at *Place, reason, advice string) bool {
	if at == nil || p.IsFull() {
		return false
	}
	if problem := (schema.Problem{Place: at.String(), Reason: reason, Advice: advice}); !slices.Contains(*p, problem) {
		*p = append(*p, problem)
	}
	return false
}

// Fault is an error in a record. Its place is put together while the calls return, so that a valid
// record pays nothing for it.
type Fault struct {
	reason string
	steps  []string // the innermost first
}

// Faultf returns a fault without a place.
func Faultf(format string, args ...any) *Fault { return &Fault{reason: fmt.Sprintf(format, args...)} }

// In puts a step before the place, and returns f.
func (f *Fault) In(step string) *Fault {
	f.steps = append(f.steps, jsontext.Shorten(step))
	return f
}

// InField puts the name of a field before the place.
func (f *Fault) InField(name string) *Fault { return f.In("." + jsontext.Shorten(name)) }

// InItem puts the index of an item before the place.
func (f *Fault) InItem(index int) *Fault { return f.In("[" + strconv.Itoa(index) + "]") }

// Depth returns the number of steps in the place.
func (f *Fault) Depth() int { return len(f.steps) }

// Error implements error.
func (f *Fault) Error() string { return joinBackwards(slices.Clone(f.steps)) + ": " + f.reason }
