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
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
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
		return nil, Refuse("%s is down, and only it knows all its settings: start it first", r)
	}
	response, err := requestAbout[*kmsg.DescribeConfigsResponse](ctx, c, at, doing, request)
	if err != nil {
		return nil, err
	}
	if len(response.Resources) != 1 {
		return nil, Refuse("%s: the broker did not answer about it", doing)
	}
	return newSettings(r, response.Resources[0])
}

// newSettings returns the settings in a broker's answer about a resource, sorted by name.
func newSettings(r Resource, answer kmsg.DescribeConfigsResponseResource) ([]Setting, error) {
	if r.Type == kmsg.ConfigResourceTypeTopic && answer.ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return nil, refuseMissingTopic(r.Name)
	}
	if err := WrapCode("describe the settings of "+r.String(), answer.ErrorCode, answer.ErrorMessage); err != nil {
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
		if s, err = c.ListBrokers(ctx); err == nil {
			i := slices.IndexFunc(s.Brokers, (*Broker).IsAlive)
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
		return Refuse("there is no setting %s of %s; 'kraftgo config reference' lists them all", name, r)
	}
	return Refuse("there is no setting %s of %s; did you mean %s%s? 'kraftgo config reference' lists them all", name, r, nearest.Name, config.UnitClause(name, nearest.Name))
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
		err := WrapCode(doing, answer.ErrorCode, answer.ErrorMessage)
		if err != nil && answer.ErrorMessage != nil {
			if k, needsRestart := config.ParseNotDynamic(*answer.ErrorMessage); needsRestart {
				return Refuse("%w. %s", err, c.adviseOnStaticSetting(ctx, k))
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
		response, err = RequestTo[R](ctx, c, at, request)
		return response, WrapError(doing, err)
	}
	answer, err := c.Kafka.Request(ctx, request)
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
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return NoBroker, false, err
	}
	at, err = ChooseConfigBroker(s.Brokers, int32(id))
	return at, at != int32(id), err
}

// AnyBrokerSettings returns the settings of one live broker. The settings that decide about access
// should be the same on all brokers, so those of one are enough. If the broker does not report the
// value of a setting, the value is nil.
func (c *Client) AnyBrokerSettings(ctx context.Context) (map[string]*string, error) {
	brokers, err := c.AliveBrokers(ctx)
	if err != nil {
		return nil, err
	}
	if len(brokers) == 0 {
		return nil, Refuse("describe the brokers' settings: no broker is alive")
	}
	answers, err := c.Admin.DescribeBrokerConfigs(ctx, brokers[0])
	if err != nil {
		return nil, WrapError("describe the brokers' settings", err)
	}
	out := map[string]*string{}
	for _, a := range answers {
		if a.Err != nil {
			return nil, WrapAnswer("describe the settings of broker "+a.Name, a.Err, a.ErrMessage)
		}
		for _, s := range a.Configs {
			out[s.Key] = s.Value
		}
	}
	return out, nil
}

// topicsPerRequest is how many topics are described by one request.
const topicsPerRequest = 500

// settingsAttempts is how many times the settings of a topic are requested at most. They are
// requested again if the brokers do not know the topic yet.
const settingsAttempts = 8

// SettingsOfTopics returns the values of the given settings of topics. If the parameter settings is
// nil, it returns the values of all settings. Topics that this client may not describe are left
// out. A broker may not know a new topic yet. So SettingsOfTopics requests the settings of unknown
// topics again.
func (c *Client) SettingsOfTopics(ctx context.Context, topics, settings []string) map[string]map[string]string {
	out := map[string]map[string]string{}
	for attempt := 1; ; attempt++ {
		var unknown []string
		for names := range slices.Chunk(topics, topicsPerRequest) {
			unknown = append(unknown, c.addSettings(ctx, out, names, settings)...)
		}
		if len(unknown) == 0 || attempt == settingsAttempts {
			return out
		}
		topics = unknown
		if !backoff.Sleep(ctx, RetryPause) {
			return out
		}
	}
}

// addSettings requests settings of topics from any broker, and adds them to out. It returns the
// topics that the broker does not know.
func (c *Client) addSettings(ctx context.Context, out map[string]map[string]string, topics, settings []string) (unknown []string) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range topics {
		resource := kmsg.NewDescribeConfigsRequestResource()
		resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeTopic, name, settings
		request.Resources = append(request.Resources, resource)
	}
	response, err := RequestAnyBroker(ctx, func(ctx context.Context) (*kmsg.DescribeConfigsResponse, error) {
		return new(*request).RequestWith(ctx, c.Kafka)
	})
	if err != nil {
		return nil
	}
	for _, r := range response.Resources {
		switch r.ErrorCode {
		case 0:
			out[r.ResourceName] = ValuesOf(r)
		case kerr.UnknownTopicOrPartition.Code:
			unknown = append(unknown, r.ResourceName)
		}
	}
	return unknown
}

// DescribeBroker requests the settings with the given names from the broker that they belong to. If
// names is nil, it requests all settings of the broker.
func (c *Client) DescribeBroker(ctx context.Context, id int32, names []string) (map[string]string, error) {
	r, err := c.DescribeBrokerFully(ctx, id, names)
	if err != nil {
		return nil, err
	}
	return ValuesOf(r), nil
}

// DescribeBrokerFully is DescribeBroker with the sources of the values.
func (c *Client) DescribeBrokerFully(ctx context.Context, id int32, names []string) (r kmsg.DescribeConfigsResponseResource, err error) {
	request, resource := kmsg.NewPtrDescribeConfigsRequest(), kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id)), names
	request.IncludeSynonyms = true // for ValuesOf
	request.Resources = append(request.Resources, resource)
	response, err := RequestTo[*kmsg.DescribeConfigsResponse](ctx, c, id, request)
	if err != nil || len(response.Resources) == 0 {
		return r, err
	}
	r = response.Resources[0]
	return r, WrapCode("describe the settings of broker "+resource.ResourceName, r.ErrorCode, r.ErrorMessage)
}

// ValuesOf returns the settings in a response that have a value and are not secret.
func ValuesOf(r kmsg.DescribeConfigsResponseResource) map[string]string {
	out := map[string]string{}
	for _, s := range r.Configs {
		if s.Value != nil && !s.IsSensitive {
			out[s.Name] = *s.Value
		}
		if target := targetReplicasOf(s); target != "" {
			out[s.Name] = target
		}
	}
	return out
}

// ChooseConfigBroker returns the broker to which a request about the settings of the broker with
// the given id is sent. If the broker with this id is alive, it is the result, since a broker of
// Apache Kafka answers only about its own settings. If it is not alive, the result is any other
// broker that is alive, since a broker of kraftgo answers about the settings of all brokers. The
// result is NoBroker if no broker is alive.
func ChooseConfigBroker(brokers []*Broker, id int32) (int32, error) {
	chosen, registered := NoBroker, false
	for _, b := range brokers {
		if b.IsAlive() && (chosen == NoBroker || b.ID == id) {
			chosen = b.ID
		}
		registered = registered || b.ID == id
	}
	if !registered {
		return chosen, RefuseUnregistered(id)
	}
	return chosen, nil
}

// MinInSyncSetting is the name of a setting. Its value is how many replicas of a partition have to
// be in sync for producers with acks=all.
const MinInSyncSetting = "min.insync.replicas"

// MinInSync requests min.insync.replicas of topics. Topics whose setting is not known are left out,
// for example if this client is not allowed to read it.
func (c *Client) MinInSync(ctx context.Context, topics []string) map[string]int {
	out := map[string]int{}
	for name, settings := range c.SettingsOfTopics(ctx, topics, []string{MinInSyncSetting}) {
		if n, err := strconv.Atoi(settings[MinInSyncSetting]); err == nil {
			out[name] = n
		}
	}
	return out
}

// targetReplicasOf returns the real default.replication.factor of a broker that reports 1 since it is alone, or else "".
func targetReplicasOf(s kmsg.DescribeConfigsResponseResourceConfig) string {
	for _, synonym := range s.ConfigSynonyms {
		if synonym.Name == control.TargetReplicasSynonym && synonym.Value != nil {
			return *synonym.Value
		}
	}
	return ""
}
