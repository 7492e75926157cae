// Package condition says what a broker may do while something is wrong with it. It is pure.
//
// control.ConditionsOf derives a broker's conditions from the metadata, and [Table] has a verdict for
// each condition and role. Code that chooses among brokers asks for its role, and not for single
// conditions, so a new condition cannot be forgotten in one of its readers.
//
// The table has preferences only. Which replicas have all committed records, and which changes keep
// a majority of the voters, is decided in package control, whatever the table says.
package condition

import (
	"math/bits"
	"strings"
)

// Set is a set of conditions. The zero value is that of a healthy broker.
type Set uint16

// The conditions, from the mildest to the worst. Their numbers are not stored or sent.
const (
	Cordoned Set = 1 << iota
	DirectoryFull
	Probation
	ClockSkew // clients do not feel it, since the broker goes by the time of the others
	NoBucket
	Slow
	DiskFull
	DiskExhausted
	Unreachable // worse than a full disk, since followers may not be able to fetch from the broker
	ShuttingDown
	Fenced

	end
)

// Down has the conditions of a broker that is not live.
const Down = ShuttingDown | Fenced

// OutOfSpace has the conditions of a broker or replica that takes no records of producers.
const OutOfSpace = DiskFull | DiskExhausted

// Role is a column of the table.
type Role int

// The roles. The manual's page "conditions" says what each verdict means for them.
const (
	Leader Role = iota
	Controller
	Voter
	NewReplicas
	InSync
	FollowerFetch
	Balancer
	Readiness
	Health

	roleCount
)

// Verdict is a cell of the table. The zero value is an empty cell, which fails a test.
type Verdict int

// The verdicts, from the best to the worst.
const (
	Yes Verdict = iota + 1
	LastResort
	No
)

// Has reports whether s has any of the given conditions.
func (s Set) Has(conditions Set) bool { return s&conditions != 0 }

// For returns the worst verdict that a condition in s has for a role.
func (s Set) For(role Role) Verdict {
	worst := Yes
	for i := range Table {
		if row := &Table[i]; s.Has(row.Condition) {
			worst = max(worst, row.Verdicts[role])
		}
	}
	return worst
}

// Against returns the conditions in s whose verdict for a role is not Yes.
func (s Set) Against(role Role) Set {
	for i := range Table {
		if row := &Table[i]; row.Verdicts[role] == Yes {
			s &^= row.Condition
		}
	}
	return s
}

// Priority orders the candidates for a role, of which the caller has removed those with a No. It is
// 0 for a Yes, and the lower the worse the worst condition is that counts against the role.
func (s Set) Priority(role Role) int { return -bits.Len16(uint16(s.Against(role))) }

// String returns the names of the conditions.
func (s Set) String() string {
	var names []string
	for i := range Table {
		if row := &Table[i]; s.Has(row.Condition) {
			names = append(names, row.Name)
		}
	}
	return strings.Join(names, ", ")
}
