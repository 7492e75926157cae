package moves

import (
	"cmp"
	"context"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// BrokerChange is what a broker holds before and after a plan.
type BrokerChange struct {
	Broker int32    `json:"broker"`
	Before Holdings `json:"before"`
	After  Holdings `json:"after"`
}

// Holdings is what a broker holds. Each replica counts with the size of its partition's largest one.
type Holdings struct {
	Bytes    int64 `json:"bytes"`
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"` // partitions of which it is the preferred leader
}

// brokerChanges returns what each listed broker holds of all topics. Moves that are under way count as
// complete.
func (l *Layout) brokerChanges(moves []Move) []BrokerChange {
	held := map[int32]Holdings{}
	add := func(replicas []int32, bytes int64, sign int) {
		for k, id := range replicas {
			h := held[id]
			h.Bytes, h.Replicas = h.Bytes+int64(sign)*bytes, h.Replicas+sign
			if k == 0 {
				h.Leaders += sign
			}
			held[id] = h
		}
	}
	for at, p := range l.Partitions {
		if r, isMoving := l.Reassignments[at]; isMoving {
			p.Replicas = r.Target()
		}
		add(p.Replicas, l.Sizes.Largest(at), 1)
	}
	before := maps.Clone(held)
	for _, m := range moves {
		add(m.From, m.replicaBytes, -1)
		add(m.To, m.replicaBytes, 1)
	}
	out := []BrokerChange{}
	for _, b := range l.Brokers {
		out = append(out, BrokerChange{b.ID, before[b.ID], held[b.ID]})
	}
	return out
}

// disksOf returns the disks of the brokers that report them.
func disksOf(ctx context.Context, c *operate.Client, brokers []*operate.Broker) map[int32]control.DiskInPlan {
	var mu sync.Mutex
	out := map[int32]control.DiskInPlan{}
	operate.RequestEachBroker(ctx, brokers, (*operate.Broker).IsAlive, func(ctx context.Context, b *operate.Broker) {
		request := kmsg.NewPtrDescribeLogDirsRequest()
		request.Topics = []kmsg.DescribeLogDirsRequestTopic{} // no partitions
		admincall.WithDisks.Set(&request.UnknownTags)
		response, err := operate.RequestTo[*kmsg.DescribeLogDirsResponse](ctx, c, b.ID, request)
		if err != nil {
			return
		}
		var disks []control.DiskInPlan
		for _, d := range operate.NewLogDirs(b.ID, response) {
			if d.Disk.Total > 0 {
				disks = append(disks, d.Disk)
			}
		}
		mu.Lock()
		defer mu.Unlock()
		out[b.ID] = control.CombineDisks(disks)
	})
	return out
}

// A partition's write rate is estimated from its records of the last writeWindow. A plan does without
// the rates that are not known within rateTimeout.
const (
	writeWindow = 10 * time.Minute
	rateTimeout = 3 * time.Second
)

// writeRates returns how many bytes a second are written to partitions.
func writeRates(ctx context.Context, c *operate.Client, sizes operate.ReplicaSizes) map[operate.TopicPartition]int64 {
	ctx, cancel := context.WithTimeout(ctx, rateTimeout)
	defer cancel()
	// After an error, the results have the partitions of the brokers that have answered.
	starts, _ := c.Admin.ListStartOffsets(ctx)
	recent, _ := c.Admin.ListOffsetsAfterMilli(ctx, time.Now().Add(-writeWindow).UnixMilli())
	ends, _ := c.Admin.ListEndOffsets(ctx)
	rates := map[operate.TopicPartition]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		start, hasStart := starts.Lookup(end.Topic, end.Partition)
		first, hasFirst := recent.Lookup(end.Topic, end.Partition)
		if at := (operate.TopicPartition{Topic: end.Topic, Partition: end.Partition}); hasStart && hasFirst && cmp.Or(start.Err, first.Err, end.Err) == nil && first.Offset >= start.Offset && first.Offset < end.Offset {
			rates[at] = int64(float64(sizes.Largest(at)) * float64(end.Offset-first.Offset) / float64(end.Offset-start.Offset) / writeWindow.Seconds())
		}
	})
	return rates
}

// diskLimit returns the lowest cluster.balance.disk.percent of the brokers whose disks are known. It returns 0, which
// stands for the default, if none reports it: Apache Kafka has no such setting, and the user may lack the right.
func diskLimit(ctx context.Context, c *operate.Client, brokers []*operate.Broker, disks map[int32]control.DiskInPlan) (lowest int) {
	const name = "cluster.balance.disk.percent"
	var mu sync.Mutex // guards lowest
	operate.RequestEachBroker(ctx, brokers, func(b *operate.Broker) bool { return disks[b.ID].Total > 0 }, func(ctx context.Context, b *operate.Broker) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(b.ID)), ConfigNames: []string{name}}}
		response, err := operate.RequestTo[*kmsg.DescribeConfigsResponse](ctx, c, b.ID, request)
		if err != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, r := range response.Resources {
			for _, s := range r.Configs {
				if s.Name != name || s.Value == nil {
					continue
				}
				if percent, err := strconv.Atoi(strings.TrimSpace(*s.Value)); err == nil && (lowest == 0 || percent < lowest) {
					lowest = percent
				}
			}
		}
	})
	return lowest
}
