package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// sourceTimeout is how long the source may take for a response, besides the wait of a fetch.
	sourceTimeout = 10 * time.Second
	// firstMetadataTimeout is how long the first attempt to get metadata may take. Each further attempt goes to
	// another broker, and has twice the time.
	firstMetadataTimeout = 2 * time.Second
	maxResponseBytes     = 256 << 20
)

// source is a client of the source cluster. Any goroutine may use it.
type source struct {
	client    *kgo.Client
	admin     *kadm.Client
	cluster   *operate.Client
	clusterID string // that the source must have; "": any
	// hasStreamsGroups reports whether this cluster, not the source, offers streams groups.
	hasStreamsGroups func() bool
}

// connect returns a client for the source of a mirror. It opens no connection yet.
func (s *Service) connect(d *definition) (*source, error) {
	login, err := openLogin(s.opts.Secrets, d.name, d.login)
	if err != nil {
		return nil, err
	}
	options, err := clientlogin.PortableOptions(login, s.opts.Dial)
	if err != nil {
		return nil, fmt.Errorf("the login for the source: %w", err)
	}
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(d.Servers...), kgo.ClientID("kraftgo-mirror-" + d.name), kgo.SoftwareNameAndVersion("kraftgo", "mirror"), kgo.DisableClientMetrics(),
		kgo.RequestRetries(3), kgo.RequestTimeoutOverhead(sourceTimeout), kgo.MetadataMinAge(250 * time.Millisecond), kgo.BrokerMaxReadBytes(maxResponseBytes),
	}, options...)...)
	if err != nil {
		return nil, err
	}
	hasStreamsGroups := func() bool { return s.image().Features()[control.StreamsVersion] > 0 }
	return &source{hasStreamsGroups: hasStreamsGroups, client: client, admin: kadm.NewClient(client), cluster: operate.NewClient(client), clusterID: d.SourceCluster}, nil
}

// sourceError returns an error of a request to the source, with the next step.
func sourceError(doing string, err error) error {
	if err == nil {
		return nil
	}
	next := ""
	var code *kerr.Error
	var closed *kgo.ErrFirstReadEOF
	switch {
	case isLoginRefusal(err):
		next = "; give the right login with --from-config of 'kraftgo mirror create' or 'kraftgo mirror alter'"
	case errors.Is(err, kerr.IllegalSaslState):
		next = "; this port takes no login: use the source's port for SASL, or leave out --from-config"
	case errors.As(err, &closed):
		next = "; --from-config takes the settings for TLS and the login"
	case isDenial(err):
		next = "; grant the mirror's user that permission at the source"
	case !errors.As(err, &code):
		next = "; the brokers here must reach the addresses of --from, and all that the source advertises"
	}
	return fmt.Errorf("%w%s", operate.WrapError(doing+" at the source", err), next)
}

func isLoginRefusal(err error) bool {
	return errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism)
}

func isDenial(err error) bool {
	return errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed)
}

// sourceTopic is a topic in the metadata of the source.
type sourceTopic struct {
	name        string
	id          wire.TopicID
	code        wire.ErrorCode
	isInternal  bool
	mayRead     bool // also if the source does not say, or was not asked
	replicas    int
	isAnyInSync bool    // a partition has all its replicas in sync, so it is not being moved
	partitions  []route // by number
}

// route says where a partition of the source is read.
type route struct {
	leader int32 // below 0: none
	epoch  wire.LeaderEpoch
}

// sourceTopics has topics of the source by name.
type sourceTopics map[string]*sourceTopic

// of returns the source of a topic. If it has none any more, the result is nil, and gone says why. If that is not
// known, problem says why.
func (all sourceTopics) of(name string, id wire.TopicID) (t *sourceTopic, gone, problem string) {
	switch t = all[name]; {
	case t == nil || t.code == wire.ErrUnknownTopicOrPartition:
		return nil, "the topic was deleted at the source", ""
	case t.code != wire.ErrNone:
		return nil, "", sourceError("describe the topic", kerr.ErrorForCode(int16(t.code))).Error()
	case !id.IsZero() && !t.id.IsZero() && t.id != id:
		return nil, "the topic was deleted at the source, and created again", ""
	}
	return t, "", ""
}

// topics returns topics of the source, or all if names is nil.
func (s *source) topics(ctx context.Context, names []string) (sourceTopics, error) {
	all, _, err := s.metadata(ctx, names, false)
	return all, err
}

// metadata is topics, and also returns the id of the cluster. withRights asks which topics may be read.
func (s *source) metadata(ctx context.Context, names []string, withRights bool) (_ sourceTopics, clusterID string, err error) {
	request := &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: withRights}
	if names != nil {
		request.Topics = make([]kmsg.MetadataRequestTopic, len(names))
	}
	for i := range names {
		request.Topics[i].Topic = &names[i]
	}
	var response *kmsg.MetadataResponse
	for timeout := firstMetadataTimeout; ; timeout *= 2 {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		response, err = request.RequestWith(attempt, s.client)
		hasTimedOut := attempt.Err() != nil
		cancel()
		if err == nil {
			break
		}
		if !hasTimedOut || ctx.Err() != nil || timeout*2 > sourceTimeout {
			return nil, "", sourceError("list the topics", err)
		}
	}
	if response.ClusterID != nil {
		clusterID = *response.ClusterID
	}
	if s.clusterID != "" && clusterID != s.clusterID {
		return nil, "", fmt.Errorf("the source's address leads to cluster %q, and the mirror's source is %q: give its address with 'kraftgo mirror alter' and --from", clusterID, s.clusterID)
	}
	all := sourceTopics{}
	for _, a := range response.Topics {
		if a.Topic == nil {
			continue
		}
		t := &sourceTopic{name: *a.Topic, id: a.TopicID, code: wire.ErrorCode(a.ErrorCode), isInternal: a.IsInternal, partitions: make([]route, len(a.Partitions))}
		t.mayRead = !withRights || a.AuthorizedOperations == math.MinInt32 || a.AuthorizedOperations&(1<<auth.Read) != 0
		for _, p := range a.Partitions {
			if p.Partition < 0 || int(p.Partition) >= len(t.partitions) {
				t.code = wire.ErrLeaderNotAvailable // the broker knows only some of the partitions yet
				break
			}
			t.partitions[p.Partition] = route{p.Leader, wire.LeaderEpoch(p.LeaderEpoch)}
			if t.replicas == 0 || len(p.Replicas) < t.replicas { // a partition that moves has more
				t.replicas = len(p.Replicas)
			}
			t.isAnyInSync = t.isAnyInSync || len(p.ISR) == len(p.Replicas)
		}
		all[t.name] = t
	}
	return all, clusterID, nil
}

// countReplicas corrects the numbers of replicas of topics whose partitions are all being moved.
func (s *source) countReplicas(ctx context.Context, topics []*sourceTopic) {
	if !slices.ContainsFunc(topics, func(t *sourceTopic) bool { return !t.isAnyInSync }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout/4)
	defer cancel()
	moves, _ := s.cluster.Reassignments(ctx) // without the right to list them, the shortest list counts
	counts := map[string]int{}
	for at, move := range moves {
		counts[at.Topic] = max(counts[at.Topic], len(move.Target()))
	}
	for _, t := range topics {
		t.replicas = min(t.replicas, cmp.Or(counts[t.name], t.replicas))
	}
}

// An offsetKind is an offset of a partition that ListOffsets returns.
type offsetKind struct {
	timestamp int64
	isolation int8
}

var (
	logStart   = offsetKind{timestamp: -2}
	watermark  = offsetKind{timestamp: -1}
	lastStable = offsetKind{timestamp: -1, isolation: 1}
)

// offsets returns an offset of each partition whose leader reports it, and the first reason for one that is missing.
func (s *source) offsets(ctx context.Context, routes map[wire.TopicPartition]route, kind offsetKind) (found map[wire.TopicPartition]wire.Offset, first error) {
	byLeader := map[int32]map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for p, r := range routes {
		if r.leader < 0 {
			first = fmt.Errorf("%s has no leader at the source", p)
			continue
		}
		if byLeader[r.leader] == nil {
			byLeader[r.leader] = map[string][]kmsg.ListOffsetsRequestTopicPartition{}
		}
		byLeader[r.leader][p.Topic] = append(byLeader[r.leader][p.Topic], kmsg.ListOffsetsRequestTopicPartition{Partition: int32(p.Partition), CurrentLeaderEpoch: int32(r.epoch), Timestamp: kind.timestamp, MaxNumOffsets: 1})
	}
	found = make(map[wire.TopicPartition]wire.Offset, len(routes))
	var mu sync.Mutex
	var requests sync.WaitGroup
	for leader, topics := range byLeader {
		request := kmsg.NewPtrListOffsetsRequest()
		request.ReplicaID, request.IsolationLevel = -1, kind.isolation
		for name, partitions := range topics {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: name, Partitions: partitions})
		}
		requests.Go(func() {
			response, err := request.RequestWith(ctx, s.client.Broker(int(leader)))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				first = sourceError(fmt.Sprintf("list the offsets of broker %d", leader), err)
				return
			}
			for _, t := range response.Topics {
				for _, a := range t.Partitions {
					if p := (wire.TopicPartition{Topic: t.Topic, Partition: wire.Partition(a.Partition)}); a.ErrorCode == 0 && a.Offset >= 0 {
						found[p] = wire.Offset(a.Offset)
					} else if first == nil {
						first = sourceError(fmt.Sprint("list the offsets of ", p), kerr.ErrorForCode(a.ErrorCode))
					}
				}
			}
		})
	}
	requests.Wait()
	if first == nil && len(found) < len(routes) {
		first = errors.New("the source has not reported the offsets of all partitions")
	}
	return found, first
}

// fetchByName is a fetch of the last version that has names of topics, for a source that reports no ids.
type fetchByName struct{ *kmsg.FetchRequest }

// MaxVersion implements [kmsg.Request].
func (fetchByName) MaxVersion() int16 { return 12 }

func newFetch(wait time.Duration, maxBytes int) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.MinBytes, request.MaxBytes, request.MaxWaitMillis = -1, 1, int32(maxBytes), int32(wait.Milliseconds())
	return request
}

func newFetchPartition(p wire.Partition, epoch wire.LeaderEpoch, offset wire.Offset, maxBytes int) kmsg.FetchRequestTopicPartition {
	q := kmsg.NewFetchRequestTopicPartition()
	q.Partition, q.CurrentLeaderEpoch, q.FetchOffset, q.PartitionMaxBytes = int32(p), int32(epoch), int64(offset), int32(maxBytes)
	return q
}

// fetch sends a fetch to a broker of the source.
func (s *source) fetch(ctx context.Context, broker int32, request *kmsg.FetchRequest, hasIDs bool) (*kmsg.FetchResponse, error) {
	var q kmsg.Request = request
	if !hasIDs {
		q = fetchByName{request}
	}
	response, err := s.client.Broker(int(broker)).Request(ctx, q)
	if err != nil {
		return nil, sourceError(fmt.Sprintf("fetch from broker %d", broker), err)
	}
	return response.(*kmsg.FetchResponse), nil
}
