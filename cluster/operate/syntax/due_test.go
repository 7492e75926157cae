package syntax

import (
	"testing"
	"time"
)

func TestDueTimes(t *testing.T) {
	now := time.Date(2030, 1, 1, 12, 0, 0, 0, time.FixedZone("", 3600))
	for text, want := range map[string]time.Duration{
		"now": 0, "+10m": 10 * time.Minute, "+2d": 48 * time.Hour, "2030-01-01T12:00:00Z": time.Hour, "2030-01-01 14:00": 2 * time.Hour, "1893495601000": time.Second,
	} {
		if got, err := ParseDueTime(text, now); err != nil || got.Sub(now) != want {
			t.Errorf("%s is in %s (error %v), want %s", text, got.Sub(now), err, want)
		}
	}
	// Each of these would be due at once if it were taken for milliseconds since 1970.
	for _, text := range []string{"1893495601", "0", "60000", "+60000", "30m", "-1h", "+-1h", ""} {
		if got, err := ParseDueTime(text, now); err == nil {
			t.Errorf("%q is %s, want an error", text, got)
		}
	}
}
