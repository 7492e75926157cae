package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// String returns the name as commands take it: orders:3.
func (p TopicPartition) String() string { return fmt.Sprintf("%s:%d", p.Topic, p.Partition) }

// LogName returns the name of the partition's log directory, as the texts about faults have it:
// orders-3.
func (p TopicPartition) LogName() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// Compare orders partitions by topic, then by number.
func (p TopicPartition) Compare(o TopicPartition) int {
	return cmp.Or(cmp.Compare(p.Topic, o.Topic), cmp.Compare(p.Partition, o.Partition))
}

// FormatPartitions returns the log names of the first few partitions, and how many more there are.
func FormatPartitions(list []TopicPartition) string {
	names := make([]string, len(list))
	for i, p := range list {
		names[i] = p.LogName()
	}
	return FormatNames(names)
}

// Partition is where a partition's replicas are.
type Partition struct {
	Leader      int32 // NoBroker: none
	LeaderEpoch int32
	Replicas    []int32 // the first is the preferred leader; during a reassignment, the replicas that it adds or removes are here too
	InSync      []int32
	Offline     []int32 // replicas on brokers that are down
}

// Reassignment is a partition whose replicas are being changed.
type Reassignment struct {
	Replicas []int32 // all that the partition has during the reassignment
	Adding   []int32
	Removing []int32
}

// Target returns the replicas that the partition has when the reassignment is complete.
func (r Reassignment) Target() []int32 { return Without(r.Replicas, r.Removing) }

// Without returns the members of list that are not in others.
func Without(list, others []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(others, id) })
}

// PartitionStates are all partitions with their replicas, and the reassignments that are under way.
// During a reassignment, the old and the new replicas of a partition are in one list. Such a
// partition is always in Reassignments too, which says which replicas are new and which are to be
// removed.
type PartitionStates struct {
	Partitions    map[TopicPartition]Partition
	Reassignments map[TopicPartition]Reassignment
}

// stateSource answers the two requests from which readStates puts PartitionStates together. No
// response is older than the one before it.
type stateSource interface {
	partitions() (map[TopicPartition]Partition, error)
	reassignments() (map[TopicPartition]Reassignment, error)
}

// readStates puts PartitionStates together. No single request returns both the partitions and the
// reassignments, and reassignments begin and end between two requests. So readStates requests the
// partitions before and after it requests the reassignments. It accepts the state of a partition
// without a reassignment only if both responses agree on the replicas and the leader epoch. In this
// example they do not, since a reassignment from broker 1 to broker 4 has ended meanwhile:
//
//	partitions: 1,2,3,4 at epoch 7     the reassignment is under way
//	reassignments: none                it is complete; removing replica 1 raised the epoch
//	partitions: 2,3,4 at epoch 8       the new state
//
// If a reassignment back to broker 1 has begun before the last response, this response has the
// replicas 1,2,3,4 again. Then only the epoch shows that the responses do not belong together.
//
// readStates repeats the requests until it has accepted a state of each partition, and keeps the
// states that it accepted before. If it had to accept all states at once, it might never return:
// with thousands of reassignments under way, one of them may change between any two requests.
func readStates(source stateSource) (PartitionStates, error) {
	out := PartitionStates{map[TopicPartition]Partition{}, map[TopicPartition]Reassignment{}}
	before, err := source.partitions()
	if err != nil {
		return out, err
	}
	for {
		reassignments, err := source.reassignments()
		if err != nil {
			return out, err
		}
		after, err := source.partitions()
		if err != nil {
			return out, err
		}
		mustRepeat := false
		for at, p := range after {
			if _, settled := out.Partitions[at]; settled {
				continue
			}
			earlier, known := before[at]
			r, moving := reassignments[at]
			switch {
			case moving:
				p.Replicas = r.Replicas // p may already have the replicas of a later reassignment
				out.Reassignments[at] = r
			case !known || earlier.LeaderEpoch != p.LeaderEpoch || !slices.Equal(earlier.Replicas, p.Replicas):
				mustRepeat = true
				continue
			}
			out.Partitions[at] = p
		}
		for at := range out.Partitions {
			if _, exists := after[at]; !exists { // deleted meanwhile
				delete(out.Partitions, at)
				delete(out.Reassignments, at)
			}
		}
		if !mustRepeat {
			return out, nil
		}
		before = after
	}
}

// PartitionStates returns all partitions with their replicas. If the requests fail, for instance
// because the cluster has no controller, it repeats them for a few seconds.
func (c *Client) PartitionStates(ctx context.Context) (PartitionStates, error) {
	for end := time.Now().Add(SlowResponseTimeout); ; {
		out, err := c.statesFromController(ctx)
		var code *kerr.Error
		if err == nil || errors.As(err, &code) && !code.Retriable || time.Now().After(end) {
			return out, err
		}
		if !backoff.Sleep(ctx, RetryPause) {
			return out, err
		}
	}
}

// statesFromController is PartitionStates without repeated requests.
func (c *Client) statesFromController(ctx context.Context) (PartitionStates, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{} // the brokers alone
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return PartitionStates{}, WrapError("describe the cluster", err)
	}
	if response.ControllerID < 0 {
		return PartitionStates{}, Refuse("the cluster has no controller, which alone knows what is being moved")
	}
	return readStates(singleBroker{ctx, c.Kafka.Broker(int(response.ControllerID))})
}

// singleBroker is a stateSource that sends all requests to one broker. The response of another
// broker could be older than the response before it. The broker is the one that the metadata names
// as the controller, since in Kafka with ZooKeeper no other broker lists reassignments.
type singleBroker struct {
	ctx    context.Context
	broker kmsg.Requestor
}

func (b singleBroker) partitions() (map[TopicPartition]Partition, error) {
	out, _, err := ListPartitions(b.ctx, b.broker)
	return out, err
}

func (b singleBroker) reassignments() (map[TopicPartition]Reassignment, error) {
	return ListReassignments(b.ctx, b.broker)
}

// ListPartitions returns all partitions, and the brokers that are alive at the same moment. It
// sends a request of its own, since the metadata that the client library keeps may be seconds old.
func ListPartitions(ctx context.Context, broker kmsg.Requestor) (_ map[TopicPartition]Partition, alive []int32, _ error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = nil // all
	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return nil, nil, WrapError("describe the partitions", err)
	}
	for _, b := range response.Brokers {
		alive = append(alive, b.NodeID)
	}
	out := map[TopicPartition]Partition{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if t.Topic != nil {
				out[TopicPartition{*t.Topic, p.Partition}] = Partition{p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, p.OfflineReplicas}
			}
		}
	}
	return out, alive, nil
}

// Reassignments returns the partitions whose replicas are being changed.
func (c *Client) Reassignments(ctx context.Context) (map[TopicPartition]Reassignment, error) {
	return ListReassignments(ctx, c.Kafka)
}

// ListReassignments is [ListMoves] without the state of the balancer.
func ListReassignments(ctx context.Context, broker kmsg.Requestor) (map[TopicPartition]Reassignment, error) {
	moves, _, err := ListMoves(ctx, broker)
	return moves, err
}

// ListMoves returns all reassignments, and the status of the balancer if the cluster has one.
func ListMoves(ctx context.Context, broker kmsg.Requestor) (map[TopicPartition]Reassignment, *Balancer, error) {
	request := kmsg.NewPtrListPartitionReassignmentsRequest()
	admincall.Balancer.Request.Set(&request.UnknownTags)
	request.TimeoutMillis = int32(RequestTimeout.Milliseconds())
	response, err := request.RequestWith(ctx, broker)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return nil, nil, WrapError("list reassignments", err)
	}
	out := map[TopicPartition]Reassignment{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			out[TopicPartition{t.Topic, p.Partition}] = Reassignment{p.Replicas, p.AddingReplicas, p.RemovingReplicas}
		}
	}
	return out, readBalancer(response), nil
}

// ReplicaSizes has the size of each replica in bytes, by partition and broker id. Replicas whose
// size is not known are missing.
type ReplicaSizes map[TopicPartition]map[int32]int64

// Largest returns the size of a partition's largest replica; 0 if none is known.
func (s ReplicaSizes) Largest(p TopicPartition) int64 {
	largest := int64(0)
	for _, n := range s[p] {
		largest = max(largest, n)
	}
	return largest
}

// ReplicaSizes requests from all brokers the sizes of their replicas of the given partitions, or of
// all if partitions is nil. Sizes that brokers do not report are left out. That is no error, since
// the sizes are only used for estimates.
func (c *Client) ReplicaSizes(ctx context.Context, partitions kadm.TopicsSet) ReplicaSizes {
	out := ReplicaSizes{}
	all, err := c.Admin.DescribeAllLogDirs(ctx, partitions)
	if err != nil && len(all) == 0 {
		return out
	}
	for broker, dirs := range all {
		for _, d := range dirs {
			d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
				at := TopicPartition{p.Topic, p.Partition}
				if out[at] == nil {
					out[at] = map[int32]int64{}
				}
				out[at][broker] = max(out[at][broker], p.Size)
			})
		}
	}
	return out
}
