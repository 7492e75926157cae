package storage

import "testing"

// Kafka 4.4 answers ListOffsets for read_committed with the start of the log in this case.
func TestTheLastStableOffsetIsNotBelowTheStart(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{})
	mustAppend(t, l, testBatch{idPlusOne: 1, transactional: true})
	for range 3 {
		mustAppend(t, l, testBatch{})
	}
	if _, err := l.SetLogStart(2); err != nil {
		t.Fatal(err)
	}
	if got := l.LastStableOffset(l.End()); got != 2 {
		t.Errorf("the last stable offset is %d, want 2, where the log starts", got)
	}
}
