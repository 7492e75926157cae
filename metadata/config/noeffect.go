package config

import (
	"fmt"
	"slices"
	"strings"
)

// WhyNoEffect returns why a valid value, or a part of it, is not honored. It returns "" if all of it is.
func (k *Key) WhyNoEffect(value string) string {
	if k.Support == Ignored {
		return k.Reason
	}
	if nearest, ok := k.Substitute(value); ok {
		return fmt.Sprintf("it counts as %d, the nearest value that kraftgo works with", nearest)
	}
	switch list := SplitList(value); k.Name {
	case "group.consumer.assignors":
		unknown := slices.DeleteFunc(list, func(name string) bool { return slices.Contains(Assignors, shortAssignorName(name)) })
		if len(unknown) > 0 {
			return "kraftgo does not have " + strings.Join(unknown, " or ") + ", so groups can use " + strings.Join(KnownAssignors(value), " and ")
		}
	case "group.consumer.migration.policy":
		if !slices.Contains(migrationPolicies, strings.ToLower(k.Canonical(value))) {
			return "there is no such policy, so it is bidirectional"
		}
	case "group.coordinator.rebalance.protocols":
		if !slices.Contains(list, "classic") {
			return "the classic protocol cannot be turned off"
		}
	}
	return ""
}
