package tests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestAUsersFileForLibrdkafka(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartSecureBroker(t)
	file := filepath.Join(t.TempDir(), "shop.conf")
	sh.Fails(t, 1, "want java or librdkafka", "user", "add", "shop", "--generate", "--out", file, "--out-format", "go")
	sh.Must(t, "", "user", "add", `AD\shop`, "--generate", "--out", file, "--out-format", "librdkafka")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var keys []string
	for line := range strings.Lines(string(text)) {
		key, _, _ := strings.Cut(line, "=")
		keys = append(keys, key)
	}
	const want = "bootstrap.servers security.protocol sasl.mechanism sasl.username sasl.password ssl.ca.location" // librdkafka refuses unknown keys
	if got := strings.Join(keys, " "); got != want || !strings.Contains(string(text), "=AD\\shop\n") {
		t.Errorf("the file has\n%s\nwant the keys %s, and no escapes", text, want)
	}
	sh.Must(t, "", "topic", "list", "--command-config", file)
	sh.Must(t, "", "profile", "set", "shop", "--command-config", file)
	sh.Must(t, "", "topic", "list", "--profile", "shop")
}

func TestTheLastAdministratorIsKept(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartSecureBroker(t)
	sh.Fails(t, 2, "user admin is kept", "user", "remove", "admin")
	dir := t.TempDir()
	for _, user := range []string{"shop", "ops"} {
		sh.Must(t, "", "user", "add", user, "--generate", "--out", filepath.Join(dir, user))
	}
	sh.Fails(t, 2, "user admin is kept", "user", "remove", "admin")
	sh.Must(t, "", "acl", "grant", "ops", "all", "cluster")
	sh.Must(t, "", "user", "remove", "admin")
	sh.Setenv("KRAFTGO_COMMAND_CONFIG", filepath.Join(dir, "ops"))
	sh.Fails(t, 2, "user ops is kept", "user", "remove", "ops")
	sh.Fails(t, 2, "is kept", "acl", "revoke", "ops", "all", "cluster")
	sh.Must(t, "", "user", "remove", "shop")
	sh.Must(t, "", "user", "remove", "ops", "--force")
}
