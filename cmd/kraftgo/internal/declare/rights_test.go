package declare

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
)

var modelUsers = []string{"ops", "ann", "bob", "kraftgo-metrics", "kraftgo-mirror-a"}

// randomFile returns a file with some users and ACLs. The few names make them overlap often.
func randomFile(r *rand.Rand) string {
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	var users, acls []string
	for _, name := range modelUsers {
		if r.IntN(2) == 0 {
			users = append(users, "{name: "+name+"}")
		}
	}
	for range r.IntN(9) {
		who := pick("User:"+pick(modelUsers...), "User:ann", "User:*", "User:*", pick("Group:staff", "Group:guests", "Group:*"))
		what := pick("read", "read", "describe", "all") + ", topic: " + pick("'*'", "a*", "ab*", "a", "ab", "b")
		if r.IntN(4) == 0 {
			what = pick("describe", "describe", "alter") + ", cluster: true"
		}
		acls = append(acls, fmt.Sprintf("{principal: '%s', %s: %s, host: '%s'}", who, pick("allow", "allow", "deny"), what, pick("*", "*", "*", "10.0.0.0/8", "10.0.0.1", "192.0.2.1")))
	}
	return fmt.Sprintf("users: [%s]\nacls: [%s]\n", strings.Join(users, ", "), strings.Join(acls, ",\n  "))
}

// accessModel is the users and ACLs of a cluster.
type accessModel struct {
	users []string
	acls  []access.ACL
}

func modelOf(s *State) (m accessModel) {
	for _, u := range s.users {
		m.users = append(m.users, u.name)
	}
	for _, a := range s.acls {
		if !slices.Contains(m.acls, a.ACL) {
			m.acls = append(m.acls, a.ACL)
		}
	}
	return m
}

func (m accessModel) after(c *Change) accessModel {
	m = accessModel{slices.Clone(m.users), slices.Clone(m.acls)}
	switch c.Action + " " + c.Kind {
	case "create acl":
		m.acls = append(m.acls, c.acl)
	case "delete acl":
		m.acls = slices.DeleteFunc(m.acls, func(a access.ACL) bool { return a == c.acl })
	case "create user":
		m.users = append(m.users, c.Name)
	case "delete user":
		m.users = slices.DeleteFunc(m.users, func(name string) bool { return name == c.Name })
	}
	return m
}

// attempt is a request. A client with groups has a token, and the others need a stored password.
type attempt struct {
	auth.Caller
	op auth.Operation
	on auth.Resource
}

func allAttempts() (all []attempt) {
	for _, user := range modelUsers {
		for _, groups := range []*auth.Groups{nil, auth.NewGroups("staff", "guests")} {
			for _, host := range []string{"10.0.0.1", "192.0.2.1"} {
				c := auth.Caller{Principal: auth.User(user), Groups: groups, Host: host}
				all = append(all, attempt{c, auth.Describe, auth.ClusterResource}, attempt{c, auth.Alter, auth.ClusterResource})
				for _, name := range []string{"a", "ab", "abc", "b"} {
					topic := auth.Resource{Type: auth.Topic, Name: name}
					all = append(all, attempt{c, auth.Read, topic}, attempt{c, auth.Describe, topic})
				}
			}
		}
	}
	return all
}

// judge returns how brokers decide in the model's state.
func (m accessModel) judge(t *testing.T, rules auth.Rules) func(attempt) auth.Decision {
	image, err := imageOf(m.acls)
	if err != nil {
		t.Fatal(err)
	}
	return func(a attempt) auth.Decision {
		if a.Groups == nil && !slices.Contains(m.users, a.Principal.Name) {
			return auth.Decision{}
		}
		return rules.Decide(image, a.Caller, a.op, a.on)
	}
}

func (m accessModel) plan(t *testing.T, g guard, want *State) *Plan {
	var existing []access.User
	for _, name := range m.users {
		existing = append(existing, access.User{Name: name, Credentials: []access.Credential{{Mechanism: access.ScramSHA256, Iterations: 4096}}})
	}
	for i := range want.users {
		want.users[i].password = "a-long-test-password"
	}
	g.acls = m.acls
	g.classify(want)
	p := &planner{Options: Options{Prune: true}, want: want, plan: &Plan{}}
	if err := p.planUsers(t.Context(), &g, existing); err != nil {
		t.Fatal(err)
	}
	p.planACLs(&g)
	p.sortChanges()
	return p.plan
}

func TestNoStepAllowsWhatNeitherTheClusterNorTheFilesAllow(t *testing.T) {
	t.Parallel()
	attempts := allAttempts()
	seeds := uint64(1000)
	if testing.Short() {
		seeds = 200
	}
	refused := uint64(0)
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 0))
		oldFile, newFile := randomFile(r), randomFile(r)
		g := guard{caller: "User:ops", hidesSuperUsers: r.IntN(5) == 0}
		g.rules = auth.Rules{AllowIfNoACL: r.IntN(5) == 0, SuperUsers: map[auth.Principal]bool{auth.User("ops"): r.IntN(2) == 0}}
		old, want := modelOf(mustLoad(t, oldFile)), mustLoad(t, newFile)
		if len(old.plan(t, g, want).Refusals) > 0 {
			refused++
		} else if problem := checkRun(t, r, g, old, want, attempts); problem != "" {
			t.Fatalf("seed %d: %s\nrules: %+v\nthe cluster:\n%sthe files:\n%s", seed, problem, g.rules, oldFile, newFile)
		}
	}
	if refused > seeds/3 {
		t.Errorf("%d of %d runs were refused; want most of them checked", refused, seeds)
	}
}

func checkRun(t *testing.T, r *rand.Rand, g guard, state accessModel, want *State, attempts []attempt) (problem string) {
	plan := state.plan(t, g, want)
	end := state
	for _, c := range plan.Changes {
		end = end.after(c)
	}
	files := modelOf(want)
	before, byFiles, asKeptUser := state.judge(t, g.rules), files.judge(t, g.rules), accessModel{end.users, files.acls}.judge(t, g.rules)
	forbidden := slices.DeleteFunc(slices.Clone(attempts), func(a attempt) bool {
		// A user that is kept gets what the files give to all users, unless a DENY has covered that.
		return before(a).Allowed || byFiles(a).Allowed || asKeptUser(a).Allowed && before(a).ACL == nil
	})
	for _, batch := range batches(plan.Changes) {
		// Any part of a request can fail, so the order within it must not matter.
		for _, i := range r.Perm(len(batch)) {
			state = state.after(batch[i])
			now := state.judge(t, g.rules)
			if j := slices.IndexFunc(forbidden, func(a attempt) bool { return now(a).Allowed }); j >= 0 {
				return fmt.Sprintf("after %q, this is allowed: %v", batch[i], forbidden[j])
			}
		}
	}
	if slices.ContainsFunc(files.acls, func(a access.ACL) bool { return !slices.Contains(end.acls, a) }) {
		return "the run has not made all ACLs of the files"
	}
	if again := end.plan(t, g, want); len(again.Changes) > 0 {
		return fmt.Sprintf("a second run has the changes %v", again.Changes)
	}
	return ""
}

func TestADenyIsKeptOnlyIfItLimitsWhatIsKept(t *testing.T) {
	const mirror = "{user: kraftgo-mirror-a, allow: read, topic: a*, host: 10.0.0.0/8},"
	for deny, isKept := range map[string]bool{
		"{user: '*', deny: describe, topic: ab}":              true,
		"{user: '*', deny: write, topic: ab}":                 false,
		"{user: '*', deny: read, topic: b}":                   false,
		"{user: '*', deny: read, group: ab}":                  false,
		"{user: '*', deny: read, topic: ab, host: 192.0.2.1}": false,
		"{user: bob, deny: read, topic: ab}":                  false,
	} {
		plan := planACLsOf(t, kafkaGuard("User:ops"), mirror+deny, "")
		if (len(plan.Changes) == 0) != isKept || len(plan.Undecided) > 0 {
			t.Errorf("%s: got the changes %v, and undecided %q; want it kept: %v", deny, plan.Changes, plan.Undecided, isKept)
		}
	}
}

func TestADenyThatCannotMatchIsPointedOutAtEachRun(t *testing.T) {
	for entry, want := range map[string]int{
		"user: a, topic: '*.private'": 1, "user: a, topic: 'a,b'": 1, "user: a, topic: a*, literal: true": 1, "user: a, group: a*b": 1, "user: app-*, topic: a": 1,
		"user: 'user:a', topic: a": 1, "user: 'a,b', topic: a": 1, "principal: 'Users:a', topic: a": 1,
		"principal: 'user:a', topic: a": 1, "principal: 'Group:a', topic: a": 1, "user: '*', topic: '*'": 0, "user: a, topic: a.*": 0, "user: a, group: a b": 0,
	} {
		deny := "\n{deny: [read, describe], " + entry + "}"
		for _, have := range []string{"", deny} {
			notes := planACLsOf(t, &guard{caller: "User:ops", lacksGroups: true}, have, deny).Notes
			if len(notes) != want || want > 0 && notes[0].Line != 2 {
				t.Errorf("%s: the notes are %q; want %d, with the line", entry, notes, want)
			}
		}
	}
}
