package declare

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// planACLsOf plans with pruning, for a cluster that has the ACLs have. Both are the insides of YAML lists.
func planACLsOf(t *testing.T, g *guard, have, want string) *Plan {
	t.Helper()
	for _, a := range mustLoad(t, "acls: ["+have+"]").acls {
		g.acls = append(g.acls, a.ACL)
	}
	p := &planner{Options: Options{Prune: true}, want: mustLoad(t, "acls: ["+want+"]"), plan: &Plan{}}
	g.classify(p.want)
	p.planACLs(g)
	p.sortChanges()
	return p.plan
}

// Apache Kafka hides the values of its authorizer's settings.
func kafkaGuard(caller string, settings ...string) *guard {
	g := &guard{caller: caller}
	for _, name := range settings {
		g.readSettings([]operate.Setting{{Name: name, Secret: true}})
	}
	return g
}

func TestChangesThatLockTheCallerOut(t *testing.T) {
	const admin, open = "{user: ops, allow: all, cluster: true},", "allow.everyone.if.no.acl.found"
	for name, test := range map[string]struct {
		guard            *guard
		have, want, lost string
	}{
		"a DENY for all":              {kafkaGuard("User:ops"), admin, "{user: '*', deny: alter, cluster: true}", "alter on cluster"},
		"a DENY for a network":        {kafkaGuard("User:ops"), admin, "{user: ops, deny: all, cluster: true, host: 10.0.0.0/8}", "alter on cluster"},
		"a DENY for another user":     {kafkaGuard("User:ops"), admin, "{user: bob, deny: all, cluster: true}", ""},
		"an unknown caller":           {kafkaGuard(""), admin, "{user: ops, deny: describe, cluster: true}", "describe on cluster"},
		"a hidden super user":         {kafkaGuard("User:root", "super.users"), "{user: '*', allow: all, topic: a}", "{user: '*', deny: all, cluster: true}", ""},
		"a pruned wildcard":           {kafkaGuard("User:ops"), admin + "{user: '*', allow: all, topic: a}", "", "describe on topic a"},
		"a DENY for a shorter prefix": {kafkaGuard("User:ops"), admin + "{user: ops, allow: all, topic: abc}", "{user: '*', deny: all, topic: a*}", "describe on topic abc"},
		"the first ACL":               {kafkaGuard("User:ops", open), "", "{user: bob, allow: describe, cluster: true}", "alter on cluster"},
		"the first ACL, with its own": {kafkaGuard("User:ops", open), "", admin + "{user: bob, allow: describe, cluster: true}", ""},
		"the first ACL of a topic":    {kafkaGuard("User:ops", open), "", "{user: bob, allow: read, topic: a}", ""},
	} {
		got := planACLsOf(t, test.guard, test.have, test.want).Refusals.Error()
		if (got == "") != (test.lost == "") || !strings.Contains(got, test.lost) {
			t.Errorf("%s: the refusals are %q, want the loss of %q", name, got, test.lost)
		}
	}
}

func TestAnUnknownCallerPrunesNothingWhereItCouldBeAnyone(t *testing.T) {
	const have = "{user: bob, allow: read, topic: a}"
	if plan := planACLsOf(t, kafkaGuard("", "allow.everyone.if.no.acl.found"), have, ""); len(plan.Changes) != 0 || len(plan.Notes) != 1 {
		t.Errorf("in an open cluster: changes %v and notes %q, want only a note", plan.Changes, plan.Notes)
	}
	if plan := planACLsOf(t, kafkaGuard(""), have, ""); len(plan.Changes) != 1 {
		t.Errorf("in a closed cluster: changes %v, want the removal", plan.Changes)
	}
}

func TestUsersThatBrokersMayNeedAreDeletedOnlyByName(t *testing.T) {
	scram, betweenBrokers := "SCRAM-SHA-512", &guard{}
	betweenBrokers.readSettings([]operate.Setting{{Name: "sasl.mechanism.inter.broker.protocol", Value: &scram}})
	for i, g := range []*guard{kafkaGuard("User:ops", "super.users"), betweenBrokers, kafkaGuard("User:ops")} {
		if got := g.whyKeepUnnamedUsers(); (got != "") != (i < 2) {
			t.Errorf("guard %d gives the reason %q, want one only for the first two", i, got)
		}
	}
}

func TestTheFirstACLsOfAnOpenClusterAreOneRequest(t *testing.T) {
	plan := planACLsOf(t, kafkaGuard("User:ops", "allow.everyone.if.no.acl.found"), "", "{user: bob, deny: all, cluster: true}, {user: ops, allow: all, cluster: true}")
	if got := batches(plan.Changes); len(got) != 1 {
		t.Errorf("the requests are %v; want one, since the DENY alone locks the caller out", got)
	}
}

func TestAHalfFinishedRunAllowsNoMoreThanBeforeOrAfter(t *testing.T) {
	plan := planACLsOf(t, kafkaGuard("User:ops"), "{user: old, deny: read, topic: a}, {user: old, allow: read, topic: '*'}",
		"{user: new, allow: read, topic: '*'}, {user: new, deny: read, topic: a}, {user: ops, allow: alter, cluster: true}")
	got := ""
	for _, c := range plan.Changes {
		got += c.String() + "\n"
	}
	const want = `+ acl User:new may not read topic a
+ acl User:new may read topic *
+ acl User:ops may alter cluster
- acl User:old may read topic *
- acl User:old may not read topic a
`
	if got != want {
		t.Errorf("the changes are\n%swant\n%s", got, want)
	}
}
