package node

import "testing"

// While there is too little memory, most of the budget is withheld after a few checks, and never
// all of it. Later it is given back.
func TestTheBudgetIsWithheldWhileMemoryIsShort(t *testing.T) {
	const total = 1 << 20
	withheld := int64(0)
	for range 20 {
		withheld = nextWithheld(withheld, total, true)
	}
	if withheld != total-total/8 {
		t.Errorf("%d of %d bytes are withheld after 20 checks, want seven eighths", withheld, total)
	}
	for range 40 {
		withheld = nextWithheld(withheld, total, false)
	}
	if withheld != 0 {
		t.Errorf("%d bytes are withheld after 40 checks without a lack of memory, want 0", withheld)
	}
}
