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
// is an error if the number is probably in another unit: see records.CheckMilliseconds. But any number from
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
		if err := records.CheckMilliseconds(ms); err != nil && !isMilliseconds {
			return operate.Position{}, fmt.Errorf("%w; if these are milliseconds, write timestamp:%d", err, ms)
		}
		return operate.Position{Kind: operate.AtTime, Value: ms}, nil
	}
	if t, err := records.ParseZonedTime(text); err == nil {
		return operate.Position{Kind: operate.AtTime, Value: t.UnixMilli()}, nil
	}
	if t, ok := ParseLocalTime(text, now.Location()); ok {
		return operate.Position{Kind: operate.AtTime, Value: t.UnixMilli()}, nil
	}
	if rest, ok := strings.CutPrefix(text, "-"); ok {
		if back, err := parseAge(rest); err == nil {
			return operate.Position{Kind: operate.AtTime, Value: now.Add(-back).UnixMilli()}, nil
		}
	}
	return operate.Position{}, fmt.Errorf("%q: want %s", text, positionSyntax)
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
