//go:build linux || darwin

package storagecmd

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/inspect"
	"github.com/kraftgo/kraftgo/wire"
)

// itemCells returns the head of the table for items of this type, and the cells of the item.
func itemCells(item inspect.Item) (head, cells []string) {
	text := func(values ...any) []string {
		out := make([]string, len(values))
		for i, v := range values {
			out[i] = fmt.Sprint(v)
		}
		return out
	}
	switch i := item.(type) {
	case *inspect.Batch:
		return []string{"POSITION", "OFFSETS", "RECORDS", "EPOCH", padToTime("LAST TIME"), "PRODUCER", "SEQUENCE", "CODEC", "BYTES", "CHECKSUM", "NOTES"}, batchCells(i)
	case *inspect.OffsetEntry:
		return []string{"OFFSET", "POSITION"}, text(i.Offset, i.Position)
	case *inspect.TimeEntry:
		return []string{padToTime("TIME"), "OFFSET"}, text(formatTime(i.Timestamp), i.Offset)
	case *inspect.AbortedTransaction:
		return []string{"PRODUCER", "FIRST", "MARKER", "LAST STABLE"}, text(i.ProducerID, i.First, i.Last, i.LastStable)
	case *inspect.Producer:
		newest, older := "", 0
		if n := len(i.Batches); n > 0 {
			newest, older = fmt.Sprintf("%s at %d", offsetRange(wire.Offset(i.Batches[0].FirstSequence), wire.Offset(i.Batches[0].LastSequence)), i.Batches[0].LastOffset), n-1
		}
		return []string{"PRODUCER", "COORDINATOR EPOCH", padToTime("LAST TIME"), "OPEN TRANSACTION", "LAST SEQUENCES", "OLDER BATCHES"},
			text(fmt.Sprintf("%d/%d", i.ID, i.Epoch), numberOrEmpty(int64(i.CoordinatorEpoch)), formatTime(i.LastTimestamp), numberOrEmpty(int64(i.TransactionStart)), newest, older)
	case *inspect.EpochStart:
		return []string{"EPOCH", "START"}, text(i.Epoch, i.Start)
	case *inspect.LogOffset:
		return []string{"TOPIC", "PARTITION", "OFFSET"}, text(i.Topic, i.Partition, i.Offset)
	case *inspect.Owner:
		return []string{"TOPIC ID", "PARTITION"}, text(i.TopicID, numberOrEmpty(int64(i.Partition)))
	}
	return []string{"ITEM"}, text(item)
}

// timeFormat is the form of times, in UTC.
const timeFormat = "2006-01-02T15:04:05.000Z"

// padToTime makes the head of a column as wide as a time in timeFormat. It is for columns with
// times.
func padToTime(head string) string { return fmt.Sprintf("%-*s", len(timeFormat), head) }

func batchCells(b *inspect.Batch) []string {
	first := b.BaseOffset
	if first < 0 {
		first = b.LastOffset // an old format does not show the first offset of a compressed message
	}
	producer, sequence := "", ""
	if b.ProducerID >= 0 {
		producer = fmt.Sprintf("%d/%d", b.ProducerID, b.ProducerEpoch)
		sequence = numberOrEmpty(int64(b.BaseSequence))
	}
	return []string{
		strconv.FormatInt(b.Position, 10), offsetRange(first, b.LastOffset), numberOrEmpty(int64(b.Count)), numberOrEmpty(int64(b.LeaderEpoch)), formatTime(b.MaxTimestamp),
		producer, sequence, b.Codec, strconv.FormatInt(b.Size, 10), fmt.Sprintf("%08x", b.CRC), batchNotes(b),
	}
}

// batchNotes returns what is special about a batch.
func batchNotes(b *inspect.Batch) string {
	var notes []string
	add := func(applies bool, format string, args ...any) {
		if applies {
			notes = append(notes, fmt.Sprintf(format, args...))
		}
	}
	add(!b.Valid, "WRONG CHECKSUM")
	add(b.Control, "%s marker", b.ControlType)
	add(b.Transactional && !b.Control, "transactional")
	add(b.TimestampType == "LogAppendTime", "log append time")
	add(b.DeleteHorizon != nil, "tombstones kept until %s", formatHorizon(b.DeleteHorizon))
	add(b.Magic < 2, "message format %d", b.Magic)
	add(b.Restored, "from the write-ahead log")
	return strings.Join(notes, ", ")
}

// formatHorizon returns the text for the delete horizon of a batch, the time until which its
// tombstones are kept. It returns "" if the batch has no delete horizon, and t is nil.
func formatHorizon(t *wire.Timestamp) string {
	if t == nil {
		return ""
	}
	return formatTime(*t)
}

// offsetRange returns a range of offsets or sequences, or a single one.
func offsetRange(first, last wire.Offset) string {
	if first == last {
		return fmt.Sprint(first)
	}
	return fmt.Sprintf("%d-%d", first, last)
}

// numberOrEmpty returns a number as text, or "" if it is negative and so stands for none.
func numberOrEmpty(n int64) string {
	if n < 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// formatTime returns the time of a record in UTC, with milliseconds.
func formatTime(t wire.Timestamp) string {
	if t < 0 {
		return ""
	}
	return time.UnixMilli(int64(t)).UTC().Format(timeFormat)
}

// describeRecord returns a record as one line for people.
func describeRecord(r *inspect.Record) string {
	var out strings.Builder
	fmt.Fprintf(&out, "%d  %s  ", r.Offset, formatTime(r.Timestamp))
	if d := r.Decoded; d != nil {
		fmt.Fprintf(&out, "%s %s = %s", d.Name, escape.JSON(string(d.Key)), escape.JSON(string(d.Value)))
	} else {
		fmt.Fprintf(&out, "%s = %s", output.Quote(r.Key), output.Quote(r.Value))
	}
	for _, h := range r.Headers {
		fmt.Fprintf(&out, "  %s: %s", output.Quote(h.Key), output.Quote(h.Value))
	}
	return out.String()
}
