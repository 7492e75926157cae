package declare

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// maxConcurrentLogins is how many passwords are checked at a time.
const maxConcurrentLogins = 8

// storedUser is a user of the cluster.
type storedUser struct {
	iterations map[string]int32 // by mechanism
	logins     map[string]Login // by mechanism, with the supplied password
}

// planUsers plans passwords. g may be nil if users are not pruned.
func (p *planner) planUsers(ctx context.Context, g *guard, existing []access.User) error {
	have := map[string]storedUser{}
	for _, u := range existing {
		have[u.Name] = storedUser{map[string]int32{}, map[string]Login{}}
		for _, credential := range u.Credentials {
			have[u.Name].iterations[credential.Mechanism] = credential.Iterations
		}
	}
	if err := p.checkLogins(ctx, have); err != nil {
		return err
	}
	isListed := map[string]bool{}
	var unchecked []string
	for _, u := range p.want.users {
		isListed[u.name] = true
		stored, exists := have[u.name]
		switch {
		case !u.isDeleted:
			if !p.planPassword(u, stored, g) {
				unchecked = append(unchecked, escape.Name(u.name))
			}
		case !exists:
		case !p.Prune:
			p.note(u.at, "user %s is kept: only --prune deletes it", u.name)
		case g.whyKeep(principalOf(u.name)) != "":
			p.refuse(u.at, "user %s is not deleted: %s. 'kraftgo user remove' removes it", u.name, g.whyKeep(principalOf(u.name)))
		default:
			p.planRemoval(u.at, u.name, stored.mechanisms())
		}
	}
	if len(unchecked) > 0 {
		p.note(Place{}, "passwords stay as they are, since they cannot be checked at a listener without their SCRAM mechanism: %s. "+
			"Connect to a listener with it, or use 'kraftgo user passwd'", operate.FormatNames(unchecked))
	}
	for _, u := range existing {
		if isListed[u.Name] || !p.prunes(Users) {
			continue
		}
		if reason := cmp.Or(g.whyKeep(principalOf(u.Name)), g.whyKeepUnnamedUsers()); reason != "" {
			p.note(Place{}, "kept user %s: %s", u.Name, reason)
			g.kept.users = append(g.kept.users, principalOf(u.Name))
			p.reportGuess(g, principalOf(u.Name))
		} else {
			p.planRemoval(Place{}, u.Name, have[u.Name].mechanisms())
		}
	}
	return nil
}

func (s storedUser) mechanisms() []string { return slices.Sorted(maps.Keys(s.iterations)) }

// wantedMechanisms returns the mechanisms for which a user is to have a password.
func wantedMechanisms(u user, stored storedUser) []string {
	switch {
	case u.mechanisms != nil:
		return u.mechanisms
	case len(stored.iterations) > 0:
		return stored.mechanisms()
	}
	return bothMechanisms
}

// checkLogins fills in the logins of the users for whom a password is supplied.
func (p *planner) checkLogins(ctx context.Context, have map[string]storedUser) error {
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(maxConcurrentLogins)
	for _, u := range p.want.users {
		stored, exists := have[u.name]
		if !exists || u.password == "" || p.CheckLogin == nil {
			continue
		}
		checks.Go(func() (err error) {
			for _, mechanism := range wantedMechanisms(u, stored) {
				if stored.iterations[mechanism] != 0 && err == nil {
					stored.logins[mechanism], err = p.CheckLogin(ctx, u.name, u.password, mechanism)
				}
			}
			return operate.WrapError("check the password of user "+u.name, err)
		})
	}
	return checks.Wait()
}

// planPassword plans the credentials of a user that the files describe. It returns false if a
// supplied password could not be compared.
func (p *planner) planPassword(u user, stored storedUser, g *guard) (isCompared bool) {
	wanted := wantedMechanisms(u, stored)
	var missing []string
	byLogin := map[Login][]string{}
	for _, mechanism := range wanted {
		if stored.iterations[mechanism] == 0 {
			missing = append(missing, mechanism)
		} else {
			byLogin[stored.logins[mechanism]] = append(byLogin[stored.logins[mechanism]], mechanism)
		}
	}
	toSet, isReplaced := missing, len(byLogin[LoginRefused]) > 0
	if isReplaced {
		// The refused ones come last. If the run ends half way, the next one still finds them refused.
		toSet = slices.Concat(byLogin[LoginNotOffered], missing, byLogin[LoginRefused])
	}
	switch {
	case len(toSet) == 0:
	case u.password == "":
		p.refuse(u.at, "user %s needs a password for %s; give passwordFile or passwordVariable, or a file with its name in --password-dir", u.name, strings.Join(toSet, " and "))
	case isReplaced && u.name == p.Caller:
		p.refuse(u.passwordAt, "this command logs in as %s, and another password would lock it out. Supply the present one, or none; 'kraftgo user passwd' changes it", u.name)
	default:
		p.planCredentials(u, stored, toSet)
	}
	for _, mechanism := range wanted {
		if n := u.iterations[mechanism]; n != 0 && n != stored.iterations[mechanism] && !slices.Contains(toSet, mechanism) {
			p.note(u.at, "user %s keeps %d iterations for %s until its password changes", u.name, stored.iterations[mechanism], mechanism)
		}
	}
	others := slices.DeleteFunc(stored.mechanisms(), func(mechanism string) bool { return slices.Contains(wanted, mechanism) })
	switch {
	case len(others) == 0:
	case !p.Prune:
		p.note(u.at, "user %s keeps its password for %s: only --prune deletes it", u.name, others[0])
	case g.whyKeep(principalOf(u.name)) != "":
		p.note(u.at, "user %s keeps its password for %s: %s", u.name, others[0], g.whyKeep(principalOf(u.name)))
	default:
		p.planRemoval(u.at, u.name, others)
	}
	return u.password == "" || isReplaced || len(byLogin[LoginAccepted]) > 0 || len(byLogin[LoginNotOffered]) == 0
}

func (p *planner) planCredentials(u user, stored storedUser, mechanisms []string) {
	if err := syntax.CheckPassword(u.name, u.password); err != nil {
		p.refuse(u.passwordAt, "user %s: %v", u.name, err)
		return
	}
	c := &Change{Action: actionCreate, Kind: "user", Name: u.name, at: u.at, step: createUsers, password: u.password}
	if len(stored.iterations) > 0 {
		c.Action = actionChange
		c.step = setPasswords
	}
	c.Details = []string{"new password for " + strings.Join(mechanisms, " and ")}
	for _, mechanism := range mechanisms {
		iterations := cmp.Or(u.iterations[mechanism], stored.iterations[mechanism], access.MinIterations)
		c.credentials = append(c.credentials, access.Credential{Mechanism: mechanism, Iterations: iterations})
	}
	p.add(c)
}

func (p *planner) planRemoval(at Place, name string, mechanisms []string) {
	c := &Change{Action: actionDelete, Kind: "user", Name: name, Details: []string{"password for " + strings.Join(mechanisms, " and ")}, at: at, step: removePasswords}
	for _, mechanism := range mechanisms {
		c.credentials = append(c.credentials, access.Credential{Mechanism: mechanism})
	}
	p.add(c)
}
