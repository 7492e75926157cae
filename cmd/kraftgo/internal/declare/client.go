package declare

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// Client exports and changes one cluster. Each of its requests has a time limit of its own, so the
// contexts of its methods need none.
type Client struct {
	kafka    *kgo.Client
	cluster  *operate.Client
	registry *subjects.Client
}

// NewClient returns a Client that sends its requests with client. The caller closes client.
func NewClient(client *kgo.Client) *Client {
	return &Client{client, operate.NewClient(client), subjects.Through(client).Client()}
}

const (
	// requestTimeout is longer than the timeout within a request, so that the broker's error arrives.
	requestTimeout = operate.RequestTimeout + 5*time.Second
	retryPause     = 250 * time.Millisecond
	// maxDescribed is how many resources one request describes.
	maxDescribed = 1000
)

// timed calls request with a context that ends after requestTimeout.
func timed[T any](ctx context.Context, request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return request(ctx)
}

// send sends a request whose response has the type R. The text of an error begins with doing.
func send[R kmsg.Response](ctx context.Context, to kmsg.Requestor, doing string, request kmsg.Request) (response R, _ error) {
	answer, err := timed(ctx, func(ctx context.Context) (kmsg.Response, error) { return to.Request(ctx, request) })
	if err != nil {
		return response, operate.WrapError(doing, err)
	}
	return answer.(R), nil
}

// answerError returns the error for the code and message of a response, or nil.
func answerError(doing string, code int16, message *string) error {
	text := ""
	if message != nil {
		text = *message
	}
	return operate.WrapAnswer(doing, kerr.ErrorForCode(code), text)
}

// lookUp returns the topics with some names, or all that the client may see if names is nil, and
// the ids of the live brokers. It bypasses the cache of the client library, and creates no topic.
func (c *Client) lookUp(ctx context.Context, names []string) (topics kadm.TopicDetails, brokers []int32, _ error) {
	request := kmsg.NewPtrMetadataRequest()
	if request.AllowAutoTopicCreation = false; names != nil {
		request.Topics = make([]kmsg.MetadataRequestTopic, len(names))
	}
	for i := range names {
		request.Topics[i].Topic = &names[i]
	}
	response, err := send[*kmsg.MetadataResponse](ctx, c.kafka, "look up topics", request)
	if err != nil {
		return nil, nil, err
	}
	topics = kadm.TopicDetails{}
	for _, t := range response.Topics {
		if t.Topic == nil {
			continue
		}
		detail := kadm.TopicDetail{Topic: *t.Topic, IsInternal: t.IsInternal, Partitions: kadm.PartitionDetails{}, Err: kerr.ErrorForCode(t.ErrorCode)}
		for _, p := range t.Partitions {
			detail.Partitions[p.Partition] = kadm.PartitionDetail{Topic: detail.Topic, Partition: p.Partition, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR}
		}
		topics[detail.Topic] = detail
	}
	for _, b := range response.Brokers {
		brokers = append(brokers, b.NodeID)
	}
	return topics, brokers, nil
}

func (c *Client) replicaCounts(ctx context.Context, topics []kadm.TopicDetail) map[string]int {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return c.cluster.ReplicaCounts(ctx, topics...)
}

func (c *Client) acls(ctx context.Context) ([]access.ACL, error) {
	return timed(ctx, func(ctx context.Context) ([]access.ACL, error) {
		return access.ACLs(ctx, c.cluster, access.ACLFilter{})
	})
}

func (c *Client) users(ctx context.Context) ([]access.User, error) {
	return timed(ctx, func(ctx context.Context) ([]access.User, error) { return access.Users(ctx, c.cluster) })
}

func (c *Client) brokerSettings(ctx context.Context, broker int32) ([]operate.Setting, error) {
	return timed(ctx, func(ctx context.Context) ([]operate.Setting, error) {
		return c.cluster.Settings(ctx, operate.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(broker))})
	})
}

// reported is a setting as a broker describes it.
type reported struct {
	value    string
	isHidden bool // the broker does not report the value
	isOwn    bool // it is set on the topic or group itself
	isAdded  bool // the cluster has set it there, and would not remove it
	synonyms []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
}

// described has the settings of a topic or group by name, or why they cannot be read.
type described struct {
	settings map[string]reported
	err      error
}

// query asks for settings of a topic or group: those with the given keys, or all if keys is nil.
type query struct {
	name string
	keys []string
}

var resourceOfScope = map[config.Scope]kmsg.ConfigResourceType{config.Topic: kmsg.ConfigResourceTypeTopic, config.Group: kmsg.ConfigResourceTypeGroupConfig}

// describe calls each with the answer to each query.
func describe(ctx context.Context, to kmsg.Requestor, scope config.Scope, queries []query, withSynonyms bool, each func(name string, d described)) error {
	for batch := range slices.Chunk(queries, maxDescribed) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		request.IncludeSynonyms = withSynonyms
		for _, q := range batch {
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: resourceOfScope[scope], ResourceName: q.name, ConfigNames: q.keys})
		}
		response, err := send[*kmsg.DescribeConfigsResponse](ctx, to, "describe settings", request)
		if err != nil {
			return err
		}
		if len(response.Resources) != len(batch) {
			return operate.WrapError("describe settings", errNoAnswer)
		}
		for _, r := range response.Resources {
			resource := operate.Resource{Type: r.ResourceType, Name: r.ResourceName}
			d := described{make(map[string]reported, len(r.Configs)), answerError("describe the settings of "+resource.String(), r.ErrorCode, r.ErrorMessage)}
			for _, s := range r.Configs {
				one := reported{
					isHidden: s.Value == nil, synonyms: s.ConfigSynonyms,
					isOwn: s.Source == kmsg.ConfigSourceDynamicTopicConfig || s.Source == kmsg.ConfigSourceGroupConfig,
				}
				if !one.isOwn && config.TurnsTieringOn(s.Name, s.Value) {
					one.isOwn, one.isAdded = true, true
				}
				if s.Value != nil {
					one.value, _ = canonicalValue(scope, s.Name, *s.Value) // a value of another type stays as it is
				} else if !s.IsSensitive && !one.isOwn {
					continue // it has no value
				}
				d.settings[s.Name] = one
			}
			each(r.ResourceName, d)
		}
	}
	return nil
}
