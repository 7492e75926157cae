package tests

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestProfiles(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := filepath.Join(sh.ConfigDir(), "kraftgo")
	if got := sh.Must(t, "", "profile", "list", "--format", "json"); got != "[]\n" {
		t.Errorf("got %q, want no profiles", got)
	}
	name := filepath.Join(t.TempDir(), "client.properties")
	login := `org.apache.kafka.common.security.scram.ScramLoginModule required username="joe" password="s3cret";`
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=" + login +
		"\nschema.registry.url=http://joe:s3cret@localhost:8081\nbasic.auth.user.info=joe:s3cret\nssl.truststore.location=store.pem\n"
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 1, "Give --bootstrap-server", "profile", "set", "prod", "--command-config", name)
	file := filepath.Join(dir, "profiles", "prod.properties")
	if got := sh.Must(t, "", "profile", "set", "prod", "--command-config", name, "-b", "a,b:9093"); got != "profile prod is in "+file+"\n" {
		t.Errorf("got %q, want the file of the profile", got)
	}
	if info, err := os.Stat(file); err != nil || runtime.GOOS != "windows" && info.Mode() != 0o600 {
		t.Errorf("got the file %v (error %v), want one that only its owner can read", info, err)
	}
	store, err := filepath.Abs("store.pem")
	if err != nil {
		t.Fatal(err)
	}
	written, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer written.Close()
	properties, err := config.ReadProperties(written, file)
	if err != nil || properties["bootstrap.servers"] != "a:9092,b:9093" || properties["sasl.jaas.config"] != login || properties["ssl.truststore.location"] != store {
		t.Errorf("the profile has %v (error %v), want the servers, the login as it was, and the store's whole path", properties, err)
	}

	for _, format := range []string{"table", "json"} {
		got := sh.Must(t, "", "profile", "show", "prod", "--format", format)
		if strings.Contains(got, "s3cret") || !strings.Contains(got, "a:9092,b:9093") || !strings.Contains(got, "SCRAM-SHA-512") || !strings.Contains(got, file) {
			t.Errorf("want the file and its properties without the password, got\n%s", got)
		}
	}

	// Properties that a later 'profile set' does not name stay as they are.
	sh.Must(t, "", "profile", "set", "prod", "-b", "c:1")
	if got := sh.Must(t, "", "profile", "show", "prod"); !strings.Contains(got, "bootstrap.servers=c:1\n") || !strings.Contains(got, "SCRAM-SHA-512") {
		t.Errorf("want the new server and the properties from before, got\n%s", got)
	}
	sh.Must(t, "", "profile", "set", "dev", "-b", "127.0.0.1:9092")
	sh.Must(t, "", "profile", "use", "prod")
	if got := sh.Must(t, "", "profile", "list"); got != "PROFILE  BOOTSTRAP-SERVERS  DEFAULT\ndev      127.0.0.1:9092     -\nprod     c:1                default\n" {
		t.Errorf("got the table\n%s\nwant dev and prod, and prod as the default", got)
	}
	for _, words := range []string{"topic list --profile ", "profile show ", "profile use "} {
		if got := sh.Must(t, "", append([]string{"__complete", "--"}, strings.Split(words, " ")...)...); got != "dev\nprod\n" {
			t.Errorf("%q completes to %q, want the names of both profiles", words, got)
		}
	}
	if got := sh.Must(t, "", "profile", "remove", "prod"); got != "removed profile prod, which was the default\n" {
		t.Errorf("got %q, want that the default was removed", got)
	}
	sh.Fails(t, 1, "profile prod does not exist", "profile", "remove", "prod")
	sh.Fails(t, 1, "profile prod does not exist", "profile", "show", "prod")
	sh.Fails(t, 1, "profile prod does not exist", "profile", "use", "prod")
	sh.Fails(t, 1, "profile prod does not exist", "topic", "list", "--profile", "prod")
}

func TestWrongProfiles(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	name := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(name, []byte("bootstrap.servers=a:1\nsecurity.protocol=SASL_SSL\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 1, "sasl.mechanism is missing", "profile", "set", "p", "--command-config", name)
	sh.Fails(t, 1, "is no port", "profile", "set", "p", "-b", "a:b")
	sh.Fails(t, 1, "no name for a profile", "profile", "set", "../p", "-b", "a:1")
	sh.Fails(t, 1, "no name for a profile", "topic", "list", "--profile", "a/b")
	sh.Fails(t, 1, "which profile?", "profile", "use")
	sh.Fails(t, 1, "give only one", "profile", "use", "--none", "p")
	sh.Fails(t, 1, "does not exist", "profile", "remove", "../p")
	if got := sh.Must(t, "", "profile", "list", "--format", "json"); got != "[]\n" {
		t.Errorf("got %q, want no profile from the wrong commands", got)
	}
}

// A command uses the first of these clusters that is given: the one that its flags name, the one
// that environment variables name, the one of the default profile. If none is given, it uses
// 127.0.0.1:9092. The test has two clusters, with the profiles "one" and "two". Each cluster has a
// single topic, with the same name as the profile.
func TestPrecedenceOfProfiles(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := filepath.Join(sh.ConfigDir(), "kraftgo")
	one, two := kraftgotest.Start(t, nil), kraftgotest.Start(t, nil)
	sh.Must(t, "", "topic", "create", "one", "-b", one.Client())
	sh.Must(t, "", "topic", "create", "two", "-b", two.Client())
	sh.Must(t, "", "profile", "set", "one", "-b", one.Client())
	sh.Must(t, "", "profile", "set", "two", "-b", two.Client())
	withServers, withoutServers := filepath.Join(t.TempDir(), "with"), filepath.Join(t.TempDir(), "without")
	for name, text := range map[string]string{withServers: "client.id=x\nbootstrap.servers=" + one.Client(), withoutServers: "client.id=x"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ environment, flags, defaultName, want string }{
		{"", "--profile one", "", "one"},
		{"", "--profile one", "two", "one"},
		{"", "", "two", "two"},
		{"KRAFTGO_PROFILE=one", "", "two", "one"},
		{"KRAFTGO_PROFILE=one", "--profile two", "", "two"},
		{"KRAFTGO_PROFILE=one", "--profile=two", "", "two"},
		{"KRAFTGO_BOOTSTRAP_SERVER=" + one.Client(), "", "two", "one"},
		{"KRAFTGO_BOOTSTRAP_SERVER=" + one.Client(), "--profile two", "", "two"},
		{"KRAFTGO_BOOTSTRAP_SERVER=" + one.Client(), "--profile two -b " + one.Client(), "", "one"},
		{"KRAFTGO_BOOTSTRAP_SERVER=" + one.Client() + " KRAFTGO_PROFILE=two", "", "", "one"},
		{"KRAFTGO_PROFILE=two", "-b " + one.Client(), "", "one"},
		{"", "--command-config " + withServers, "two", "one"},
		{"", "--profile two --command-config " + withServers, "", "one"},
		{"", "--profile two --command-config " + withoutServers, "", "two"},
		{"KRAFTGO_COMMAND_CONFIG=" + withServers, "--profile two", "", "two"},
		{"KRAFTGO_COMMAND_CONFIG=" + withServers + " KRAFTGO_PROFILE=two", "", "", "one"},
		{"KRAFTGO_COMMAND_CONFIG=" + withoutServers + " KRAFTGO_PROFILE=two", "", "one", "two"},
	} {
		t.Run(strings.Join([]string{c.environment, c.flags, c.defaultName}, ";"), func(t *testing.T) {
			sh := sh.Clone()
			for _, pair := range strings.Fields(c.environment) {
				name, value, _ := strings.Cut(pair, "=")
				sh.Setenv(name, value)
			}
			if c.defaultName == "" {
				sh.Must(t, "", "profile", "use", "--none")
			} else {
				sh.Must(t, "", "profile", "use", c.defaultName)
			}
			flags := strings.Fields(c.flags)
			if got := sh.Must(t, "", append([]string{"topic", "describe", c.want, "--format", "json"}, flags...)...); !strings.Contains(got, c.want) {
				t.Errorf("got %s, want topic %s", got, c.want)
			}
			words := append(append([]string{"__complete", "--", "topic"}, "describe"), append(flags, "")...)
			if got := sh.Must(t, "", words...); got != c.want+"\n" {
				t.Errorf("the last word completes to %q, want the topic of the same cluster, %s", got, c.want)
			}
		})
	}

	// A command that uses the default profile names it before a change and in errors, since the
	// user has not named the cluster.
	sh.Must(t, "", "profile", "use", "two")
	if _, stderr, code := sh.Run("", "topic", "delete", "two"); code != 0 || !strings.Contains(stderr, "on the cluster of the default profile two ("+two.Client()+")") {
		t.Errorf("exit %d, want 0 and a note that names the default profile, got\n%s", code, stderr)
	}
	if _, stderr, _ := sh.Run("", "topic", "create", "x", "-b", one.Client()); stderr != "" {
		t.Errorf("a command that names its cluster printed %q, want nothing", stderr)
	}
	address := two.Client()
	two.Stop()
	sh.Fails(t, 2, "no broker answers at "+address+" (default profile two)", "topic", "list")
	sh.Fails(t, 2, "no broker answers at "+address+" (profile two)", "topic", "list", "--profile", "two")
	if err := os.Remove(filepath.Join(dir, "profiles", "two.properties")); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 1, "the default profile two does not exist", "topic", "list")
	sh.Must(t, "", "topic", "list", "-b", one.Client())
}
