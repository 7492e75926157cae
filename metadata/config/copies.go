package config

// This file has the columns that say what happens to a setting of a topic or group when that is
// copied or changed. The zero value of each is an empty cell, which fails a test.

// MirrorRule says what a mirror does with a setting. An override is a value that is set on the topic.
type MirrorRule uint8

// The rules for settings of topics.
const (
	// CopyOverride gives the copy the override of its source, or none.
	CopyOverride MirrorRule = iota + 1
	// CopyValue is CopyOverride, but a default of the source that differs from the default here
	// becomes an override too. It is for settings that decide which records a topic accepts and keeps.
	CopyValue
	// CopyHigherDefault is CopyOverride, but a default that the source's operator has set becomes an
	// override if it is higher than the default here.
	CopyHigherDefault
	// CopyOrKeep gives the copy the override of its source. Without one, an override here stays.
	CopyOrKeep
	// CopyWithRegistry is CopyOrKeep for a mirror that copies schemas, and otherwise NeverCopy.
	CopyWithRegistry
	// NeverCopy leaves the setting to the operators of this cluster.
	NeverCopy

	// The rules for settings of groups.

	// CopyUnlessSet follows the source, unless a client here has set a value.
	CopyUnlessSet
	// CopyWithACLs is CopyUnlessSet for a mirror that copies ACLs, and otherwise NeverCopy. It is for
	// settings that decide who gets to read records.
	CopyWithACLs
)

// KeepsOverride reports whether an override of a mirrored topic stays if its source has none.
func (r MirrorRule) KeepsOverride() bool {
	return r == CopyOrKeep || r == CopyWithRegistry || r == NeverCopy
}

// MirroredBy is the name of a value that brokers return in DescribeConfigs if it is requested by
// name. It has the mirror that keeps the settings of a topic, if there is one.
const MirroredBy = "kraftgo.mirrored.by"

// NoSuchSetting is what a mirror reports of a setting that kraftgo lacks, or knows only by its name.
const NoSuchSetting = "kraftgo does not have this setting"

// Transfer says whether a setting goes along when its topic or group leaves the cluster.
type Transfer uint8

// The values of Transfer.
const (
	Include Transfer = iota + 1
	Omit
)

// IsExported reports whether exports and backups have a setting. A name that the table lacks is
// kept, since it may be a setting of another program, or an annotation.
func IsExported(scope Scope, name string) bool {
	k := Lookup(scope, name)
	return k == nil || k.Export != Omit
}

// NamesReplicas reports whether the value is a list of replicas, which a reassignment throttles.
func (k *Key) NamesReplicas() bool { return k.Form == replicaForm }

// Loss says which change of a topic setting can delete records.
type Loss uint8

// The values of Loss. A negative limit is higher than any other.
const (
	Harmless           Loss = iota + 1
	IfLowerWithDelete       // a lower limit, if cleanup.policy has delete
	IfLowerWithCompact      // a lower limit, if cleanup.policy has compact
	IfPolicyAdded           // a new element of the list
	IfTurnedOn
	IfTurnedOff
)
