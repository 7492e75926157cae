package control

import "strings"

const (
	OffsetsTopic     = "__consumer_offsets"  // has the state of the groups
	TransactionTopic = "__transaction_state" // has the state of the transactions
	metadataTopic    = "__cluster_metadata"  // Kafka's topic of the metadata; no topic may have this name

	// maxTopicName is the highest number of bytes in a topic's name. The name of a partition's
	// directory is the topic's name, "-" and the partition's number. File systems allow 255 bytes
	// for this name, which leaves 5 digits for the number.
	maxTopicName = 249
)

// InternalTopic reports whether responses mark the topic as internal.
func InternalTopic(name string) bool {
	return name == OffsetsTopic || name == TransactionTopic || name == SchemasTopic
}

// CheckTopicName returns what is wrong with the name of a topic, or "" if the name is valid. The
// rules and the texts are those of Kafka's class Topic.
func CheckTopicName(name string) string {
	switch {
	case name == "":
		return "the empty string is not allowed"
	case name == ".":
		return "'.' is not allowed"
	case name == "..":
		return "'..' is not allowed"
	case len(name) > maxTopicName:
		return "the length of '" + name + "' is longer than the max allowed length 249"
	}
	for i := 0; i < len(name); i++ {
		c := name[i]
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '_' || c == '-') {
			return "'" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
		}
	}
	return ""
}

// collisionKey returns the same key for names that differ only in '.' and '_'. Kafka's metrics
// cannot distinguish them.
func collisionKey(name string) string { return strings.ReplaceAll(name, ".", "_") }

// mayCollide reports whether a name has a character because of which it could collide with another
// name.
func mayCollide(name string) bool { return strings.ContainsAny(name, "._") }
