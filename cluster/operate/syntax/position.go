package syntax

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
)

// positionSyntax describes the positions that ParsePosition reads, for errors.
const positionSyntax = "start, end, offset:N, or a time: 2026-12-20, 2026-12-20T10:00:00Z, milliseconds since 1970, or -10m for ten minutes ago"

// ParsePosition reads a position in the syntax that positionSyntax describes. It also accepts the
// words of Kafka's own tools, such as earliest. A number is a time in milliseconds since 1970. It
// is an error if the number is no plausible time: see checkBareNumber. But any number from
// 0 is accepted if it has the prefix "timestamp:".
//
// The parameter now is the present time. If a date has no time zone, it is read in the time zone of
// this parameter.
func ParsePosition(text string, now time.Time) (operate.Position, error) {
	switch text {
	case "start", "earliest", "beginning":
		return operate.Position{Kind: operate.AtStart}, nil
	case "end", "latest":
		return operate.Position{Kind: operate.AtEnd}, nil
	}
	if rest, ok := strings.CutPrefix(text, "offset:"); ok {
		n, err := strconv.ParseInt(rest, 10, 64)
		if err != nil || n < 0 {
			return operate.Position{}, fmt.Errorf("%q: an offset is a number from 0", text)
		}
		return operate.Position{Kind: operate.AtOffset, Value: n}, nil
	}
	text, isMilliseconds := strings.CutPrefix(text, "timestamp:")
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms >= 0 {
		if err := checkBareNumber(ms); err != nil && !isMilliseconds {
			return operate.Position{}, fmt.Errorf("%w; for an offset write offset:%d, and if these are milliseconds, write timestamp:%[2]d", err, ms)
		}
		return operate.Position{Kind: operate.AtTime, Value: ms}, nil
	}
	if t, err := records.ParseZonedTime(text); err == nil {
		return positionAt(t), nil
	}
	if t, ok := ParseLocalTime(text, now.Location()); ok {
		return positionAt(t), nil
	}
	if rest, ok := strings.CutPrefix(text, "-"); ok {
		if back, err := parseAge(rest); err == nil {
			return positionAt(now.Add(-back)), nil
		}
	}
	return operate.Position{}, fmt.Errorf("%q: want %s", text, positionSyntax)
}

// Bare numbers in this range are milliseconds since 1970. Offsets and dates without separators lie
// outside: 202612311000 would be in 1976, and 20261231100000 in 2612.
const (
	minPlausibleMillis = 315_532_800_000 // the beginning of 1980
	maxPlausibleMillis = 9_999_999_999_999
)

// checkBareNumber returns an error unless a number is a plausible time. 0 is accepted, since it is
// the start both as a time and as an offset.
func checkBareNumber(n int64) error {
	if n == 0 || n >= minPlausibleMillis && n <= maxPlausibleMillis {
		return nil
	}
	if err := records.CheckMilliseconds(n); err != nil {
		return err
	}
	return fmt.Errorf("%d is no plausible time: as milliseconds since 1970 it is in the year %d. Write a time as 2026-12-20T10:00:00Z", n, time.UnixMilli(n).UTC().Year())
}

// positionAt returns the position of a time. One before 1970 becomes 0, since negative timestamps
// have other meanings in ListOffsets, such as the end of the log.
func positionAt(t time.Time) operate.Position {
	return operate.Position{Kind: operate.AtTime, Value: max(t.UnixMilli(), 0)}
}

// ParseLocalTime reads a date, or a date and a time, without a time zone.
func ParseLocalTime(text string, zone *time.Location) (time.Time, bool) {
	for _, layout := range []string{"2006-01-02", "2006-01-02T15:04", "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02 15:04:05"} {
		if t, err := time.ParseInLocation(layout, text, zone); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// parseAge reads a duration. It may be in days: 36h, 7d.
func parseAge(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		n, err := strconv.ParseUint(days, 10, 16)
		return time.Duration(n) * 24 * time.Hour, err
	}
	d, err := time.ParseDuration(text)
	if err == nil && d < 0 {
		return 0, fmt.Errorf("%q is negative", text)
	}
	return d, err
}
