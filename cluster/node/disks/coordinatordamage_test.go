package disks

import (
	"testing"
	"time"
)

// A replica that lacks the records may only be slow, and one that is down may have them.
func TestOnlyLastingRefusalsProveThatNoCopyExists(t *testing.T) {
	s, now := &copySearch{}, time.Unix(1, 0)
	for i, step := range []struct {
		found copies
		want  bool
	}{{copyMayExist, false}, {copyMayExist, false}, {copiesRefused, false}, {copyMayExist, false}, {copiesRefused, false}, {copiesRefused, true}, {copyMayExist, false}, {copiesDamaged, true}} {
		now = now.Add(catchUpPatience)
		if s.end(step.found, now); s.hasNoCopy != step.want {
			t.Errorf("after search %d, no copy exists: %t, want %t", i, s.hasNoCopy, step.want)
		}
	}
}
