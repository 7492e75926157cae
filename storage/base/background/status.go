package background

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"
)

// StatusSetting has a list of [Status] as JSON. A broker returns it only if a request names it.
const StatusSetting = "kraftgo.duties"

// Status is the verdict on a duty of one node.
type Status struct {
	Kind
	// These are the times since any part last succeeded and failed; -1: not since the node's start.
	SuccessAgeMs int64 `json:"successAgeMs"`
	ErrorAgeMs   int64 `json:"errorAgeMs"`

	Failing Trouble `json:"failing,omitzero"` // of parts; the example has the last error
	Overdue Trouble `json:"overdue,omitzero"` // of workers; the example is a place
}

// Trouble counts what is wrong with a duty.
type Trouble struct {
	Count   int    `json:"count"`
	Example string `json:"example,omitempty"`
}

// add keeps the example that sorts first, so that the same trouble has the same report each time.
func (t *Trouble) add(words ...string) {
	example := strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), ": ")
	if t.Count == 0 || example < t.Example {
		t.Example = example
	}
	t.Count++
}

// Statuses returns the duties that this node has had since its start, by name.
func (b *TaskStatuses) Statuses() []Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dropEndedLocked()
	now := b.nowLocked()
	byHistory := map[*history]*Status{}
	for kind, h := range b.histories {
		byHistory[h] = &Status{Kind: kind, SuccessAgeMs: ageMs(h.succeededAt, now), ErrorAgeMs: ageMs(h.failedAt, now)}
	}
	for w := range b.workers {
		s := byHistory[w.history]
		failing, isOverdue := b.limits.judge(w.evidence, now)
		for _, part := range failing {
			s.Failing.add(w.place, part, w.failures[part].err.Error())
		}
		if isOverdue {
			s.Overdue.add(w.place)
		}
	}
	list := []Status{}
	for _, s := range byHistory {
		s.Failing.Example = redact(s.Failing.Example)
		list = append(list, *s)
	}
	slices.SortFunc(list, func(a, b Status) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

func ageMs(at, now time.Duration) int64 {
	if at == never {
		return -1
	}
	return (now - at).Milliseconds()
}

// maxExampleBytes lets all duties fit into a string of the protocol, which has less than 32 KiB.
const maxExampleBytes = 600

var (
	urlLogin = regexp.MustCompile(`://[^/\s]*@`)
	urlQuery = regexp.MustCompile(`(://[^\s"?]*)\?[^\s"]*[^\s":]`)
)

// redact shortens a text, and removes the logins and queries of its URLs, which may have secrets.
func redact(text string) string {
	text = urlLogin.ReplaceAllString(text, "://")
	text = urlQuery.ReplaceAllString(text, "$1")
	if len(text) > maxExampleBytes {
		return strings.ToValidUTF8(text[:maxExampleBytes], "") + "..."
	}
	return text
}
