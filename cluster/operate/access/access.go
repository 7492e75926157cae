package access

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// Access says whether a client may do an operation, and why.
type Access struct {
	Allowed bool   `json:"allowed"`
	Reason  string `json:"reason"`        // completes "yes: " or "no: "
	ACL     *ACL   `json:"acl,omitempty"` // the ACL that decides; nil: none does
	// If Allowed is false, the brokers can still allow the operation for two reasons: their
	// settings say that ACLs are not enforced, or they do not report a setting that could allow the
	// operation. Doubt says which reason there is. It is empty if there is none.
	Doubt string `json:"doubt,omitempty"`
	// Caveat says for which logins of the user an allowed operation is denied. It is empty if none are known.
	Caveat string `json:"caveat,omitempty"`
	// IgnoresGroups says that the client has groups, and the brokers take none from tokens.
	IgnoresGroups bool `json:"-"`
}

// Besides ACLs, these settings of brokers decide what clients may do.
const (
	superUsersSetting   = "super.users"
	allowIfNoACLSetting = "allow.everyone.if.no.acl.found"
	aclsSetting         = "cluster.acls" // Apache Kafka does not have this setting
)

// Check returns whether a client may do an operation on a resource. It reads ACLs and
// settings from the brokers, and decides by the same rules as they do. If the caller has no host,
// only the ACLs for clients at every address apply.
//
// Check does not read the cluster's metadata level. At level 1,
// brokers do not enforce ACLs, and allow everything. In such a cluster, Check can return
// that an operation is not allowed although the brokers allow it.
func Check(ctx context.Context, c *operate.Client, caller auth.Caller, op auth.Operation, resource auth.Resource) (Access, error) {
	list, err := ACLs(ctx, c, ACLFilter{Type: resource.Type, Name: resource.Name})
	if err != nil {
		return Access{}, err
	}
	settings, err := c.AnyBrokerSettings(ctx)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		// This client is allowed to read ACLs, but not settings. A nil value means that the setting
		// exists, and that its value is not known.
		settings, err = map[string]*string{superUsersSetting: nil, allowIfNoACLSetting: nil, config.GroupsClaim: nil}, nil
	}
	if err != nil {
		return Access{}, err
	}
	return decideAccess(list, settings, caller, op, resource)
}

// ACLSettings are the settings of the brokers that keep some ACLs from having an effect.
type ACLSettings struct {
	IgnoresGroups bool // the brokers take no groups from tokens
	SuperUsers    map[auth.Principal]bool
}

// ReadACLSettings returns these settings, as far as the brokers report them to this client.
func ReadACLSettings(ctx context.Context, c *operate.Client) (out ACLSettings) {
	ctx, cancel := context.WithTimeout(ctx, operate.ReviewTimeout)
	defer cancel()
	settings, err := c.AnyBrokerSettings(ctx)
	if err != nil {
		return out
	}
	out.IgnoresGroups = lacksGroupsClaim(settings)
	if value := settings[superUsersSetting]; value != nil {
		out.SuperUsers, _ = auth.ParseSuperUsers(*value) // a broker does not start with a malformed value
	}
	return out
}

func lacksGroupsClaim(settings map[string]*string) bool {
	claim, hasSetting := settings[config.GroupsClaim]
	return !hasSetting || claim != nil && strings.TrimSpace(*claim) == ""
}

// decideAccess applies the rules of package auth to the ACLs and settings of a cluster.
func decideAccess(acls []ACL, settings map[string]*string, caller auth.Caller, op auth.Operation, resource auth.Resource) (Access, error) {
	var rules auth.Rules
	out := Access{}
	if value, set := settings[superUsersSetting]; set && value == nil {
		out.Doubt = "super users may do everything, and the brokers do not report their names (" + superUsersSetting + ")"
	} else if set {
		rules.SuperUsers, _ = auth.ParseSuperUsers(*value) // a broker that enforces ACLs does not start with a malformed value
	}
	if value, set := settings[allowIfNoACLSetting]; set && value != nil {
		rules.AllowIfNoACL = *value == "true"
	}
	if value := settings[aclsSetting]; value != nil && *value == "stored" {
		out.Doubt = "the brokers keep ACLs and do not enforce them (cluster.acls=stored): every client may do everything"
	}
	records := make([]metadata.Record, len(acls))
	for i, a := range acls {
		records[i] = a.record()
	}
	image, err := newImage(records)
	if err != nil {
		return Access{}, err
	}
	// Brokers that take no groups from tokens know of none. A nil value says that this is not known.
	ignoresGroups := len(caller.Groups.Names()) > 0 && lacksGroupsClaim(settings)
	if ignoresGroups {
		caller.Groups = nil
	}
	decision := rules.Decide(image, caller, op, resource)
	out.Allowed = decision.Allowed
	switch decision.Reason {
	case auth.BySuperUser:
		superUser, _ := rules.SuperUserOf(caller)
		out.Reason = superUser.String() + " is a super user"
	case auth.ByACL:
		acl := newACL(*decision.ACL)
		out.ACL, out.Reason = &acl, "by the ACL '"+acl.String()+"'"
	case auth.ByNoMatch:
		out.Reason = "ACLs cover this resource, and none of them allows the operation"
	case auth.ByNoACL:
		out.Reason = "no ACL covers this resource"
		if value, set := settings[allowIfNoACLSetting]; set && value == nil {
			out.Doubt = "every client may do the operation if " + allowIfNoACLSetting + " is true, which the brokers do not report"
		} else if out.Allowed {
			out.Reason += ", and " + allowIfNoACLSetting + " is true"
		}
	}
	if ignoresGroups {
		out.IgnoresGroups = true
		out.Reason += "; groups do not count, since the brokers have no " + config.GroupsClaim
	}
	if out.Allowed {
		out.Doubt = ""
	}
	if out.Allowed && len(caller.Groups.Names()) == 0 && deniesUnknownGroups(settings) {
		caller.Groups = auth.UnknownGroups()
		if d := rules.Decide(image, caller, op, resource); !d.Allowed { // only a DENY can make that difference
			out.Caveat = "an OAuth token without the claim for groups is refused, by the ACL '" + newACL(*d.ACL).String() + "' and " + config.UnknownGroupsDeny
		}
	}
	return out, nil
}

func deniesUnknownGroups(settings map[string]*string) bool {
	claim, denies := settings[config.GroupsClaim], settings[config.UnknownGroupsDeny]
	return claim != nil && *claim != "" && denies != nil && *denies == "true"
}

// newImage returns the metadata of a cluster that has only the given records.
func newImage(records []metadata.Record) (*metadata.Image, error) {
	state := metadata.NewState()
	if _, err := state.Apply(1, 1, metadata.Command{Term: 1, Records: records}); err != nil {
		return nil, err
	}
	return state.Image(), nil
}

// IsRestricted reports whether ACLs may hide topics, groups or transactions from this client.
// Brokers leave those out of lists, and return no error. The result is true if the client may not
// alter the cluster: a client that may do so can grant itself every right.
func IsRestricted(ctx context.Context, c *operate.Client) (bool, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	response, err := request.RequestWith(ctx, c.Kafka)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return false, operate.WrapError("ask for the permissions on the cluster", err)
	}
	operations := response.ClusterAuthorizedOperations // negative: the broker has not computed them
	return operations >= 0 && operations&(1<<kmsg.ACLOperationAlter) == 0, nil
}

// IfRestricted returns text if [IsRestricted] is true. It returns "" otherwise, and after an error.
func IfRestricted(ctx context.Context, c *operate.Client, text string) string {
	if isRestricted, err := IsRestricted(ctx, c); err != nil || !isRestricted {
		return ""
	}
	return text
}
