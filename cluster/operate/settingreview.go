package operate

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// This file finds the settings that brokers accept, and that a user has probably not meant.

// ReviewTimeout bounds the requests of a review. It only advises, and must leave time for the change.
const ReviewTimeout = 5 * time.Second

var settingScopes = map[kmsg.ConfigResourceType]config.Scope{
	kmsg.ConfigResourceTypeTopic: config.Topic, kmsg.ConfigResourceTypeBroker: config.Broker, kmsg.ConfigResourceTypeGroupConfig: config.Group,
}

// SettingWarnings returns a sentence for each value that has no effect, is probably in another unit,
// or is replaced by a later one in changes. It leaves out what the client may not find out.
func (c *Client) SettingWarnings(ctx context.Context, kind kmsg.ConfigResourceType, changes ...SettingChange) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, ReviewTimeout)
	defer cancel()
	isKraftgo := sync.OnceValue(func() bool {
		features, err := c.Features(ctx)
		return err == nil && features.Feature(LevelFeature) != nil
	})
	scope, hasScope := settingScopes[kind]
	for i, change := range changes {
		k := config.Lookup(scope, change.Name)
		if change.Name == config.RemoteStorageEnable && change.Value == nil && isKraftgo() {
			// The result depends on the release of the controller, and on the level at which the topic was tiered.
			warnings = append(warnings, "without "+change.Name+", a tiered topic either stays tiered by default, or loses its tiered records; set it to true or false to choose")
		}
		if !hasScope || k == nil || change.Value == nil || k.Check(*change.Value) != nil {
			continue
		}
		if slices.ContainsFunc(changes[i+1:], func(later SettingChange) bool { return later.Name == k.Name }) {
			warnings = append(warnings, k.Name+" is given more than once, and only its last value counts")
			continue
		}
		if why := k.WhyNoEffect(*change.Value); why != "" && isKraftgo() {
			warnings = append(warnings, k.Name+" is not honored: "+why)
		}
		if k.Name == config.ReplicationBucketEnable && k.Canonical(*change.Value) == "true" && isKraftgo() {
			warnings = append(warnings, c.bucketReplicationWarnings(ctx)...)
		}
		if doubt := doubtUnit(k, *change.Value); doubt != "" && !change.HasUnit {
			warnings = append(warnings, doubt)
		}
	}
	return warnings
}

// bucketReplicationWarnings returns what the brokers lack for replication through a bucket.
func (c *Client) bucketReplicationWarnings(ctx context.Context) (warnings []string) {
	const noEffect = config.ReplicationBucketEnable + "=true has no effect "
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return nil
	}
	racks := map[string]bool{}
	var withoutBucket []int32
	for _, b := range s.Brokers {
		if b.Rack != "" {
			racks[b.Rack] = true
		}
		if !b.IsAlive() {
			continue
		}
		// An error is no reason to warn: the owner of a topic need not be allowed to describe brokers.
		url, err := c.Settings(ctx, Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(b.ID))}, config.ReplicationBucketURL)
		if err == nil && (url[0].Value == nil || *url[0].Value == "") {
			withoutBucket = append(withoutBucket, b.ID)
		}
	}
	if n := len(withoutBucket); n > 0 {
		warnings = append(warnings, fmt.Sprintf("%son %s %s, which %s no bucket; start every node with --set %s=URL",
			noEffect, plural.Pick(n, "broker", "brokers"), FormatIDs(withoutBucket), plural.Pick(n, "has", "have"), config.ReplicationBucketURL))
	}
	if len(racks) < 2 {
		warnings = append(warnings, noEffect+"until the brokers are in at least two racks; start each node with --rack ZONE")
	}
	return warnings
}

// MirrorWarnings returns a sentence for each change of a topic that its mirror can undo. It returns
// none if the brokers do not say that the topic is mirrored.
func (c *Client) MirrorWarnings(ctx context.Context, r Resource, changes ...SettingChange) (warnings []string) {
	if r.Type != kmsg.ConfigResourceTypeTopic {
		return nil
	}
	mirror := sync.OnceValue(func() string { return escape.Line(c.ReportedMirror(ctx, r.Name)) })
	for _, change := range changes {
		k := config.Lookup(config.Topic, change.Name)
		switch {
		case k == nil || k.Mirror == config.NeverCopy || mirror() == "":
		case k.Mirror.KeepsOverride():
			warnings = append(warnings, fmt.Sprintf("until its cut-over, mirror %s can replace %s if the topic has a value at the source", mirror(), k.Name))
		default:
			warnings = append(warnings, fmt.Sprintf("until its cut-over, mirror %s takes %s from the source, and can undo this change; make it at the source", mirror(), k.Name))
		}
	}
	return warnings
}

// ReportedMirror returns the value of [config.MirroredBy], or "". Unlike mirrors.OfTopic, it needs
// only the permission for the topic's settings.
func (c *Client) ReportedMirror(ctx context.Context, topic string) string {
	mirror, _ := c.MirrorSetting(ctx, topic)
	return mirror
}

// MirrorSetting is mirrors.OfTopic by the settings of the topic, which kraftgo 0.7 and newer report. Its cost does
// not grow with the mirrored topics. The result isAnswered is false if the settings could not be read.
func (c *Client) MirrorSetting(ctx context.Context, topic string) (mirror string, isAnswered bool) {
	ctx, cancel := context.WithTimeout(ctx, ReviewTimeout)
	defer cancel()
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{config.MirroredBy}},
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil || len(response.Resources) == 0 {
		return "", false
	}
	return ValuesOf(response.Resources[0])[config.MirroredBy], response.Resources[0].ErrorCode == 0
}

// lossSettingOf returns the topic setting that can delete records and that k is, or whose default k is in
// the same unit. Only such defaults can change while brokers run. It returns "" if there is none.
func lossSettingOf(k *config.Key) string {
	for _, ofTopic := range config.All(config.Topic) {
		isDefault := k.Scope == config.Broker && slices.Contains(ofTopic.Synonyms, config.Synonym{Name: k.Name, Multiply: 1})
		if (isDefault || k == ofTopic) && CanDeleteRecords(ofTopic.Name) {
			return ofTopic.Name
		}
	}
	return ""
}

// SettingLosses returns a sentence for each change of a topic or of brokers that can delete records.
// It must be called before the change. It returns none if the present values cannot be read.
func (c *Client) SettingLosses(ctx context.Context, r Resource, changes ...SettingChange) (losses []string) {
	for _, loss := range c.findLosses(ctx, r, changes) {
		if loss.now == UnknownValue {
			continue
		}
		if loss.next == UnknownValue {
			loss.next = "its default"
		}
		losses = append(losses, fmt.Sprintf("the change of %s from %s to %s can delete records", loss.Name, loss.now, loss.next))
	}
	return losses
}

// settingLoss is a change that can delete records. Either value may be [UnknownValue].
type settingLoss struct {
	SettingChange
	now, next string
}

// findLosses assumes the worst of values that it cannot read. A topic without a name is a new one.
func (c *Client) findLosses(ctx context.Context, r Resource, changes []SettingChange) (losses []settingLoss) {
	ctx, cancel := context.WithTimeout(ctx, ReviewTimeout)
	defer cancel()
	ofBroker := sync.OnceValue(func() map[string]*string {
		values, _ := c.AnyBrokerSettings(ctx) // without them, the defaults are unknown
		return values
	})
	present := sync.OnceValue(func() map[string]*string {
		if r.Name == "" {
			return ofBroker()
		}
		settings, _ := c.Settings(ctx, r) // the change itself reports a missing resource
		values := map[string]*string{}
		for _, s := range settings {
			values[s.Name] = s.Value
		}
		return values
	})
	isTopic := r.Type == kmsg.ConfigResourceTypeTopic
	// after returns the value of a topic setting once the changes are made.
	after := func(name string, change SettingChange) string {
		switch {
		case change.Value != nil:
			return config.Lookup(config.Topic, name).Canonical(*change.Value)
		case isTopic:
			return topicValue(name, ofBroker())
		}
		return UnknownValue
	}
	policy := func() string {
		if !isTopic {
			return UnknownValue
		}
		if change, ok := lastChange(changes, CleanupPolicySetting); ok {
			return after(CleanupPolicySetting, change)
		}
		return topicValue(CleanupPolicySetting, present())
	}
	for _, change := range changes {
		k := config.Lookup(settingScopes[r.Type], change.Name)
		if last, _ := lastChange(changes, change.Name); k == nil || lossSettingOf(k) == "" || last != change {
			continue
		}
		name := lossSettingOf(k)
		loss := settingLoss{change, topicValue(name, present()), after(name, change)}
		if DeletesMore(name, loss.now, loss.next, policy()) {
			losses = append(losses, loss)
		}
	}
	return losses
}

// TopicDefaults returns a function that gives the value of a setting in a topic that has none of its own.
// That is [UnknownValue] if the client may not read the brokers' settings. Its first call sends the requests.
func (c *Client) TopicDefaults(ctx context.Context) func(name string) string {
	ofBroker := sync.OnceValue(func() map[string]*string {
		ctx, cancel := context.WithTimeout(ctx, ReviewTimeout)
		defer cancel()
		values, _ := c.AnyBrokerSettings(ctx) // without them, the defaults are unknown
		return values
	})
	return func(name string) string {
		if config.Lookup(config.Topic, name) == nil {
			return UnknownValue
		}
		return topicValue(name, ofBroker())
	}
}

// lastChange returns the change of a setting that counts.
func lastChange(changes []SettingChange, name string) (_ SettingChange, ok bool) {
	for _, change := range slices.Backward(changes) {
		if change.Name == name {
			return change, true
		}
	}
	return SettingChange{}, false
}

// topicValue returns a topic setting from the settings of a topic, or its default from those of a broker.
func topicValue(name string, values map[string]*string) string {
	if value := values[name]; value != nil {
		return *value
	}
	k := config.Lookup(config.Topic, name)
	for _, synonym := range k.Synonyms {
		value := values[synonym.Name]
		if value == nil {
			continue
		}
		if n, err := strconv.ParseInt(*value, 10, 64); err == nil && n > 0 {
			return strconv.FormatInt(n*synonym.Multiply, 10)
		}
		return *value
	}
	if len(k.Synonyms) == 0 && len(values) > 0 {
		return k.Default
	}
	return UnknownValue
}
