package main

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// releaseVariable is the environment variable with the folder of a finished release. If it is not
// set, the tests that need a release are skipped, since it takes minutes to make one.
const releaseVariable = "KRAFTGO_RELEASE"

// finishedRelease returns the folder of releaseVariable. It skips the test if there is none, or if
// this machine lacks a program that the test needs.
func finishedRelease(t *testing.T, programs ...string) string {
	t.Helper()
	dir := os.Getenv(releaseVariable)
	if dir == "" {
		t.Skipf("skipped: 'just scenario packages' makes a release, and names its folder in %s", releaseVariable)
	}
	if runtime.GOOS != "linux" || os.Getuid() != 0 {
		t.Skip("skipped: only root on Linux can make networks and change the root folder")
	}
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			t.Skipf("skipped: %s is not installed", p)
		}
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// quote returns a word as a shell has to read it.
func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

// engine writes a shell script that runs containers, each with a network, a host name and a root
// folder of its own. The script runs in namespaces of its own too: when it ends, all processes and
// networks are gone.
type engine struct {
	t          *testing.T
	release    string
	dir        string // has the root folders
	containers []container
	script     strings.Builder
}

const engineStart = `
set -eu
mount -t tmpfs tmpfs /run
ip link set lo up
ip link add bridge type bridge
ip addr add 10.77.0.254/24 dev bridge
ip link set bridge up

# connect NAME ADDRESS makes the network namespace of a container, and connects it to the bridge.
connect() {
	ip netns add "$1"
	ip link add "$1" type veth peer name eth0 netns "$1"
	ip link set "$1" master bridge up
	ip -n "$1" addr add "$2/24" dev eth0
	ip -n "$1" link set eth0 up
	ip -n "$1" link set lo up
}
`

func newEngine(t *testing.T, containers []container) *engine {
	e := &engine{t: t, release: finishedRelease(t, "ip", "unshare", "nsenter"), dir: t.TempDir(), containers: containers}
	// The container's user must reach its files, whatever the developer's umask is.
	before := syscall.Umask(0o022)
	t.Cleanup(func() { syscall.Umask(before) })
	if err := os.Chmod(e.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	e.script.WriteString(engineStart)
	var hosts strings.Builder
	hosts.WriteString("127.0.0.1 localhost\n")
	for i, c := range containers {
		fmt.Fprintf(&hosts, "10.77.0.%d %s\n", i+1, strings.Join(append([]string{c.name}, c.names...), " "))
		fmt.Fprintf(&e.script, "connect %s 10.77.0.%d\n", c.name, i+1)
	}
	for _, c := range containers {
		e.unpack(c, hosts.String())
	}
	return e
}

// root returns the root folder of a container.
func (e *engine) root(c container) string { return filepath.Join(e.dir, c.name) }

// unpack makes the root folder of a container: what the Containerfile puts into the image, and the
// files that every container engine adds.
func (e *engine) unpack(c container, hosts string) {
	root := e.root(c)
	program := filepath.Join(e.release, programName(system{"linux", runtime.GOARCH}))
	for _, command := range [][]string{
		{"mkdir", root},
		{"tar", "--extract", "--file", filepath.Join(e.release, "directories.tar"), "--directory", root},
		{"cp", program, filepath.Join(root, "kraftgo")},
	} {
		if _, err := output(".", command[0], command[1:]...); err != nil {
			e.t.Fatal(err)
		}
	}
	e.add(c, "/etc/hosts", hosts, 0, 0o644)
	if c.secret != "" {
		e.add(c, c.secret, "c2VjcmV0IG9mIGEgdGVzdCBjbHVzdGVyLCAzMiBieXRlcw==\n", containerUser, 0o400)
	}
}

// add adds a file to the root folder of a container.
func (e *engine) add(c container, name, text string, owner int, mode os.FileMode) {
	path := filepath.Join(e.root(c), name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		e.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		e.t.Fatal(err)
	}
	if err := os.Chown(path, owner, owner); err != nil {
		e.t.Fatal(err)
	}
}

// command returns the shell command that runs the program in a container. It runs several programs,
// and each of them executes the next one in the same process. So if the command runs in the
// background, the shell variable $! is the process id of kraftgo.
func (e *engine) command(c container, arguments ...string) string {
	words := []string{"nsenter", "--net=/run/netns/" + c.name, "unshare", "--uts", "sh", "-c", `hostname "$0"; exec "$@"`, c.name}
	words = append(words, "env", "-i", "KRAFTGO_DATA_DIR=/data")
	for _, name := range slices.Sorted(maps.Keys(c.environment)) {
		words = append(words, name+"="+c.environment[name])
	}
	words = append(words, "/usr/sbin/chroot", fmt.Sprintf("--userspec=%d:%d", containerUser, containerUser), "--groups=", e.root(c), "/kraftgo")
	words = append(words, arguments...)
	for i, w := range words {
		words[i] = quote(w)
	}
	return strings.Join(words, " ")
}

// run adds lines to the script, runs it, and returns what it prints.
func (e *engine) run(lines ...string) string {
	e.t.Helper()
	e.script.WriteString(strings.Join(lines, "\n") + "\n")
	name := filepath.Join(e.dir, "script")
	if err := os.WriteFile(name, []byte(e.script.String()), 0o600); err != nil {
		e.t.Fatal(err)
	}
	out, err := output(e.dir, "unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", name)
	if err != nil {
		for _, c := range e.containers {
			log, _ := os.ReadFile(filepath.Join(e.dir, c.name+".log")) // missing if the container was not started
			e.t.Logf("%s wrote:\n%s", c.name, log)
		}
		e.t.Fatalf("%v\n%s", err, out)
	}
	return out
}

// startCommand returns the command that starts a container, and writes its output to a file.
func (e *engine) startCommand(c container) string {
	return e.command(c, c.arguments...) + " > " + quote(filepath.Join(e.dir, c.name+".log")) + " 2>&1 &"
}

// The command line of the image runs a broker for tests, with nothing but the image's content.
func TestImageRunsABroker(t *testing.T) {
	c := container{name: "alone", arguments: []string{"container"}}
	e := newEngine(t, []container{c})
	// The broker must not need the files that container engines add.
	if err := os.RemoveAll(filepath.Join(e.root(c), "etc")); err != nil {
		t.Fatal(err)
	}
	if want := `CMD ["` + strings.Join(c.arguments, `", "`) + `"]`; !strings.Contains(string(packagedFile("Containerfile")), want) {
		t.Errorf("the Containerfile lacks %s", want)
	}
	out := e.run(e.startCommand(c),
		e.command(c, "node", "probe", "--wait", "1m"),
		e.command(c, "topic", "create", "orders", "-b", "127.0.0.1:9092"),
		"kill -TERM $!; wait $!")
	if out != "created topic orders" {
		t.Errorf("the client printed %q, want that the topic was created", out)
	}
	if left, err := os.ReadDir(filepath.Join(e.root(c), "tmp")); err != nil || len(left) > 0 {
		t.Errorf("the broker has left %v (%v), want nothing", left, err)
	}
}

// The Containerfile makes an image with the files that the other tests use.
func TestContainerfileBuilds(t *testing.T) {
	finished := finishedRelease(t, "buildah")
	dir := t.TempDir()
	buildah := func(arguments ...string) string {
		t.Helper()
		store := []string{"--storage-driver", "vfs", "--root", filepath.Join(dir, "root"), "--runroot", filepath.Join(dir, "run")}
		out, err := output(finished, "buildah", append(store, arguments...)...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	buildah("build", "--isolation", "chroot", "--build-arg", "TARGETARCH="+runtime.GOARCH, "--tag", "kraftgo", "--file", "Containerfile", ".")
	made := buildah("from", "kraftgo")
	defer buildah("rm", made)
	root := buildah("mount", made)
	listed, err := output(root, "find", ".", "-mindepth", "1", "-printf", "%m %U %p\n")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(listed, "\n")
	slices.Sort(lines)
	if want := []string{
		"1777 0 ./tmp", "1777 65532 ./bitnami/kafka", "1777 65532 ./bitnami/kafka/data", "1777 65532 ./var/lib/kafka", "1777 65532 ./var/lib/kafka/data",
		"644 0 ./licenses.txt", "750 65532 ./data", "755 0 ./bitnami", "755 0 ./kraftgo", "755 0 ./var", "755 0 ./var/lib",
	}; !slices.Equal(lines, want) {
		t.Errorf("the image has %q, want %q", lines, want)
	}
}

// testCluster runs three containers that together create one cluster. It checks that no record is
// lost when a container is killed and starts again. The parameter bootstrap is the address for
// clients that run in one of the containers, and ids lists the brokers.
func testCluster(t *testing.T, containers []container, bootstrap, ids string) {
	e := newEngine(t, containers)
	client := func(arguments ...string) string {
		return e.command(containers[0], append(arguments, "-b", bootstrap)...) + " 2>> client.log"
	}
	out := e.run(
		e.startCommand(containers[0]), "first=$!",
		e.startCommand(containers[1]), "second=$!",
		e.startCommand(containers[2]), "third=$!",
		e.command(containers[0], "node", "probe", "--restart", "--wait", "2m"),
		client("topic", "create", "orders", "--partitions", "6"),
		"seq 1000 | "+client("produce", "orders"),
		"kill -KILL $third; wait $third || true",
		"seq 1001 2000 | "+client("produce", "orders"),
		e.startCommand(containers[2]), "third=$!",
		e.command(containers[2], "node", "probe", "--restart", "--wait", "2m"),
		client("consume", "orders", "--from", "start", "--until", "end")+" | sort -n | uniq | wc -l",
		client("topic", "describe", "orders")+" | grep -c ' "+ids+"  -$'",
		"kill -TERM $first $second $third; wait $first $second $third",
	)
	if want := "created topic orders\n2000\n6"; out != want {
		t.Errorf("the clients printed\n%s\nwant the topic, 2000 records and 6 partitions with three replicas in sync:\n%s", out, want)
	}
}

func TestComposeCluster(t *testing.T) {
	testCluster(t, composeContainers(t), "kraftgo-1:9092", "1,2,3")
}

func TestKubernetesCluster(t *testing.T) {
	testCluster(t, kubernetesContainers(t), "kraftgo-0.kraftgo.default.svc:9092", "0,1,2") // the numbers of the pods
}
