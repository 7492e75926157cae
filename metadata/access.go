package metadata

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
)

// ACL is one entry of an access control list. Types, operation and permission have the numbers of
// the Kafka protocol. An ACL has no id: two equal ACLs are the same entry.
type ACL struct {
	ResourceType int8
	ResourceName string
	PatternType  int8 // literal or prefixed
	Principal    string
	Host         string
	Operation    int8
	Permission   int8
}

func compareACL(a, b *ACL) int {
	// cmp.Or evaluates all its arguments, and every check of a permission compares many ACLs.
	if c := cmp.Or(cmp.Compare(a.ResourceType, b.ResourceType), strings.Compare(a.ResourceName, b.ResourceName), cmp.Compare(a.PatternType, b.PatternType)); c != 0 {
		return c
	}
	if c := strings.Compare(a.Principal, b.Principal); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(a.Host, b.Host), cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission))
}

// RemoveACL is the [Record] that removes an ACL.
type RemoveACL struct{ ACL }

// ScramMechanism is a SCRAM mechanism, with the number that it has in the Kafka protocol.
type ScramMechanism int8

// The mechanisms.
const (
	ScramSHA256 ScramMechanism = 1
	ScramSHA512 ScramMechanism = 2
)

// Credential has the salt and the keys that the cluster keeps in place of a user's password, for
// one SCRAM mechanism. With the keys, an attacker can test guesses of the password offline. With
// the server key, an attacker can also pose as a broker. So neither key is ever printed.
type Credential struct {
	User       string
	Mechanism  ScramMechanism
	Iterations int32
	Salt       []byte
	StoredKey  []byte
	ServerKey  []byte
}

// String returns a text without the keys, for log lines and error texts.
func (c *Credential) String() string { return "credential of " + c.User }

// GoString returns the same text as String, for the verb %#v.
func (c *Credential) GoString() string { return c.String() }

func compareCredential(a, b *Credential) int {
	return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Mechanism, b.Mechanism))
}

// RemoveCredential is the [Record] that removes a user's credential of one mechanism.
type RemoveCredential struct {
	User      string
	Mechanism ScramMechanism
}

// QuotaEntityPart is one part of a [QuotaEntity]: its user, its client id or its address.
type QuotaEntityPart struct {
	Set     bool   // false: the entity has no such part
	Default bool   // stands for all users, client ids or addresses that have no quota of their own; Name is empty
	Name    string // the user, client id or address, unless Default is set
}

func compareEntityPart(a, b QuotaEntityPart) int {
	flag := func(v bool) int {
		if v {
			return 1
		}
		return 0
	}
	return cmp.Or(flag(a.Set)-flag(b.Set), flag(a.Default)-flag(b.Default), cmp.Compare(a.Name, b.Name))
}

// QuotaEntity says to which clients a quota applies: to those of a user, to those with a client id,
// to those with both, or to those at an address.
type QuotaEntity struct{ User, ClientID, IP QuotaEntityPart }

// PartOf returns the part of the entity for an entity type of the Kafka protocol: user, client-id
// or ip. It returns nil for any other type.
func (e *QuotaEntity) PartOf(kind string) *QuotaEntityPart {
	switch kind {
	case "user":
		return &e.User
	case "client-id":
		return &e.ClientID
	case "ip":
		return &e.IP
	}
	return nil
}

// PartCount returns how many parts are set.
func (e *QuotaEntity) PartCount() int {
	n := 0
	for _, p := range []QuotaEntityPart{e.User, e.ClientID, e.IP} {
		if p.Set {
			n++
		}
	}
	return n
}

func compareEntity(a, b QuotaEntity) int {
	return cmp.Or(compareEntityPart(a.User, b.User), compareEntityPart(a.ClientID, b.ClientID), compareEntityPart(a.IP, b.IP))
}

// QuotaRecord is the [Record] that sets one quota of an entity, or removes it. [Quotas] has the
// quotas that are set.
type QuotaRecord struct {
	Entity QuotaEntity
	Key    string
	Value  float64
	Remove bool
}

// Quotas has the quotas of one entity. A Quotas never changes: when a quota changes, a new Quotas
// replaces it.
type Quotas struct {
	Entity QuotaEntity
	Values []QuotaValue // sorted by key
}

// QuotaValue is the key of one quota, such as producer_byte_rate, and its value.
type QuotaValue struct {
	Key   string
	Value float64
}

// ACLs calls f for every ACL, sorted by all fields, until f returns false.
func (m *Image) ACLs(f func(*ACL) bool) { btreeOf(m.acls).Ascend(f) }

// HasACL reports whether the image has an ACL that is equal to a.
func (m *Image) HasACL(a ACL) bool { return btreeOf(m.acls).Has(&a) }

// Credentials calls f for every credential, sorted by user and mechanism, until f returns false.
func (m *Image) Credentials(f func(*Credential) bool) { btreeOf(m.credentials).Ascend(f) }

// CredentialsOf returns a user's credentials, sorted by mechanism.
func (m *Image) CredentialsOf(user string) []*Credential {
	var out []*Credential
	btreeOf(m.credentials).AscendGreaterOrEqual(&Credential{User: user, Mechanism: math.MinInt8}, func(c *Credential) bool {
		if c.User == user {
			out = append(out, c)
		}
		return c.User == user
	})
	return out
}

// QuotasOf returns the quotas of exactly this entity, or nil.
func (m *Image) QuotasOf(e QuotaEntity) *Quotas {
	q, _ := btreeOf(m.quotas).Get(&Quotas{Entity: e})
	return q
}

// QuotaCount returns how many entities have quotas.
func (m *Image) QuotaCount() int { return btreeOf(m.quotas).Len() }

// Quotas calls f for every entity with quotas, sorted by entity, until f returns false.
func (m *Image) Quotas(f func(*Quotas) bool) { btreeOf(m.quotas).Ascend(f) }

// Value returns the quota with this key; false if it is not set. The receiver may be nil.
func (q *Quotas) Value(key string) (float64, bool) {
	if q == nil {
		return 0, false
	}
	i, ok := slices.BinarySearchFunc(q.Values, key, func(v QuotaValue, key string) int { return cmp.Compare(v.Key, key) })
	if !ok {
		return 0, false
	}
	return q.Values[i].Value, true
}

func (s *State) applyQuota(r *QuotaRecord) {
	next := &Quotas{Entity: r.Entity}
	if old := s.image.QuotasOf(r.Entity); old != nil {
		next.Values = slices.Clone(old.Values)
	}
	i, have := slices.BinarySearchFunc(next.Values, r.Key, func(v QuotaValue, key string) int { return cmp.Compare(v.Key, key) })
	switch {
	case r.Remove && have:
		next.Values = slices.Delete(next.Values, i, i+1)
	case !r.Remove && have:
		next.Values[i].Value = r.Value
	case !r.Remove:
		next.Values = slices.Insert(next.Values, i, QuotaValue{r.Key, r.Value})
	}
	if len(next.Values) == 0 {
		btreeOf(s.image.quotas).Delete(next)
		return
	}
	btreeOf(s.image.quotas).ReplaceOrInsert(next)
}

// accessRecords returns the records that create the ACLs, credentials, quotas and delegation tokens
// of the image.
func (m *Image) accessRecords() []Record {
	var out []Record
	btreeOf(m.acls).Ascend(func(a *ACL) bool { out = append(out, a); return true })
	btreeOf(m.credentials).Ascend(func(c *Credential) bool { out = append(out, c); return true })
	btreeOf(m.quotas).Ascend(func(q *Quotas) bool {
		for _, v := range q.Values {
			out = append(out, &QuotaRecord{Entity: q.Entity, Key: v.Key, Value: v.Value})
		}
		return true
	})
	btreeOf(m.tokens).Ascend(func(t *DelegationToken) bool { out = append(out, t); return true })
	return out
}

// affectedAccessHash is the part of [hasher.affectedHash] for the records of ACLs, credentials,
// quotas and tokens. It returns the hash of the entry in m that the record r can change, or the
// zero Hash if m has no such entry. The result ok is false for any other record.
func (x *hasher) affectedAccessHash(m *Image, r Record) (h Hash, ok bool) {
	switch r := r.(type) {
	case *ACL:
		return x.aclOf(m, *r), true
	case *RemoveACL:
		return x.aclOf(m, r.ACL), true
	case *Credential:
		return x.credentialOf(m, r.User, r.Mechanism), true
	case *RemoveCredential:
		return x.credentialOf(m, r.User, r.Mechanism), true
	case *QuotaRecord:
		if value, ok := m.QuotasOf(r.Entity).Value(r.Key); ok {
			return x.record(&QuotaRecord{Entity: r.Entity, Key: r.Key, Value: value}), true
		}
		return Hash{}, true
	case *DelegationToken:
		return x.tokenOf(m, r.ID), true
	case *RemoveDelegationToken:
		return x.tokenOf(m, r.ID), true
	}
	return Hash{}, false
}

func (x *hasher) aclOf(m *Image, a ACL) Hash {
	if !m.HasACL(a) {
		return Hash{}
	}
	return x.record(&a)
}

func (x *hasher) credentialOf(m *Image, user string, mechanism ScramMechanism) Hash {
	c, ok := btreeOf(m.credentials).Get(&Credential{User: user, Mechanism: mechanism})
	if !ok {
		return Hash{}
	}
	return x.record(c)
}

// Type implements [Record].
func (*ACL) Type() RecordType { return TypeACL }

func (a *ACL) appendTo(b []byte) []byte {
	b = wire.AppendString(wire.AppendInt8(b, a.ResourceType), a.ResourceName, true)
	b = wire.AppendString(wire.AppendInt8(b, a.PatternType), a.Principal, true)
	b = wire.AppendInt8(wire.AppendString(b, a.Host, true), a.Operation)
	return wire.AppendInt8(b, a.Permission)
}

func (a *ACL) decode(r *wire.Reader) {
	a.ResourceType, a.ResourceName = r.Int8(), r.String(true)
	a.PatternType, a.Principal = r.Int8(), r.String(true)
	a.Host, a.Operation, a.Permission = r.String(true), r.Int8(), r.Int8()
}

// Type implements [Record].
func (*RemoveACL) Type() RecordType { return TypeRemoveACL }

// Type implements [Record].
func (*Credential) Type() RecordType { return TypeCredential }

func (c *Credential) appendTo(b []byte) []byte {
	b = wire.AppendInt8(wire.AppendString(b, c.User, true), int8(c.Mechanism))
	b = wire.AppendInt32(b, c.Iterations)
	for _, secret := range [][]byte{c.Salt, c.StoredKey, c.ServerKey} {
		b = wire.AppendBytes(b, secret, true)
	}
	return b
}

func (c *Credential) decode(r *wire.Reader) {
	c.User, c.Mechanism, c.Iterations = r.String(true), ScramMechanism(r.Int8()), r.Int32()
	for _, secret := range []*[]byte{&c.Salt, &c.StoredKey, &c.ServerKey} {
		*secret = bytes.Clone(r.Bytes(true))
	}
}

// Type implements [Record].
func (*RemoveCredential) Type() RecordType { return TypeRemoveCredential }

func (c *RemoveCredential) appendTo(b []byte) []byte {
	return wire.AppendInt8(wire.AppendString(b, c.User, true), int8(c.Mechanism))
}

func (c *RemoveCredential) decode(r *wire.Reader) {
	c.User, c.Mechanism = r.String(true), ScramMechanism(r.Int8())
}

// Type implements [Record].
func (*QuotaRecord) Type() RecordType { return TypeQuota }

func (q *QuotaRecord) appendTo(b []byte) []byte {
	for _, n := range []QuotaEntityPart{q.Entity.User, q.Entity.ClientID, q.Entity.IP} {
		b = wire.AppendString(wire.AppendBool(wire.AppendBool(b, n.Set), n.Default), n.Name, true)
	}
	b = wire.AppendString(b, q.Key, true)
	b = wire.AppendInt64(b, int64(math.Float64bits(q.Value)))
	return wire.AppendBool(b, q.Remove)
}

func (q *QuotaRecord) decode(r *wire.Reader) {
	for _, n := range []*QuotaEntityPart{&q.Entity.User, &q.Entity.ClientID, &q.Entity.IP} {
		n.Set, n.Default, n.Name = r.Bool(), r.Bool(), r.String(true)
	}
	q.Key = r.String(true)
	q.Value, q.Remove = math.Float64frombits(uint64(r.Int64())), r.Bool()
}
