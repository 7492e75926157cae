package config

// This file has the columns that say what happens to a setting of a topic or group when that is
// copied or changed. The zero value of each is an empty cell, which fails a test.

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
