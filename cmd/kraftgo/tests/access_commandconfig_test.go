package tests

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
)

func TestCommandConfig(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := kraftgotest.Start(t, nil)
	name := filepath.Join(t.TempDir(), "client.properties")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	sh.Setenv("KRAFTGO_COMMAND_CONFIG", name)
	write("bootstrap.servers=" + node.Client() + "\nrequest.timeout.ms=1000\n")
	sh.Must(t, "", "topic", "list")
	write("security.protcol=SSL\n")
	sh.Fails(t, 1, "security.protcol is not a property", "topic", "list")
	// The port does not speak TLS. A client that uses TLS gets an error that names the address.
	write("security.protocol=SSL\nbootstrap.servers=" + node.Client() + "\n")
	sh.Fails(t, 2, "no broker answers at "+node.Client(), "topic", "list")
}

// --command-config accepts the properties file of any client. The start offset and the acks in the
// file apply, unless a flag is given for them.
func TestCommandConfigOfAClient(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := kraftgotest.Start(t, nil)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", "") // counts as unset
	name := filepath.Join(t.TempDir(), "client.properties")
	file := "bootstrap.servers: " + strings.ReplaceAll(node.Client(), ":", "\\:") + "\nacks=1\ncompression.type=gzip\ngroup.id=billing\n" +
		"auto.offset.reset=earliest\nenable.auto.commit=true\nkey.deserializer=\\\n  org.apache.kafka.common.serialization.StringDeserializer\n"
	if err := os.WriteFile(name, []byte(file), 0o666); err != nil {
		t.Fatal(err)
	}
	sh.Setenv("KRAFTGO_COMMAND_CONFIG", name)
	sh.Must(t, "", "topic", "create", "t")
	sh.Must(t, "one\ntwo\n", "produce", "t")
	for range 2 {
		if got := sh.Must(t, "", "consume", "t", "--count", "1"); got != "one\n" {
			t.Errorf("a run without --group begins with %q, want the first record", got)
		}
	}
	if got := sh.Must(t, "", "consume", "t", "--group", "other", "--count", "1"); got != "one\n" {
		t.Errorf("a group begins with %q, want the first record", got)
	}
	if err := os.WriteFile(name, []byte(file+"acks=2\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 1, "acks 2", "produce", "t")
}

// A profile keeps the reference, and commands resolve it each time.
func TestAProfileHasNoResolvedSecret(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.Setenv("SHOP_SERVERS", sh.StartBroker(t, nil).Client())
	sh.Setenv("SHOP_PASSWORD", "hunter2")
	sh.Must(t, "", "profile", "set", "shop", "--command-config", commandtest.WriteFile(t, "config.providers=env\nbootstrap.servers=${env:SHOP_SERVERS}\nssl.key.password=${env:SHOP_PASSWORD}\n"))
	sh.Must(t, "", "topic", "list", "--profile", "shop")
	profiles, _ := connection.OpenProfiles(sh.Env())
	if text, err := os.ReadFile(profiles.File("shop")); err != nil || !strings.Contains(string(text), "${env:SHOP_PASSWORD}") {
		t.Errorf("the profile has %q (%v), want the reference", text, err)
	}
}

// The --command-config file may be a pipe. A command needs the properties more than once, and a
// pipe can be read only once, so the command must keep them.
func TestPropertiesMayComeFromAPipe(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	// This value is wrong. The command finds that only when it needs the properties for the second
	// time, and then ends before it connects to a broker.
	if _, err := to.WriteString("security.protocol=NONE\n"); err != nil {
		t.Fatal(err)
	}
	if err := to.Close(); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 1, "security.protocol", "consume", "t", "-b", "127.0.0.1:1", "--command-config", fmt.Sprintf("/dev/fd/%d", from.Fd()))
}

// A settings file that is not UTF-8 is read as Latin-1, as Java does it, and a note says so.
func TestAFileThatIsNotUTF8IsReported(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	name := commandtest.WriteFile(t, "client.id=caf\xe9\nsecurity.protocol=NONE\n")
	_, stderr, code := sh.Run("", "topic", "list", "-b", "127.0.0.1:1", "--command-config", name)
	if code != 1 || !strings.Contains(stderr, name+" is not UTF-8, and is read as Latin-1") {
		t.Errorf("exit %d, want 1; got\n%s\nwant a text with %q", code, stderr, name+" is not UTF-8, and is read as Latin-1")
	}
}

// Quotes around a value, as in YAML or a shell, would become a part of a password without a word.
func TestQuotesAroundAValueAreReported(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	_, stderr, _ := sh.Run("", "topic", "list", "--command-config", commandtest.WriteFile(t, "ssl.key.password=\"hunter2\"\nsecurity.protocol=NONE\n"))
	if !strings.Contains(stderr, "the quotes around the value of ssl.key.password") || strings.Contains(stderr, "hunter2") {
		t.Errorf("got %q, want a note about the quotes, without the value", stderr)
	}
}
