package node

import "testing"

// If the process may use only little memory, the fetch sessions of consumers may have fewer
// partitions. A limit of 0 means that the limit is not known.
func TestFetchSessionsFitTheMemory(t *testing.T) {
	for limit, want := range map[int64]int{0: 200_000, 256 << 20: 41_943, 4 << 30: 200_000} {
		if got := maxSessionPartitions(limit); got != want {
			t.Errorf("with a memory limit of %d bytes (0: not known): %d partitions in sessions, want %d", limit, got, want)
		}
	}
}

func TestShareStatesFitIntoHalfOfTheMemory(t *testing.T) {
	for limit, want := range map[int64]int{0: 200_000, 256 << 20: 26_843, 64 << 30: 200_000} {
		if got := maxShareStates(limit); got != want {
			t.Errorf("maxShareStates(%d) = %d, want %d", limit, got, want)
		}
	}
}
