package workers

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Effect is the work on one delivery.
type Effect struct {
	Record
	Begin, End time.Time
}

// Record names a record. Each key is in one partition.
type Record struct {
	Key    string
	Offset int64
}

// Effects has what the programs of one group have done in one topic. Any goroutine may use it.
type Effects struct {
	mu     sync.Mutex
	list   []Effect
	isDone map[Record]bool
}

// Follow adds the lines of a program, until they end.
func (e *Effects) Follow(out io.Reader) {
	for lines := bufio.NewReader(out); ; {
		line, err := lines.ReadString('\n')
		if err != nil { // a kill may have cut the last line off
			return
		}
		key, rest, _ := strings.Cut(line, " ")
		var numbers []int64
		for field := range strings.FieldsSeq(rest) {
			if n, err := strconv.ParseInt(field, 10, 64); err == nil {
				numbers = append(numbers, n)
			}
		}
		if len(numbers) == 3 {
			e.add(Effect{Record{key, numbers[0]}, time.UnixMicro(numbers[1]), time.UnixMicro(numbers[2])})
		}
	}
}

func (e *Effects) add(effect Effect) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isDone == nil {
		e.isDone = map[Record]bool{}
	}
	e.list, e.isDone[effect.Record] = append(e.list, effect), true
}

// Records returns the number of records that have an effect.
func (e *Effects) Records() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.isDone)
}

// Sorted returns the effects by their beginning.
func (e *Effects) Sorted() []Effect {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.SortedFunc(slices.Values(e.list), func(a, b Effect) int { return cmp.Or(a.Begin.Compare(b.Begin), cmp.Compare(a.Offset, b.Offset)) })
}

// CheckOrder returns an error if the work on a record has begun before that on another with its key had ended, or
// after that on a later one. A record may be repeated.
func (e *Effects) CheckOrder() error {
	last := map[string]Effect{}
	for _, next := range e.Sorted() {
		if before, ok := last[next.Key]; ok && (next.Offset < before.Offset || next.Begin.Before(before.End)) {
			return fmt.Errorf("key %s: the work on offset %d began at %s, and that on offset %d took from %s to %s", next.Key, next.Offset,
				formatTime(next.Begin), before.Offset, formatTime(before.Begin), formatTime(before.End))
		}
		last[next.Key] = next
	}
	return nil
}
