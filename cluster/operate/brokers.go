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

// IsAlive reports whether the controller counts the broker as running.
func (b *Broker) IsAlive() bool { return b.State == StateAlive }

// Survey is what the brokers and the metadata quorum report about a cluster.
type Survey struct {
	Brokers []*Broker // by id
	Topics  kadm.TopicDetails
	// ListsFenced says that Brokers has all registered brokers, also the fenced ones. If so, a
	// broker that is not in Brokers was removed from the cluster. Kafka before 4.0 lists only
	// brokers that are alive.
	ListsFenced bool

	// HiddenTopics are topics that exist and that this client is not allowed to describe. Only
	// health.Get looks for them.
	HiddenTopics []string
	// MinInSync has min.insync.replicas of the topics that have replicas which are not in sync.
	// Only health.Get requests it.
	MinInSync map[string]int
	// UnprotectedTopics are the compacted topics whose protection a finalize of the upgrade would
	// complete. Only health.Get looks for them.
	UnprotectedTopics []string
	// ProtectiveSettings has, by broker, the settings that protect records and clients. Only
	// health.Get requests them.
	ProtectiveSettings map[int32]map[string]string
	// Features has the features that are supported by the brokers that answered. The other brokers
	// are in Features.Unresponsive.
	Features Features

	Quorum Quorum
	// QuorumErr is why Quorum is not known. Apache Kafka with ZooKeeper has no quorum, and does not
	// support the request.
	QuorumErr error

	Moves map[TopicPartition]Reassignment `json:"-"` // nil: there are none, or they are not known

	WithoutListener map[int32]bool                 `json:"-"` // only health.Assess sets it
	Notes           map[int32]admincall.BrokerNote `json:"-"` // by broker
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
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return s, err
	}
	return c.CompleteSurvey(ctx, s), nil
}

// CompleteSurvey adds what the result of ListBrokers lacks.
func (c *Client) CompleteSurvey(ctx context.Context, s Survey) Survey {
	s.Features = c.MarkUnreachable(ctx, s.Brokers)
	c.MarkCordoned(ctx, s.Brokers)
	s.Quorum, s.QuorumErr = c.requestQuorum(ctx, c.WayToController(&s))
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
		return nil, RefuseUnregistered(id)
	}
	return b, nil
}

// ListBrokers returns a Survey with the brokers and topics, which any broker can report. The Survey
// has no quorum, Unreachable of its brokers is not set, and Cordoned only if kraftgo notes it.
func (c *Client) ListBrokers(ctx context.Context) (Survey, error) { return c.ListBrokersWith(ctx, nil) }

// ListBrokersWith is ListBrokers for a caller that has just listed all topics, unless topics is nil.
func (c *Client) ListBrokersWith(ctx context.Context, topics kadm.TopicDetails) (Survey, error) {
	response, err := c.DescribeCluster(ctx)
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
		return NewSurvey(response, topics), nil
	}
	metadata, err := RequestAnyBroker(ctx, c.AllTopics)
	if err != nil {
		return Survey{}, WrapError(describingBrokers, err)
	}
	return NewSurvey(response, metadata.Topics), nil
}

const describingBrokers = "describe the brokers"

// DescribeCluster asks any broker for the list of brokers, with the fenced ones.
func (c *Client) DescribeCluster(ctx context.Context) (*kmsg.DescribeClusterResponse, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	admincall.BrokerNotes.Request.Set(&request.UnknownTags)
	response, err := RequestAnyBroker(ctx, func(ctx context.Context) (*kmsg.DescribeClusterResponse, error) {
		return new(*request).RequestWith(ctx, c.Kafka)
	})
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	return response, WrapError(describingBrokers, err)
}

// AnsweringBrokers reports for each registered broker whether it is alive and answers. The metadata alone does
// not show that: without a controller, it lists dead brokers as alive.
func (c *Client) AnsweringBrokers(ctx context.Context) (map[int32]bool, error) {
	response, err := c.DescribeCluster(ctx)
	if err != nil {
		return nil, err
	}
	s := NewSurvey(response, nil)
	c.MarkUnreachable(ctx, s.Brokers)
	out := map[int32]bool{}
	for _, b := range s.Brokers {
		out[b.ID] = s.Answers(b.ID)
	}
	return out, nil
}

// NewSurvey returns a Survey without the quorum, from the brokers in a response and the topics of
// the cluster.
func NewSurvey(response *kmsg.DescribeClusterResponse, topics kadm.TopicDetails) Survey {
	s := Survey{Topics: topics, ListsFenced: response.Version >= 2, Notes: ReadBrokerNotes(response)}
	byID := map[int32]*Broker{}
	for _, from := range response.Brokers {
		b := &Broker{ID: from.NodeID, Host: from.Host, Port: from.Port, State: StateAlive, Quorum: RoleNone}
		if from.Rack != nil {
			b.Rack = *from.Rack
		}
		if from.IsFenced {
			b.State = StateFenced
		}
		b.SetAside = b.IsAlive() && s.Notes[b.ID].Slow != nil
		b.Cordoned = s.Notes[b.ID].Cordoned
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

// MarkUnreachable sets Unreachable of the brokers that do not answer although the cluster lists
// them as alive. There can be such brokers, since a new controller needs a while to fence those
// that are down. The result has the features of the brokers that answer.
func (c *Client) MarkUnreachable(ctx context.Context, brokers []*Broker) Features {
	var mu sync.Mutex // guards answers
	answers := map[int32]*kmsg.ApiVersionsResponse{}
	RequestEachBroker(ctx, brokers, (*Broker).IsAlive, func(ctx context.Context, b *Broker) {
		request := kmsg.NewPtrApiVersionsRequest()
		request.ClientSoftwareName, request.ClientSoftwareVersion = "kraftgo", "client"
		answer, err := RequestTo[*kmsg.ApiVersionsResponse](ctx, c, b.ID, request)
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
		return fmt.Sprintf("there was no answer from %s within %s: its machine or the network may be down, or its process hangs", b.Address(), ResponseTimeout)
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
	m, err := c.AllTopics(ctx)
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
	if !force && (b.IsAlive() || b.ReplicaCount > 0) {
		return &Error{&BrokerInUseError{Broker: id, Alive: b.IsAlive(), Replicas: b.ReplicaCount}}
	}
	if !force {
		s, err := c.ListBrokers(ctx)
		if err == nil {
			err = c.CheckNothingHidden(ctx, s.Brokers, id)
		}
		if err != nil {
			return err
		}
	}
	return c.UnregisterBroker(ctx, fmt.Sprintf("remove broker %d", id), id)
}

// UnregisterBroker removes a broker without the checks of [Client.RemoveBroker]. The text of an
// error begins with doing.
func (c *Client) UnregisterBroker(ctx context.Context, doing string, id int32) error {
	request := kmsg.NewPtrUnregisterBrokerRequest()
	request.BrokerID = id
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return WrapError(doing, err)
	}
	return WrapCode(doing, response.ErrorCode, response.ErrorMessage)
}

// MarkCordoned sets Cordoned of the brokers that are alive and report that all their log
// directories are cordoned. Brokers of Apache Kafka before 4.3 do not report this, and count as not
// cordoned.
func (c *Client) MarkCordoned(ctx context.Context, brokers []*Broker) {
	RequestEachBroker(ctx, brokers, func(b *Broker) bool { return b.IsAlive() && !b.Unreachable }, func(ctx context.Context, b *Broker) {
		request := kmsg.NewPtrDescribeLogDirsRequest()
		request.Topics = []kmsg.DescribeLogDirsRequestTopic{} // the directories alone
		response, err := RequestTo[*kmsg.DescribeLogDirsResponse](ctx, c, b.ID, request)
		if err != nil {
			return
		}
		b.Cordoned = len(response.Dirs) > 0
		for _, d := range response.Dirs {
			b.Cordoned = b.Cordoned && d.IsCordoned
		}
	})
}

// IsKraftgo reports whether the brokers run kraftgo, and not Apache Kafka. It is false if no broker
// has answered.
func (s *Survey) IsKraftgo() bool { return s.Features.Feature(LevelFeature) != nil }

// Answers reports whether a broker is registered, alive and reached.
func (s *Survey) Answers(broker int32) bool {
	b := s.Broker(broker)
	return b != nil && b.IsAlive() && !b.Unreachable
}

// ReadBrokerNotes returns the notes in a response, by broker. Apache Kafka sends none.
func ReadBrokerNotes(response *kmsg.DescribeClusterResponse) map[int32]admincall.BrokerNote {
	notes, err := admincall.BrokerNotes.Response.Get(&response.UnknownTags)
	if err != nil || len(notes) == 0 {
		return nil
	}
	byBroker := map[int32]admincall.BrokerNote{}
	for _, n := range notes {
		byBroker[n.Broker] = n
	}
	return byBroker
}

// AliveBrokers returns all brokers that are alive.
func (c *Client) AliveBrokers(ctx context.Context) (out []int32, err error) {
	s, err := c.ListBrokers(ctx)
	for _, b := range s.Brokers {
		if b.IsAlive() {
			out = append(out, b.ID)
		}
	}
	return out, err
}
