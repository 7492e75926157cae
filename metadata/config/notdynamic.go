package config

import "strings"

// notDynamic begins the message with which a broker refuses to change a setting while it runs. Apache
// Kafka sends the same words, and its error code also has other causes, so clients must read the text.
const notDynamic = "Cannot update these configs dynamically"

// NotDynamicMessage returns the refusal of a setting that a broker reads only at its start.
func NotDynamicMessage(name string) string { return notDynamic + ": Set(" + name + ")" }

// ParseNotDynamic reports whether a broker's message says that a change needs a restart. It does not if an older cluster
// adds that its upgrade must be finalized. k is the setting, if the message is that of [NotDynamicMessage].
func ParseNotDynamic(message string) (k *Key, needsRestart bool) {
	rest, ok := strings.CutPrefix(message, notDynamic)
	if !ok || strings.Contains(rest, "): ") {
		return nil, false
	}
	name := strings.TrimSuffix(strings.TrimPrefix(rest, ": Set("), ")")
	return Lookup(Broker, name), true
}
