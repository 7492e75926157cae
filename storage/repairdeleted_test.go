package storage

import (
	"bytes"
	"errors"
	"testing"
)

// A damaged timestamp can keep retention from deleting a segment that the other replicas have
// deleted. No replica could then repair it, and no new replica could copy past it.
func TestRepairDeletesWhatTheOtherReplicaHasDeleted(t *testing.T) {
	for name, c := range map[string]struct {
		isWhole, keepsOld bool
	}{"a part of the segment": {}, "the whole segment": {isWhole: true}, "a log without retention": {keepsOld: true}} {
		o := Options{SegmentBytes: 1024, KeepOld: c.keepsOld}
		other, _ := testLog(t, testFS(t), &testCheckpointStore{}, o)
		fillSegments(t, other, 4)
		l, fs, _ := followerOf(t, other, o)
		s := l.currentSegments()[1]
		flipBit(t, fs, s.LogName, 36*8) // in the largest timestamp of the first batch
		start, wantStart := s.End()-1, s.End()-1
		if c.isWhole {
			start, wantStart = s.End()+1, s.End()
		}
		if _, err := other.SetLogStart(start); err != nil {
			t.Fatal(err)
		}
		_, err := l.Repair(s.Base, Repair{Limit: l.End(), Copy: func(q Wanted) (Copied, error) { return Source{other}.Copy(q, other.End()) }})
		if c.keepsOld {
			if !errors.Is(err, ErrUnfit) || l.Start() != 0 {
				t.Errorf("%s: Repair returned %v, and the log starts at %d; want ErrUnfit, and that nothing is deleted", name, err, l.Start())
			}
			continue
		}
		damages, _ := verifyAll(t, l)
		if err != nil || l.Start() != wantStart || len(damages) > 0 {
			t.Fatalf("%s: Repair returned %v, and the log starts at %d with the corruption %v; want no error, %d and no corruption", name, err, l.Start(), damages, wantStart)
		}
		if !bytes.Equal(readAll(t, l, start, l.End(), 1<<20), readAll(t, other, start, l.End(), 1<<20)) {
			t.Errorf("%s: the records from offset %d on differ from those of the other replica", name, start)
		}
	}
}
