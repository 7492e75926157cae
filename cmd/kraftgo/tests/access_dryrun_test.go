package tests

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestADryRunNeedsThePermissionsOfItsChange(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	properties := filepath.Join(t.TempDir(), "client.properties")
	sh.Must(t, "", "user", "add", "viewer", "--generate", "--out", properties)
	sh.Must(t, "", "topic", "create", "t")
	sh.Must(t, "v\n", "produce", "t")
	for _, line := range []string{"acl grant viewer read topic t", "acl grant viewer describe group g", "group reset g --topic t --to start --yes"} {
		sh.Ends(t, 0, "", line)
	}
	for _, c := range [][2]string{{"topic trim t --until end", "delete topic t"}, {"group reset g --topic t --to end", "read group g"}} {
		line := append(strings.Fields(c[0]), "-b", login, "--command-config", properties)
		sh.Fails(t, 2, "acl grant viewer "+c[1], line...)
		sh.Ends(t, 0, "", "acl grant viewer "+c[1])
		sh.Must(t, "", line...)
	}
}

func TestTheDryRunOfAKickNeedsItsPermissionAndRemovesNoMember(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	properties := filepath.Join(t.TempDir(), "client.properties")
	sh.Must(t, "", "user", "add", "viewer", "--generate", "--out", properties)
	sh.Must(t, "", "topic", "create", "t")
	sh.Ends(t, 0, "", "acl grant viewer describe group g")
	sh.Start(t, "consume", "t", "--group", "g")
	sh.WaitForOutput(t, "g classic Stable 1", "group", "list")
	before := sh.Must(t, "", "group", "describe", "g")
	line := []string{"group", "kick", "g", "--all", "--dry-run", "-b", login, "--command-config", properties}
	sh.Fails(t, 2, "acl grant viewer read group g", line...)
	sh.Ends(t, 0, "", "acl grant viewer read group g")
	member, isShown := strings.CutPrefix(strings.TrimSpace(sh.Must(t, "", line...)), "would remove member ")
	if after := sh.Must(t, "", "group", "describe", "g"); !isShown || !strings.Contains(before, member) || !strings.Contains(after, member) {
		t.Errorf("the dry run names %q, want the member that the group has before and after it:\n%s%s", member, before, after)
	}
}
