package operate

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// allLogDirs is the value of cordoned.log.dirs that stands for all log directories of a broker.
const allLogDirs = "*"

// Cordon keeps a broker from getting new replicas (KIP-1066). The broker keeps the replicas that it
// has, and the leadership of partitions. If it runs kraftgo and is the controller, another broker
// becomes the controller.
func (c *Client) Cordon(ctx context.Context, broker int32) error {
	s, err := c.listBrokers(ctx)
	if err != nil {
		return err
	}
	return c.setCordon(ctx, s.Brokers, broker, allLogDirs)
}

// Uncordon lets a broker get new replicas again.
func (c *Client) Uncordon(ctx context.Context, broker int32) error {
	s, err := c.listBrokers(ctx)
	if err != nil {
		return err
	}
	// The setting gets an empty value instead of being removed. If it were removed, the value in
	// the broker's settings file would be in force.
	return c.setCordon(ctx, s.Brokers, broker, "")
}

// setCordon sets cordoned.log.dirs of the broker with the given id. The parameter brokers has all
// brokers of the cluster.
func (c *Client) setCordon(ctx context.Context, brokers []*Broker, id int32, logDirs string) error {
	configBroker, err := chooseConfigBroker(brokers, id)
	if err != nil {
		return err
	}
	return c.alterBrokerConfig(ctx, configBroker, id, config.CordonedLogDirs, &logDirs)
}

// chooseConfigBroker returns the broker to which a request about the settings of the broker with
// the given id is sent. If the broker with this id is alive, it is the result, since a broker of
// Apache Kafka answers only about its own settings. If it is not alive, the result is any other
// broker that is alive, since a broker of kraftgo answers about the settings of all brokers. The
// result is NoBroker if no broker is alive.
func chooseConfigBroker(brokers []*Broker, id int32) (int32, error) {
	chosen, registered := NoBroker, false
	for _, b := range brokers {
		if b.isAlive() && (chosen == NoBroker || b.ID == id) {
			chosen = b.ID
		}
		registered = registered || b.ID == id
	}
	if !registered {
		return chosen, refuseUnregistered(id)
	}
	return chosen, nil
}

// cordon is the state of a broker's setting cordoned.log.dirs.
type cordon struct {
	// value is the value that a request has set; nil: no request has set one. A value in the
	// settings file of the broker does not count. A drain that fails restores the value.
	value *string
	all   bool // all log directories are cordoned
}

// describeCordon returns the cordon of the broker with the given id. It sends the request to
// configBroker, which chooseConfigBroker has returned.
func (c *Client) describeCordon(ctx context.Context, configBroker, id int32) (cordon, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, fmt.Sprint(id), []string{config.CordonedLogDirs}
	request.Resources = append(request.Resources, resource)
	doing := fmt.Sprintf("describe broker %d", id)
	response, err := requestTo[*kmsg.DescribeConfigsResponse](ctx, c, configBroker, request)
	if err != nil {
		return cordon{}, WrapError(doing, err)
	}
	var out cordon
	for _, r := range response.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return cordon{}, WrapError(doing, err)
		}
		for _, s := range r.Configs {
			out.all = s.Value != nil && *s.Value == allLogDirs
			if s.Source == kmsg.ConfigSourceDynamicBrokerConfig {
				out.value = s.Value
			}
		}
	}
	return out, nil
}

// alterBrokerConfig sets a setting of the broker with the given id, or removes the setting if value
// is nil. It sends the request to configBroker, which chooseConfigBroker has returned.
func (c *Client) alterBrokerConfig(ctx context.Context, configBroker, id int32, name string, value *string) error {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeBroker, fmt.Sprint(id)
	setting := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	setting.Name, setting.Value = name, value
	if value == nil {
		setting.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	resource.Configs = append(resource.Configs, setting)
	request.Resources = append(request.Resources, resource)
	doing := fmt.Sprintf("set %s of broker %d", name, id)
	response, err := requestTo[*kmsg.IncrementalAlterConfigsResponse](ctx, c, configBroker, request)
	if err != nil {
		return WrapError(doing, err)
	}
	for _, r := range response.Resources {
		if err := wrapCode(doing, r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// markCordoned sets Cordoned of the brokers that are alive and report that all their log
// directories are cordoned. Brokers of Apache Kafka before 4.3 do not report this, and count as not
// cordoned.
func (c *Client) markCordoned(ctx context.Context, brokers []*Broker) {
	requestEachBroker(ctx, brokers, func(b *Broker) bool { return b.isAlive() && !b.Unreachable }, func(ctx context.Context, b *Broker) {
		request := kmsg.NewPtrDescribeLogDirsRequest()
		request.Topics = []kmsg.DescribeLogDirsRequestTopic{} // the directories alone
		response, err := requestTo[*kmsg.DescribeLogDirsResponse](ctx, c, b.ID, request)
		if err != nil {
			return
		}
		b.Cordoned = len(response.Dirs) > 0
		for _, d := range response.Dirs {
			b.Cordoned = b.Cordoned && d.IsCordoned
		}
	})
}
