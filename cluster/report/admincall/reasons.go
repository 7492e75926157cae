package admincall

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/kraftgo/kraftgo/wire"
)

// This file writes and decodes the sentences that released commands recognize; see FORMAT.md.

// FaultCause is what a [Fault] is due to.
type FaultCause int

// The causes of faults.
const (
	OtherFault FaultCause = iota
	UnderMinISR
	NoSpace
)

// UnderMinISRFault returns the [Fault] of a partition with too few in-sync replicas.
func UnderMinISRFault(inSync, minInSync int) string {
	return fmt.Sprintf("writes with acks=all are refused: %d replicas are in sync, and min.insync.replicas is %d", inSync, minInSync)
}

// CauseOf decodes a [Fault].
func CauseOf(fault string) FaultCause {
	switch {
	case strings.Contains(fault, "min.insync.replicas"):
		return UnderMinISR
	case strings.Contains(fault, syscall.ENOSPC.Error()):
		return NoSpace
	}
	return OtherFault
}

// RemovalDelayBy returns the [RemovalDelay] for followers that have not compacted up to an offset.
func RemovalDelayBy(followers []wire.BrokerID, offset wire.Offset) string {
	var texts []string
	for _, id := range followers {
		texts = append(texts, fmt.Sprintf("broker %d has not compacted its replica up to offset %d", id, offset))
	}
	return strings.Join(texts, ", and ")
}

var delayingBroker = regexp.MustCompile(`\bbroker (\d+)\b`)

// DelayingBrokers decodes a [RemovalDelay].
func DelayingBrokers(delay string) (ids []int32) {
	for _, match := range delayingBroker.FindAllStringSubmatch(delay, -1) {
		if id, err := strconv.ParseInt(match[1], 10, 32); err == nil {
			ids = append(ids, int32(id))
		}
	}
	return ids
}
