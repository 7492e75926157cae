package operate

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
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
	Disk  control.DiskInPlan `json:"-"` // zero if the directory gets no replicas, or its size is not known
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
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	return c.LogDirsOf(ctx, s.Brokers), nil
}

// LogDirsOf is LogDirs for some brokers. It sends no request to those that are fenced or
// Unreachable.
func (c *Client) LogDirsOf(ctx context.Context, brokers []*Broker) []LogDir {
	s := Survey{Brokers: brokers}
	return c.CollectLogDirs(func(ask func(context.Context, *Broker) error) {
		RequestEachBroker(ctx, brokers, func(b *Broker) bool { return s.Answers(b.ID) }, func(ctx context.Context, b *Broker) {
			_ = ask(ctx, b) // a broker that fails is left out
		})
	})
}

// CollectLogDirs returns log directories, ordered by broker. askEach chooses the brokers: it calls
// ask for each, also concurrently, and handles the errors.
func (c *Client) CollectLogDirs(askEach func(ask func(context.Context, *Broker) error)) []LogDir {
	var mu sync.Mutex // guards byBroker
	byBroker := map[int32][]LogDir{}
	askEach(func(ctx context.Context, b *Broker) error {
		response, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, c.Kafka.Broker(int(b.ID)))
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		byBroker[b.ID] = NewLogDirs(b.ID, response)
		return kerr.ErrorForCode(response.ErrorCode)
	})
	var out []LogDir
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		out = append(out, byBroker[id]...)
	}
	return out
}

// NewLogDirs returns the log directories in a broker's response.
func NewLogDirs(broker int32, response *kmsg.DescribeLogDirsResponse) []LogDir {
	var out []LogDir
	for _, from := range response.Dirs {
		dir := LogDir{Broker: broker, Path: from.Dir, Err: kerr.ErrorForCode(from.ErrorCode), FreeBytes: from.UsableBytes, TotalBytes: from.TotalBytes}
		if dir.Err == nil && from.TotalBytes > 0 && !from.IsCordoned {
			dir.Disk = diskOf(&from)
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
	for _, d := range c.LogDirsOf(ctx, brokers) {
		b := brokers[slices.IndexFunc(brokers, func(b *Broker) bool { return b.ID == d.Broker })]
		if b.Bytes == nil {
			b.Bytes = new(int64)
		}
		*b.Bytes += d.bytes
	}
}

// WaysToMakeRoom are commands that make room on the disk of a broker that still serves clients.
const WaysToMakeRoom = "'kraftgo topic trim' deletes old records, 'kraftgo config set topic NAME retention.ms=MS' keeps them for a shorter time, and 'kraftgo reassign plan --spread' moves replicas if other brokers have free space. " +
	TieredTopicAdvice

// TieredTopicAdvice goes with each advice to delete old records, since those of a tiered topic are not on the disk.
const TieredTopicAdvice = "Do not trim a tiered topic or shorten its retention.ms, which deletes its records in the bucket first: " +
	"its files go by themselves when the backup works ('kraftgo bucket status')"
