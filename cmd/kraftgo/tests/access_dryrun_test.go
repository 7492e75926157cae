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
