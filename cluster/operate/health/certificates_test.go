package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

func TestCertificatesAreAssessed(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		days          int
		refusal, want string
	}{
		{31, "", ""}, {29, "", "note certificate-expiring;"}, {-1, "", "warning certificate-expired;"},
		{90, "damaged", "warning certificate-refused;"},
	} {
		var h Health
		h.assessCertificate(1, measure.Certificate{Expires: now.AddDate(0, 0, c.days), Refusal: c.refusal}, now)
		got := ""
		for _, p := range append(h.Problems, h.Notes...) {
			got += fmt.Sprint(p.Severity, " ", p.Kind, ";")
		}
		if got != c.want {
			t.Errorf("%d days left, refusal %q: got %q, want %q", c.days, c.refusal, got, c.want)
		}
	}
}
