package queues

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func letterAt(offset, timestamp int64) *DeadLetter {
	return &DeadLetter{RecordPlace: RecordPlace{Offset: offset}, Timestamp: timestamp, afterPrevious: offset}
}

func TestSentOffsetsAreASetThatSurvivesACommit(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		o, isSent := new(sentOffsets), make([]bool, 60)
		for range random.IntN(40) {
			l := letterAt(random.Int64N(60), 1)
			l.afterPrevious = max(l.Offset-random.Int64N(4), 0)
			o.add(l)
			for offset := l.afterPrevious; offset <= l.Offset; offset++ {
				isSent[offset] = true
			}
			if cut := random.IntN(600); cut < len(isSent) {
				o.cutAt(int64(cut))
				clear(isSent[cut:])
			}
			o = decodeSentOffsets(o.encode())
		}
		for offset, want := range isSent {
			if got := o.has(int64(offset)); got != want {
				t.Fatalf("%+v: offset %d is sent: %t, want %t", o, offset, got, want)
			}
		}
		if offset, _ := o.encode(); offset != int64(slices.Index(append(isSent, false), false)) {
			t.Fatalf("%+v commits %d, want the first unsent offset", o, offset)
		}
	}
}

func FuzzSentOffsets(f *testing.F) {
	f.Add(int64(10), "100 5 5")
	f.Add(int64(-1), "")
	f.Fuzz(func(t *testing.T, offset int64, metadata string) {
		o := decodeSentOffsets(offset, metadata)
		if again := decodeSentOffsets(o.encode()); len(metadata) < maxSentBytes/2 && !slices.Equal(again.runs, o.runs) {
			t.Errorf("got %v after a commit of %v", again.runs, o.runs)
		}
	})
}
