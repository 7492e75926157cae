package operate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
)

// BrokerState says whether the controller counts a broker as running.
type BrokerState string

// The states of a broker.
const (
	StateAlive  BrokerState = "alive"
	StateFenced BrokerState = "fenced" // the broker is down, or has not finished its start; it leads no partition
)

// Broker is what the cluster reports about one of its brokers, and what the broker itself reports.
type Broker struct {
	ID                 int32       `json:"broker"`
	Host               string      `json:"host"`
	Port               int32       `json:"port"`
	Rack               string      `json:"rack,omitempty"`
	State              BrokerState `json:"state"`
	Cordoned           bool        `json:"cordoned"` // it gets no new replicas; Apache Kafka does not report it of a broker that is down
	Quorum             QuorumRole  `json:"quorum"`
	Leads              int         `json:"leads"`   // number of partitions that the broker leads
	ReplicaCount       int         `json:"holds"`   // number of its replicas
	LeaderlessReplicas int         `json:"offline"` // number of its replicas whose partition has no leader
	// SetAside says that the broker is far slower than the others, and that the cluster does not wait for it.
	SetAside bool `json:"setAside,omitempty"`
	// Version is the version and commit of kraftgo that the broker runs. [Client.FindVersions] sets
	// it. Brokers of Apache Kafka do not report theirs.
	Version string `json:"version,omitempty"`
	// Release is the name of the broker's release, such as 0.4, and MaxLevel is the highest level of
	// [LevelFeature] that it supports. [Client.FindVersions] sets them too.
	Release  string `json:"release,omitempty"`
	MaxLevel int16  `json:"maxLevel,omitempty"`
	// Pod is the broker's pod in Kubernetes, if it reports one. [Client.FindVersions] sets it too.
	Pod string `json:"pod,omitempty"`
	// Bytes is the size of its replicas. [Client.FindSizes] sets it.
	Bytes *int64 `json:"bytes,omitempty"`

	// Unreachable says that the broker is not fenced, and did not answer.
	Unreachable bool `json:"-"`
	// UnreachableWhy says why there was no answer, as far as this client can know.
	UnreachableWhy string `json:"-"`
	// Partitions are the partitions of which the broker has a replica.
	Partitions []kadm.PartitionDetail `json:"-"`
}

// Address returns the broker's address as clients dial it, HOST:PORT.
func (b *Broker) Address() string { return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))) }

func (b *Broker) isAlive() bool { return b.State == StateAlive }

// Survey is what the brokers and the metadata quorum report about a cluster.
type Survey struct {
	Brokers []*Broker // by id
	Topics  kadm.TopicDetails
	// ListsFenced says that Brokers has all registered brokers, also the fenced ones. If so, a
	// broker that is not in Brokers was removed from the cluster. Kafka before 4.0 lists only
	// brokers that are alive.
	ListsFenced bool

	// HiddenTopics are topics that exist and that this client is not allowed to describe. Only
	// [Client.Health] looks for them.
	HiddenTopics []string
	// MinInSync has min.insync.replicas of the topics that have replicas which are not in sync.
	// Only [Client.Health] requests it.
	MinInSync map[string]int
	// UnprotectedTopics are the compacted topics whose protection a finalize of the upgrade would
	// complete. Only [Client.Health] looks for them.
	UnprotectedTopics []string
	// ProtectiveSettings has, by broker, the settings that protect records and clients. Only
	// [Client.Health] requests them.
	ProtectiveSettings map[int32]map[string]string
	// Features has the features that are supported by the brokers that answered. The other brokers
	// are in Features.Unresponsive.
	Features Features

	Quorum Quorum
	// QuorumErr is why Quorum is not known. Apache Kafka with ZooKeeper has no quorum, and does not
	// support the request.
	QuorumErr error

	moves map[TopicPartition]Reassignment // nil: there are none, or they are not known

	withoutListener map[int32]bool                 // see brokersWithoutListener; only AssessHealth sets it
	notes           map[int32]admincall.BrokerNote // by broker
}

// Broker returns the broker with an id, or nil if Brokers does not have it.
func (s *Survey) Broker(id int32) *Broker {
	i := slices.IndexFunc(s.Brokers, func(b *Broker) bool { return b.ID == id })
	if i < 0 {
		return nil
	}
	return s.Brokers[i]
}

// Survey lists the brokers, finds out which of them answer and which are cordoned, and describes
// the metadata quorum.
func (c *Client) Survey(ctx context.Context) (Survey, error) {
	s, err := c.listBrokers(ctx)
	if err != nil {
		return s, err
	}
	return c.completeSurvey(ctx, s), nil
}

// completeSurvey adds what the result of listBrokers lacks.
func (c *Client) completeSurvey(ctx context.Context, s Survey) Survey {
	s.Features = c.markUnreachable(ctx, s.Brokers)
	c.markCordoned(ctx, s.Brokers)
	s.Quorum, s.QuorumErr = c.requestQuorum(ctx, c.wayToController(&s))
	for _, r := range s.Quorum.Replicas {
		if b := s.Broker(r.Node); b != nil {
			b.Quorum = r.Role
		}
	}
	return s
}

// Broker returns one broker of [Client.Survey], or an error if it is not registered.
func (c *Client) Broker(ctx context.Context, id int32) (*Broker, error) {
	s, err := c.Survey(ctx)
	if err != nil {
		return nil, err
	}
	b := s.Broker(id)
	if b == nil {
		return nil, refuseUnregistered(id)
	}
	return b, nil
}

// listBrokers returns a Survey with the brokers and topics, which any broker can report. The Survey
// has no quorum, Unreachable of its brokers is not set, and Cordoned only if kraftgo notes it.
func (c *Client) listBrokers(ctx context.Context) (Survey, error) { return c.listBrokersWith(ctx, nil) }

// listBrokersWith is listBrokers for a caller that has just listed all topics, unless topics is nil.
func (c *Client) listBrokersWith(ctx context.Context, topics kadm.TopicDetails) (Survey, error) {
	response, err := c.describeCluster(ctx)
	if err != nil {
		return Survey{}, err
	}
	if topics != nil {
		// Checks update the partitions of a Survey, and the caller may share its topics.
		topics = maps.Clone(topics)
		for name, t := range topics {
			t.Partitions = maps.Clone(t.Partitions)
			topics[name] = t
		}
		return newSurvey(response, topics), nil
	}
	metadata, err := requestAnyBroker(ctx, c.allTopics)
	if err != nil {
		return Survey{}, WrapError(describingBrokers, err)
	}
	return newSurvey(response, metadata.Topics), nil
}

const describingBrokers = "describe the brokers"

func (c *Client) describeCluster(ctx context.Context) (*kmsg.DescribeClusterResponse, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	admincall.BrokerNotes.Request.Set(&request.UnknownTags)
	response, err := requestAnyBroker(ctx, func(ctx context.Context) (*kmsg.DescribeClusterResponse, error) {
		return new(*request).RequestWith(ctx, c.kafka)
	})
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	return response, WrapError(describingBrokers, err)
}

// AnsweringBrokers reports for each registered broker whether it is alive and answers. The metadata alone does
// not show that: without a controller, it lists dead brokers as alive.
func (c *Client) AnsweringBrokers(ctx context.Context) (map[int32]bool, error) {
	response, err := c.describeCluster(ctx)
	if err != nil {
		return nil, err
	}
	s := newSurvey(response, nil)
	c.markUnreachable(ctx, s.Brokers)
	out := map[int32]bool{}
	for _, b := range s.Brokers {
		out[b.ID] = s.answers(b.ID)
	}
	return out, nil
}

// newSurvey returns a Survey without the quorum, from the brokers in a response and the topics of
// the cluster.
func newSurvey(response *kmsg.DescribeClusterResponse, topics kadm.TopicDetails) Survey {
	s := Survey{Topics: topics, ListsFenced: response.Version >= 2, notes: readBrokerNotes(response)}
	byID := map[int32]*Broker{}
	for _, from := range response.Brokers {
		b := &Broker{ID: from.NodeID, Host: from.Host, Port: from.Port, State: StateAlive, Quorum: RoleNone}
		if from.Rack != nil {
			b.Rack = *from.Rack
		}
		if from.IsFenced {
			b.State = StateFenced
		}
		b.SetAside = b.isAlive() && s.notes[b.ID].Slow != nil
		b.Cordoned = s.notes[b.ID].Cordoned
		byID[b.ID] = b
		s.Brokers = append(s.Brokers, b)
	}
	slices.SortFunc(s.Brokers, func(a, b *Broker) int { return int(a.ID - b.ID) })
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if b := byID[p.Leader]; b != nil {
			b.Leads++
		}
		for _, id := range p.Replicas {
			if b := byID[id]; b != nil {
				b.ReplicaCount++
				b.Partitions = append(b.Partitions, p)
				if p.Leader < 0 {
					b.LeaderlessReplicas++
				}
			}
		}
	})
	return s
}

// markUnreachable sets Unreachable of the brokers that do not answer although the cluster lists
// them as alive. There can be such brokers, since a new controller needs a while to fence those
// that are down. The result has the features of the brokers that answer.
func (c *Client) markUnreachable(ctx context.Context, brokers []*Broker) Features {
	var mu sync.Mutex // guards answers
	answers := map[int32]*kmsg.ApiVersionsResponse{}
	requestEachBroker(ctx, brokers, (*Broker).isAlive, func(ctx context.Context, b *Broker) {
		request := kmsg.NewPtrApiVersionsRequest()
		request.ClientSoftwareName, request.ClientSoftwareVersion = "kraftgo", "client"
		answer, err := requestTo[*kmsg.ApiVersionsResponse](ctx, c, b.ID, request)
		if err != nil {
			b.Unreachable, b.UnreachableWhy = true, describeSilence(b, err)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		answers[b.ID] = answer
	})
	out := newFeatures(answers)
	for _, b := range brokers {
		if answers[b.ID] == nil {
			out.Unresponsive = append(out.Unresponsive, b.ID)
		}
	}
	return out
}

// windowsRefused is the error of Windows for a refused connection (WSAECONNREFUSED). There,
// [syscall.ECONNREFUSED] is a number that the system never returns.
const windowsRefused = syscall.Errno(10061)

// describeSilence returns why a broker did not answer. If the reason does not change, each attempt
// gets the same text. The text of err can differ, since it can have the port of this client's
// connection in it.
func describeSilence(b *Broker, err error) string {
	var dns *net.DNSError
	switch {
	case errors.Is(err, syscall.ECONNREFUSED) || runtime.GOOS == "windows" && errors.Is(err, windowsRefused):
		return fmt.Sprintf("nothing listens at %s: its process does not run", b.Address())
	case errors.As(err, &dns):
		return fmt.Sprintf("this machine does not know the name %s", b.Host)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("there was no answer from %s within %s: its machine or the network may be down, or its process hangs", b.Address(), responseTimeout)
	}
	return fmt.Sprintf("the connection to %s fails", b.Address())
}

// Summary is the size of a cluster and the addresses of its brokers.
type Summary struct {
	Cluster    string          `json:"cluster"`
	Controller int32           `json:"controller"` // -1: none
	Topics     int             `json:"topics"`     // without internal ones
	Partitions int             `json:"partitions"` // of these topics
	Brokers    []BrokerAddress `json:"brokers"`
}

// BrokerAddress is where clients reach a broker.
type BrokerAddress struct {
	ID   int32  `json:"broker"`
	Host string `json:"host"`
	Port int32  `json:"port"`
	Rack string `json:"rack,omitempty"`
}

// Summary returns what one broker knows about the cluster.
func (c *Client) Summary(ctx context.Context) (Summary, error) {
	m, err := c.allTopics(ctx)
	if err != nil {
		return Summary{}, WrapError("describe the cluster", err)
	}
	out := Summary{Cluster: m.Cluster, Controller: m.Controller, Brokers: []BrokerAddress{}}
	for _, t := range m.Topics {
		if !t.IsInternal {
			out.Topics++
			out.Partitions += len(t.Partitions)
		}
	}
	for _, b := range m.Brokers {
		address := BrokerAddress{ID: b.NodeID, Host: b.Host, Port: b.Port}
		if b.Rack != nil {
			address.Rack = *b.Rack
		}
		out.Brokers = append(out.Brokers, address)
	}
	return out, nil
}

// RemoveBroker unregisters a broker. If that broker runs kraftgo, it then shuts down. Records that
// only this broker has are lost. So without force, RemoveBroker refuses to remove a broker that has
// replicas. It also refuses to remove a broker that is alive. In both cases, the error is a
// [BrokerInUseError].
func (c *Client) RemoveBroker(ctx context.Context, id int32, force bool) error {
	b, err := c.Broker(ctx, id)
	if err != nil {
		return err
	}
	if !force && (b.isAlive() || b.ReplicaCount > 0) {
		return &Error{&BrokerInUseError{Broker: id, Alive: b.isAlive(), Replicas: b.ReplicaCount}}
	}
	if !force {
		s, err := c.listBrokers(ctx)
		if err == nil {
			err = c.checkNothingHidden(ctx, s.Brokers, id)
		}
		if err != nil {
			return err
		}
	}
	return c.unregisterBroker(ctx, fmt.Sprintf("remove broker %d", id), id)
}

func (c *Client) unregisterBroker(ctx context.Context, doing string, id int32) error {
	request := kmsg.NewPtrUnregisterBrokerRequest()
	request.BrokerID = id
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return WrapError(doing, err)
	}
	return wrapCode(doing, response.ErrorCode, response.ErrorMessage)
}
