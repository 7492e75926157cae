package memory

import "testing"

func TestTheHeapLimitRisesWithWhatIsKept(t *testing.T) {
	h := &heapLimit{least: 102 << 20, usable: 256 << 20}
	for kept, want := range map[int64]int64{0: 102, 20: 102, 128: 170, 1000: 224} {
		if got := h.with(kept << 20); got != want<<20 {
			t.Errorf("%d MiB kept: got a limit of %d bytes, want %d MiB", kept, got, want)
		}
	}
}
