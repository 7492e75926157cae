package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"runtime"
	"testing"

	"github.com/kraftgo/kraftgo/wire/batch"
)

// Recovery, the scrubber and the cleaner read the same batch after every start. A damaged length must
// not make them allocate the rest of the segment.
func TestADamagedLengthTakesNoMemory(t *testing.T) {
	var b batch.Builder
	b.Reset(batch.Template{})
	if err := b.Append(0, nil, make([]byte, maxTrustedBytes+100), nil); err != nil {
		t.Fatal(err)
	}
	h, _ := b.Finish()
	file := append(bytes.Clone(h), make([]byte, 64<<20)...)
	f, size := bytes.NewReader(file), int64(len(file))
	for name, read := range map[string]func() (batch.Header, error){
		"BatchAt":    func() (batch.Header, error) { return NewScanner(f, size).BatchAt(0) },
		"WholeBatch": func() (batch.Header, error) { return NewScanner(f, size).WholeBatch(0) },
		"ReadBatch":  func() (batch.Header, error) { return ReadBatch(f, 0, int64(batch.Header(file).Size())) },
	} {
		copy(file, h)
		if got, err := read(); err != nil || !bytes.Equal(got, h) {
			t.Errorf("%s returns %d bytes of a long batch, %v; want all", name, len(got), err)
		}
		binary.BigEndian.PutUint32(file[8:], uint32(h.Length())|64<<20)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := read()
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrCorrupt) || allocated > 2*maxTrustedBytes {
			t.Errorf("%s allocates %d MiB, and returns %v; want at most 8, and ErrCorrupt", name, allocated>>20, err)
		}
	}
}
