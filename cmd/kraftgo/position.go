package main

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// positionSyntax describes the positions that parsePosition reads, for errors.
const positionSyntax = "start, end, offset:N, or a time: 2026-12-20, 2026-12-20T10:00:00Z, milliseconds since 1970, or -10m for ten minutes ago"

// parsePosition reads a position in the syntax that positionSyntax describes. It also accepts the
// words of Kafka's own tools, such as earliest. A number is a time in milliseconds since 1970. It
// is an error if the number is probably in another unit: see checkMilliseconds. But any number from
// 0 is accepted if it has the prefix "timestamp:".
//
// The parameter now is the present time. If a date has no time zone, it is read in the time zone of
// this parameter.
func parsePosition(text string, now time.Time) (operate.Position, error) {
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
		if err := checkMilliseconds(ms); err != nil && !isMilliseconds {
			return operate.Position{}, fmt.Errorf("%w; if these are milliseconds, write timestamp:%d", err, ms)
		}
		return operate.Position{Kind: operate.AtTime, Value: ms}, nil
	}
	if t, err := parseZonedTime(text); err == nil {
		return operate.Position{Kind: operate.AtTime, Value: t.UnixMilli()}, nil
	}
	if t, ok := parseLocalTime(text, now.Location()); ok {
		return operate.Position{Kind: operate.AtTime, Value: t.UnixMilli()}, nil
	}
	if rest, ok := strings.CutPrefix(text, "-"); ok {
		if back, err := parseAge(rest); err == nil {
			return operate.Position{Kind: operate.AtTime, Value: now.Add(-back).UnixMilli()}, nil
		}
	}
	return operate.Position{}, fmt.Errorf("%q: want %s", text, positionSyntax)
}

// checkMilliseconds returns an error if a number is probably not in milliseconds since 1970, but in
// another unit. Without this check, the present time in seconds would count as a day in January
// 1970, and the present time in microseconds as a day after the year 5000.
func checkMilliseconds(n int64) error {
	var unit string
	var t time.Time
	switch {
	case n >= 1e9 && n < 1e10:
		unit, t = "seconds", time.Unix(n, 0)
	case n >= 1e14 && n < 1e17:
		unit, t = "microseconds", time.UnixMicro(n)
	case n >= 1e17:
		unit, t = "nanoseconds", time.Unix(0, n)
	default:
		return nil
	}
	return fmt.Errorf("%d is probably in %s since 1970 (%s), and milliseconds are wanted: %d", n, unit, t.UTC().Format(time.RFC3339), t.UnixMilli())
}

// parseZonedTime reads a date and a time with a time zone: as in RFC 3339, or as databases, date(1)
// and logs write them. Of the names of zones it knows only UTC and GMT, since others are ambiguous.
func parseZonedTime(text string) (t time.Time, err error) {
	m := zonedTime.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text)))
	if m == nil {
		return time.Parse(time.RFC3339Nano, text)
	}
	zone := "Z"
	if m[4] != "" {
		zone = m[4] + ":" + cmp.Or(m[5], "00")
	}
	return time.Parse(time.RFC3339Nano, m[1]+"T"+m[2]+cmp.Or(m[3], ":00")+zone)
}

// zonedTime has groups for the date, the minute, the seconds, and the hours and minutes of the zone.
// Go prints the name of the zone after its offset.
var zonedTime = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:[.,]\d+)?)? ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?(?: [A-Z]{3,5})?)$`)

// parseLocalTime reads a date, or a date and a time, without a time zone.
func parseLocalTime(text string, zone *time.Location) (time.Time, bool) {
	for _, layout := range []string{"2006-01-02", "2006-01-02T15:04", "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02 15:04:05"} {
		if t, err := time.ParseInLocation(layout, text, zone); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// noteLocalTime prints the exact time that the value of a flag stands for, if it is a time without
// a time zone.
func noteLocalTime(c *cli.Context, flag, text string) {
	if t, ok := parseLocalTime(text, time.Local); ok {
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: --%s %s is taken for %s\n", flag, text, t.Format(time.RFC3339))
	}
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

// clientOffset returns a position in the form of the client library.
func clientOffset(p operate.Position) kgo.Offset {
	switch p.Kind {
	case operate.AtStart:
		return kgo.NewOffset().AtStart()
	case operate.AtEnd:
		return kgo.NewOffset().AtEnd()
	case operate.AtOffset:
		return kgo.NewOffset().At(p.Value)
	}
	return kgo.NewOffset().AfterMilli(p.Value)
}
