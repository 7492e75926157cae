package health

import (
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
)

// logDirProblems returns a problem if the broker cannot use the directory, and one for each reason why
// clients cannot write partitions in it, or cannot read them.
func logDirProblems(d operate.LogDir) []operate.Problem {
	var out []operate.Problem
	if d.Err != nil {
		out = append(out, operate.Problem{Kind: operate.LogDirFailed, Severity: operate.Warning, Broker: d.Broker,
			Text: fmt.Sprintf("broker %d cannot use its log directory %s: %v", d.Broker, d.Path, d.Err),
			Next: "look for errors of this disk in the broker's log, and repair or replace the disk. Then restart the broker if it runs Apache Kafka; a broker that runs kraftgo uses the disk again by itself"})
	}
	var faults problemsByReason
	for _, f := range d.Faults {
		faults.add(operate.PartitionsFaulty, f.Reason, f.TopicPartition)
		if admincall.CauseOf(f.Reason) == admincall.NoSpace {
			faults[f.Reason].Next = fmt.Sprintf("remove other files from the disk of %s, or enlarge it: the broker goes on by itself once 1 GiB of the disk is free, or a twentieth of the disk if that is less", d.Path)
		}
	}
	for _, p := range faults.problems() {
		p.Broker, p.Text = d.Broker, fmt.Sprintf("broker %d, %s", d.Broker, p.Text)
		out = append(out, p)
	}
	return out
}

// compactionNotes returns a note for each partition that the broker cannot compact. They become
// problems when the failure has lasted; see assessDuties.
func compactionNotes(d operate.LogDir) []operate.Problem {
	var out []operate.Problem
	for _, f := range d.CompactionFaults {
		partitions := []operate.TopicPartition{f.TopicPartition}
		out = append(out, operate.Problem{Kind: operate.PartitionsUncleanable, Severity: operate.Note, Broker: d.Broker, Partitions: partitions,
			Text: fmt.Sprintf("broker %d cannot compact %s, which grows there: %s", d.Broker, operate.FormatPartitions(partitions), f.Reason),
			Next: "the broker goes on by itself when a full disk has free space for the new segment, or corrupt records are repaired. Otherwise remove the cause, and restart the broker"})
	}
	return out
}

// waysToMakeRoomWithoutTime replaces WaysToMakeRoom while deletion by age waits.
const waysToMakeRoomWithoutTime = "'kraftgo topic trim' with --partition and --until offset:N deletes the records below an offset, and 'kraftgo config set topic NAME retention.bytes=BYTES' limits each partition. " +
	"Retention by age frees nothing until the nodes agree on the time. Neither command is for a tiered topic: its files go by themselves when the backup works ('kraftgo bucket status')"

// isAlmostFull reports whether the disk has little free space, both in bytes and as a part of its size.
func isAlmostFull(d operate.LogDir) bool {
	return d.TotalBytes > 0 && d.FreeBytes < 1<<30 && problems.Crosses(operate.DiskAlmostFull, float64(d.FreeBytes)/float64(d.TotalBytes))
}
