package recordcmd

import (
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"
)

// ackCounter counts the acknowledged records up to the first one that is not acknowledged. It does
// not matter in which order the records are acknowledged.
func TestAckCounterCountsThePrefix(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 40).Draw(t, "n")
		order := rapid.Permutation(numbersTo(n)).Draw(t, "order")
		var a ackCounter
		done := map[int64]bool{}
		for _, number := range order {
			got := a.add(number)
			done[number] = true
			want := int64(0)
			for done[want] {
				want++
			}
			if prefix, total := a.counts(); got != want || prefix != want || total != int64(len(done)) {
				t.Fatalf("after record %d: add returned %d, and the counts are %d of %d; want a prefix of %d", number, got, prefix, total, want)
			}
		}
		if len(a.later) != 0 {
			t.Fatalf("all records are acknowledged, and %d are still kept as later ones; want none", len(a.later))
		}
	})
}

// numbersTo returns the numbers from 0 to n-1.
func numbersTo(n int) []int64 {
	out := make([]int64, n)
	for i := range out {
		out[i] = int64(i)
	}
	return out
}

// The progress file has the highest number that was requested. The next run reads it. A file with
// any other text is refused.
func TestProgressFile(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "progress")
	p, noted, err := openProgressFile(name)
	if err != nil || noted != 0 {
		t.Fatalf("a new file: got the number %d and the error %v, want 0", noted, err)
	}
	for _, n := range []int64{1, 5, 3, 40} {
		p.requestWrite(n)
	}
	if err := p.close(); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(name); err != nil || string(text) != "40\n" {
		t.Fatalf("the progress file has %q, %v; want 40", text, err)
	}
	p, noted, err = openProgressFile(name)
	if err != nil || noted != 40 {
		t.Fatalf("a file with 40: got the number %d and the error %v, want 40", noted, err)
	}
	if err := p.close(); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"", "many", "-1", "4 5"} {
		if err := os.WriteFile(name, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
		if _, _, err := openProgressFile(name); err == nil {
			t.Errorf("%q was accepted as progress, want an error", text)
		}
	}
	if _, _, err := openProgressFile(filepath.Join(name, "below", "a", "file")); err == nil {
		t.Error("a progress file that cannot be written was accepted, want an error")
	}
}
