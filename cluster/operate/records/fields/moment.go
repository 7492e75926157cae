package fields

import (
	"cmp"
	"regexp"
	"time"
)

// moment is a date, or a date and a time.
type moment struct {
	clock     time.Time // as it is written, with UTC for its zone
	offset    time.Duration
	hasOffset bool
}

// momentText has groups for the date, the minute, the seconds, the zone, and its hours and minutes.
// Java prints the name of the zone in brackets, and Go after a blank.
var momentText = regexp.MustCompile(`(?i)^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:[.,]\d+)?)? ?(Z|UTC|GMT|([+-]\d\d):?(\d\d)?)?(?:\[[\w/+-]+\]| [A-Z]{3,5})?)?$`)

// parseMoment reads a time as in RFC 3339, or as databases and logs write it.
func parseMoment(text []byte) (m moment, ok bool) {
	if len(text) < len(time.DateOnly) || text[4] != '-' {
		return m, false
	}
	var t time.Time
	m.hasOffset = true
	if t.UnmarshalText(text) != nil { // the usual form needs no expression
		parts := momentText.FindStringSubmatch(string(text))
		if parts == nil {
			return moment{}, false
		}
		m.hasOffset = parts[4] != ""
		usual := parts[1] + "T" + cmp.Or(parts[2], "00:00") + cmp.Or(parts[3], ":00") + cmp.Or(parts[5], "+00") + ":" + cmp.Or(parts[6], "00")
		var err error
		if t, err = time.Parse(time.RFC3339, usual); err != nil {
			return moment{}, false
		}
	}
	_, seconds := t.Zone()
	m.offset = time.Duration(seconds) * time.Second
	m.clock = t.UTC().Add(m.offset)
	return m, true
}

// compare compares instants. An operand without an offset is in the zone of m, as the user sees it.
func (m moment) compare(operand moment) int {
	if !operand.hasOffset {
		return m.clock.Compare(operand.clock)
	}
	return m.clock.Add(-m.offset).Compare(operand.clock.Add(-operand.offset))
}
