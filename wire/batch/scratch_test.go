package batch

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire/compress"
)

// Only one goroutine at a time has the uncompressed records of a very large batch in memory. Small
// batches do not wait for it.
func TestLargeBatchesAreDecompressedOneAfterTheOther(t *testing.T) {
	const size, limit = 10 << 20, 32 << 20
	large, err := compress.Compress(nil, make([]byte, size), compress.Gzip, compress.DefaultLevel)
	if err != nil {
		t.Fatal(err)
	}
	small, err := compress.Compress(nil, make([]byte, 1000), compress.Gzip, compress.DefaultLevel)
	if err != nil {
		t.Fatal(err)
	}
	decompress := func(src []byte, want int, use func()) {
		s := borrowScratch()
		defer s.release()
		if plain, err := s.decompress(src, compress.Gzip, limit); err != nil || len(plain) != want {
			t.Errorf("got %d bytes and error %v, want %d bytes", len(plain), err, want)
		}
		use()
	}
	var inUse atomic.Int32
	var all sync.WaitGroup
	for range 5 {
		all.Go(func() {
			decompress(large, size, func() {
				if n := inUse.Add(1); n > 1 {
					t.Errorf("%d large buffers are in use, want one", n)
				}
				decompress(small, 1000, func() {})
				<-time.After(5 * time.Millisecond)
				inUse.Add(-1)
			})
		})
	}
	all.Wait()
}
