package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/metadata/config"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Resource is what settings belong to: a topic, a group or a broker. With the type broker and no
// name, it stands for the settings that all brokers share. If a setting is also set for a single
// broker, that value takes precedence for this broker.
type Resource struct {
	Type kmsg.ConfigResourceType
	Name string
}

// String returns the resource as commands name it.
func (r Resource) String() string {
	switch {
	case r.Type == kmsg.ConfigResourceTypeBroker && r.Name == "":
		return "all brokers"
	case r.Type == kmsg.ConfigResourceTypeBroker:
		return "broker " + r.Name
	case r.Type == kmsg.ConfigResourceTypeTopic:
		return "topic " + r.Name
	}
	return "group " + escape.Name(r.Name)
}

// Setting is the effective value of a setting.
type Setting struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"`  // nil: it has none, or is secret
	Source string  `json:"source"` // where the value comes from: topic, group, broker, brokers, file or default
	Secret bool    `json:"secret"`
	// IsReadOnly is true if the setting cannot be changed while the broker runs.
	IsReadOnly bool `json:"-"`
}

// settingSources has the words for the sources of values.
var settingSources = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDynamicTopicConfig: "topic", kmsg.ConfigSourceDynamicBrokerConfig: "broker", kmsg.ConfigSourceDynamicDefaultBrokerConfig: "brokers",
	kmsg.ConfigSourceStaticBrokerConfig: "file", kmsg.ConfigSourceDefaultConfig: "default", kmsg.ConfigSourceGroupConfig: "group",
}

// Settings returns the effective settings of a resource, sorted by name. If names are given, it
// returns only these, and it is an error if there is no such setting.
func (c *Client) Settings(ctx context.Context, r Resource, names ...string) ([]Setting, error) {
	out, err := c.reportedSettings(ctx, r, names)
	if err != nil {
		return nil, err
	}
	return c.requireSettings(ctx, r, out, names)
}

// reportedSettings returns what a broker reports, sorted by name.
func (c *Client) reportedSettings(ctx context.Context, r Resource, names []string) ([]Setting, error) {
	doing := "describe the settings of " + r.String()
	request := kmsg.NewPtrDescribeConfigsRequest()
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = r.Type, r.Name, names
	request.Resources = append(request.Resources, resource)
	at, isDown, err := c.configBroker(ctx, r)
	if err != nil {
		return nil, err
	}
	if isDown {
		return nil, refuse("%s is down, and only it knows all its settings: start it first", r)
	}
	response, err := requestAbout[*kmsg.DescribeConfigsResponse](ctx, c, at, doing, request)
	if err != nil {
		return nil, err
	}
	if len(response.Resources) != 1 {
		return nil, refuse("%s: the broker did not answer about it", doing)
	}
	return newSettings(r, response.Resources[0])
}

// newSettings returns the settings in a broker's answer about a resource, sorted by name.
func newSettings(r Resource, answer kmsg.DescribeConfigsResponseResource) ([]Setting, error) {
	if r.Type == kmsg.ConfigResourceTypeTopic && answer.ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return nil, refuseMissingTopic(r.Name)
	}
	if err := wrapCode("describe the settings of "+r.String(), answer.ErrorCode, answer.ErrorMessage); err != nil {
		return nil, err
	}
	out := []Setting{}
	for _, s := range answer.Configs {
		if config.TurnsTieringOn(s.Name, s.Value) {
			s.Source = kmsg.ConfigSourceDynamicTopicConfig // lists leave defaults out
		}
		out = append(out, Setting{Name: s.Name, Value: s.Value, Source: cmp.Or(settingSources[s.Source], "unknown"), Secret: s.IsSensitive, IsReadOnly: s.ReadOnly})
	}
	slices.SortFunc(out, func(a, b Setting) int { return cmp.Compare(a.Name, b.Name) })
	return out, nil
}

// requireSettings returns list, or an error if it lacks one of the names.
func (c *Client) requireSettings(ctx context.Context, r Resource, list []Setting, names []string) ([]Setting, error) {
	for _, name := range names {
		if !hasSetting(list, name) {
			return nil, c.refuseMissingSetting(ctx, r, name)
		}
	}
	return list, nil
}

func hasSetting(list []Setting, name string) bool {
	return slices.ContainsFunc(list, func(s Setting) bool { return s.Name == name })
}

// SettingChange is a new value of a setting.
type SettingChange struct {
	Name  string
	Value *string // nil: the setting gets its default again
	// HasUnit says that the user has written Value with a unit, and so means it: see [Client.CheckUnits].
	HasUnit bool
}

// CheckSettingNames returns an error if a resource has no setting of one of these names. The check
// is needed because a broker accepts a request to set an unknown setting back to its default.
// CheckSettingNames returns nil if the names cannot be found out, for example because the client is
// not allowed to read the settings.
func (c *Client) CheckSettingNames(ctx context.Context, r Resource, names ...string) error {
	known, err := c.AllSettings(ctx, r)
	if err == nil && r.Type == kmsg.ConfigResourceTypeBroker && r.Name == "" { // known has only the settings that are set for all brokers
		var s Survey
		if s, err = c.listBrokers(ctx); err == nil {
			i := slices.IndexFunc(s.Brokers, (*Broker).isAlive)
			if i < 0 {
				return nil
			}
			var all []Setting
			all, err = c.Settings(ctx, Resource{Type: r.Type, Name: strconv.Itoa(int(s.Brokers[i].ID))})
			known = append(known, all...)
		}
	}
	if err != nil {
		return nil
	}
	_, err = c.requireSettings(ctx, r, known, names)
	return err
}

// refuseMissingSetting returns the Error for a setting that a resource does not have.
func (c *Client) refuseMissingSetting(ctx context.Context, r Resource, name string) error {
	scope := settingScopes[r.Type]
	nearest := config.Lookup(scope, config.Nearest(scope, name))
	if nearest != nil && nearest.Origin != config.Kafka {
		if level, _ := c.FinalizedLevel(ctx); level == 0 { // Apache Kafka, or not known
			nearest = nil
		}
	}
	// The table also has settings that this cluster lacks, or does not report.
	if nearest == nil || nearest.Name == name {
		return refuse("there is no setting %s of %s; 'kraftgo config reference' lists them all", name, r)
	}
	return refuse("there is no setting %s of %s; did you mean %s%s? 'kraftgo config reference' lists them all", name, r, nearest.Name, config.UnitClause(name, nearest.Name))
}

// ChangeSettings changes settings of a resource. The broker makes either all of the changes or
// none.
func (c *Client) ChangeSettings(ctx context.Context, r Resource, changes []SettingChange) error {
	const set, remove = 0, 1
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = r.Type, r.Name
	for _, change := range changes {
		entry := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		entry.Name, entry.Value, entry.Op = change.Name, change.Value, set
		if change.Value == nil {
			entry.Op = remove
		}
		resource.Configs = append(resource.Configs, entry)
	}
	request.Resources = append(request.Resources, resource)
	doing := "change the settings of " + r.String()
	at, _, err := c.configBroker(ctx, r)
	if err != nil {
		return err
	}
	response, err := requestAbout[*kmsg.IncrementalAlterConfigsResponse](ctx, c, at, doing, request)
	if err != nil {
		return err
	}
	for _, answer := range response.Resources {
		err := wrapCode(doing, answer.ErrorCode, answer.ErrorMessage)
		if err != nil && answer.ErrorMessage != nil {
			if k, needsRestart := config.ParseNotDynamic(*answer.ErrorMessage); needsRestart {
				return refuse("%w. %s", err, c.adviseOnStaticSetting(ctx, k))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adviseOnStaticSetting returns the next step for a setting that needs a restart. k is nil if it is not known.
func (c *Client) adviseOnStaticSetting(ctx context.Context, k *config.Key) string {
	if k != nil && k.Support != config.InForce {
		// In Apache Kafka, the setting has an effect.
		if features, err := c.Features(ctx); err == nil && features.Feature(LevelFeature) != nil {
			return fmt.Sprintf("Leave %s out, since it has no effect in kraftgo: %s", k.Name, k.Reason)
		}
	}
	return "A broker reads these settings only when it starts: change them in its settings file or command line, and start it again"
}

// requestAbout sends a request about the settings of a resource. The parameter at is the broker
// that configBroker has returned for the resource. The parameter doing says what was tried, and the
// text of the error begins with it.
func requestAbout[R kmsg.Response](ctx context.Context, c *Client, at int32, doing string, request kmsg.Request) (response R, err error) {
	if at != NoBroker {
		response, err = requestTo[R](ctx, c, at, request)
		return response, WrapError(doing, err)
	}
	answer, err := c.kafka.Request(ctx, request)
	if err != nil {
		return response, WrapError(doing, err)
	}
	return answer.(R), nil
}

// configBroker returns the broker to which requests about the settings of r are sent. It is
// NoBroker if r is not a single broker: then any broker answers them. isDown reports that r is a
// broker that is not alive. Another one can change its settings then, but not describe them.
func (c *Client) configBroker(ctx context.Context, r Resource) (at int32, isDown bool, err error) {
	if r.Type != kmsg.ConfigResourceTypeBroker || r.Name == "" {
		return NoBroker, false, nil
	}
	id, err := strconv.ParseInt(r.Name, 10, 32)
	if err != nil {
		return NoBroker, false, fmt.Errorf("broker %s: want the id of a broker", r.Name)
	}
	s, err := c.listBrokers(ctx)
	if err != nil {
		return NoBroker, false, err
	}
	at, err = chooseConfigBroker(s.Brokers, int32(id))
	return at, at != int32(id), err
}
