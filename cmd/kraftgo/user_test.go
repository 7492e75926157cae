package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
)

// startSecureBroker starts a secure cluster. Commands log in as its administrator.
func (sh *shell) startSecureBroker(t *testing.T) {
	var data string
	kraftgotest.Start(t, map[string]string{"listeners": "SASL_SSL://127.0.0.1:0"}, func(c *cluster.Config) { c.Secure, data = true, c.Data })
	sh.setenv("KRAFTGO_COMMAND_CONFIG", filepath.Join(data, "admin.properties"))
}

func TestAUsersFileForLibrdkafka(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startSecureBroker(t)
	file := filepath.Join(t.TempDir(), "shop.conf")
	sh.fails(t, 1, "want java or librdkafka", "user", "add", "shop", "--generate", "--out", file, "--out-format", "go")
	sh.must(t, "", "user", "add", `AD\shop`, "--generate", "--out", file, "--out-format", "librdkafka")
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
	sh.must(t, "", "topic", "list", "--command-config", file)
	sh.must(t, "", "profile", "set", "shop", "--command-config", file)
	sh.must(t, "", "topic", "list", "--profile", "shop")
}

func TestTheLastAdministratorIsKept(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startSecureBroker(t)
	sh.fails(t, 2, "user admin is kept", "user", "remove", "admin")
	dir := t.TempDir()
	for _, user := range []string{"shop", "ops"} {
		sh.must(t, "", "user", "add", user, "--generate", "--out", filepath.Join(dir, user))
	}
	sh.fails(t, 2, "user admin is kept", "user", "remove", "admin")
	sh.must(t, "", "acl", "grant", "ops", "all", "cluster")
	sh.must(t, "", "user", "remove", "admin")
	sh.setenv("KRAFTGO_COMMAND_CONFIG", filepath.Join(dir, "ops"))
	sh.fails(t, 2, "user ops is kept", "user", "remove", "ops")
	sh.fails(t, 2, "is kept", "acl", "revoke", "ops", "all", "cluster")
	sh.must(t, "", "user", "remove", "shop")
	sh.must(t, "", "user", "remove", "ops", "--force")
}
