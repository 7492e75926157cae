package control

import (
	"fmt"
	"path"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// Policy limits what clients may do to topics. It judges only what a request changes. The zero Policy allows
// everything: mirrors, restores and the controller's own plans have that one.
type Policy struct {
	settings Settings
	image    *metadata.Image
}

// Policy returns the topic policy that is in force.
func (s Settings) Policy(m *metadata.Image) Policy {
	return Policy{s, m}
}

// covers reports whether the limits apply to a topic. Groups, transactions and schemas must work under any policy.
func (p Policy) covers(topic string) bool { return p.image != nil && !InternalTopic(topic) }

func (p Policy) limit(topic, setting string) int {
	if !p.covers(topic) {
		return 0
	}
	return int(p.settings.Int(p.image, setting))
}

func (p Policy) rules(topic string) []config.Rule {
	if !p.covers(topic) {
		return nil
	}
	rules, _ := config.ParseRules(p.settings.Text(p.image, config.PolicyConfigs)) // it was checked when it was set
	return rules
}

// violation is what the policy refuses, and why: the rest of a sentence after violationPrefix. It is
// empty if the policy allows a request.
type violation string

const violationPrefix = "The topic policy refuses "

func violationf(format string, args ...any) violation { return violation(fmt.Sprintf(format, args...)) }

// and reports both, since most users may not read the policy.
func (v violation) and(other violation) violation {
	if v == "" || other == "" {
		return v + other
	}
	return violationf("%.*s; and %s", 4000-len(violationPrefix), strings.TrimSuffix(string(v), "."), other)
}

func (v violation) refusal() *Refusal {
	if v == "" {
		return nil
	}
	return refuse(wire.ErrPolicyViolation, "%s%s", violationPrefix, v)
}

// checkNewTopic judges the defaults of a topic too, or a client could avoid a rule by leaving its setting out. The
// parameter replicas is the number to which the topic grows.
func (p Policy) checkNewTopic(topic string, partitions, replicas int, stored map[string]string) *Refusal {
	found := p.checkReplicas(topic, replicas).and(p.checkPartitions(topic, partitions))
	for _, rule := range p.rules(topic) {
		value, isSet := stored[rule.Key.Name]
		if !isSet {
			value = p.defaultOf(rule.Key, replicas)
		}
		found = found.and(checkRule(rule, value, isSet))
	}
	return found.refusal()
}

func (p Policy) checkReplicas(topic string, replicas int) violation {
	if least := p.limit(topic, config.PolicyMinReplicas); replicas < least {
		return violationf("a replication factor of %d: %s is %d.", replicas, config.PolicyMinReplicas, least)
	}
	return ""
}

func (p Policy) checkPartitions(topic string, partitions int) violation {
	if most := p.limit(topic, config.PolicyMaxPartitions); most > 0 && partitions > most {
		return violationf("a partition count of %d: %s is %d.", partitions, config.PolicyMaxPartitions, most)
	}
	return ""
}

// defaultOf returns the value of a setting in a topic that does not set it, once the topic has its replicas.
func (p Policy) defaultOf(k *config.Key, replicas int) string {
	v := p.settings.TopicValues(p.image, "", k)[0]
	_, needsTwoOfThree := Founded(p.image, metadata.TwoInSyncKey)
	if k.Name == MinInSyncSetting && v.Source == SourceDefault && needsTwoOfThree && replicas >= 3 {
		return "2"
	}
	return v.Value
}

func checkRule(rule config.Rule, value string, isSet bool) violation {
	switch {
	case rule.Allows(value):
		return ""
	case isSet:
		return violationf("%s=%.200s: %s has the rule %.500s", rule.Key.Name, rule.Key.Canonical(value), config.PolicyConfigs, rule.Text)
	}
	return violationf("the default %s=%.200s, so set it on the topic: %s has the rule %.500s", rule.Key.Name, value, config.PolicyConfigs, rule.Text)
}

// CheckConfigs refuses records that change a topic's setting to a value which is not allowed. It accepts those of other resources.
func (p Policy) CheckConfigs(r metadata.Resource, records []metadata.Record) *Refusal {
	if r.Type != metadata.ResourceTopic {
		return nil
	}
	var found violation
	for _, rule := range p.rules(r.Name) {
		for _, record := range records {
			if c, ok := record.(*metadata.ConfigRecord); ok && c.Name == rule.Key.Name {
				found = found.and(p.checkChange(rule, p.image.Topic(r.Name), c.Value))
			}
		}
	}
	return found.refusal()
}

// checkChange judges the new value of a setting; nil: its default.
func (p Policy) checkChange(rule config.Rule, t *metadata.Topic, value *string) violation {
	before := p.defaultOf(rule.Key, max(replicationFactor(t), int(t.TargetReplicas)))
	after := before
	if stored, ok := p.image.Config(topicResource(t.Name))[rule.Key.Name]; ok {
		before = rule.Key.Canonical(stored)
	}
	if value != nil {
		after = rule.Key.Canonical(*value)
	}
	if after == before {
		return ""
	}
	return checkRule(rule, after, value != nil)
}

// CheckDeletion refuses the deletion of a protected topic.
func (p Policy) CheckDeletion(topic string) *Refusal {
	if p.image == nil {
		return nil
	}
	for _, pattern := range config.SplitList(p.settings.Text(p.image, config.PolicyProtected)) {
		// Kafka's tools take regular expressions. An operator who writes ledger-.* must not be left without protection.
		glob := strings.ReplaceAll(pattern, ".*", "*")
		if matches, _ := path.Match(glob, topic); matches { // * is the only special character that a pattern can have
			return violationf("to delete this topic while %s has %s", config.PolicyProtected, pattern).refusal()
		}
	}
	return nil
}

// PolicyWarning returns the value of [config.PolicyWarning], or "". No client gets an error that shows these cases.
func PolicyWarning(m *metadata.Image, d TopicRules, createsOnFirstUse bool) string {
	stored := map[string]string{}
	added, _ := d.Settings.withTiering(m, "", nil) // it refuses only settings of a request
	for _, c := range added {
		stored[c.Name] = *c.Value
	}
	if refusal := d.Policy.checkNewTopic("", int(d.Partitions), int(d.Replicas), stored); refusal != nil && createsOnFirstUse {
		return "no topic can be created automatically. " + refusal.Message
	}
	return ""
}
