package protection

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/support/wallclock"
)

func TestTheIssuedCertificateIsRenewedByTheWallClock(t *testing.T) {
	const day = 24 * time.Hour
	issuedAt := time.Now()
	for step, want := range map[time.Duration]bool{0: false, -time.Second: false, 29 * day: false, 30 * day: true, 400 * day: true, -2 * time.Hour: true} {
		if got := isRenewalDue(issuedAt, wallclock.Step(issuedAt, step)); got != want {
			t.Errorf("after a step of the clock by %s: renewal due is %t, want %t", step, got, want)
		}
	}
	if wrong := time.Unix(60, 0); wrong.Add(authorityLifetime+clockLag(wrong)).Year() < 2045 {
		t.Error("a CA that is made in 1970 expires before 2045, want it to outlast the correction of the clock")
	}
}
