package declare

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file finds the changes of a topic's settings that delete records.

const cleanupPolicy = "cleanup.policy"

// checkUnits refuses the values that are probably in the wrong unit. Force does not allow them: it is for
// a loss that the user has meant.
func (p *planner) checkUnits(ctx context.Context) {
	for _, c := range p.plan.Changes {
		topic := operate.Resource{Type: kmsg.ConfigResourceTypeTopic}
		if c.step == alterTopics {
			topic.Name = c.Name
		}
		var changes []operate.SettingChange
		for _, s := range c.settings {
			changes = append(changes, s.change())
		}
		if err := p.cluster.CheckUnits(ctx, topic, changes...); err != nil {
			c.hasWrongUnit = true
			p.refuse(c.at, "topic %s: %v", c.Name, err)
		}
	}
}

// findLosses marks the planned changes that delete records, and refuses them without Force. It asks
// each broker, since a default may come from a broker's own settings.
func (p *planner) findLosses(ctx context.Context) error {
	changes := map[string]*Change{}
	var queries []query
	for _, c := range p.plan.Changes {
		keys := []string{cleanupPolicy}
		for _, s := range c.settings {
			if operate.CanDeleteRecords(s.name) {
				keys = append(keys, s.name)
			}
		}
		if c.step == alterTopics && len(keys) > 1 {
			changes[c.Name], queries = c, append(queries, query{c.Name, keys})
		}
	}
	if len(queries) == 0 {
		return nil
	}
	for _, broker := range p.brokers {
		// A client that may not read them gets none, and some defaults are unknown then.
		ofBroker := sync.OnceValue(func() []operate.Setting {
			settings, _ := p.brokerSettings(ctx, broker)
			return settings
		})
		err := describe(ctx, p.kafka.Broker(int(broker)), config.Topic, queries, true, func(name string, d described) {
			c := changes[name]
			if c == nil || c.DeletesRecords {
				return
			}
			// After an error, d has no settings, and so all values are unknown.
			losses := lossesOf(c, d.settings, ofBroker)
			if c.DeletesRecords = len(losses) > 0; !p.Force {
				p.plan.Refusals = append(p.plan.Refusals, losses...)
				p.plan.losses += len(losses)
			}
		})
		if err != nil {
			return fmt.Errorf("broker %d: %w", broker, err)
		}
	}
	return nil
}

// lossesOf returns a refusal for each setting of a change that deletes records on a broker.
func lossesOf(c *Change, have map[string]reported, ofBroker func() []operate.Setting) (losses Problems) {
	now := func(name string) string {
		if s, ok := have[name]; ok && !s.isHidden {
			return s.value
		}
		return operate.UnknownValue
	}
	next := func(name string) string {
		switch i := slices.IndexFunc(c.settings, func(s setting) bool { return s.name == name }); {
		case i < 0:
			return now(name)
		case c.settings[i].isUnset:
			return defaultOf(name, have[name], ofBroker)
		default:
			return c.settings[i].value
		}
	}
	for _, s := range c.settings {
		if !operate.CanDeleteRecords(s.name) || !operate.DeletesMore(s.name, now(s.name), next(s.name), next(cleanupPolicy)) {
			continue
		}
		to := next(s.name)
		if s.isUnset {
			to = "the default, " + to + ","
		}
		losses = append(losses, problemf(s.at, "topic %s: a change of %s from %s to %s can delete records; --force allows it", c.Name, s.name, now(s.name), to))
	}
	return losses
}

// defaultOf returns the value that a topic's setting has on a broker once it is unset.
func defaultOf(name string, s reported, ofBroker func() []operate.Setting) string {
	key := config.Lookup(config.Topic, name)
	for _, synonym := range s.synonyms { // the first one takes precedence
		if synonym.Source != kmsg.ConfigSourceDynamicTopicConfig && synonym.Value != nil {
			return inUnitOf(key, synonym.Name, *synonym.Value)
		}
	}
	if len(key.Synonyms) == 0 {
		return key.Default
	}
	// Apache Kafka leaves log.retention.hours out of the synonyms, even if it is set.
	for _, synonym := range key.Synonyms {
		for _, s := range ofBroker() {
			if s.Name == synonym.Name && s.Value != nil {
				return inUnitOf(key, s.Name, *s.Value)
			}
		}
	}
	return operate.UnknownValue
}

// inUnitOf returns the value of a broker's setting as the default of a topic's.
func inUnitOf(key *config.Key, name, text string) string {
	value, err := canonicalValue(config.Topic, key.Name, text)
	i := slices.IndexFunc(key.Synonyms, func(k config.Synonym) bool { return k.Name == name })
	if err != nil || i < 0 && name != key.Name {
		return operate.UnknownValue
	}
	if n, ok := parseWhole(value); ok && n > 0 && i >= 0 {
		return strconv.FormatInt(n*key.Synonyms[i].Multiply, 10)
	}
	return value
}
