package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Each program on the manual's page for scheduling gets the timeout of the unpaid order only, and retries it.
func TestTimersOfTheManual(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	t.Run("Java", func(t *testing.T) {
		jars := filepath.Join(requireClient(t, "java44", "java", "javac"), "jars", "*")
		runShop(t, "java", filepath.Join(t.TempDir(), "Shop.java"), "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars)
	})
	t.Run("Python", func(t *testing.T) {
		runShop(t, "python", filepath.Join(t.TempDir(), "shop.py"), filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python"))
	})
	t.Run("Node", func(t *testing.T) {
		dir := t.TempDir()
		if err := os.Symlink(filepath.Join(requireClient(t, "kafkajs", "node"), "node_modules"), filepath.Join(dir, "node_modules")); err != nil {
			t.Fatal(err)
		}
		runShop(t, "js", filepath.Join(dir, "shop.mjs"), "node")
	})
}

func runShop(t *testing.T, language, file, command string, args ...string) {
	node := startNodeForClient(t)
	for _, line := range []string{"topic create orders --partitions 12", "topic create schedule.orders --config kraftgo.schedule.target=orders"} {
		if out, err := runKraftgo(t, append(strings.Fields(line), "-b", node.clientAddr)...); err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	writeFile(t, file, programOfManual(t, "scheduling", language, node.clientAddr))
	stdout, stderr, err := runCommand(t, 3*time.Minute, "", command, append(args, file)...)
	if want := "order-2: attempt 1 failed\norder-2: attempt 2 failed\norder-2: expired\n"; err != nil || string(stdout) != want {
		t.Fatalf("the program printed %q (%v), want %q\n%s", stdout, err, want, stderr)
	}
}
