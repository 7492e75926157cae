package api

import (
	"errors"
	"flag"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Every row of the table of handlers names the permissions that its requests can need, or is open
// to all clients. The handler checks the permissions with [Broker.may] and its variants, for the
// resources of the request. Without an authorizer these functions allow everything.

// need is a permission that a request can need: for one operation on resources of one type.
type need struct {
	operation    auth.Operation
	resourceType auth.ResourceType
}

// needs sets the permissions that a handler checks, each for all of its requests or for some of
// them.
func needs(h *handler, list ...need) *handler {
	h.needs = append(h.needs, list...)
	return h
}

// needsCluster marks a handler whose requests need an operation on the cluster as a whole.
// [Broker.Handle] refuses a client that may not do that operation, so the handler has nothing to
// check.
func needsCluster(operation auth.Operation, h *handler) *handler {
	h.clusterOperation = operation
	return needs(h, need{operation, auth.Cluster})
}

// openToAll marks a handler whose requests every client may send.
func openToAll(h *handler) *handler {
	h.isOpen = true
	return h
}

// Authorizer decides what clients may do. It is safe for concurrent use.
type Authorizer struct {
	rules   auth.Rules
	denials denialLog
}

// EnforcesACLs reports whether the settings turn the authorizer on. Kafka's authorizer.class.name
// counts only if cluster.acls is off, which is the default. So a node with cluster.acls=stored has
// no authorizer, even if it takes its settings from Kafka and authorizer.class.name is among them.
// Such a node can be given ACLs before they are enforced.
func EnforcesACLs(s control.Settings) bool {
	acls := s.StaticText("cluster.acls")
	return acls == "enforced" || acls == "off" && s.StaticText("authorizer.class.name") == config.StandardAuthorizer
}

// NewAuthorizer returns the authorizer, or nil if the settings do not turn it on. It returns an
// error if super.users is not valid, or if no client could change the ACLs once they are enforced.
func NewAuthorizer(s control.Settings, image *metadata.Image, audit *AuditLog) (*Authorizer, error) {
	if !EnforcesACLs(s) {
		return nil, nil
	}
	users, bad := auth.ParseSuperUsers(s.StaticText("super.users"))
	if bad != "" {
		return nil, errors.New("super.users has " + bad + ", which is not a principal: write User:NAME, and separate several by semicolons")
	}
	rules := auth.Rules{SuperUsers: users, AllowIfNoACL: s.StaticText("allow.everyone.if.no.acl.found") == "true"}
	anyClientMayAlter := rules.Allowed(image, auth.Caller{}, auth.Alter, auth.ClusterResource)
	if len(users) == 0 && !anyClientMayAlter && !hasACLToAlter(image) {
		return nil, errors.New("ACLs are to be enforced, but there is no super user and no ACL that lets a client change ACLs. Start the node with --set super.users=User:NAME. " +
			"Or let a user change ACLs before they are enforced: start the node with --set cluster.acls=stored, and run 'kraftgo acl grant NAME alter cluster'")
	}
	return &Authorizer{rules: rules, denials: denialLog{log: audit.loggerFor(eventDenials)}}, nil
}

// hasACLToAlter reports whether an ACL allows some client to change ACLs.
func hasACLToAlter(image *metadata.Image) bool {
	found := false
	image.ACLsOfType(int8(auth.Cluster), func(a *metadata.ACL) bool {
		op := auth.Operation(a.Operation)
		found = a.Permission == auth.PermissionAllow && (op == auth.Alter || op == auth.OpAll)
		return !found
	})
	return found
}

// imageWithACLs returns the metadata whose ACLs are enforced. It returns nil if no ACLs are
// enforced, and everything is allowed.
func (b *Broker) imageWithACLs() *metadata.Image {
	if b.Authorizer == nil {
		return nil
	}
	return b.Controller.Image()
}

// hasAvoidableDeny returns the value of [config.AvoidableDeny].
func (b *Broker) hasAvoidableDeny() bool {
	image := b.imageWithACLs()
	if image == nil || b.Settings.StaticText(config.GroupsClaim) == "" {
		return false
	}
	return !b.Settings.Bool(image, config.UnknownGroupsDeny) && auth.HasGroupDeny(image)
}

// may reports whether the client of a request may do an operation on a resource, and logs a denial.
func (b *Broker) may(r *listen.Request, op auth.Operation, resourceType auth.ResourceType, name string) bool {
	return b.Authorizer == nil || b.decide(r, op, auth.Resource{Type: resourceType, Name: name}, true)
}

// mayQuietly is [Broker.may] without the log line. It is for lists that leave out what a client may
// not see, and for checks after which another permission may still allow the request.
func (b *Broker) mayQuietly(r *listen.Request, op auth.Operation, resourceType auth.ResourceType, name string) bool {
	return b.Authorizer == nil || b.decide(r, op, auth.Resource{Type: resourceType, Name: name}, false)
}

// mayCluster is [Broker.may] for an operation on the cluster as a whole.
func (b *Broker) mayCluster(r *listen.Request, op auth.Operation) bool {
	return b.may(r, op, auth.Cluster, auth.ClusterResource.Name)
}

// mayClusterQuietly is mayQuietly for an operation on the cluster as a whole.
func (b *Broker) mayClusterQuietly(r *listen.Request, op auth.Operation) bool {
	return b.mayQuietly(r, op, auth.Cluster, auth.ClusterResource.Name)
}

// decide reports whether the client of a request may do an operation on a resource. There must be
// an authorizer.
func (b *Broker) decide(r *listen.Request, op auth.Operation, resource auth.Resource, logsDenial bool) bool {
	mustBeDeclared(r.Header.Key, need{op, resource.Type})
	image := b.imageWithACLs()
	if image == nil {
		return true
	}
	caller := r.Caller()
	d := b.Authorizer.rules.Decide(image, caller, op, resource)
	if !d.Allowed && logsDenial {
		b.Authorizer.denials.report(denial{caller.Principal, caller.Host, op, resource, r.Header.Key}, d, groupDetails(caller)...)
	}
	return d.Allowed
}

// mayOnAny reports whether the client may do an operation on some resource of a type.
func (b *Broker) mayOnAny(r *listen.Request, op auth.Operation, resourceType auth.ResourceType) bool {
	if b.Authorizer == nil {
		return true
	}
	mustBeDeclared(r.Header.Key, need{op, resourceType})
	image := b.imageWithACLs()
	return image == nil || b.Authorizer.rules.AllowedOnAny(image, r.Caller(), op, resourceType)
}

// allowedOperations returns those of the supported operations that the client may do on a resource.
// In the parameter supported and in the result, bit n stands for operation n.
func (b *Broker) allowedOperations(r *listen.Request, resourceType auth.ResourceType, name string, supported int32) int32 {
	image := b.imageWithACLs()
	if image == nil {
		return supported
	}
	return b.Authorizer.rules.Operations(image, r.Caller(), auth.Resource{Type: resourceType, Name: name}, supported)
}

// allowedClusterOperations returns the operations that the client may do on the cluster, for a
// response. It returns none if the client may not describe the cluster.
func (b *Broker) allowedClusterOperations(r *listen.Request) int32 {
	if !b.mayClusterQuietly(r, auth.Describe) {
		return 0
	}
	return b.allowedOperations(r, auth.Cluster, auth.ClusterResource.Name, clusterOperations)
}

// mustBeDeclared panics in tests if a handler checks a permission that its row in the table does
// not name.
func mustBeDeclared(key wire.APIKey, n need) {
	for _, declared := range handlerByKey[key].needs {
		if declared == n {
			return
		}
	}
	if flag.Lookup("test.v") != nil {
		panic("api: the row of " + message.Name(key) + " does not name " + n.operation.String() + " on " + n.resourceType.String())
	}
}

// Allows reports whether a caller may do an operation on a resource. It is for requests that do not
// come over a listener for clients, and logs nothing.
func (b *Broker) Allows(c auth.Caller, op auth.Operation, on auth.Resource) bool {
	image := b.imageWithACLs()
	return image == nil || b.Authorizer.rules.Allowed(image, c, op, on)
}
