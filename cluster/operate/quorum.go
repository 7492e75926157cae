package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// QuorumRole is a broker's part in the metadata quorum.
type QuorumRole string

// The roles in the metadata quorum.
const (
	RoleLeader   QuorumRole = "leader" // the controller
	RoleVoter    QuorumRole = "voter"
	RoleObserver QuorumRole = "observer"
	RoleNone     QuorumRole = "-" // the broker is not in the quorum, or the quorum is not known
)

// Quorum is the metadata quorum.
type Quorum struct {
	Leader        int32           `json:"leader"` // -1: none
	Epoch         int32           `json:"epoch"`
	HighWatermark int64           `json:"highWatermark"`
	Replicas      []QuorumReplica `json:"replicas"` // sorted by node
}

// QuorumReplica is a node that has a replica of the metadata log.
type QuorumReplica struct {
	Node   int32      `json:"node"`
	Role   QuorumRole `json:"role"`
	LogEnd int64      `json:"logEnd"`
	Lag    int64      `json:"lag"` // records behind the leader
	// LastFetch is when the leader last heard from the node, by the clock of the leader. It is zero
	// if that is not known.
	LastFetch time.Time `json:"-"`
}

// CountVoters returns how many nodes vote, the leader included.
func (q Quorum) CountVoters() int {
	voters := 0
	for _, r := range q.Replicas {
		if r.Role != RoleObserver {
			voters++
		}
	}
	return voters
}

// quorumTimeout is how long the request for the quorum waits for a controller: longer than an
// election takes.
const quorumTimeout = 6 * time.Second

// quorumRequest is a request for the state of the quorum. It has a timeout, because the client
// library sends requests with a timeout over a connection of their own. A broker answers the
// requests of a connection in order, and if there is no controller, it answers this request only
// after seconds. On a shared connection, a request that checks whether the broker is reachable
// would have to wait for this answer.
type quorumRequest struct{ *kmsg.DescribeQuorumRequest }

// Timeout makes this a [kmsg.TimeoutRequest].
func (quorumRequest) Timeout() int32 { return int32(quorumTimeout.Milliseconds()) }

// Quorum returns the metadata quorum. If there is no controller, the error wraps [ErrNoController].
// Its text names the voters that do not answer. If it is not known which brokers vote, the text
// names all brokers that do not answer.
func (c *Client) Quorum(ctx context.Context) (Quorum, error) {
	return c.requestQuorum(ctx, BoundedRequestor{c.Kafka})
}

func (c *Client) requestQuorum(ctx context.Context, controller kmsg.Requestor) (Quorum, error) {
	const doing = "describe the quorum"
	unknown := Quorum{Leader: -1}
	request := kmsg.NewPtrDescribeQuorumRequest()
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = "__cluster_metadata"
	topic.Partitions = append(topic.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	request.Topics = append(request.Topics, topic)
	bounded, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	var response *kmsg.DescribeQuorumResponse
	answer, err := controller.Request(bounded, quorumRequest{request})
	if err == nil {
		response = answer.(*kmsg.DescribeQuorumResponse)
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kerr.NotController) {
		return unknown, c.describeNoController(ctx, nil)
	}
	if err != nil {
		return unknown, WrapError(doing, err)
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return unknown, WrapError(doing, errors.New("the response of the broker has no quorum"))
	}
	p := response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return unknown, WrapError(doing, err)
	}
	q := newQuorum(p)
	if q.Leader < 0 {
		return q, c.describeNoController(ctx, q.Replicas)
	}
	return q, nil
}

// describeNoController returns an error that wraps ErrNoController, and names the voters that do
// not answer. The parameter quorum has the voters and observers. If it is empty, they are not
// known, and the error names all brokers that do not answer.
func (c *Client) describeNoController(ctx context.Context, quorum []QuorumReplica) error {
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return Refuse("%w", ErrNoController)
	}
	var mu sync.Mutex
	var unresponsive []string
	mayVote := func(b *Broker) bool {
		return len(quorum) == 0 || slices.ContainsFunc(quorum, func(r QuorumReplica) bool { return r.Node == b.ID && r.Role != RoleObserver })
	}
	RequestEachBroker(ctx, s.Brokers, mayVote, func(ctx context.Context, b *Broker) {
		if _, err := c.Kafka.Broker(int(b.ID)).Request(ctx, kmsg.NewPtrApiVersionsRequest()); err != nil {
			mu.Lock()
			defer mu.Unlock()
			unresponsive = append(unresponsive, fmt.Sprintf("broker %d (%s)", b.ID, b.Address()))
		}
	})
	if len(unresponsive) == 0 {
		return Refuse("%w", ErrNoController)
	}
	slices.Sort(unresponsive)
	kind := "voters"
	if len(quorum) == 0 {
		kind = "brokers"
	}
	return Refuse("%w. These %s do not answer: %s", ErrNoController, kind, strings.Join(unresponsive, ", "))
}

func newQuorum(p kmsg.DescribeQuorumResponseTopicPartition) Quorum {
	q := Quorum{Leader: p.LeaderID, Epoch: p.LeaderEpoch, HighWatermark: p.HighWatermark, Replicas: []QuorumReplica{}}
	var leaderEnd int64
	for _, v := range p.CurrentVoters {
		if v.ReplicaID == p.LeaderID {
			leaderEnd = v.LogEndOffset
		}
	}
	for _, v := range p.CurrentVoters {
		role := RoleVoter
		if v.ReplicaID == p.LeaderID {
			role = RoleLeader
		}
		q.Replicas = append(q.Replicas, newQuorumReplica(v, role, leaderEnd))
	}
	for _, v := range p.Observers {
		q.Replicas = append(q.Replicas, newQuorumReplica(v, RoleObserver, leaderEnd))
	}
	slices.SortFunc(q.Replicas, func(a, b QuorumReplica) int { return int(a.Node - b.Node) })
	return q
}

func newQuorumReplica(from kmsg.DescribeQuorumResponseTopicPartitionReplicaState, role QuorumRole, leaderEnd int64) QuorumReplica {
	r := QuorumReplica{Node: from.ReplicaID, Role: role, LogEnd: from.LogEndOffset, Lag: max(0, leaderEnd-from.LogEndOffset)}
	if from.LastFetchTimestamp > 0 {
		r.LastFetch = time.UnixMilli(from.LastFetchTimestamp)
	}
	return r
}
