package api

import (
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Delegation tokens (KIP-48, KIP-373). Every client that has authenticated, but not by a token, may
// create tokens for itself, and may renew and expire those that it owns or is a renewer of. It
// needs an ACL only to create tokens for others, and to list tokens that do not concern it.
//
// The HMAC of a token is its password. The metadata has no HMACs, and neither have the responses
// that changeMetadata stores there. So the broker computes the HMACs anew for each response that it
// sends.

// noTime is the value of the times in some of the responses that refuse a request. In the others,
// the times are 0.
const noTime = -1

// tokenKey returns delegation.token.secret.key; "" if there are no delegation tokens.
func (b *Broker) tokenKey() auth.TokenKey {
	return auth.TokenKey(b.Settings.StaticText("delegation.token.secret.key"))
}

func (b *Broker) tokenLifetimes() control.TokenLifetimes {
	return control.TokenLifetimes{Max: b.Settings.StaticInt("delegation.token.max.lifetime.ms"), RenewalPeriod: b.Settings.StaticInt("delegation.token.expiry.time.ms")}
}

// mayManageTokens reports whether a client may make requests about tokens at all. It must be
// authenticated, and not by a token. Otherwise a stolen token could be replaced by new ones without
// end. Nor may its login have groups: with a token, the client would escape a DENY for its group.
func mayManageTokens(c auth.Caller) bool {
	return c.Mechanism != "" && !c.UsesDelegationToken && c.Groups == nil
}

var createDelegationTokenHandler = handle(message.KeyCreateDelegationToken, func(b *Broker, r *listen.Request, m *message.CreateDelegationTokenRequest) message.Response {
	caller := r.Caller()
	owner := caller.Principal
	if m.OwnerPrincipalName != nil && *m.OwnerPrincipalName != "" {
		if m.OwnerPrincipalType == nil { // this is Kafka's response
			return refusedToken(wire.ErrUnknownServerError, auth.Anonymous, auth.Anonymous)
		}
		owner = auth.Principal{Type: *m.OwnerPrincipalType, Name: *m.OwnerPrincipalName}
	}
	token := metadata.DelegationToken{ID: lifecycle.NewUUID().String(), Owner: metadata.Principal(owner), Requester: metadata.Principal(caller.Principal)}
	for _, p := range m.Renewers {
		token.Renewers = append(token.Renewers, metadata.Principal{Type: p.PrincipalType, Name: p.PrincipalName})
	}
	created, refusal := control.CreateToken(token, b.tokenTime(), m.MaxLifetimeMs, b.tokenLifetimes())
	switch {
	case !mayManageTokens(caller):
		return refusedToken(wire.ErrDelegationTokenRequestNotAllowed, owner, caller.Principal)
	case owner.Type == auth.GroupType && b.Settings.StaticText(config.GroupsClaim) != "": // it would have the rights of that group
		return refusedToken(wire.ErrInvalidPrincipalType, owner, caller.Principal)
	case owner != caller.Principal && !b.may(r, auth.CreateTokens, auth.UserResource, owner.String()):
		return refusedToken(wire.ErrDelegationTokenAuthorizationFailed, owner, caller.Principal)
	case refusal != nil:
		return refusedToken(refusal.Code, owner, caller.Principal)
	case b.tokenKey() == "":
		a := refusedToken(wire.ErrDelegationTokenAuthDisabled, owner, caller.Principal)
		a.IssueTimestampMs, a.ExpiryTimestampMs, a.MaxTimestampMs = 0, 0, 0 // as in Kafka's response
		return a
	}
	isCallerRemoved := false
	response := b.changeMetadata(r, adminTimeoutMs, func(image *metadata.Image) []metadata.Record {
		// The request may have been under way while its user was removed.
		isCallerRemoved = strings.HasPrefix(caller.Mechanism, "SCRAM-") && len(image.CredentialsOf(caller.Principal.Name)) == 0
		if isCallerRemoved {
			return nil
		}
		return []metadata.Record{created}
	}, func(failure *control.Refusal) message.Response {
		if failure != nil {
			return refusedToken(failure.Code, owner, caller.Principal)
		}
		if isCallerRemoved {
			return refusedToken(wire.ErrDelegationTokenRequestNotAllowed, owner, caller.Principal)
		}
		return &message.CreateDelegationTokenResponse{
			PrincipalType: owner.Type, PrincipalName: owner.Name, TokenRequesterPrincipalType: caller.Principal.Type, TokenRequesterPrincipalName: caller.Principal.Name,
			IssueTimestampMs: created.IssuedAt, ExpiryTimestampMs: created.ExpiresAt, MaxTimestampMs: created.MaxExpiresAt, TokenID: created.ID, Hmac: []byte{},
		}
	})
	return b.withHMAC(response, r.Header.Version)
})

// withHMAC adds the HMAC to a response that has a new token. This can be the stored response to a
// request that was sent again. Any other response is returned as it is.
func (b *Broker) withHMAC(response message.Response, version int16) message.Response {
	a, _ := response.(*message.CreateDelegationTokenResponse)
	if stored, ok := response.(*storedResponse); ok {
		a = &message.CreateDelegationTokenResponse{}
		if err := a.Decode(stored.body, version); err != nil {
			panic("api: a stored response cannot be read: " + err.Error())
		}
	}
	if a == nil {
		return response // the request was completed by another controller
	}
	if a.ErrorCode == wire.ErrNone {
		a.Hmac = b.tokenKey().HMAC(a.TokenID)
	}
	return a
}

func refusedToken(code wire.ErrorCode, owner, requester auth.Principal) *message.CreateDelegationTokenResponse {
	return &message.CreateDelegationTokenResponse{
		ErrorCode: code, PrincipalType: owner.Type, PrincipalName: owner.Name, TokenRequesterPrincipalType: requester.Type, TokenRequesterPrincipalName: requester.Name,
		IssueTimestampMs: noTime, ExpiryTimestampMs: noTime, MaxTimestampMs: noTime, Hmac: []byte{},
	}
}

// planTokenChange plans a change of the token with this id, requested by a principal at a time in
// milliseconds. It returns the new time of expiry.
type planTokenChange func(m *metadata.Image, id string, by metadata.Principal, now int64) ([]metadata.Record, int64, *control.Refusal)

// changeToken changes the token that has this HMAC. The function respond makes the response
// from the error code and the new time of expiry.
func (b *Broker) changeToken(r *listen.Request, hmac []byte, plan planTokenChange, respond func(code wire.ErrorCode, expiresAt int64) message.Response) message.Response {
	caller, key := r.Caller(), b.tokenKey()
	switch {
	case !mayManageTokens(caller):
		return respond(wire.ErrDelegationTokenRequestNotAllowed, noTime)
	case key == "":
		return respond(wire.ErrDelegationTokenAuthDisabled, 0)
	}
	// While plan runs, other changes have to wait. So the search, which takes long, is done before.
	id := key.FindToken(b.Controller.Image(), hmac)
	var expiresAt int64
	var refusal *control.Refusal
	return b.changeMetadata(r, adminTimeoutMs, func(image *metadata.Image) (records []metadata.Record) {
		records, expiresAt, refusal = plan(image, id, metadata.Principal(caller.Principal), b.tokenTime())
		return records
	}, func(failure *control.Refusal) message.Response {
		if failure == nil {
			failure = refusal
		}
		if failure != nil {
			return respond(failure.Code, 0)
		}
		return respond(wire.ErrNone, expiresAt)
	})
}

var renewDelegationTokenHandler = handle(message.KeyRenewDelegationToken, func(b *Broker, r *listen.Request, m *message.RenewDelegationTokenRequest) message.Response {
	return b.changeToken(r, m.Hmac, func(image *metadata.Image, id string, by metadata.Principal, now int64) ([]metadata.Record, int64, *control.Refusal) {
		return control.RenewToken(image, id, by, now, m.RenewPeriodMs, b.tokenLifetimes())
	}, func(code wire.ErrorCode, expiresAt int64) message.Response {
		return &message.RenewDelegationTokenResponse{ErrorCode: code, ExpiryTimestampMs: expiresAt}
	})
})

var expireDelegationTokenHandler = handle(message.KeyExpireDelegationToken, func(b *Broker, r *listen.Request, m *message.ExpireDelegationTokenRequest) message.Response {
	return b.changeToken(r, m.Hmac, func(image *metadata.Image, id string, by metadata.Principal, now int64) ([]metadata.Record, int64, *control.Refusal) {
		return control.ExpireToken(image, id, by, now, m.ExpiryTimePeriodMs)
	}, func(code wire.ErrorCode, expiresAt int64) message.Response {
		return &message.ExpireDelegationTokenResponse{ErrorCode: code, ExpiryTimestampMs: expiresAt}
	})
})

var describeDelegationTokenHandler = handle(message.KeyDescribeDelegationToken, func(b *Broker, r *listen.Request, m *message.DescribeDelegationTokenRequest) message.Response {
	caller, key := r.Caller(), b.tokenKey()
	switch {
	case !mayManageTokens(caller):
		return &message.DescribeDelegationTokenResponse{ErrorCode: wire.ErrDelegationTokenRequestNotAllowed}
	case key == "":
		return &message.DescribeDelegationTokenResponse{ErrorCode: wire.ErrDelegationTokenAuthDisabled}
	}
	a := &message.DescribeDelegationTokenResponse{}
	b.Controller.Image().DelegationTokens(func(t *metadata.DelegationToken) bool {
		if isOfOwners(t, m.Owners) && b.mayDescribeToken(r, metadata.Principal(caller.Principal), t) {
			a.Tokens = append(a.Tokens, describeToken(t, key))
		}
		return true
	})
	return a
})

// isOfOwners reports whether a token belongs to one of the given owners. As in Kafka, requesters
// and renewers count as owners here. Nil stands for all owners.
func isOfOwners(t *metadata.DelegationToken, owners []message.DescribeDelegationTokenRequestOwner) bool {
	return owners == nil || slices.ContainsFunc(owners, func(o message.DescribeDelegationTokenRequestOwner) bool {
		return isTokenParty(metadata.Principal{Type: o.PrincipalType, Name: o.PrincipalName}, t)
	})
}

// isTokenParty reports whether a principal is the owner, the requester or a renewer of a token.
func isTokenParty(p metadata.Principal, t *metadata.DelegationToken) bool {
	return t.Owner == p || t.Requester == p || slices.Contains(t.Renewers, p)
}

func (b *Broker) mayDescribeToken(r *listen.Request, caller metadata.Principal, t *metadata.DelegationToken) bool {
	return isTokenParty(caller, t) || b.mayQuietly(r, auth.Describe, auth.DelegationToken, t.ID) ||
		b.mayQuietly(r, auth.DescribeTokens, auth.UserResource, auth.Principal(t.Owner).String())
}

func describeToken(t *metadata.DelegationToken, key auth.TokenKey) message.DescribeDelegationTokenResponseToken {
	out := message.DescribeDelegationTokenResponseToken{
		PrincipalType: t.Owner.Type, PrincipalName: t.Owner.Name, TokenRequesterPrincipalType: t.Requester.Type, TokenRequesterPrincipalName: t.Requester.Name,
		IssueTimestamp: t.IssuedAt, ExpiryTimestamp: t.ExpiresAt, MaxTimestamp: t.MaxExpiresAt, TokenID: t.ID, Hmac: key.HMAC(t.ID),
	}
	for _, p := range t.Renewers {
		out.Renewers = append(out.Renewers, message.DescribeDelegationTokenResponseRenewer{PrincipalType: p.Type, PrincipalName: p.Name})
	}
	return out
}
