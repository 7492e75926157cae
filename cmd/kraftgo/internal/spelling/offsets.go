package spelling

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// placeOf returns kraftgo's PLACE for an offset or an end of the log, or "" for any other word.
func placeOf(word string) string {
	switch word {
	case "start", "oldest", "earliest", "beginning":
		return "start"
	case "end", "newest", "latest":
		return "end"
	}
	// This refuses a sign, with which rpk counts from an end. A bare number would be a time here.
	if _, err := strconv.ParseUint(word, 10, 63); err == nil {
		return "offset:" + word
	}
	return ""
}

// position is for an offset that becomes the PLACE of a flag.
func position(name string) rule {
	return rule{takesValue: true, translate: func(value string) ([]flag, error) {
		if place := placeOf(value); place != "" {
			return []flag{valueFlag(name, place)}, nil
		}
		return nil, fmt.Errorf("want an offset from 0, and not %q; --%s also takes a time", value, name)
	}}
}

// translateOffset reads the --offset of a consumer: an offset, or a range without its last offset.
func translateOffset(value string) ([]flag, error) {
	if n, err := strconv.ParseInt(value, 10, 32); err == nil && n < 0 {
		return nil, fmt.Errorf("rpk counts back in each partition, and goes on; --last %d prints that many records of all partitions together, and ends", -n)
	}
	first, last, _ := strings.Cut(value, ":")
	from, until := placeOf(cmp.Or(first, "start")), placeOf(last)
	if value == "" || from == "" || last != "" && until == "" {
		return nil, fmt.Errorf("want start, end, N, N:M or :end, and not %q; for times, use --from and --until, as in --from -1h", value)
	}
	flags := []flag{valueFlag("from", from)}
	if until != "" {
		flags = append(flags, valueFlag("until", until))
	}
	return flags, nil
}
