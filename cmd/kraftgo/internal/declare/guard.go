package declare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// guard decides which users and ACLs are never pruned.
type guard struct {
	caller  string // a principal; "": not known
	acls    []access.ACL
	aclsErr error // nil, or that the brokers have no ACLs

	rules            auth.Rules
	hidesSuperUsers  bool   // there may be users that the cluster needs, whose names it does not report
	isUnenforced     bool   // ACLs are stored, and not enforced
	mirrorOfACLs     string // a mirror that copies ACLs; "": none
	mayAnyoneAlter   bool
	isAdministrator  map[string]bool // by principal
	describesCluster map[string]bool // by principal
	isMentioned      map[string]bool // by principal: the files have the user, or an ACL for it
	isListed         map[string]bool // by principal: the files have the user
	isOpen           bool            // every client may alter the cluster, until that gets its first ACL
	lacksGroups      bool            // the brokers take no groups from tokens

	kept leftovers // filled in by the plans of users and ACLs
}

const (
	everyUser = "User:*"
	// mirrorPrefix begins the principal with whose rights a mirror's groups write dead letters.
	mirrorPrefix = "User:kraftgo-mirror-"
	// metricsUser is added by the Helm chart, from a file of its own.
	metricsUser = "User:kraftgo-metrics"
)

func principalOf(user string) string { return auth.User(user).String() }

func (p *planner) newGuard(ctx context.Context) (*guard, error) {
	g := &guard{}
	if p.Caller != "" {
		g.caller = principalOf(p.Caller)
	}
	if g.acls, g.aclsErr = p.acls(ctx); g.aclsErr != nil && !errors.Is(g.aclsErr, kerr.SecurityDisabled) {
		return nil, g.aclsErr
	}
	if len(p.brokers) == 0 {
		return nil, operate.WrapError("describe the brokers' settings", kerr.BrokerNotAvailable)
	}
	settings, err := p.brokerSettings(ctx, p.brokers[0])
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		g.hidesSuperUsers = true
	} else if err != nil {
		return nil, err
	}
	g.readSettings(settings)
	g.classify(p.want)
	if !p.Prune {
		return g, nil
	}
	listed, err := p.listMirrors(ctx)
	if i := slices.IndexFunc(listed, func(m mirrors.Mirror) bool { return m.ACLs }); i >= 0 {
		g.mirrorOfACLs = listed[i].Name
	}
	return g, err
}

// readSettings reads the settings of a broker. Apache Kafka lists those of its authorizer if they
// are set, but without their values.
func (g *guard) readSettings(settings []operate.Setting) {
	for _, s := range settings {
		value := ""
		if s.Value != nil {
			value = *s.Value
		}
		switch s.Name {
		case "super.users":
			g.rules.SuperUsers, _ = auth.ParseSuperUsers(value) // a broker does not start with a malformed value
			g.hidesSuperUsers = g.hidesSuperUsers || s.Secret
		case "sasl.mechanism.inter.broker.protocol", "sasl.mechanism.controller.protocol":
			g.hidesSuperUsers = g.hidesSuperUsers || strings.HasPrefix(value, "SCRAM-")
		case "allow.everyone.if.no.acl.found":
			g.rules.AllowIfNoACL = s.Secret || strings.EqualFold(value, "true")
		case config.GroupsClaim:
			g.lacksGroups = value == "" && !s.Secret
		case "cluster.acls":
			g.isUnenforced = value == "stored"
		}
	}
}

// classify finds the principals with rights on the cluster, now or by the files.
func (g *guard) classify(want *State) {
	g.isAdministrator, g.describesCluster, g.isMentioned = map[string]bool{}, map[string]bool{}, map[string]bool{}
	all := slices.Clone(g.acls)
	for _, a := range want.acls {
		all, g.isMentioned[a.Principal] = append(all, a.ACL), true
	}
	g.isListed = map[string]bool{}
	for _, u := range want.users {
		g.isListed[principalOf(u.name)] = true
		g.isMentioned[principalOf(u.name)] = true
	}
	for _, a := range all {
		if a.Deny || a.Type != auth.Cluster {
			continue
		}
		switch a.Operation {
		case auth.OpAll, auth.Alter, auth.AlterConfigs, auth.ClusterAction:
			g.isAdministrator[a.Principal] = true
		case auth.Describe, auth.DescribeConfigs:
			g.describesCluster[a.Principal] = a.Principal != everyUser
		}
	}
	g.isOpen = g.rules.AllowIfNoACL && !slices.ContainsFunc(g.acls, func(a access.ACL) bool { return a.Type == auth.Cluster })
	g.mayAnyoneAlter = g.aclsErr != nil || g.isUnenforced || g.isOpen || g.isAdministrator[everyUser]
}

func (g *guard) isSuperUser(principal string) bool {
	parsed, _ := auth.ParsePrincipal(principal)
	return g.rules.SuperUsers[parsed]
}

// whyKeep returns why the passwords and ACLs of a principal are not pruned, or "" if they are. An
// unknown caller is kept as a super user or an administrator, unless any client may prune.
func (g *guard) whyKeep(principal string) string {
	return cmp.Or(g.ruleToKeep(principal), g.guessToKeep(principal))
}

// ruleToKeep returns the reasons of whyKeep with which a run succeeds.
func (g *guard) ruleToKeep(principal string) string {
	switch {
	case principal == g.caller:
		return "this command runs as " + principal
	case g.isSuperUser(principal):
		return principal + " is a super user"
	case g.isAdministrator[principal]:
		return principal + " may administer the cluster"
	case strings.HasPrefix(principal, mirrorPrefix):
		return principal + " belongs to a mirror"
	case principal == metricsUser && !g.isListed[principal]:
		return principal + " belongs to the Helm chart"
	case g.mirrorOfACLs != "":
		return fmt.Sprintf("the mirror %s copies ACLs, for the users of its source", g.mirrorOfACLs)
	case g.caller == "" && g.mayAnyoneAlter:
		return "this command logs in with a certificate, ticket or token, and could be any user"
	}
	return ""
}

// guessToKeep returns the reason of whyKeep that fits a user who was taken out of the files just as well.
func (g *guard) guessToKeep(principal string) string {
	if g.describesCluster[principal] && !g.isMentioned[principal] {
		return principal + " may describe the cluster, as the login of another cluster's mirror does, and the files do not mention it"
	}
	return ""
}

// whyKeepUnnamedUsers returns why users are deleted only if the files mark them, or "".
func (g *guard) whyKeepUnnamedUsers() string {
	if g.hidesSuperUsers {
		return "it may be a super user or the brokers' own login, whose names the brokers do not report. To delete it, list it with delete: true"
	}
	return ""
}
