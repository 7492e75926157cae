package compare

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
)

const (
	// comparedAtATime is how many partitions are compared concurrently.
	comparedAtATime = 4
	// maxSuspectKeys is how many keys the comparison of one partition holds in memory.
	maxSuspectKeys = 200_000
	// replicaPatience is how long a comparison waits for a replica that does not serve a fetch, or
	// whose last stable offset is behind. This covers an election, and a follower's wait for the
	// high watermark.
	replicaPatience = 10 * time.Second
)

// ReplicaComparison is the result of comparing the replicas of a partition.
type ReplicaComparison struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"` // -1: none
	// ByKey says that the newest record of each key was compared, and not every record.
	ByKey bool  `json:"byKey"`
	Start int64 `json:"start"` // the offsets from Start to below End were compared
	End   int64 `json:"end"`
	// Groups has the brokers whose replicas were compared. Those in one group agree with each other.
	Groups      [][]int32           `json:"groups"`
	Differences int64               `json:"differences"` // number of keys or offsets that differ
	Examples    []ReplicaDifference `json:"examples"`    // a few of them
	Stuck       []StuckReplica      `json:"stuck"`       // not in Groups
	Unread      []UnreadReplica     `json:"unread"`      // not in Groups
}

// Differs reports whether consumers get different records from different replicas.
func (c ReplicaComparison) Differs() bool { return c.Differences > 0 || len(c.Stuck) > 0 }

// ReplicaDifference is a key or an offset for which replicas have different records.
type ReplicaDifference struct {
	Key     []byte          `json:"key"`     // base64 in JSON
	Records []ReplicaRecord `json:"records"` // two with the same offset differ in their contents
}

// ReplicaRecord is the record that some replicas have in a [ReplicaDifference].
type ReplicaRecord struct {
	Brokers []int32 `json:"brokers"`
	Offset  int64   `json:"offset"` // -1: they have none, or the key is deleted
}

// StuckReplica is a replica on which a transaction stays open that has ended on another replica.
// Its read_committed consumers get no records from LastStable on.
type StuckReplica struct {
	Broker        int32 `json:"broker"`
	LastStable    int64 `json:"lastStable"`
	HighWatermark int64 `json:"highWatermark"`
}

// UnreadReplica is a replica that could not be compared.
type UnreadReplica struct {
	Broker int32  `json:"broker"`
	Reason string `json:"reason"`
}

// Options say what [Replicas] compares.
type Options struct {
	Partitions kadm.TopicsSet // nil: those of all compacted topics, the internal ones too
	// Progress is called before the first partition and after each, one call at a time. It may be
	// nil.
	Progress func(done, total int)
}

// Replicas reads every replica of some partitions as a read_committed consumer, and returns
// how they differ, sorted by partition. In a compacted partition it compares the newest record of
// each key, in others every record. It compares the offsets that all replicas have. Producers,
// cleaners and retention may be at work meanwhile.
func Replicas(ctx context.Context, c *operate.Client, o Options) ([]ReplicaComparison, error) {
	s, list, compacted, err := chooseCompared(ctx, c, o)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex // guards done, and serializes the calls of Progress
	done := 0
	advance := func(n int) {
		mu.Lock()
		defer mu.Unlock()
		if done += n; o.Progress != nil {
			o.Progress(done, len(list))
		}
	}
	advance(0)
	out := make([]ReplicaComparison, len(list))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(comparedAtATime)
	for i, p := range list {
		group.Go(func() error {
			at := operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}
			out[i] = ReplicaComparison{Topic: p.Topic, Partition: p.Partition, Leader: p.Leader, ByKey: compacted[p.Topic], Stuck: []StuckReplica{}, Unread: []UnreadReplica{}}
			var readers []*fetch.ReplicaReader
			for _, id := range slices.Sorted(slices.Values(p.Replicas)) {
				switch {
				case !s.Answers(id):
					out[i].Unread = append(out[i].Unread, UnreadReplica{id, "the broker is down, or does not answer"})
				case !slices.Contains(p.ISR, id):
					out[i].Unread = append(out[i].Unread, UnreadReplica{id, "it is not in sync"})
				default:
					readers = append(readers, &fetch.ReplicaReader{Broker: id, Source: fetch.BrokerReplica{Client: c, Broker: id, At: at, TopicID: s.Topics[p.Topic].ID, Isolation: fetch.Committed}, Patience: replicaPatience})
				}
			}
			if err := out[i].compare(ctx, readers, maxSuspectKeys); err != nil {
				return operate.WrapError("compare the replicas of "+at.String(), err)
			}
			advance(1)
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return out, nil
}

// compare fills in the result. If a replica fails, it begins again with the others.
func (c *ReplicaComparison) compare(ctx context.Context, readers []*fetch.ReplicaReader, maxKeys int) error {
	for {
		scan := newReplicaScan(readers, maxKeys)
		var err error
		switch {
		case len(readers) < 2:
			scan.end, err = scan.awaitCommonEnd(ctx)
		case c.ByKey:
			err = scan.compareKeys(ctx)
		default:
			err = scan.compareRecords(ctx)
		}
		var failed *fetch.ReplicaError
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, &failed):
			r := failed.Reader
			if errors.Is(err, errStableOffsetStuck) {
				c.Stuck = append(c.Stuck, StuckReplica{r.Broker, r.Stable, r.High})
			} else {
				c.Unread = append(c.Unread, UnreadReplica{r.Broker, err.Error()})
			}
			readers = slices.DeleteFunc(slices.Clone(readers), func(other *fetch.ReplicaReader) bool { return other == r })
		case err != nil:
			return err
		case !c.ByKey && scan.count > 0 && scan.gapCount == scan.count:
			c.ByKey = true // the topic may have been compacted before its cleanup.policy changed
		default:
			c.Start, c.End = min(scan.start(), scan.end), scan.end
			c.Groups, c.Differences, c.Examples = scan.groups(), scan.count, scan.examples
			return nil
		}
	}
}

// chooseCompared returns the partitions that o asks for, sorted, and which topics are compacted.
func chooseCompared(ctx context.Context, c *operate.Client, o Options) (s operate.Survey, list []kadm.PartitionDetail, compacted map[string]bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	if s, err = c.ListBrokers(ctx); err != nil {
		return s, nil, nil, err
	}
	c.MarkUnreachable(ctx, s.Brokers)
	names := slices.Sorted(maps.Keys(o.Partitions))
	for _, name := range names {
		if _, listed := s.Topics[name]; !listed {
			if s.Topics[name], err = c.Topic(ctx, name); err != nil {
				return s, nil, nil, err
			}
		}
	}
	if o.Partitions == nil {
		names = slices.Sorted(maps.Keys(s.Topics))
	}
	compacted = c.FindCompacted(ctx, names)
	for _, name := range names {
		if _, known := compacted[name]; !known {
			if _, err := c.DescribeTopics(ctx, name); err != nil { // for the reason
				return s, nil, nil, err
			}
			return s, nil, nil, operate.Refuse("no broker reported the %s of topic %s; try again", operate.CleanupPolicySetting, name)
		}
		if o.Partitions == nil && !compacted[name] {
			continue
		}
		partitions := s.Topics[name].Partitions
		for p := range o.Partitions[name] {
			if _, ok := partitions[p]; !ok {
				return s, nil, nil, operate.Refuse("topic %s has no partition %d: it has %d", name, p, len(partitions))
			}
		}
		for _, p := range partitions.Sorted() {
			if o.Partitions == nil || o.Partitions.Lookup(name, p.Partition) {
				list = append(list, p)
			}
		}
	}
	return s, list, compacted, nil
}
