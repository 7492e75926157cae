package syntax

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestAFractionOfAUnitIsExact(t *testing.T) {
	for text, want := range map[string]int64{"4.1MB": 4_100_000, "1.001 KB": 1001, "500": 500} {
		if got, err := ParseBytes(text); got != want || err != nil {
			t.Errorf("%s is %d bytes (%v), want %d", text, got, err, want)
		}
	}
}

func TestSizesOfKubernetes(t *testing.T) {
	if got, err := config.WithoutUnit("retention.bytes", "10Gi"); got != "10737418240" || err != nil {
		t.Errorf("the setting 10Gi is %s (%v), want 10737418240", got, err)
	}
	for text, want := range map[string]int64{"50Mi": 50 << 20, "1.5KiB": 1536, "1e3": 1000, "5i": 0, "Gi": 0, "NaN": 0} {
		if got, err := ParseBytes(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%s is %d bytes (%v), want %d", text, got, err, want)
		}
	}
}
