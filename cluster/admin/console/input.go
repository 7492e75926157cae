package console

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

// This file reads the fields of forms. What a value means is up to package syntax, as for the commands.

// parseNumber reads a whole number from least to most.
func parseNumber(label, text string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%s: %q is not a whole number from %d to %d", label, text, least, most)
	}
	return n, nil
}

// parsePartition reads an optional partition. It returns nil for all partitions, and the flags that say the same.
func parsePartition(text string) (partitions []int32, flags []string, _ error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil, nil
	}
	n, err := parseNumber("partition", text, 0, 1<<31-1)
	return []int32{int32(n)}, []string{flag("partition", itoa(n))}, err
}

const positionHint = "start, end, offset:N, -10m or -2d for a time ago, or a time such as 2026-12-20 10:00+01:00."

// leastPlainMillis is a day in 2001. A smaller number is hardly meant as milliseconds since 1970.
const leastPlainMillis = 1e12

// parsePosition reads a position like the command line, except that times are in UTC. It also returns the
// position as the command line takes it. It refuses all small numbers, also 0 and the others that
// the command line takes for a time.
func parsePosition(text string) (p operate.Position, word string, err error) {
	word = strings.TrimSpace(text)
	if t, ok := syntax.ParseLocalTime(word, time.UTC); ok {
		word = t.Format(time.RFC3339Nano)
	}
	p, err = syntax.ParsePosition(word, time.Now().UTC())
	switch n, numberErr := strconv.ParseInt(word, 10, 64); {
	case numberErr != nil || n < 0:
		if err != nil {
			err = fmt.Errorf("the position %q is none of these: %s", text, positionHint)
		}
	case err == nil && n < leastPlainMillis:
		err = fmt.Errorf("%d could be an offset or a time: write offset:%[1]d, or a time such as 2026-12-20 10:00+01:00", n)
	}
	return p, word, err
}

// parseReadPosition is parsePosition for a page that only reads. There a small number is an offset, unless it
// looks like seconds since 1970.
func parseReadPosition(text string) (operate.Position, string, error) {
	if n, err := strconv.ParseUint(text, 10, 63); err == nil && n < leastPlainMillis && records.CheckMilliseconds(int64(n)) == nil {
		text = "offset:" + text
	}
	return parsePosition(text)
}

const maxPairs = 200

// parsePairs reads lines of the form NAME=VALUE.
func parsePairs(label, text string) (pairs [][2]string, _ error) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		if len(pairs) == maxPairs {
			return nil, fmt.Errorf("%s: the console takes at most %d lines", label, maxPairs)
		}
		name, value, ok := strings.Cut(line, "=")
		if name = strings.TrimSpace(name); !ok || name == "" {
			return nil, fmt.Errorf("%s: %q is not of the form NAME=VALUE", label, line)
		}
		pairs = append(pairs, [2]string{name, strings.TrimSpace(value)})
	}
	return pairs, nil
}

// warningNotes turns the warnings that the commands print into notes of a review.
func warningNotes(warnings []string) (notes []string) {
	for _, warning := range warnings {
		notes = append(notes, "Warning: "+warning+".")
	}
	return notes
}
