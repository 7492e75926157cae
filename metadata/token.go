package metadata

import (
	"cmp"

	"github.com/kraftgo/kraftgo/wire"
)

// Principal is a client as tokens name it. The Type is "User" in nearly all cases.
type Principal struct{ Type, Name string }

// DelegationToken is a token with which clients can authenticate as its owner (KIP-48). The record
// does not have the token's HMAC, which is the password. Brokers compute the HMAC from the token's
// id and delegation.token.secret.key, which is not in the metadata. So the metadata alone is not
// enough to log in.
//
// A DelegationToken never changes: when a token is renewed, a new record replaces it.
type DelegationToken struct {
	ID        string // 22 characters, as [wire.UUID.String] returns them
	Owner     Principal
	Requester Principal   // the client that created the token; usually the owner
	Renewers  []Principal // may renew and expire the token, as the owner may
	// These times are in milliseconds since 1970.
	IssuedAt, ExpiresAt int64
	MaxExpiresAt        int64 // the token cannot be renewed beyond this time
}

// HasExpired reports whether the token has expired at the given time, in milliseconds since 1970.
func (t *DelegationToken) HasExpired(now int64) bool {
	return t.ExpiresAt < now || t.MaxExpiresAt < now
}

// RemoveDelegationToken removes a token.
type RemoveDelegationToken struct{ ID string }

func compareToken(a, b *DelegationToken) int { return cmp.Compare(a.ID, b.ID) }

// DelegationToken returns the token with this id, or nil.
func (m *Image) DelegationToken(id string) *DelegationToken {
	t, _ := btreeOf(m.tokens).Get(&DelegationToken{ID: id})
	return t
}

// DelegationTokens calls f for every token, sorted by id, until f returns false. Expired tokens are
// among them until the controller removes them.
func (m *Image) DelegationTokens(f func(*DelegationToken) bool) { btreeOf(m.tokens).Ascend(f) }

// tokenOf returns the hash of a token in m. If there is no such token, it returns the zero Hash,
// which changes no sum.
func (x *hasher) tokenOf(m *Image, id string) Hash {
	t := m.DelegationToken(id)
	if t == nil {
		return Hash{}
	}
	return x.record(t)
}

func appendPrincipal(b []byte, p Principal) []byte {
	return wire.AppendString(wire.AppendString(b, p.Type, true), p.Name, true)
}

func readPrincipal(r *wire.Reader) Principal { return Principal{r.String(true), r.String(true)} }

// Type implements [Record].
func (*DelegationToken) Type() RecordType { return TypeDelegationToken }

func (t *DelegationToken) appendTo(b []byte) []byte {
	b = appendPrincipal(appendPrincipal(wire.AppendString(b, t.ID, true), t.Owner), t.Requester)
	b = wire.AppendArrayLength(b, len(t.Renewers), true)
	for _, p := range t.Renewers {
		b = appendPrincipal(b, p)
	}
	return wire.AppendInt64(wire.AppendInt64(wire.AppendInt64(b, t.IssuedAt), t.ExpiresAt), t.MaxExpiresAt)
}

func (t *DelegationToken) decode(r *wire.Reader) {
	t.ID, t.Owner, t.Requester = r.String(true), readPrincipal(r), readPrincipal(r)
	for n := r.ArrayLength(true, false, 2); n > 0 && r.Err() == nil; n-- {
		t.Renewers = append(t.Renewers, readPrincipal(r))
	}
	t.IssuedAt, t.ExpiresAt, t.MaxExpiresAt = r.Int64(), r.Int64(), r.Int64()
}

// Type implements [Record].
func (*RemoveDelegationToken) Type() RecordType { return TypeRemoveDelegationToken }

func (t *RemoveDelegationToken) appendTo(b []byte) []byte { return wire.AppendString(b, t.ID, true) }
func (t *RemoveDelegationToken) decode(r *wire.Reader)    { t.ID = r.String(true) }
