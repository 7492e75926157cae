package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// AnyHost is the host of an ACL for clients at every address.
const AnyHost = "*"

// ACL allows or denies a principal one operation on resources of one type.
type ACL struct {
	Principal string            `json:"principal"` // User:NAME, or User:* for every user
	Deny      bool              `json:"deny"`      // false: it allows
	Operation auth.Operation    `json:"operation"`
	Type      auth.ResourceType `json:"resource_type"`
	Name      string            `json:"resource"` // "*" without Prefix stands for every resource of the type
	Prefix    bool              `json:"prefix"`   // for all resources whose names begin with Name
	Host      string            `json:"host"`     // an address, a network (10.0.0.0/8), or [AnyHost]
}

// String returns the ACL as a sentence: User:alice may read topic orders.
func (a ACL) String() string {
	verb := "may"
	if a.Deny {
		verb = "may not"
	}
	what := CommandWord(a.Operation)
	if a.Operation == auth.OpAll {
		what = "do everything with"
		if a.Deny {
			what = "do anything with"
		}
	}
	text := fmt.Sprintf("%s %s %s %s", a.Principal, verb, what, a.ResourceText())
	if a.Host != AnyHost {
		text += " from " + a.Host
	}
	return escape.Line(text)
}

// ResourceText returns the type and name of the ACL's resources, as 'kraftgo acl grant' takes them.
func (a ACL) ResourceText() string {
	switch {
	case a.Type == auth.Cluster && a.Name == auth.ClusterResource.Name && !a.Prefix:
		return CommandWord(a.Type)
	case a.Prefix:
		return CommandWord(a.Type) + " " + a.Name + "*"
	case strings.HasSuffix(a.Name, "*") && a.Name != metadata.WildcardResource:
		return CommandWord(a.Type) + " " + a.Name + " --literal"
	}
	return CommandWord(a.Type) + " " + a.Name
}

// CommandWord returns a name of Kafka's as the kraftgo command takes it: describe-configs for
// DESCRIBE_CONFIGS.
func CommandWord(name fmt.Stringer) string {
	return strings.ToLower(strings.ReplaceAll(name.String(), "_", "-"))
}

// These are numbers of Kafka's protocol. The permissions also have these numbers in [metadata.ACL].
// The numbers anyNumber and matchPattern are only for filters.
const (
	permissionDeny  = 2
	permissionAllow = 3
	anyNumber       = 1 // in a filter: any operation, permission, resource type or pattern type
	matchPattern    = 2 // in a filter with the name of a resource: all ACLs that cover it
)

func (a ACL) record() *metadata.ACL {
	out := &metadata.ACL{
		ResourceType: int8(a.Type), ResourceName: a.Name, PatternType: metadata.PatternLiteral,
		Principal: a.Principal, Host: a.Host, Operation: int8(a.Operation), Permission: permissionAllow,
	}
	if a.Prefix {
		out.PatternType = metadata.PatternPrefixed
	}
	if a.Deny {
		out.Permission = permissionDeny
	}
	return out
}

func newACL(r metadata.ACL) ACL {
	return ACL{
		Principal: r.Principal, Deny: r.Permission == permissionDeny, Operation: auth.Operation(r.Operation),
		Type: auth.ResourceType(r.ResourceType), Name: r.ResourceName, Prefix: r.PatternType == metadata.PatternPrefixed, Host: r.Host,
	}
}

func compareACLs(a, b ACL) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), strings.Compare(a.Name, b.Name), strings.Compare(a.Principal, b.Principal),
		cmp.Compare(a.Operation, b.Operation), strings.Compare(a.Host, b.Host), strings.Compare(a.String(), b.String()))
}

// ACLFilter says which ACLs to list. Its zero value stands for all.
type ACLFilter struct {
	Type      auth.ResourceType // 0: all
	Name      string            // ACLs that cover the resource of this name, also by a prefix or the wildcard; "": all
	Principal string            // ACLs with exactly this principal; "": all
}

// ACLs returns the ACLs that match a filter, sorted by resource and principal.
func ACLs(ctx context.Context, c *operate.Client, filter ACLFilter) ([]ACL, error) {
	request := kmsg.NewPtrDescribeACLsRequest()
	request.ResourceType, request.Operation, request.PermissionType = anyNumber, anyNumber, anyNumber
	request.ResourcePatternType = anyNumber
	if filter.Type != 0 {
		request.ResourceType = kmsg.ACLResourceType(filter.Type)
	}
	if filter.Name != "" {
		request.ResourceName, request.ResourcePatternType = &filter.Name, matchPattern
	}
	if filter.Principal != "" {
		request.Principal = &filter.Principal
	}
	const doing = "list ACLs"
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return nil, operate.WrapError(doing, err)
	}
	if err := wrapACLCode(doing, auth.Describe, response.ErrorCode, response.ErrorMessage); err != nil {
		return nil, err
	}
	out := []ACL{}
	for _, r := range response.Resources {
		for _, a := range r.ACLs {
			out = append(out, newACL(metadata.ACL{
				ResourceType: int8(r.ResourceType), ResourceName: r.ResourceName, PatternType: int8(r.ResourcePatternType),
				Principal: a.Principal, Host: a.Host, Operation: int8(a.Operation), Permission: int8(a.PermissionType),
			}))
		}
	}
	slices.SortFunc(out, compareACLs)
	return out, nil
}

// AddACLs adds ACLs. One that exists already stays as it is.
func AddACLs(ctx context.Context, c *operate.Client, list ...ACL) error {
	request := kmsg.NewPtrCreateACLsRequest()
	for _, a := range list {
		from, creation := a.record(), kmsg.NewCreateACLsRequestCreation()
		creation.ResourceType, creation.ResourceName = kmsg.ACLResourceType(from.ResourceType), from.ResourceName
		creation.ResourcePatternType = kmsg.ACLResourcePatternType(from.PatternType)
		creation.Principal, creation.Host = from.Principal, from.Host
		creation.Operation, creation.PermissionType = kmsg.ACLOperation(from.Operation), kmsg.ACLPermissionType(from.Permission)
		request.Creations = append(request.Creations, creation)
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return operate.WrapError("add ACLs", err)
	}
	var failed []error
	for i, r := range response.Results {
		// min: a faulty broker may send more results than there are ACLs.
		if err := wrapACLCode("add the ACL '"+list[min(i, len(list)-1)].String()+"'", auth.Alter, r.ErrorCode, r.ErrorMessage); err != nil {
			failed = append(failed, err)
		}
	}
	return joinACLErrors(failed)
}

// RemoveACLs removes the ACLs that are equal to those in list, and returns the ones that it has
// removed.
func RemoveACLs(ctx context.Context, c *operate.Client, list ...ACL) ([]ACL, error) {
	request := kmsg.NewPtrDeleteACLsRequest()
	for _, a := range list {
		from, filter := a.record(), kmsg.NewDeleteACLsRequestFilter()
		filter.ResourceType, filter.ResourceName = kmsg.ACLResourceType(from.ResourceType), &from.ResourceName
		filter.ResourcePatternType = kmsg.ACLResourcePatternType(from.PatternType)
		filter.Principal, filter.Host = &from.Principal, &from.Host
		filter.Operation, filter.PermissionType = kmsg.ACLOperation(from.Operation), kmsg.ACLPermissionType(from.Permission)
		request.Filters = append(request.Filters, filter)
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return nil, operate.WrapError("remove ACLs", err)
	}
	removed := []ACL{}
	var failed []error
	for i, r := range response.Results {
		// min: a faulty broker may send more results than there are filters.
		if err := wrapACLCode("remove the ACL '"+list[min(i, len(list)-1)].String()+"'", auth.Alter, r.ErrorCode, r.ErrorMessage); err != nil {
			failed = append(failed, err)
		}
		for _, m := range r.MatchingACLs {
			if err := wrapACLCode("remove an ACL of "+m.Principal, auth.Alter, m.ErrorCode, m.ErrorMessage); err != nil {
				failed = append(failed, err)
				continue
			}
			removed = append(removed, newACL(metadata.ACL{
				ResourceType: int8(m.ResourceType), ResourceName: m.ResourceName, PatternType: int8(m.ResourcePatternType),
				Principal: m.Principal, Host: m.Host, Operation: int8(m.Operation), Permission: int8(m.PermissionType),
			}))
		}
	}
	return removed, joinACLErrors(failed)
}

// joinACLErrors returns one error for several, or nil if there are none. Brokers without ACLs
// refuse each ACL for the same reason, which is reported once.
func joinACLErrors(failed []error) error {
	if len(failed) > 0 && (len(failed) == 1 || errors.Is(failed[0], kerr.SecurityDisabled)) {
		return failed[0]
	}
	return operate.JoinErrors(failed)
}

// wrapACLCode is WrapCode for requests about ACLs. The parameter right is the operation on the
// cluster that the client must be allowed to do. Brokers without ACLs refuse such requests; the
// error then says which setting turns ACLs on.
func wrapACLCode(doing string, right auth.Operation, code int16, message *string) error {
	if code != kerr.SecurityDisabled.Code {
		text := ""
		if message != nil {
			text = *message
		}
		return wrapWithRight(doing, right, kerr.ErrorForCode(code), text)
	}
	const text = "the brokers have no ACLs, and every client may do everything. The setting cluster.acls turns them on ('kraftgo config reference' has its values); on Apache Kafka it is authorizer.class.name"
	return operate.WrapAnswer(doing, kerr.SecurityDisabled, text)
}

// wrapWithRight is [operate.WrapAnswer] for requests that need permission for an operation on the cluster.
// The parameter right is that operation. If the client lacks the permission, the error names the
// command that grants it.
func wrapWithRight(doing string, right auth.Operation, err error, message string) error {
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		code := kerr.ClusterAuthorizationFailed
		message = fmt.Sprintf("this needs the operation %[1]s on the cluster. A super user allows it with 'kraftgo acl grant USER %[1]s cluster'", CommandWord(right))
		return operate.WrapError(doing, &operate.AdvisedError{Err: &operate.CodeWithText{Code: code, Text: code.Message + ": " + message}})
	}
	return operate.WrapAnswer(doing, err, message)
}
