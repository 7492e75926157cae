package syntax

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
)

// ParseDelay reads a duration that is not negative. It may be in days.
func ParseDelay(text string) (time.Duration, error) {
	delay, err := parseAge(text)
	if err != nil {
		return 0, fmt.Errorf("%q: want a duration with its unit, such as 500ms, 30m or 7d", text)
	}
	return delay, nil
}

// ParseDueTime reads a time that is usually in the future. One without a zone is in that of now.
func ParseDueTime(text string, now time.Time) (time.Time, error) {
	if text == "now" {
		return now, nil
	}
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms > 0 && text[0] != '+' {
		return time.UnixMilli(ms), checkBareNumber(ms)
	}
	if t, err := records.ParseZonedTime(text); err == nil {
		return t, nil
	}
	if t, ok := ParseLocalTime(text, now.Location()); ok {
		return t, nil
	}
	if rest, ok := strings.CutPrefix(text, "+"); ok {
		if delay, err := parseAge(rest); err == nil {
			return now.Add(delay), nil
		}
	}
	return time.Time{}, fmt.Errorf("%q: want a time: now, 2030-12-20, 2030-12-20T10:00:00Z, milliseconds since 1970, or +10m for in ten minutes", text)
}
