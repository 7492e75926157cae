package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestRulesThatCannotMatchAreRefusedOrGetOneWarning(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, map[string]string{"cluster.acls": "enforced", "super.users": "User:ANONYMOUS;User:root"})
	for line, want := range map[string]string{
		"acl grant ann read,write topic *.private --deny": "can never match",
		"acl grant ann read topic a,b --deny":             "can never match",
		"acl grant ann consume topic t --group a,b":       "has a comma",
		"acl grant ann,bob read topic t --deny":           "has a comma",
		"acl grant user:ann read topic t --deny":          "written as User:NAME",
		"acl grant USER:ann read topic t --deny":          "written as User:NAME",
		"acl grant app-* read topic t --deny":             "the character *",
		"acl grant root read topic t --deny":              "super user",
		"acl grant Group:temps read topic t --deny":       "the brokers have no",
		"acl grant CN=ann,O=shop read topic pay.* --deny": "",
		"acl grant * read group * --deny":                 "",
		"quota set --user * --fetch 1MB":                  "no wildcards",
		"quota set --user User:ann --fetch 1MB":           "without a type",
		"quota set --user ann --fetch 1MB":                "",
	} {
		if strings.Contains(line, "--deny") && want != "" && want != "super user" && want != "the brokers have no" {
			before := sh.Must(t, "", "acl", "list")
			sh.Fails(t, 1, want, strings.Fields(line)...)
			if after := sh.Must(t, "", "acl", "list"); after != before {
				t.Errorf("%s has left the ACLs\n%s\nwant none added", line, after)
			}
			line += " --force"
		}
		_, notes, code := sh.Run("", strings.Fields(line)...)
		if code != 0 || !strings.Contains(notes, want) || strings.Count(notes, "warning: ") != min(len(want), 1) {
			t.Errorf("%s: got exit %d and %q, want 0 and %q", line, code, notes, want)
		}
	}
	sh.Ends(t, 0, "", "apply "+commandtest.WriteFile(t, "quotas: [{clientId: app-*, fetch: 1MB}]"), "no wildcards")
	const hole = "acls: [{user: bob, deny: [read, write], topic: '*.secret'}]"
	sh.Ends(t, 2, hole, "apply -", "nothing was changed", "--force")
	sh.Ends(t, 3, hole, "apply - --dry-run", "--force")
	sh.Ends(t, 0, hole, "apply - --force", "made 2 changes")
	sh.Ends(t, 0, hole, "apply -", "can never match", "nothing to change")
}
