package api

import (
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Without an authorizer, ACLs protect nothing, but an operator might believe that they do. So a
// broker without an authorizer refuses requests about ACLs, as Kafka does. With cluster.acls=stored
// it serves them nevertheless.

// adminTimeoutMs is the timeout, in milliseconds, of requests that have no field for one.
const adminTimeoutMs = 30_000

const noAuthorizerMessage = "No Authorizer is configured."

// servesACLRequests reports whether requests about ACLs are served. This is so if there is an
// authorizer, or if cluster.acls is set to stored.
func (b *Broker) servesACLRequests() bool {
	return b.Authorizer != nil || b.settingsIn(b.Controller.Image()).Clients.StoredACLs
}

var createACLsHandler = handle(message.KeyCreateACLs, func(b *Broker, r *listen.Request, m *message.CreateACLsRequest) message.Response {
	a := &message.CreateACLsResponse{Results: make([]message.CreateACLsResponseResult, len(m.Creations))}
	respond := func(refusal func(i int) *control.Refusal) message.Response {
		for i := range a.Results {
			emptyMessage := ""
			a.Results[i].ErrorMessage = &emptyMessage // Kafka sends "" for a success, not null
			if refused := refusal(i); refused != nil {
				a.Results[i].ErrorCode, a.Results[i].ErrorMessage = refused.Code, textOrNil(refused.Message)
			}
		}
		return a
	}
	if !b.servesACLRequests() {
		return respond(func(int) *control.Refusal {
			return &control.Refusal{Code: wire.ErrSecurityDisabled, Message: noAuthorizerMessage}
		})
	}
	list := make([]metadata.ACL, len(m.Creations))
	for i, c := range m.Creations {
		list[i] = metadata.ACL{ResourceType: c.ResourceType, ResourceName: c.ResourceName, PatternType: c.ResourcePatternType,
			Principal: c.Principal, Host: c.Host, Operation: c.Operation, Permission: c.PermissionType}
	}
	var refusals []*control.Refusal
	return b.changeMetadata(r, adminTimeoutMs, func(image *metadata.Image) (records []metadata.Record) {
		records, refusals = control.CreateACLs(image, list)
		return records
	}, func(failure *control.Refusal) message.Response {
		return respond(func(i int) *control.Refusal { return refusalOfItem(failure, refusals, i) })
	})
})

// refusalOfItem returns why item i of a request was refused. If the item has no refusal of its own,
// this is the refusal of the whole change. The result is nil if the item was not refused.
func refusalOfItem(failure *control.Refusal, refusals []*control.Refusal, i int) *control.Refusal {
	if i < len(refusals) && refusals[i] != nil {
		return refusals[i]
	}
	return failure
}

var describeACLsHandler = handle(message.KeyDescribeACLs, func(b *Broker, r *listen.Request, m *message.DescribeACLsRequest) message.Response {
	if !b.servesACLRequests() {
		return &message.DescribeACLsResponse{ErrorCode: wire.ErrSecurityDisabled, ErrorMessage: textOrNil("No Authorizer is configured on the broker")}
	}
	emptyMessage := ""
	a := &message.DescribeACLsResponse{ErrorMessage: &emptyMessage}
	for _, acl := range control.FindACLs(b.Controller.Image(), control.ACLFilter{
		ResourceType: m.ResourceTypeFilter, ResourceName: m.ResourceNameFilter, PatternType: m.PatternTypeFilter,
		Principal: m.PrincipalFilter, Host: m.HostFilter, Operation: m.Operation, Permission: m.PermissionType,
	}) {
		n := len(a.Resources)
		if n == 0 || a.Resources[n-1].ResourceType != acl.ResourceType || a.Resources[n-1].ResourceName != acl.ResourceName || a.Resources[n-1].PatternType != acl.PatternType {
			a.Resources = append(a.Resources, message.DescribeACLsResponseResource{ResourceType: acl.ResourceType, ResourceName: acl.ResourceName, PatternType: acl.PatternType})
			n++
		}
		a.Resources[n-1].ACLs = append(a.Resources[n-1].ACLs, message.DescribeACLsResponseACL{
			Principal: acl.Principal, Host: acl.Host, Operation: acl.Operation, PermissionType: acl.Permission,
		})
	}
	return a
})

var deleteACLsHandler = handle(message.KeyDeleteACLs, func(b *Broker, r *listen.Request, m *message.DeleteACLsRequest) message.Response {
	a := &message.DeleteACLsResponse{FilterResults: make([]message.DeleteACLsResponseFilterResult, len(m.Filters))}
	refuseAll := func(refusal *control.Refusal) message.Response {
		for i := range a.FilterResults {
			a.FilterResults[i] = message.DeleteACLsResponseFilterResult{ErrorCode: refusal.Code, ErrorMessage: textOrNil(refusal.Message)}
		}
		return a
	}
	if !b.servesACLRequests() {
		return refuseAll(&control.Refusal{Code: wire.ErrSecurityDisabled, Message: noAuthorizerMessage})
	}
	filters := make([]control.ACLFilter, len(m.Filters))
	for i, f := range m.Filters {
		filters[i] = control.ACLFilter{ResourceType: f.ResourceTypeFilter, ResourceName: f.ResourceNameFilter, PatternType: f.PatternTypeFilter,
			Principal: f.PrincipalFilter, Host: f.HostFilter, Operation: f.Operation, Permission: f.PermissionType}
	}
	var deleted []control.DeletedACLs
	return b.changeMetadata(r, adminTimeoutMs, func(image *metadata.Image) (records []metadata.Record) {
		records, deleted = control.DeleteACLs(image, filters)
		return records
	}, func(failure *control.Refusal) message.Response {
		if failure != nil {
			return refuseAll(failure)
		}
		for i, d := range deleted {
			a.FilterResults[i] = deletionResult(d)
		}
		return a
	})
})

// deletionResult returns the part of the response for one filter.
func deletionResult(d control.DeletedACLs) (out message.DeleteACLsResponseFilterResult) {
	if d.Refusal != nil {
		out.ErrorCode, out.ErrorMessage = d.Refusal.Code, textOrNil(d.Refusal.Message)
	}
	for _, acl := range d.ACLs {
		out.MatchingACLs = append(out.MatchingACLs, message.DeleteACLsResponseMatchingACL{
			ResourceType: acl.ResourceType, ResourceName: acl.ResourceName, PatternType: acl.PatternType,
			Principal: acl.Principal, Host: acl.Host, Operation: acl.Operation, PermissionType: acl.Permission,
		})
	}
	return out
}
