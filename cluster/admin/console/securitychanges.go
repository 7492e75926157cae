package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

func asJSON(value any) string {
	text, _ := json.Marshal(value) // the callers' types have only texts and numbers
	return string(text)
}

func passwordFields() []field {
	return []field{
		{Name: "password", Label: "Password", Kind: "password", Complete: "new-password", Hint: "At least 8 characters. The brokers get only a hash of it."},
		{Name: "again", Label: "Repeat the password", Kind: "password", Complete: "new-password"},
	}
}

func addUserFields(_ context.Context, v *visit) ([]field, error) {
	return append([]field{{Name: "name", Label: "Name"}}, passwordFields()...), v.checkEncrypted()
}

func changePasswordFields(_ context.Context, v *visit) ([]field, error) {
	return passwordFields(), v.checkEncrypted()
}

func (v *visit) checkEncrypted() error {
	if !isEncrypted(v.r) && !isLocal(v.r) {
		return errors.New("the password would be sent unencrypted; use 'kraftgo user add' or 'kraftgo user passwd'")
	}
	return nil
}

// passwordChange returns the change that sets a form's password for some mechanisms.
func (v *visit) passwordChange(user string, form url.Values, credentials []access.Credential) (*change, error) {
	password := form.Get("password")
	err := cmp.Or(v.checkEncrypted(), syntax.CheckPassword(user, password))
	if err != nil {
		return nil, err
	}
	if password != form.Get("again") {
		return nil, errors.New("the two passwords differ")
	}
	return &change{next: "/security", endsLogin: user == v.user && v.signOn == nil, apply: func(ctx context.Context) error {
		for _, c := range credentials {
			if err := access.SetPassword(ctx, v.cluster, user, password, c); err != nil {
				return err
			}
		}
		return nil
	}}, nil
}

func planAddUser(ctx context.Context, v *visit, form url.Values) (*change, error) {
	name := strings.TrimSpace(form.Get("name"))
	if name == "" {
		return nil, errors.New("the user needs a name")
	}
	if err := syntax.CheckUserName(name); err != nil {
		return nil, err
	}
	c, err := v.passwordChange(name, form, []access.Credential{{Mechanism: access.ScramSHA512, Iterations: access.MinIterations}, {Mechanism: access.ScramSHA256, Iterations: access.MinIterations}})
	if err != nil {
		return nil, err
	}
	c.summary, c.button, c.Done, c.Command = "User "+name+" will be added. It may do what the ACLs allow.", "Add user", "User "+name+" was added.", v.command("user add", []string{name})
	known, err := access.Users(ctx, v.cluster, name)
	if len(known) > 0 {
		return nil, fmt.Errorf("user %s exists; its row in the list has a link to change the password", name)
	}
	return c, err
}

func (v *visit) knownUser(ctx context.Context) (access.User, error) {
	name := v.param("user")
	if name == "" {
		return access.User{}, errors.New("which user? Choose one on the Security page")
	}
	known, err := access.Users(ctx, v.cluster, name)
	if len(known) == 0 {
		return access.User{}, cmp.Or(err, fmt.Errorf("user %s does not exist", name))
	}
	return known[0], nil
}

func planPassword(ctx context.Context, v *visit, form url.Values) (*change, error) {
	u, err := v.knownUser(ctx)
	if err != nil {
		return nil, err
	}
	// The first new password ends the user's sessions, and this one could not set the second.
	if u.Name == v.user && len(u.Credentials) > 1 {
		return nil, errors.New("the change would end this session halfway; change your own password with 'kraftgo user passwd'")
	}
	c, err := v.passwordChange(u.Name, form, u.Credentials)
	if err == nil {
		c.summary, c.button, c.confirm = "Clients that use the old password can no longer authenticate.", "Change password", u.Name
		c.Done, c.Command = "The password was changed.", v.command("user passwd", []string{u.Name})
	}
	return c, err
}

// checkLockout refuses to remove the session's own user, or its right to alter the cluster, if no other user has that.
func (v *visit) checkLockout(ctx context.Context, user string) error {
	if user != v.user && !v.console.opts.IsDelegated {
		return nil
	}
	if found, err := access.HasOtherAdministrator(ctx, v.cluster, user); err != nil || found {
		return err
	}
	return errors.New("no other user with a password may manage users and ACLs, so all could be locked out; add one, and grant it all on the cluster")
}

func planRemoveUser(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	u, err := v.knownUser(ctx)
	if err != nil {
		return nil, err
	}
	var mechanisms []string
	for _, c := range u.Credentials {
		mechanisms = append(mechanisms, c.Mechanism)
	}
	return &change{
		summary: "The user can no longer authenticate. Its ACLs and quotas stay.", button: "Remove user", confirm: u.Name, Done: "User " + u.Name + " was removed.", next: "/security",
		Command: v.command("user remove", []string{u.Name}), apply: func(ctx context.Context) error { return access.DeletePassword(ctx, v.cluster, u.Name, mechanisms...) },
		endsLogin: u.Name == v.user && v.signOn == nil,
	}, v.checkLockout(ctx, u.Name)
}

func grantFields(_ context.Context, v *visit) ([]field, error) {
	return []field{
		{Name: "who", Label: "User", Value: v.param("who"), Hint: "* stands for every user."},
		{Name: "what", Label: "Operation", Options: slices.Concat([]string{"produce", "consume", "all"}, operationWords), Hint: "produce and consume stand for all that a producer or consumer of a topic needs."},
		{Name: "type", Label: "Resource", Options: resourceWords},
		{Name: "name", Label: "Resource name", Example: "orders", Hint: "orders-* stands for all names with that prefix, and * for all. The cluster has no name."},
		{Name: "group", Label: "Group", Hint: "Only for consume: the group to consume as."},
		{Name: "client", Label: "Client's IP", Example: "any", Hint: "An IP address, or a network such as 10.0.0.0/8."},
		{Name: "deny", Label: "Deny it, whatever other ACLs allow", Kind: "checkbox"},
	}, nil
}

// aclCommand returns the command that grants or revokes some words.
func (v *visit) aclCommand(name string, w syntax.ACLWords) string {
	var flags []string
	for text, isSet := range map[string]bool{"--deny": w.Deny, "--literal": w.Literal, flag("group", w.Group): w.Group != "", flag("host", w.Host): w.Host != "" && w.Host != access.AnyHost} {
		if isSet {
			flags = append(flags, text)
		}
	}
	slices.Sort(flags)
	return v.command(name, w.Words, flags...)
}

func planGrant(ctx context.Context, v *visit, form url.Values) (*change, error) {
	get := func(name string) string { return strings.TrimSpace(form.Get(name)) }
	if get("who") == "" {
		return nil, errors.New("for which user? Give its name, or * for all")
	}
	words := syntax.ACLWords{Words: append([]string{get("who"), get("what")}, resourceWordsOf(get("type"), get("name"))...), Deny: get("deny") != "", Host: get("client"), Group: get("group"), IsForm: true}
	list, err := words.ACLs()
	if err != nil {
		return nil, err
	}
	t := newTable("", "Rule")
	for _, a := range list {
		t.add(text(a.String()))
	}
	c := &change{
		summary: "These ACLs will be added.", preview: t, button: "Add", Done: "The ACLs were added.", next: "/security", Command: v.aclCommand("acl grant", words),
		apply: func(ctx context.Context) error { return access.AddACLs(ctx, v.cluster, list...) },
	}
	if known, err := access.Users(ctx, v.cluster, get("who")); err == nil && len(known) == 0 && get("who") != "*" {
		c.notes = []string{"No user of this name has a password. That is fine if it authenticates in another way, or is added later."}
	}
	c.notes = append(c.notes, warningNotes(syntax.ACLWarnings(access.ReadACLSettings(ctx, v.cluster), list...))...)
	if words.Deny {
		c.confirm = get("who")
	}
	if syntax.CheckDenies(list...) != nil {
		c.Command += " --force" // here, the confirmation after the warning stands for it
	}
	return c, err
}

func planRevoke(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	var a access.ACL
	if err := json.Unmarshal([]byte(v.param("acl")), &a); err != nil || a.Principal == "" || a.Name == "" || a.Host == "" || a.Operation == auth.OpAny || syntax.OperationsOn[a.Type] == nil {
		return nil, errors.New("which ACL? Choose one on the Security page")
	}
	name := a.Name
	if a.Prefix {
		name += "*"
	}
	words := syntax.ACLWords{
		Words: append([]string{a.Principal, access.CommandWord(a.Operation)}, resourceWordsOf(access.CommandWord(a.Type), name)...),
		Deny:  a.Deny, Host: a.Host, Literal: !a.Prefix && a.Name != "*" && strings.HasSuffix(a.Name, "*"),
	}
	user, isAdministrator := syntax.AdministratorOf(a)
	known, err := access.ACLs(ctx, v.cluster, access.ACLFilter{Principal: a.Principal})
	if err == nil && !slices.Contains(known, a) {
		err = errors.New("there is no such ACL")
	}
	if err == nil && isAdministrator {
		err = v.checkLockout(ctx, user)
	}
	return &change{
		summary: "This ACL will be removed: " + a.String(), button: "Revoke", confirm: user, Done: "The ACL was removed.", next: "/security", Command: v.aclCommand("acl revoke", words),
		apply: func(ctx context.Context) error {
			_, err := access.RemoveACLs(ctx, v.cluster, a)
			return err
		},
	}, err
}

// entityFlags has the flag for each part of a quota's entity.
var entityFlags = map[string]string{access.QuotaUser: "user", access.QuotaClientID: "client-id", access.QuotaAddress: "address"}

func flagsOfEntity(e access.QuotaEntity) (flags []string) {
	for _, key := range slices.Sorted(maps.Keys(e)) {
		if e[key] == nil {
			flags = append(flags, "--default-"+entityFlags[key])
		} else {
			flags = append(flags, flag(entityFlags[key], *e[key]))
		}
	}
	return flags
}

func quotaFields(context.Context, *visit) ([]field, error) {
	fields := []field{
		{Name: "user", Label: "For the user", Hint: "* stands for each one without a quota of its own, here and in the next two fields."},
		{Name: "client-id", Label: "For the client id", Hint: "With a user: for the two together."}, {Name: "address", Label: "Or for the client's IP"},
	}
	for _, k := range syntax.QuotaKinds {
		fields = append(fields, field{Name: k.Flag, Label: "Limit: " + k.Flag, Hint: strings.NewReplacer("`BYTES`", "Bytes", "`PERCENT`", "percent", "`PARTITIONS`", "Partitions", "new `CONNECTIONS`", "New connections", "share", "Share").Replace(k.Usage) + "."})
	}
	return fields, nil
}

func planQuota(ctx context.Context, v *visit, form url.Values) (*change, error) {
	entity, values := access.QuotaEntity{}, map[string]float64{}
	for key, name := range entityFlags {
		switch text := strings.TrimSpace(form.Get(name)); text {
		case "":
		case "*":
			entity[key] = nil
		default:
			entity[key] = &text
		}
	}
	if _, hasAddress := entity[access.QuotaAddress]; len(entity) == 0 || hasAddress && len(entity) > 1 {
		return nil, errors.New("for whom? Give a user, a client id or both, or else an IP address")
	}
	flags := flagsOfEntity(entity)
	for _, k := range syntax.QuotaKinds {
		if text := strings.TrimSpace(form.Get(k.Flag)); text != "" {
			value, err := k.Parse(text)
			if err = cmp.Or(err, syntax.CheckQuotaFlag(k, entity)); err != nil {
				return nil, fmt.Errorf("%s: %w", k.Flag, err)
			}
			values[k.Key], flags = value, append(flags, flag(k.Flag, k.Format(value)))
		}
	}
	if len(values) == 0 {
		return nil, errors.New("no limit is given")
	}
	return &change{
		summary: fmt.Sprintf("The limits of %s will be: %s. Its other limits stay.", entity, formatQuotas(values)), button: "Set quota", Done: "The quota was set.", next: "/security",
		notes:   warningNotes(syntax.QuotaWarnings(entity)),
		Command: v.command("quota set", nil, flags...), apply: func(ctx context.Context) error { return access.SetQuotas(ctx, v.cluster, entity, values) },
	}, access.CheckQuotas(ctx, v.cluster, entity, values)
}

func planRemoveQuota(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	var entity access.QuotaEntity
	err := json.Unmarshal([]byte(v.param("entity")), &entity)
	if err != nil || len(entity) == 0 || slices.ContainsFunc(slices.Collect(maps.Keys(entity)), func(key string) bool { return entityFlags[key] == "" }) {
		return nil, errors.New("which quotas? Choose some on the Security page")
	}
	all, err := access.ListQuotas(ctx, v.cluster)
	i := slices.IndexFunc(all, func(q access.Quotas) bool { return asJSON(q.Entity) == asJSON(entity) })
	if i < 0 {
		return &change{summary: fmt.Sprintf("There are no quotas of %s.", entity)}, err
	}
	return &change{
		summary: fmt.Sprintf("All quotas of %s will be removed: %s.", entity, formatQuotas(all[i].Values)), button: "Remove", Done: "The quotas were removed.", next: "/security", Command: v.command("quota remove", nil, flagsOfEntity(entity)...),
		apply: func(ctx context.Context) error {
			_, err := access.RemoveQuotas(ctx, v.cluster, entity)
			return err
		},
	}, nil
}
