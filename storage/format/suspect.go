package format

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
)

// SuspectKind is what the reason in a [SuspectFile] means to the code. The file has only the
// reason's text, so the words below are a part of its format.
type SuspectKind int

// The kinds of reasons.
const (
	OtherReason    SuspectKind = iota // also of the empty reason of a replica that is not suspect
	LostStart                         // only the oldest segments are missing
	IncompleteCopy                    // of a replica in another log directory
	Repaired                          // by an operator, whatever the reason was before
)

const (
	// CopyReason is the reason of an [IncompleteCopy].
	CopyReason = "it is a copy of the replica in another log directory, and not complete"

	lostStartPrefix = "the oldest segments are missing"
	repairedPrefix  = "repaired by an operator; "
	// The offset is stored because the next start may not read the damaged batch, and then would
	// not find the damage.
	damagedFromPrefix = "damaged from offset "
)

// LostStartReason returns the reason of a [LostStart].
func LostStartReason(stored, found wire.Offset) string {
	return fmt.Sprintf("%s: the log began at offset %d, and its files begin at %d", lostStartPrefix, stored, found)
}

// RepairedReason returns the reason of a [Repaired] replica. A second repair does not change it.
func RepairedReason(before string) string {
	return repairedPrefix + strings.TrimPrefix(before, repairedPrefix)
}

// KindOfReason decodes the reason why a replica is suspect.
func KindOfReason(reason string) SuspectKind {
	switch {
	case strings.HasPrefix(reason, lostStartPrefix):
		return LostStart
	case reason == CopyReason:
		return IncompleteCopy
	case strings.HasPrefix(reason, repairedPrefix):
		return Repaired
	}
	return OtherReason
}

// EncodeSuspect returns the content of a [SuspectFile]. damagedAt is the first damaged offset, or -1.
func EncodeSuspect(reason string, damagedAt wire.Offset) []byte {
	b := fmt.Appendln(nil, reason)
	if damagedAt >= 0 {
		b = fmt.Appendf(b, "%s%d\n", damagedFromPrefix, damagedAt)
	}
	return b
}

// ParseSuspect is the reverse of [EncodeSuspect]. It accepts any bytes, since the file's existence
// alone makes a replica suspect.
func ParseSuspect(file []byte) (reason string, damagedAt wire.Offset) {
	reason, place, _ := strings.Cut(strings.TrimSpace(string(file)), "\n"+damagedFromPrefix)
	if n, err := strconv.ParseInt(place, 10, 64); err == nil && n >= 0 {
		return reason, wire.Offset(n)
	}
	return cmp.Or(reason, "unknown reason"), -1
}

// IsAsRepaired reports whether a [SuspectFile] is as a repair has left it: no node has added damage.
func IsAsRepaired(file []byte) bool {
	return KindOfReason(string(file)) == Repaired && bytes.Count(file, []byte("\n")) == 1
}
