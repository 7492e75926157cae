package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Each program on the manual's page for clients prints its own record, and commits its position.
func TestFirstProgramsOfTheManual(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	t.Run("Java", func(t *testing.T) {
		jars := filepath.Join(requireClient(t, "java44", "java", "javac"), "jars", "*")
		runFirstProgram(t, "Java", "Hello.java", "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars)
	})
	t.Run("Python", func(t *testing.T) {
		runFirstProgram(t, "Python", "hello.py", filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python"))
	})
	t.Run("Go", func(t *testing.T) {
		runFirstProgram(t, "Go", "hello.go", "go", "run") // with the franz-go of this module
	})
}

// runFirstProgram saves the program of a language under a name, and gives that file to a command.
func runFirstProgram(t *testing.T, language, name, command string, args ...string) {
	node := startNodeForClient(t)
	if out, err := runKraftgo(t, "topic", "create", "greetings", "--partitions", "1", "-b", node.clientAddr); err != nil {
		t.Fatalf("topic create: %v\n%s", err, out)
	}
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(programOfManual(t, "clients", language, node.clientAddr)), 0o600); err != nil {
		t.Fatal(err)
	}
	stdout, stderr, err := runCommand(t, 3*time.Minute, "", command, append(args, file)...)
	if want := "hello from " + language + "\n"; err != nil || !strings.HasSuffix(string(stdout), want) {
		t.Fatalf("the program printed %q (%v), want %q\n%s", stdout, err, want, stderr)
	}
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(node.clientAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	offsets, err := admin.FetchOffsets(t.Context(), "hello")
	if got := offsets["greetings"][0].At; got != 1 {
		t.Errorf("the group has committed offset %d (%v), want 1", got, err)
	}
}

// programOfManual returns a page's program in a language, with another address of the broker.
func programOfManual(t *testing.T, name, language, address string) string {
	page, err := os.ReadFile("../../../cmd/kraftgo/manual/" + name + ".md")
	if err != nil {
		t.Fatal(err)
	}
	const defaultAddress = "127.0.0.1:9092"
	block := regexp.MustCompile("(?ims)^```" + language + "\n(.*?)^```$").FindStringSubmatch(string(page))
	if block == nil || !strings.Contains(block[1], defaultAddress) {
		t.Fatalf("the page has no program in %s with the address %s", language, defaultAddress)
	}
	return strings.ReplaceAll(block[1], defaultAddress, address)
}
