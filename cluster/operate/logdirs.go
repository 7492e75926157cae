package operate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// LogDir is a log directory, as its broker describes it.
type LogDir struct {
	Broker     int32
	Path       string
	Err        error    // why the broker cannot use the directory; nil: it can
	FreeBytes  int64    // of its disk
	TotalBytes int64    // of its disk; -1: not known
	Topics     []string // of the partitions in it, in any order
	// Faults says why clients cannot write partitions, or cannot read them.
	Faults []PartitionFault
	// CompactionFaults says why the broker cannot compact partitions. Clients can still use them.
	CompactionFaults []PartitionFault
	// RemovalDelays names the replicas because of which partitions that the broker leads keep expired
	// tombstones and transaction markers.
	RemovalDelays []PartitionFault

	bytes int64              // of its replicas
	disk  control.DiskInPlan // zero if the directory gets no replicas, or its size is not known
}

// PartitionFault says what is wrong with the replica of a partition. Only brokers of kraftgo report
// such faults.
type PartitionFault struct {
	TopicPartition
	Reason string
}

// LogDirs requests the log directories of all brokers that are alive. Brokers that do not answer
// are left out.
func (c *Client) LogDirs(ctx context.Context) ([]LogDir, error) {
	s, err := c.listBrokers(ctx)
	if err != nil {
		return nil, err
	}
	return c.logDirsOf(ctx, s.Brokers), nil
}

// logDirsOf is LogDirs for some brokers. It sends no request to those that are fenced or
// Unreachable.
func (c *Client) logDirsOf(ctx context.Context, brokers []*Broker) []LogDir {
	return c.requestLogDirs(ctx, &Survey{Brokers: brokers}, newGaps())
}

// requestLogDirs is logDirsOf, and notes in g the brokers that it leaves out.
func (c *Client) requestLogDirs(ctx context.Context, s *Survey, g *gaps) []LogDir {
	var mu sync.Mutex // guards byBroker
	byBroker := map[int32][]LogDir{}
	g.askEach(ctx, s, subjectLogDirs, func(ctx context.Context, b *Broker) error {
		response, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, c.kafka.Broker(int(b.ID)))
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		byBroker[b.ID] = newLogDirs(b.ID, response)
		return kerr.ErrorForCode(response.ErrorCode)
	})
	var out []LogDir
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		out = append(out, byBroker[id]...)
	}
	return out
}

func newLogDirs(broker int32, response *kmsg.DescribeLogDirsResponse) []LogDir {
	var out []LogDir
	for _, from := range response.Dirs {
		dir := LogDir{Broker: broker, Path: from.Dir, Err: kerr.ErrorForCode(from.ErrorCode), FreeBytes: from.UsableBytes, TotalBytes: from.TotalBytes}
		if dir.Err == nil && from.TotalBytes > 0 && !from.IsCordoned {
			dir.disk = diskOf(&from)
		}
		for _, t := range from.Topics {
			dir.Topics = append(dir.Topics, t.Topic)
			for _, p := range t.Partitions {
				dir.bytes += p.Size
				add := func(list *[]PartitionFault, field admincall.Text[string]) {
					if text, err := field.Get(&p.UnknownTags); err == nil {
						*list = append(*list, PartitionFault{TopicPartition{t.Topic, p.Partition}, text})
					}
				}
				add(&dir.Faults, admincall.Fault)
				add(&dir.CompactionFaults, admincall.CompactionFault)
				add(&dir.RemovalDelays, admincall.RemovalDelay)
			}
		}
		out = append(out, dir)
	}
	return out
}

func diskOf(dir *kmsg.DescribeLogDirsResponseDir) control.DiskInPlan {
	disk := control.DiskInPlan{Total: dir.TotalBytes, Free: dir.UsableBytes}
	// Apache Kafka sends none of these.
	disk.ID, _ = admincall.FileSystem.Get(&dir.UnknownTags)
	disk.Freeing, _ = admincall.FreeingBytes.Get(&dir.UnknownTags)
	if capacity, ok := admincall.Capacity.Get(&dir.UnknownTags); ok {
		disk.Total = capacity
	}
	return disk
}

// FindSizes sets Bytes of the brokers that are alive and answer.
func (c *Client) FindSizes(ctx context.Context, brokers []*Broker) {
	for _, d := range c.logDirsOf(ctx, brokers) {
		b := brokers[slices.IndexFunc(brokers, func(b *Broker) bool { return b.ID == d.Broker })]
		if b.Bytes == nil {
			b.Bytes = new(int64)
		}
		*b.Bytes += d.bytes
	}
}

// problems returns a problem if the broker cannot use the directory, and one for each reason why
// clients cannot write partitions in it, or cannot read them.
func (d LogDir) problems() []Problem {
	var out []Problem
	if d.Err != nil {
		out = append(out, Problem{Kind: LogDirFailed, Severity: Warning, Broker: d.Broker,
			Text: fmt.Sprintf("broker %d cannot use its log directory %s: %v", d.Broker, d.Path, d.Err),
			Next: "look for errors of this disk in the broker's log, and repair or replace the disk. Then restart the broker if it runs Apache Kafka; a broker that runs kraftgo uses the disk again by itself"})
	}
	var faults problemsByReason
	for _, f := range d.Faults {
		faults.add(PartitionsFaulty, f.Reason, f.TopicPartition)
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
func (d LogDir) compactionNotes() []Problem {
	var out []Problem
	for _, f := range d.CompactionFaults {
		partitions := []TopicPartition{f.TopicPartition}
		out = append(out, Problem{Kind: PartitionsUncleanable, Severity: Note, Broker: d.Broker, Partitions: partitions,
			Text: fmt.Sprintf("broker %d cannot compact %s, which grows there: %s", d.Broker, formatPartitions(partitions), f.Reason),
			Next: "the broker goes on by itself when a full disk has free space for the new segment, or corrupt records are repaired. Otherwise remove the cause, and restart the broker"})
	}
	return out
}

// waysToMakeRoom are commands that make room on the disk of a broker that still serves clients.
const waysToMakeRoom = "'kraftgo topic trim' deletes old records, 'kraftgo config set topic NAME retention.ms=MS' keeps them for a shorter time, and 'kraftgo reassign plan --spread' moves replicas if other brokers have free space. " +
	tieredTopicAdvice

// waysToMakeRoomWithoutTime replaces waysToMakeRoom while deletion by age waits.
const waysToMakeRoomWithoutTime = "'kraftgo topic trim' with --partition and --until offset:N deletes the records below an offset, and 'kraftgo config set topic NAME retention.bytes=BYTES' limits each partition. " +
	"Retention by age frees nothing until the nodes agree on the time. Neither command is for a tiered topic: its files go by themselves when the backup works ('kraftgo bucket status')"

// tieredTopicAdvice goes with each advice to delete old records, since those of a tiered topic are not on the disk.
const tieredTopicAdvice = "Do not trim a tiered topic or shorten its retention.ms, which deletes its records in the bucket first: " +
	"its files go by themselves when the backup works ('kraftgo bucket status')"

// isAlmostFull reports whether the disk has little free space, both in bytes and as a part of its size.
func (d LogDir) isAlmostFull() bool {
	return d.TotalBytes > 0 && d.FreeBytes < 1<<30 && problems.Crosses(DiskAlmostFull, float64(d.FreeBytes)/float64(d.TotalBytes))
}
