package moves

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// allLogDirs is the value of cordoned.log.dirs that stands for all log directories of a broker.
const allLogDirs = "*"

// Cordon keeps a broker from getting new replicas (KIP-1066). The broker keeps the replicas that it
// has, and the leadership of partitions. If it runs kraftgo and is the controller, another broker
// becomes the controller.
func Cordon(ctx context.Context, c *operate.Client, broker int32) error {
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return err
	}
	return setCordon(ctx, c, s.Brokers, broker, allLogDirs)
}

// Uncordon lets a broker get new replicas again.
func Uncordon(ctx context.Context, c *operate.Client, broker int32) error {
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return err
	}
	// The setting gets an empty value instead of being removed. If it were removed, the value in
	// the broker's settings file would be in force.
	return setCordon(ctx, c, s.Brokers, broker, "")
}

// setCordon sets cordoned.log.dirs of the broker with the given id. The parameter brokers has all
// brokers of the cluster.
func setCordon(ctx context.Context, c *operate.Client, brokers []*operate.Broker, id int32, logDirs string) error {
	configBroker, err := operate.ChooseConfigBroker(brokers, id)
	if err != nil {
		return err
	}
	return alterBrokerConfig(ctx, c, configBroker, id, config.CordonedLogDirs, &logDirs)
}

// cordon is the state of a broker's setting cordoned.log.dirs.
type cordon struct {
	// value is the value that a request has set; nil: no request has set one. A value in the
	// settings file of the broker does not count. A drain that fails restores the value.
	value *string
	all   bool // all log directories are cordoned
}

// describeCordon returns the cordon of the broker with the given id. It sends the request to
// configBroker, which ChooseConfigBroker has returned.
func describeCordon(ctx context.Context, c *operate.Client, configBroker, id int32) (cordon, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, fmt.Sprint(id), []string{config.CordonedLogDirs}
	request.Resources = append(request.Resources, resource)
	doing := fmt.Sprintf("describe broker %d", id)
	response, err := operate.RequestTo[*kmsg.DescribeConfigsResponse](ctx, c, configBroker, request)
	if err != nil {
		return cordon{}, operate.WrapError(doing, err)
	}
	var out cordon
	for _, r := range response.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return cordon{}, operate.WrapError(doing, err)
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
// is nil. It sends the request to configBroker, which ChooseConfigBroker has returned.
func alterBrokerConfig(ctx context.Context, c *operate.Client, configBroker, id int32, name string, value *string) error {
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
	response, err := operate.RequestTo[*kmsg.IncrementalAlterConfigsResponse](ctx, c, configBroker, request)
	if err != nil {
		return operate.WrapError(doing, err)
	}
	for _, r := range response.Resources {
		if err := operate.WrapCode(doing, r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}
