package operate

import (
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file decides which changes of a topic's settings delete records.

// CleanupPolicySetting is the setting that says whether a topic is compacted, deletes old records,
// or both.
const CleanupPolicySetting = "cleanup.policy"

// lossRule says when a change of one setting deletes records.
type lossRule struct {
	policy  string // the setting acts only with this cleanup policy; "": with any
	deletes func(now, next string) bool
}

var lossRules = map[config.Loss]lossRule{
	config.IfPolicyAdded:      {"", addsPolicy},
	config.IfLowerWithDelete:  {"delete", isLowerLimit},
	config.IfLowerWithCompact: {"compact", isLowerLimit},
	config.IfTurnedOn:         {"", isTurnedOn},
	config.IfTurnedOff:        {"", func(now, next string) bool { return isTurnedOn(next, now) }},
}

// lossRuleOf returns the rule of a topic setting. ok is false if no change of it deletes records.
func lossRuleOf(name string) (rule lossRule, ok bool) {
	if k := config.Lookup(config.Topic, name); k != nil {
		rule, ok = lossRules[k.Loss]
	}
	return rule, ok
}

// UnknownValue stands for a value that the brokers do not report. The rules assume the worst of it.
const UnknownValue = "an unknown value"

func addsPolicy(now, next string) bool {
	return slices.ContainsFunc(config.SplitList(next), func(policy string) bool {
		return policy == UnknownValue || !slices.Contains(config.SplitList(now), policy)
	})
}

// isLowerLimit compares limits, of which a negative one is none.
func isLowerLimit(now, next string) bool {
	before, nowErr := strconv.ParseInt(now, 10, 64)
	after, nextErr := strconv.ParseInt(next, 10, 64)
	return nextErr != nil || after >= 0 && (nowErr != nil || before < 0 || after < before)
}

func isTurnedOn(now, next string) bool { return now != "true" && next != "false" }

// CanDeleteRecords reports whether some change of a topic setting deletes records.
func CanDeleteRecords(name string) bool {
	_, ok := lossRuleOf(name)
	return ok
}

// DeletesMore reports whether a topic may keep fewer records if a setting changes from now to next.
// policy is its cleanup.policy afterwards. Each of the three may be [UnknownValue].
func DeletesMore(name, now, next, policy string) bool {
	rule, ok := lossRuleOf(name)
	isActive := rule.policy == "" || policy == UnknownValue || slices.Contains(config.SplitList(policy), rule.policy)
	return ok && isActive && rule.deletes(now, next)
}
