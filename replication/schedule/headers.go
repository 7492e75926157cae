package schedule

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// The headers with which a producer schedules a record.
const (
	HeaderAt     = "kraftgo.deliver.at"
	HeaderAfter  = "kraftgo.deliver.after.ms"
	HeaderID     = "kraftgo.timer.id"
	HeaderCancel = "kraftgo.timer.cancel"
)

// The headers that a delivered record has in their place. If it kept the id, a consumer that copies the
// headers to a retry would replace a newer timer.
const (
	HeaderScheduledFor = "kraftgo.scheduled.for"
	HeaderScheduledID  = "kraftgo.scheduled.id"
)

// IsInstruction reports whether a header is meant for a schedule topic. A misspelled one is too.
func IsInstruction(name []byte) bool {
	return bytes.HasPrefix(name, []byte("kraftgo.deliver")) || bytes.HasPrefix(name, []byte("kraftgo.timer"))
}

// NoDelay is the delay of a topic whose records must each have a time.
const NoDelay = -1

const (
	// earliestTime is the year 2000. A lower number is a time in seconds, which would be due at once.
	earliestTime = 946_684_800_000
	// latestTime is the end of the year 9999.
	latestTime = 253_402_300_799_999
)

// Instruction is what the headers of a record ask for.
type Instruction struct {
	Due      wire.Timestamp // never before the append; 0 for a cancellation
	ID       []byte         // nil: none
	IsCancel bool
}

// ParseInstruction reads the headers of a record that was appended at a time, to a topic with a delay.
// Its errors are sentences for the producer.
func ParseInstruction(r *batch.Record, appended wire.Timestamp, delayMs int64) (Instruction, error) {
	var at, after, id, cancel []byte // nil: the record lacks the header
	for h := range r.AllHeaders() {
		if !IsInstruction(h.Key) {
			continue
		}
		value := h.Value
		if value == nil {
			value = []byte{}
		}
		switch string(h.Key) {
		case HeaderAt:
			at = value
		case HeaderAfter:
			after = value
		case HeaderID:
			id = value
		case HeaderCancel:
			cancel = value
		default:
			return Instruction{}, fmt.Errorf("the header %.80q is unknown; there are %s, %s, %s and %s", h.Key, HeaderAt, HeaderAfter, HeaderID, HeaderCancel)
		}
	}
	isCancel, err := parseCancel(cancel)
	switch {
	case err != nil:
		return Instruction{}, err
	case id != nil && len(id) == 0:
		return Instruction{}, errors.New("the header " + HeaderID + " is empty; give the timer a name, or leave the header out")
	case id != nil && r.Key == nil:
		return Instruction{}, errors.New("a record with the header " + HeaderID + " needs a key, so that later records with that id reach its partition")
	case isCancel && id == nil:
		return Instruction{}, errors.New("a record with the header " + HeaderCancel + " needs the key and the header " + HeaderID + " of the timer")
	case isCancel && len(cancel) == 0 && (at != nil || after != nil): // a program may send its unset fields as empty headers
		return Instruction{}, errors.New("the record has a time, and an empty header " + HeaderCancel + "; give that the text true or false")
	case isCancel:
		return Instruction{ID: id, IsCancel: true}, nil
	}
	due, err := parseDue(at, after, appended, delayMs)
	// A late time is not refused, since some clients stop for good after a refusal.
	return Instruction{Due: max(due, appended), ID: id}, err
}

func parseCancel(value []byte) (bool, error) {
	if value == nil {
		return false, nil
	}
	text := strings.TrimSpace(string(value))
	isCancel, err := strconv.ParseBool(text)
	if err != nil && text != "" {
		return false, fmt.Errorf("the header %s has %.40q; want the text true", HeaderCancel, value)
	}
	return isCancel || text == "", nil
}

func parseDue(at, after []byte, appended wire.Timestamp, delayMs int64) (wire.Timestamp, error) {
	switch {
	case at != nil && after != nil:
		return 0, errors.New("the record has both headers " + HeaderAt + " and " + HeaderAfter + "; give only one")
	case at != nil:
		return parseTime(at)
	case after != nil:
		ms, ok := parseMilliseconds(after)
		if !ok {
			return 0, fmt.Errorf("the header %s has %.40q; want milliseconds as text, such as 60000", HeaderAfter, after)
		}
		return appended + wire.Timestamp(ms), nil
	case delayMs == NoDelay:
		return 0, errors.New("the record has no time; give it the header " + HeaderAfter + " or " + HeaderAt)
	}
	return appended + wire.Timestamp(delayMs), nil
}

// timeLayouts are RFC 3339, and what Java and Python print for a time with a zone.
var timeLayouts = []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02 15:04:05Z07:00"}

func parseTime(value []byte) (wire.Timestamp, error) {
	ms, ok := parseMilliseconds(value)
	for i := 0; !ok && i < len(timeLayouts); i++ {
		t, err := time.Parse(timeLayouts[i], strings.TrimSpace(string(value)))
		// It is rounded up, so that no record is early.
		ms, ok = t.Add(time.Millisecond-1).UnixMilli(), err == nil
	}
	switch {
	case !ok:
		return 0, fmt.Errorf("the header %s has %.40q; want milliseconds since 1970 as text, or a time with a zone, such as 2030-01-31T12:00:00Z", HeaderAt, value)
	case ms < earliestTime:
		return 0, fmt.Errorf("the header %s has %.40q, which is before the year 2000; want milliseconds since 1970, and not seconds", HeaderAt, value)
	}
	return wire.Timestamp(ms), nil
}

// parseMilliseconds accepts a fraction, which Python and JavaScript print for a computed time, and rounds it up.
func parseMilliseconds(value []byte) (ms int64, ok bool) {
	n, err := strconv.ParseFloat(strings.TrimSpace(string(value)), 64)
	if err != nil || !(math.Abs(n) <= latestTime) { // NaN fails each comparison
		return 0, false
	}
	return int64(math.Ceil(n)), true
}
