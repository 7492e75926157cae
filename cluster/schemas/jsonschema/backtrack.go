package jsonschema

import (
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/dlclark/regexp2/v2"
)

const (
	// maxBacktrackedBytes limits the patterns for backtracking, whose compiler cannot be stopped.
	maxBacktrackedBytes = 4 << 10
	// maxExpandedSize limits their counts, since the compiler writes out the repetitions that a match needs.
	maxExpandedSize = 32 << 10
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
	expanded := expandedSize(out.source)
	if expanded > maxExpandedSize {
		return
	}
	p.hasBacktracking = true
	p.memoryBytes += 2<<10 + 64*len(out.source) + 8*expanded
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

// sizeToken is an escape, the beginning of a count, or one character.
var sizeToken = regexp.MustCompile(`(?s)\\u\{[[:xdigit:]]{1,6}\}|\\.|\{\d+|.`)

// expandedSize estimates the size of a pattern whose least counts are written out. It stops above maxExpandedSize.
func expandedSize(source string) (size int) {
	var groupStarts []int
	last := 1 // the size of what a count would repeat
	for _, token := range sizeToken.FindAllString(source, -1) {
		switch open := len(groupStarts); {
		case token == "(":
			groupStarts = append(groupStarts, size)
		case token == ")" && open > 0:
			last = max(size-groupStarts[open-1], 1)
			groupStarts = groupStarts[:open-1]
		case token[0] == '{' && len(token) > 1:
			count, _ := strconv.Atoi(token[1:]) // the largest int if it is out of range
			size += last * min(count, maxExpandedSize+1)
		default:
			size++
			last = 1
		}
		if size > maxExpandedSize {
			break
		}
	}
	return size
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
