package syntax

import "testing"

func TestAFractionOfAUnitIsExact(t *testing.T) {
	for text, want := range map[string]int64{"4.1MB": 4_100_000, "1.001 KB": 1001, "500": 500} {
		if got, err := ParseBytes(text); got != want || err != nil {
			t.Errorf("%s is %d bytes (%v), want %d", text, got, err, want)
		}
	}
}
