package operate

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// FormatBytes returns a number of bytes with up to three digits and a decimal unit, as the texts of
// this package have it: 512 B, 1.5 GB.
func FormatBytes(n int64) string {
	units := []string{"B", "KB", "MB", "GB", "TB", "PB"}
	value, unit := float64(n), 0
	for value >= 999.5 && unit < len(units)-1 {
		value, unit = value/1000, unit+1
	}
	if unit == 0 || value >= 99.5 {
		return fmt.Sprintf("%.0f %s", value, units[unit])
	}
	return fmt.Sprintf("%.3g %s", value, units[unit])
}

// FormatIDs returns the ids of brokers or partitions as a list: 1,2,3.
func FormatIDs(ids []int32) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = strconv.Itoa(int(id))
	}
	return strings.Join(words, ",")
}

// MaxNames is how many names FormatNames lists. Of the others it gives only the number.
const MaxNames = 3

// FormatNames returns the first MaxNames names, and how many more there are: orders-0, orders-1,
// orders-2 and 5 more.
func FormatNames(names []string) string {
	out := strings.Join(names[:min(MaxNames, len(names))], ", ")
	if more := len(names) - MaxNames; more > 0 {
		out += fmt.Sprintf(" and %d more", more)
	}
	return out
}

// FormatDuration returns a duration as the texts of this package have it: with up to three digits,
// or as a whole number. Examples are 0.25 ms, 3.1 s and 3600 s.
func FormatDuration(t time.Duration) string {
	value, unit := t.Seconds(), "s"
	if t.Abs() < time.Second {
		value, unit = float64(t.Microseconds())/1000, "ms"
	}
	if math.Abs(value) >= 100 {
		return fmt.Sprintf("%.0f %s", value, unit) // %.3g would print 3600 as 3.6e+03
	}
	return fmt.Sprintf("%.3g %s", value, unit)
}
