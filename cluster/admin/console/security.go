package console

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

var (
	resourceWords  = []string{"topic", "group", "cluster", "transactional-id", "delegation-token", "user"}
	operationWords = []string{"read", "write", "create", "delete", "alter", "describe", "describe-configs", "alter-configs", "idempotent-write", "cluster-action", "create-tokens", "describe-tokens", "two-phase-commit"}
)

func securityPage(v *visit) {
	v.show(&page{Section: "Security", Title: "Security", Parts: []*part{
		{ID: "can", Title: "Check a permission", IsStatic: true, load: v.accessCheck},
		{ID: "users", Title: "Users", Filter: "users", Actions: []link{{Text: "Add user", URL: changeURL("add-user")}}, load: v.users},
		{ID: "acls", Title: "ACLs", Filter: "ACLs", Actions: []link{{Text: "Add ACL", URL: changeURL("grant")}}, load: v.acls},
		{ID: "quotas", Title: "Quotas", Filter: "quotas", Actions: []link{{Text: "Set quota", URL: changeURL("set-quota")}}, load: v.quotas},
	}})
}

func (v *visit) accessCheck(ctx context.Context) (*content, error) {
	c := &content{Form: &form{Action: "/security", IsQuery: true, Button: "Check", Fields: []field{
		{Name: "who", Label: "User", Example: "alice"}, {Name: "what", Label: "Operation", Options: operationWords},
		{Name: "type", Label: "Resource", Options: resourceWords}, {Name: "name", Label: "Name", Example: "orders"}, {Name: "client", Label: "Client's IP", Example: "any"},
		{Name: "groups", Label: "Member of", Example: "billing; staff"},
	}}}
	for i := range c.Form.Fields {
		c.Form.Fields[i].Value = v.param(c.Form.Fields[i].Name)
	}
	if v.param("who") == "" {
		return c, nil
	}
	switch access, err := v.checkAccess(ctx); {
	case err != nil:
		c.Error = explain(err)
	case access.Allowed:
		c.Good = "Yes: " + access.Reason
	default:
		c.Problems = []operate.Problem{{Severity: "no", Text: access.Reason, Why: access.Doubt}}
	}
	return c, nil
}

// resourceWordsOf returns the words for a resource on the command line.
func resourceWordsOf(kind, name string) []string {
	if kind == "cluster" {
		return []string{kind}
	}
	return []string{kind, name}
}

func (v *visit) checkAccess(ctx context.Context) (access.Access, error) {
	get := func(name string) string { return strings.TrimSpace(v.param(name)) }
	var groups []string
	for name := range strings.SplitSeq(get("groups"), ";") { // names from LDAP have commas
		if name = strings.TrimSpace(name); name != "" {
			groups = append(groups, name)
		}
	}
	q, err := syntax.ParseAccessQuestion(append([]string{get("who"), get("what")}, resourceWordsOf(get("type"), get("name"))...), get("client"), groups...)
	if err != nil {
		return access.Access{}, err
	}
	return access.Check(ctx, v.cluster, q.Caller, q.Operation, q.Resource)
}

func (v *visit) users(ctx context.Context) (*content, error) {
	users, err := access.Users(ctx, v.cluster)
	t := newTable("No user has a password. Users with a certificate or a token need none.", "User", "Mechanisms", "")
	for _, u := range users {
		var mechanisms []string
		for _, c := range u.Credentials {
			mechanisms = append(mechanisms, c.Mechanism)
		}
		t.add(text(u.Name), cell{Text: strings.Join(mechanisms, ", "), Tone: "muted"}, cell{})
	}
	t.complete = func(_ context.Context, rows [][]cell) {
		for _, row := range rows {
			name := row[0].Text
			// In the form, a name such as Group:ops would be another principal.
			who := name
			if principal := auth.User(name).String(); syntax.PrincipalOf(name) != principal {
				who = principal
			}
			row[2] = links(link{Text: "Grant", URL: changeURL("grant", "who", who)}, link{Text: "Password", URL: changeURL("set-password", "user", name)}, link{"Remove", changeURL("remove-user", "user", name), "danger"})
			if name == "*" { // other tools can add this user, for whom there can be no ACL
				row[2].Links = row[2].Links[1:]
			}
		}
	}
	return &content{Table: t}, err
}

func (v *visit) acls(ctx context.Context) (*content, error) {
	list, err := access.ACLs(ctx, v.cluster, access.ACLFilter{})
	if errors.Is(err, kerr.SecurityDisabled) {
		return &content{Text: "This cluster does not enforce ACLs, so every client may do everything. 'kraftgo manual security' says how to turn them on."}, nil
	}
	t := newTable("There are no ACLs.", "Principal", "Permission", "Operation", "Resource", "Name", "Client's IP", "")
	for i, a := range list {
		permission, name := badge("allow", "good"), a.Name
		if a.Deny {
			permission = badge("deny", "critical")
		}
		if a.Prefix {
			name += "*"
		}
		t.add(text(a.Principal), permission, text(access.CommandWord(a.Operation)), text(access.CommandWord(a.Type)), cell{Text: name, Tone: "mono"}, text(a.Host), cell{number: float64(i)})
	}
	t.complete = func(_ context.Context, rows [][]cell) {
		for _, row := range rows {
			row[6] = links(link{"Revoke", changeURL("revoke", "acl", asJSON(list[int(row[6].number)])), "danger"})
		}
	}
	return &content{Table: t}, err
}

func (v *visit) quotas(ctx context.Context) (*content, error) {
	list, err := access.ListQuotas(ctx, v.cluster)
	t := newTable("There are no quotas.", "For", "Limits", "")
	for _, q := range list {
		t.add(text(q.Entity.String()), text(formatQuotas(q.Values)), links(link{"Remove", changeURL("remove-quota", "entity", asJSON(q.Entity)), "danger"}))
	}
	return &content{Table: t}, err
}

func formatQuotas(values map[string]float64) string {
	var limits []string
	for _, k := range syntax.QuotaKinds {
		if value, ok := values[k.Key]; ok {
			limits = append(limits, k.Flag+" "+k.Format(value))
		}
	}
	return strings.Join(limits, ", ")
}
