package workers

import (
	"testing"
	"time"
)

func TestAWaitNeedsACause(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	a, b, c := Record{"a", 0}, Record{"b", 1}, Record{"a", 2}
	writtenAt := map[Record]time.Time{a: at(0), b: at(0), c: at(0)}
	var e Effects
	e.add(Effect{a, at(0), at(1)})
	e.add(Effect{b, at(10), at(11)})
	e.add(Effect{a, at(18), at(19)}) // a repetition does not shorten the wait of c
	e.add(Effect{c, at(20), at(21)})
	for name, test := range map[string]struct {
		causes    []Cause
		members   int
		isAllowed bool
	}{
		"none":              {nil, 2, false},
		"for all keys":      {[]Cause{{"", Span{at(0), at(9)}, 0}, {"", Span{at(5), at(18)}, 0}}, 2, true},
		"too short":         {[]Cause{{"", Span{at(0), at(17)}, 0}}, 2, false},
		"and a busy member": {[]Cause{{"", Span{at(0), at(17)}, 0}}, 1, true},
		"for both keys":     {[]Cause{{"", Span{at(0), at(20)}, 2}}, 2, true},
		"for one key":       {[]Cause{{"", Span{at(0), at(20)}, 1}}, 2, false},
	} {
		if err := e.CheckProgress(writtenAt, test.causes, test.members, 2*time.Second); (err == nil) != test.isAllowed {
			t.Errorf("%s: got %v, want it allowed: %t", name, err, test.isAllowed)
		}
	}
}
