package share

import (
	"math"
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func FuzzLetterBatch(f *testing.F) {
	b := LetterBatch{
		To: wire.TopicIDPartition{Topic: wire.TopicID{1, 2}, Partition: 3}, Producer: 1 << 40, Sequence: 5,
		Records: []Range{{First: 6, Last: 7, State: Rejected, Deliveries: 1}, {First: 9, Last: 9, State: Exhausted, Deliveries: 5}},
	}
	if got, err := DecodeLetterBatch(b.Encode(), 10); err != nil || !reflect.DeepEqual(got, b) {
		f.Errorf("got %+v, %v; want %+v", got, err, b)
	}
	if got, err := DecodeLetterBatch(b.Encode(), 9); err == nil || got.Count() != 0 {
		f.Errorf("with a record beyond the end: got %+v, %v; want an error", got, err)
	}
	f.Add(b.Encode())
	f.Add(b.Encode()[:20])
	f.Fuzz(func(t *testing.T, raw []byte) {
		if b, err := DecodeLetterBatch(raw, 10); err == nil {
			if again, err := DecodeLetterBatch(b.Encode(), 10); err != nil || !reflect.DeepEqual(again, b) {
				t.Errorf("got %+v, %v; want %+v", again, err, b)
			}
		}
	})
}

func TestSequenceOfLettersWraps(t *testing.T) {
	b := LetterBatch{Sequence: math.MaxInt32 - 1, Records: []Range{{First: 4, Last: 6}}}
	if next := b.Next(); next.Sequence != 1 || next.Count() != 0 {
		t.Errorf("got %+v, want sequence 1 and no records", next)
	}
}
