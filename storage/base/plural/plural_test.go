package plural

import "testing"

func TestOnlyOneIsSingular(t *testing.T) {
	for n, want := range map[int64]string{
		-1:        "-1 dead letters are",
		0:         "0 dead letters are",
		1:         "1 dead letter is",
		2:         "2 dead letters are",
		21:        "21 dead letters are",
		1<<32 + 1: "4294967297 dead letters are",
	} {
		if got := Count(n, "dead letter") + " " + Pick(n, "is", "are"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
