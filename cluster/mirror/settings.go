package mirror

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

const cleanupPolicy = "cleanup.policy"

// dataSettings are the names of the settings with the rule [config.CopyValue].
var dataSettings = func() (names []string) {
	for _, k := range config.All(config.Topic) {
		if k.Mirror == config.CopyValue {
			names = append(names, k.Name)
		}
	}
	return names
}()

// ruleOf returns what a mirror does with a setting, or 0 if kraftgo does not have it.
func ruleOf(scope config.Scope, name string) config.MirrorRule {
	if k := config.Lookup(scope, name); k != nil {
		return k.Mirror
	}
	return 0
}

// isTiering reports whether a setting makes Kafka, Confluent's server or Redpanda move records to a bucket.
func isTiering(name, value string) bool {
	return value == "true" && slices.Contains([]string{"remote.storage.enable", "confluent.tier.enable", "redpanda.remote.write"}, name)
}

// sourceSettings has those settings of a topic of the source that a mirror follows.
type sourceSettings map[string]sourceSetting

type sourceSetting struct {
	value     string
	isOfOwn   bool // it is set on the topic
	isAssumed bool // the source does not report it
}

// topicsPerDescription bounds a DescribeConfigs request, whose response has about 2 kB for each topic.
const topicsPerDescription = 500

// settings returns the settings of topics. Topics that are deleted are left out, and so are those of the problems.
func (s *source) settings(ctx context.Context, topics []string) (all map[string]sourceSettings, problems []problem, err error) {
	all = map[string]sourceSettings{}
	for names := range slices.Chunk(topics, topicsPerDescription) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range names {
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		}
		response, err := request.RequestWith(ctx, s.client)
		if err != nil {
			return nil, nil, sourceError("describe the settings of topics", err)
		}
		for _, r := range response.Resources {
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
				if err != kerr.UnknownTopicOrPartition {
					problems = append(problems, problem{text: sourceError("describe the settings of topic "+r.ResourceName, err).Error(), topic: r.ResourceName})
				}
				continue
			}
			settings, timestampLimit := sourceSettings{}, strconv.FormatInt(math.MaxInt64, 10)
			for _, c := range r.Configs {
				rule := ruleOf(config.Topic, c.Name)
				if rule == config.CopyHigherDefault && c.Source == kmsg.ConfigSourceDefaultConfig {
					continue // it follows from the number of replicas there, which may differ here
				}
				isOfOwn := c.Source == kmsg.ConfigSourceDynamicTopicConfig
				followsDefault := rule == config.CopyValue || rule == config.CopyHigherDefault
				if c.Value != nil && (isOfOwn || followsDefault || isTiering(c.Name, *c.Value)) {
					settings[c.Name] = sourceSetting{value: *c.Value, isOfOwn: isOfOwn}
				}
				if c.Name == "message.timestamp.difference.max.ms" && c.Value != nil {
					timestampLimit = *c.Value
				}
			}
			// A source that does not report a limit may have none. The default here could delete or refuse its records.
			for name, value := range map[string]string{"retention.ms": "-1", "retention.bytes": "-1", "message.timestamp.before.max.ms": timestampLimit, "message.timestamp.after.max.ms": timestampLimit} {
				if _, ok := settings[name]; !ok {
					settings[name] = sourceSetting{value: value, isAssumed: true}
				}
			}
			all[r.ResourceName] = settings
		}
	}
	return all, problems, nil
}

// settingsFor returns all settings that a topic must have here, and the reasons for those that differ from the source.
func (s *Service) settingsFor(m *metadata.Image, d *definition, topic string, theirs sourceSettings, mayDeleteMore bool) (values map[string]string, omitted []mirrors.Omitted) {
	omit := func(format string, args ...any) {
		omitted = append(omitted, mirrors.Omitted{Kind: "setting", Name: topic, Reason: fmt.Sprintf(format, args...)})
	}
	byDefault := func(name string) string { return s.opts.Settings.TopicText(m, "", name) }
	present := m.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: topic})
	values = map[string]string{}
	keep := func(name string) {
		if value, ok := present[name]; ok {
			values[name] = value
		} else {
			delete(values, name)
		}
	}
	for name := range present {
		if ruleOf(config.Topic, name).KeepsOverride() {
			keep(name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(theirs)) {
		switch k, v := config.Lookup(config.Topic, name), theirs[name]; {
		case k == nil:
			omit("%s=%s: %s", name, v.value, config.NoSuchSetting)
		case k.Mirror == config.NeverCopy:
			if k.WhyNotCopied != "" {
				omit("%s=%s: %s", name, v.value, k.WhyNotCopied)
			}
		case k.Mirror == config.CopyWithRegistry && d.Registry == "":
			omit("%s=%s: the settings for the validation of records are copied only with --registry", name, v.value)
		case k.Check(v.value) != nil:
			keep(name)
			omit("%s=%s: %v", name, v.value, k.Check(v.value))
		case k.Mirror == config.CopyHigherDefault && !v.isOfOwn:
			if n, _ := strconv.ParseInt(v.value, 10, 64); n > s.opts.Settings.TopicInt(m, "", name) {
				values[name] = v.value
			}
		case v.isOfOwn || k.Canonical(v.value) != byDefault(name):
			values[name] = v.value
		}
	}
	if theirs["retention.ms"].isAssumed {
		omit("retention.ms: the source does not report it, so records are kept for ever here; set it after the cut-over")
	}
	keepsAll := false
	for _, name := range dataSettings {
		now, next := s.opts.Settings.TopicText(m, topic, name), byDefault(name)
		if value, ok := values[name]; ok {
			next = config.Lookup(config.Topic, name).Canonical(value)
		}
		if mayDeleteMore || !deletesMore(name, now, next) {
			continue
		}
		if keep(name); name == cleanupPolicy {
			// A policy that the source has dropped would delete records that the source keeps.
			shared := slices.DeleteFunc(config.SplitList(now), func(policy string) bool { return !hasPolicy(next, policy) })
			if keepsAll = len(shared) == 0; keepsAll {
				values[name], now = "delete", "delete with unlimited retention"
			}
		}
		omit("%s=%s: it stays %s here, since the mirror deletes no records without --follow-deletes", name, next, now)
	}
	if control.IsTiered(m, topic) && hasPolicy(values[cleanupPolicy], "compact") {
		omit("%s=%s: the topic is tiered here, so it is not compacted", cleanupPolicy, values[cleanupPolicy])
	}
	if keepsAll {
		values["retention.ms"], values["retention.bytes"] = "-1", "-1"
	}
	return values, omitted
}

// keepsTombstonesLess reports whether the source of a compacted topic has a lower delete.retention.ms than it has.
func (s *Service) keepsTombstonesLess(m *metadata.Image, topic string, theirs sourceSettings) bool {
	const name = "delete.retention.ms"
	n, err := strconv.ParseInt(theirs[name].value, 10, 64)
	return err == nil && n < s.opts.Settings.TopicInt(m, topic, name) && hasPolicy(s.opts.Settings.TopicText(m, topic, cleanupPolicy), "compact")
}

// becomesCompacted reports whether a topic is not compacted, and will be with the settings in values.
func (s *Service) becomesCompacted(m *metadata.Image, topic string, values map[string]string) bool {
	next, ok := values[cleanupPolicy]
	if !ok {
		next = s.opts.Settings.TopicText(m, "", cleanupPolicy)
	}
	return hasPolicy(next, "compact") && !hasPolicy(s.opts.Settings.TopicText(m, topic, cleanupPolicy), "compact")
}

func hasPolicy(list, policy string) bool { return slices.Contains(config.SplitList(list), policy) }

// deletesMore reports whether a topic keeps fewer records if a setting changes from now to next.
func deletesMore(name, now, next string) bool {
	// Tombstones follow the source: see keepsTombstonesLess.
	return name != "delete.retention.ms" && operate.DeletesMore(name, now, next, operate.UnknownValue)
}

// followSettings gives the mirrored topics the settings of their sources.
func (w *reconciler) followSettings(ctx context.Context, d *definition, src *source) (f finding, err error) {
	names := namesOf(readOnlyTopics(w.service.image(), w.name))
	f.pause = 5*time.Second + time.Duration(len(names))*30*time.Millisecond
	settings, problems, err := src.settings(ctx, names)
	if err != nil {
		return f, err
	}
	var found sourceTopics // nil: it is not checked yet that the settings are those of the same topics
	var changed []string
	plan := func(m *metadata.Image) (records []metadata.Record) {
		f.problems, f.notCarried, changed = slices.Clone(problems), nil, nil
		for _, name := range names {
			t, ok := topicOf(m, w.name, name)
			theirs, isKnown := settings[name]
			if !ok || !isKnown || t.isWritable() {
				continue
			}
			values, omitted := w.service.settingsFor(m, d, name, theirs, d.FollowDeletes)
			f.notCarried = append(f.notCarried, omitted...)
			resource := metadata.Resource{Type: metadata.ResourceTopic, Name: name}
			if there, _, _ := found.of(name, t.sourceID()); maps.Equal(values, overridesOf(m, name)) || found != nil && there == nil {
				continue
			}
			var list []control.Setting
			for key, value := range values {
				list = append(list, control.Setting{Name: key, Value: &value})
			}
			more, refusal := control.ReplaceConfigs(m, resource, list)
			if len(more) > 0 && (w.service.keepsTombstonesLess(m, name, theirs) || w.service.becomesCompacted(m, name, values)) {
				// A gap may have passed for harmless by the former value.
				all := make([]int, len(t.Partitions))
				for i := range all {
					all[i] = i
				}
				more = append(more, setValues(m, noteResource(name), map[string]string{auditKey: listText(all)})...)
			}
			if refusal == nil {
				more = append(more, pauseNoteRecords(m, name, values)...)
			}
			if records, changed = append(records, more...), append(changed, name); refusal != nil {
				f.notCarried = append(f.notCarried, mirrors.Omitted{Kind: "setting", Name: name, Reason: refusal.Message})
			}
		}
		return append(records, control.AdaptToSettings(m, records)...)
	}
	if len(plan(w.service.image())) == 0 {
		return f, w.rememberDefaults(ctx, d, settings)
	}
	if found, err = src.topics(ctx, changed); err == nil {
		err = w.change(ctx, d, plan)
	}
	if err != nil {
		return f, err
	}
	return f, w.rememberDefaults(ctx, d, settings)
}
