package records

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// CheckMilliseconds returns an error if a number is probably not in milliseconds since 1970, but in
// another unit. Without this check, the present time in seconds would count as a day in January
// 1970, and the present time in microseconds as a day after the year 5000.
func CheckMilliseconds(n int64) error {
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

// ParseZonedTime reads a date and a time with a time zone: as in RFC 3339, or as databases, date(1)
// and logs write them. Of the names of zones it knows only UTC and GMT, since others are ambiguous.
func ParseZonedTime(text string) (t time.Time, err error) {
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

// TimeLookAhead is how many offsets in a row must have no record from before a time, until a reader
// assumes that none follows. Producers stamp records, so the times in a log need not rise.
const TimeLookAhead = 50
