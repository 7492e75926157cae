package jsonschema

import (
	"sync"
	"time"

	"github.com/dlclark/regexp2/v2"
)

const (
	// maxBacktrackedBytes limits the patterns for backtracking, whose compiler cannot be stopped.
	maxBacktrackedBytes = 4 << 10
	// matchTimeout limits one match. The library looks at its clock only every 100 ms.
	matchTimeout = 100 * time.Millisecond
	// backtrackingSlots limits the stack of one match, and backtrackingBytes covers it as it grows.
	backtrackingSlots = 32 << 10
	backtrackingBytes = 64 * backtrackingSlots
)

// prepareBacktracking gives a second engine to a pattern that has no exact program. The pattern is compiled at
// its first use, and costs nothing of the parser's budget, so that each stored schema can still be parsed.
func (p *parser) prepareBacktracking(out *pattern, keepsDot bool) {
	if len(out.source) > maxBacktrackedBytes {
		return
	}
	p.hasBacktracking = true
	p.memoryBytes += 2<<10 + 64*len(out.source)
	out.backtracker = sync.OnceValue(func() *regexp2.Regexp {
		t := translator{rest: out.source, keepsDot: keepsDot, isForBacktracking: true}
		text := t.translate()
		// The library would take an escape of another dialect, such as Java's \h, for its letter.
		if t.hasForeignEscape {
			return nil
		}
		re, err := regexp2.Compile(text, regexp2.RE2, regexp2.OptionMaintainCaptureOrder(), regexp2.OptionMaxBacktrackingStackSize(backtrackingSlots))
		if err != nil {
			return nil
		}
		re.MatchTimeout = matchTimeout
		return re
	})
}

// backtrack matches a pattern exactly. The verdict is maybe if its syntax is unknown, or if time or memory are used up.
func (p *pattern) backtrack(s []byte, timeLeft *time.Duration) (result verdict) {
	if p.backtracker == nil || *timeLeft <= 0 {
		return maybe
	}
	start := time.Now()
	defer func() {
		*timeLeft -= time.Since(start)
		// Any producer can choose the pattern, so a fault of the library must not end the broker.
		if recover() != nil {
			result = maybe
		}
	}()
	re := p.backtracker()
	if re == nil {
		return maybe
	}
	switch matches, err := re.MatchString(string(s)); {
	case err != nil:
		return maybe
	case matches:
		return yes
	}
	return no
}
