package batch

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// slowSharedPrefix is SharedPrefix for a well-formed batch.
func slowSharedPrefix(h Header, isOfKeys bool) (prefix [5]byte, ok bool, err error) {
	isShared := true
	err = h.EachRecord(Selection{}, func(r *Record) bool {
		data := r.Value
		if isOfKeys {
			data = r.Key
		}
		for header := range r.AllHeaders() {
			isShared = isShared && !bytes.HasPrefix(header.Key, []byte("__"))
		}
		if isShared = isShared && (data == nil || len(data) >= 5 && (!ok || [5]byte(data) == prefix)); isShared && data != nil {
			prefix, ok = [5]byte(data), true
		}
		return true
	})
	return prefix, ok && isShared, err
}

func FuzzSharedPrefix(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 1))
	data := func() []byte {
		return [][]byte{nil, {}, []byte("abcd"), []byte("abcdX"), []byte("abcde"), bytes.Repeat([]byte("abcde"), 30), bytes.Repeat([]byte("abcde"), 3000)}[[]int{0, 0, 1, 2, 3, 4, 4, 4, 4, 5, 5, 5, 5, 6}[random.IntN(14)]]
	}
	for range 300 {
		var b Builder
		b.Reset(Template{})
		for range 1 + random.IntN(4) {
			headers := [][]RecordHeader{nil, nil, nil, {{Key: []byte("_a"), Value: []byte("__")}}, {{Key: []byte("a")}, {Key: []byte("__value_schema_id")}}}[random.IntN(5)]
			if err := b.Append(wire.Timestamp(random.Int64N(1<<random.IntN(40))), data(), data(), headers); err != nil {
				f.Fatal(err)
			}
		}
		h, err := b.Finish()
		if err != nil {
			f.Fatal(err)
		}
		f.Add([]byte(h), random.IntN(2) == 0)
	}
	f.Fuzz(func(t *testing.T, raw []byte, isOfKeys bool) {
		h, _, err := Next(raw)
		if err != nil || h.Codec() != compress.None {
			return
		}
		got, ok := h.SharedPrefix(isOfKeys)
		if want, wantOK, err := slowSharedPrefix(h, isOfKeys); err == nil && (ok != wantOK || ok && got != want) {
			t.Errorf("got %q, %v; want %q, %v", got, ok, want, wantOK)
		}
	})
}
