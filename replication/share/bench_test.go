package share

import "testing"

// BenchmarkStep is what a leader does for one acknowledgement beside a thousand ranges in flight.
func BenchmarkStep(b *testing.B) {
	c := &Config{LockDuration: 1000, MaxDeliveries: 5, MaxLocks: 10_000, MaxRanges: 5000, MayRenew: true}
	q, batches := New(1, c, Progress{}), batchesOf(2000, 5)
	for i := range batches {
		batches[i].IsSkipped = i%2 == 1
	}
	for deliver(q, 1, c, batches).Records > 0 {
	}
	var p Progress
	var stored []byte
	for b.Loop() {
		q.Advance(1, c, 0)
		if refusal := q.Acknowledge(1, c, "m", []Acknowledgement{{5000, 5004, []Action{Renew}}}); refusal.Code != 0 {
			b.Fatal(refusal)
		}
		q.Next(c)
		q.DeadRecords(1)
		q.NextDue(c)
		p = q.Progress()
		stored = AppendRanges(stored[:0], p.Ranges)
	}
}
