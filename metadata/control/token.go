package control

import (
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// principalTypeUser is the only type that the renewers of a token may have.
const principalTypeUser = "User"

// maxTokensPerRemoval is how many expired tokens one change of the metadata removes, as in Kafka.
const maxTokensPerRemoval = 1000

// TokenLifetimes are the settings for the lifetimes of delegation tokens, in milliseconds.
type TokenLifetimes struct {
	Max           int64 // delegation.token.max.lifetime.ms
	RenewalPeriod int64 // delegation.token.expiry.time.ms
}

// CreateToken plans a delegation token. The parameter token has its id, owner, requester and
// renewers. The result is a copy with the times set. The time now and the lifetime that the client
// asks for are in milliseconds; a lifetime of 0 or less stands for the longest one.
func CreateToken(token metadata.DelegationToken, now, lifetime int64, limits TokenLifetimes) (*metadata.DelegationToken, *Refusal) {
	for _, p := range token.Renewers {
		if p.Type != principalTypeUser {
			return nil, refuse(wire.ErrInvalidPrincipalType, "A renewer has the principal type %s. Only %s is supported.", p.Type, principalTypeUser)
		}
	}
	token.IssuedAt = now
	token.MaxExpiresAt = addTime(now, shorterLifetime(lifetime, limits.Max))
	token.ExpiresAt = min(token.MaxExpiresAt, addTime(now, limits.RenewalPeriod))
	return &token, nil
}

// RenewToken plans a renewal of the token with this id, requested by a principal. The period is in
// milliseconds; 0 or less stands for the longest one. The result expiresAt is the new time of
// expiry.
func RenewToken(m *metadata.Image, id string, by metadata.Principal, now, period int64, limits TokenLifetimes) (records []metadata.Record, expiresAt int64, refusal *Refusal) {
	t := m.DelegationToken(id)
	switch {
	case t == nil:
		return nil, 0, tokenNotFound()
	case t.HasExpired(now):
		return nil, 0, tokenExpired()
	case !mayRenew(t, by):
		return nil, 0, notRenewer()
	}
	renewed := *t
	renewed.ExpiresAt = min(t.MaxExpiresAt, addTime(now, shorterLifetime(period, limits.RenewalPeriod)))
	return []metadata.Record{&renewed}, renewed.ExpiresAt, nil
}

// ExpireToken plans the expiry of the token with this id after a period in milliseconds, requested
// by a principal. If the period is negative, the token is removed at once. Unlike RenewToken, it
// first checks whether the principal may do this, and then whether the token has expired, as Kafka
// does.
func ExpireToken(m *metadata.Image, id string, by metadata.Principal, now, period int64) (records []metadata.Record, expiresAt int64, refusal *Refusal) {
	t := m.DelegationToken(id)
	switch {
	case t == nil:
		return nil, 0, tokenNotFound()
	case !mayRenew(t, by):
		return nil, 0, notRenewer()
	case period < 0:
		return []metadata.Record{&metadata.RemoveDelegationToken{ID: id}}, now, nil
	case t.HasExpired(now):
		return nil, 0, tokenExpired()
	}
	changed := *t
	changed.ExpiresAt = min(t.MaxExpiresAt, addTime(now, period))
	return []metadata.Record{&changed}, changed.ExpiresAt, nil
}

// RemoveExpiredTokens plans the removal of tokens that have expired at the time now, in
// milliseconds. The result more is true if further expired tokens remain for another change.
func RemoveExpiredTokens(m *metadata.Image, now int64) (records []metadata.Record, more bool) {
	m.DelegationTokens(func(t *metadata.DelegationToken) bool {
		if !t.HasExpired(now) {
			return true
		}
		if more = len(records) == maxTokensPerRemoval; !more {
			records = append(records, &metadata.RemoveDelegationToken{ID: t.ID})
		}
		return !more
	})
	return records, more
}

// RemoveTokensOfRemovedUsers plans the removal of the tokens of users who lose their last
// credential by the given records. These are the tokens that such a user owns, and those that it
// has requested for others, since it knows their passwords too.
func RemoveTokensOfRemovedUsers(m *metadata.Image, changes []metadata.Record) (records []metadata.Record) {
	removed := map[metadata.Principal]bool{}
	for _, r := range changes { // [AlterCredentials] plans at most one for each user
		if r, ok := r.(*metadata.RemoveCredential); ok && len(m.CredentialsOf(r.User)) == 1 {
			removed[metadata.Principal{Type: principalTypeUser, Name: r.User}] = true
		}
	}
	if len(removed) == 0 {
		return nil
	}
	m.DelegationTokens(func(t *metadata.DelegationToken) bool {
		if removed[t.Owner] || removed[t.Requester] {
			records = append(records, &metadata.RemoveDelegationToken{ID: t.ID})
		}
		return true
	})
	return records
}

func tokenNotFound() *Refusal {
	return refuse(wire.ErrDelegationTokenNotFound, "Delegation Token is not found on server.")
}

func tokenExpired() *Refusal {
	return refuse(wire.ErrDelegationTokenExpired, "Delegation Token is expired.")
}

func notRenewer() *Refusal {
	return refuse(wire.ErrDelegationTokenOwnerMismatch, "Specified Principal is not valid Owner/Renewer.")
}

// mayRenew reports whether a principal may renew and expire a token. The requester may not, unless
// it is also the owner or a renewer.
func mayRenew(t *metadata.DelegationToken, p metadata.Principal) bool {
	return t.Owner == p || slices.Contains(t.Renewers, p)
}

// shorterLifetime returns the lifetime that a client asks for, but at most the limit. The parameter
// wanted is 0 or less if the client asks for no particular lifetime. Then shorterLifetime returns
// the limit.
func shorterLifetime(wanted, limit int64) int64 {
	if wanted <= 0 {
		return limit
	}
	return min(wanted, limit)
}

// addTime returns the sum of a time and a period that is not negative. If the sum does not fit in
// an int64, the result is the largest int64.
func addTime(now, period int64) int64 {
	if period > math.MaxInt64-now {
		return math.MaxInt64
	}
	return now + period
}
