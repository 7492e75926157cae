package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// dockerStart runs a Docker engine until standard input ends. It runs in namespaces of its own,
// without a route out. What the engine writes outside of the folder $1 ends with them.
const dockerStart = `
set -eu
mount --make-rprivate /
mount -t tmpfs tmpfs /run
for folder in etc opt; do
	mkdir /run/$folder.upper /run/$folder.work
	mount -t overlay overlay -o lowerdir=/$folder,upperdir=/run/$folder.upper,workdir=/run/$folder.work /$folder
done
umount -l /sys; mount -t sysfs -o ro sysfs /sys; mount -t cgroup2 none /sys/fs/cgroup
ip link set lo up
echo '{}' > /run/daemon.json
dockerd --config-file /run/daemon.json --data-root "$1/root" --host "$DOCKER_HOST" --exec-opt native.cgroupdriver=cgroupfs > "$1/log" 2>&1 &
until docker info > /dev/null 2>&1; do kill -0 $!; sleep 0.2; done
echo ready
read -r _ || true
`

// docker is a Docker engine of a test, with a folder that has a release.
type docker struct {
	process     int // is in the engine's network
	release     string
	environment []string
}

// newControlGroup returns a control group below that of this process, which is removed after the test.
func newControlGroup(t *testing.T) string {
	t.Helper()
	mount := regexp.MustCompile(`(?m)^\S+ (\S+) cgroup2 `).FindStringSubmatch(readText(t, "/proc/self/mounts"))
	own := regexp.MustCompile(`(?m)^0::(.*)$`).FindStringSubmatch(readText(t, "/proc/self/cgroup"))
	if mount == nil || own == nil {
		t.Skip("skipped: this machine has no cgroup v2")
	}
	group, err := os.MkdirTemp(filepath.Join(mount[1], own[1]), "kraftgo-")
	if err != nil {
		t.Skipf("skipped: %v", err)
	}
	t.Cleanup(func() {
		wait.Until(t, "the control group is removed", func() bool {
			return exec.Command("find", group, "-depth", "-type", "d", "-exec", "rmdir", "{}", "+").Run() == nil
		})
	})
	return group
}

// startDocker starts an engine that has the image kraftgo, built without BuildKit.
func startDocker(t *testing.T) *docker {
	t.Helper()
	release, dir := finishedRelease(t, "dockerd", "docker", "docker-compose", "ip", "iptables", "unshare", "nsenter"), t.TempDir()
	d := &docker{release: release, environment: []string{
		"PATH=" + filepath.Join(dir, "bin") + ":" + os.Getenv("PATH"), "HOME=" + dir, "DOCKER_HOST=unix://" + filepath.Join(dir, "socket"), "DOCKER_BUILDKIT=0",
	}}
	c := exec.Command("sh", "-c", `echo 0 > "$0/cgroup.procs"; exec unshare --net --mount --uts --ipc --cgroup --pid --fork --mount-proc --kill-child bash -c "$1" - "$2"`, newControlGroup(t), dockerStart, dir)
	c.Env, c.Stderr = d.environment, os.Stderr
	in, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		if err := c.Wait(); err != nil {
			t.Errorf("the engine ended with %v, want success", err)
		}
	})
	if line, _ := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		t.Fatalf("the engine did not start:\n%s", readText(t, filepath.Join(dir, "log")))
	}
	d.process = c.Process.Pid
	d.must(t, dir, `mkdir -p bin .docker/cli-plugins; ln -s "$(command -v docker-compose)" .docker/cli-plugins/; ln -s `+quote(filepath.Join(release, programName(system{"linux", runtime.GOARCH})))+" bin/kraftgo")
	if runtime.GOARCH == "amd64" {
		d.must(t, release, "docker build -t kraftgo -f Containerfile .")
	} else {
		d.must(t, release, "docker build -t kraftgo -f Containerfile --build-arg TARGETARCH="+runtime.GOARCH+" .")
	}
	return d
}

// run runs a script in a folder and in the engine's network, and returns all that it prints.
func (d *docker) run(dir, script string) (string, error) {
	c := exec.Command("nsenter", "--target", strconv.Itoa(d.process), "--net", "timeout", "5m", "bash", "-e", "-o", "pipefail", "-c", script)
	c.Dir, c.Env = dir, d.environment
	out, err := c.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// must is run for a script that has to succeed.
func (d *docker) must(t *testing.T, dir, script string) string {
	t.Helper()
	out, err := d.run(dir, script)
	if err != nil {
		logs, _ := d.run(dir, "docker ps --all --quiet | xargs -r -n 1 docker logs --tail 40")
		t.Fatalf("%s: %v\n%s\nThe containers wrote:\n%s", script, err, out, logs)
	}
	return out
}

func writeText(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// newProject returns a folder with one of kafkaFiles as compose.yaml, in which only the image is
// changed. The project is removed after the test.
func (d *docker) newProject(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	writeText(t, dir, "compose.yaml", regexp.MustCompile(`image: \S+`).ReplaceAllString(readText(t, "testdata/compose/"+name+".yaml"), "image: kraftgo"))
	writeText(t, dir, "jaas.conf", readText(t, "testdata/compose/jaas.conf"))
	d.must(t, dir, "chmod a+r jaas.conf")
	t.Cleanup(func() { d.must(t, dir, "docker compose down --volumes --timeout 0") })
	return dir
}

// composeUp starts a project, and waits until each of its nodes has all replicas in sync.
const composeUp = "docker compose up --detach; for c in $(docker compose ps --all --quiet); do docker exec $c /kraftgo node probe --restart --wait 2m; done"

// writeLogin writes the file login.properties, for the user shop; mechanism "": no login.
func writeLogin(t *testing.T, dir, mechanism, password string) {
	t.Helper()
	text := ""
	if mechanism != "" {
		text = fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=%s\nsasl.username=shop\nsasl.password=%s\n", mechanism, password)
	}
	writeText(t, dir, "login.properties", text)
}

// Files for Kafka's images run with only the image changed, and their records survive down and up.
func TestDockerRunsFilesForKafka(t *testing.T) {
	d := startDocker(t)
	for _, f := range kafkaFiles {
		t.Run(f.name, func(t *testing.T) {
			dir, flags := d.newProject(t, f.name), " --command-config login.properties -b "+f.bootstrap
			d.must(t, dir, composeUp)
			writeLogin(t, dir, "", "")
			for _, mechanism := range f.mechanisms {
				writeLogin(t, dir, mechanism, "not-for-the-shop")
				if out, err := d.run(dir, "kraftgo topic list"+flags); err == nil {
					t.Errorf("a wrong password for %s gives %q, want an error", mechanism, out)
				}
				writeLogin(t, dir, mechanism, "for-the-shop")
				d.must(t, dir, "kraftgo topic list"+flags)
			}
			d.must(t, dir, fmt.Sprintf("kraftgo topic create orders --partitions 6 --replicas %d%s; seq 1000 | kraftgo produce orders%[2]s", f.nodes, flags))
			if logs := d.must(t, dir, "docker compose logs"); strings.Contains(logs, "between-the-") || strings.Contains(logs, "for-the-") || !strings.Contains(logs, "ready cluster="+f.clusterID) {
				t.Errorf("the nodes wrote\n%s\nwant the id %q of the cluster, and no password", logs, f.clusterID)
			}
			d.must(t, dir, "docker compose down; "+composeUp)
			if got := d.must(t, dir, "kraftgo consume orders --from start --until end"+flags+" 2> consume.log | sort -u | wc -l"); got != "1000" {
				t.Errorf("read %s records after down and up, want 1000", got)
			}
		})
	}
}

// A container without a volume that is made anew takes the place of the former one.
func TestDockerRecreatesANodeWithoutAVolume(t *testing.T) {
	d := startDocker(t)
	dir := d.newProject(t, "confluent-three")
	d.must(t, dir, "sed -i '/volumes: \\[/d' compose.yaml; "+composeUp+"; kraftgo topic create orders -b localhost:19092; seq 1000 | kraftgo produce orders -b localhost:19092")
	for _, service := range []string{"kafka-1", "kafka-2", "kafka-3"} {
		d.must(t, dir, "docker compose rm --stop --force "+service+"; "+composeUp)
	}
	if got := d.must(t, dir, "kraftgo consume orders --from start --until end -b localhost:19092 2> consume.log | wc -l"); got != "1000" {
		t.Errorf("read %s records, want 1000", got)
	}
}

// A node with an empty volume takes the place of the former one only on request.
func TestDockerReplacesALostVolumeOnRequest(t *testing.T) {
	d := startDockerWithShell(t)
	for image, command := range map[string]string{"kraftgo": "container", "kraftgo-shell": "/etc/kafka/docker/run"} {
		t.Run(image, func(t *testing.T) {
			dir := d.newProject(t, "confluent-three")
			d.must(t, dir, "sed -i 's/image: kraftgo/image: "+image+"/' compose.yaml; "+composeUp)
			d.must(t, dir, "docker compose rm --stop --force kafka-2; docker volume rm $(docker volume ls --quiet --filter name=data-2)")
			if out, _ := d.run(dir, "docker compose run --rm --use-aliases kafka-2"); !strings.Contains(out, "once with --replace") {
				t.Fatalf("the node wrote\n%s\nwant that it asks for --replace", out)
			}
			d.must(t, dir, "sed -i 's|hostname: kafka-2|&\\n    command: ["+command+", --replace]|' compose.yaml; "+composeUp)
		})
	}
}

// Nodes with TLS derive their secret from the key store that they have in common.
func TestDockerRunsNodesWithTLS(t *testing.T) {
	d := startDocker(t)
	dir := d.newProject(t, "confluent-three")
	writeText(t, dir, "compose.yaml", strings.NewReplacer(
		"EXTERNAL:PLAINTEXT", "EXTERNAL:SSL\n  KAFKA_SSL_KEYSTORE_FILENAME: localhost.p12\n  KAFKA_SSL_KEYSTORE_CREDENTIALS: password",
		`volumes: [`, `volumes: ["./certs:/etc/kafka/secrets", `,
	).Replace(readText(t, filepath.Join(dir, "compose.yaml"))))
	d.must(t, dir, "kraftgo cert ca > login.properties; echo security.protocol=SSL >> login.properties; kraftgo cert node localhost --pkcs12; echo changeit > certs/password; chown -R 1000 certs")
	d.must(t, dir, composeUp+"; kraftgo topic create orders --replicas 3 -b localhost:19092 --command-config login.properties")
	if logs := d.must(t, dir, "docker compose logs"); !strings.Contains(logs, `from="the key store`) {
		t.Errorf("the nodes wrote\n%s\nwant that their secret is from the key store", logs)
	}
}

// secureCompose has three nodes that found a secure cluster from the secrets of the manual.
const secureCompose = `
x-node: &node
  image: kraftgo
  command: [run, --secure, --expect, "3", --seed, "kraftgo-1:9094,kraftgo-2:9094,kraftgo-3:9094"]
  volumes: ["./secrets:/secrets:ro"]
  environment:
    KRAFTGO_CLUSTER_SECRET_FILE: /secrets/secret
    KRAFTGO_CLUSTER_ADMIN_PASSWORD_FILE: /secrets/password
    KRAFTGO_CLUSTER_AUTHORITY_CERTIFICATE_FILE: /secrets/ca.pem
    KRAFTGO_CLUSTER_AUTHORITY_KEY_FILE: /secrets/ca.key
services:
  kraftgo-1: {<<: *node, hostname: kraftgo-1}
  kraftgo-2: {<<: *node, hostname: kraftgo-2}
  kraftgo-3: {<<: *node, hostname: kraftgo-3}
`

// A cluster that was founded from secrets keeps its records and its logins while each node, its
// founder too, comes back with an empty directory.
func TestDockerFoundsASecureCluster(t *testing.T) {
	d, dir := startDocker(t), t.TempDir()
	writeText(t, dir, "compose.yaml", secureCompose)
	d.must(t, dir, "kraftgo cert ca --out secrets; for f in secret password; do head -c 24 /dev/urandom | base64 > secrets/$f; done; chmod 400 secrets/*; chown -R 65532 secrets")
	const admin = "docker compose exec -T -e KRAFTGO_COMMAND_CONFIG=/data/admin.properties kraftgo-1 /kraftgo "
	d.must(t, dir, composeUp+"; "+admin+"topic create orders --partitions 3; seq 1000 | "+admin+"produce orders")
	for _, service := range []string{"kraftgo-1", "kraftgo-2", "kraftgo-3"} {
		d.must(t, dir, fmt.Sprintf("docker compose rm --stop --force --volumes %s; docker compose up --detach; docker compose exec %[1]s /kraftgo node probe --synced --wait 3m", service))
		if out, err := d.run(dir, "docker compose exec "+service+" /kraftgo topic list"); err == nil || !strings.Contains(out, "TLS") {
			t.Errorf("%s gives a client without a login %q, want an error about TLS", service, out)
		}
	}
	if got := d.must(t, dir, admin+"consume orders --from start --until end 2> consume.log | wc -l"); got != "1000" {
		t.Errorf("read %s records, want 1000", got)
	}
}

// containersBlock returns the first code block of a kind in the manual's page on containers.
func containersBlock(t *testing.T, kind string) string {
	t.Helper()
	block := regexp.MustCompile("(?ms)^```" + kind + "\n(.*?)^```$").FindStringSubmatch(readText(t, "../kraftgo/manual/containers.md"))
	if block == nil {
		t.Fatalf("the page has no block of %s, want one", kind)
	}
	return block[1]
}

// The commands of the page on containers print what it shows, where "..." stands for any text in a line.
func TestDockerRunsTheManual(t *testing.T) {
	d, dir := startDocker(t), t.TempDir()
	d.environment = append(d.environment, "DOCKER_CLI_HINTS=false")
	writeText(t, dir, "kafka.yaml", containersBlock(t, "yaml"))
	d.must(t, dir, "cp "+quote(d.release)+"/{Containerfile,directories.tar,licenses.txt,kraftgo-linux-*} .")
	var script, shown string
	for line := range strings.Lines(containersBlock(t, "console")) {
		if command, isTyped := strings.CutPrefix(line, "$ "); isTyped {
			script += command
		} else {
			shown += line
		}
	}
	// Newer clients print a notice about BuildKit first.
	want := regexp.MustCompile(`(^|\n)` + strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSpace(shown)), `\.\.\.`, ".*") + "$")
	if got := d.must(t, dir, script); !want.MatchString(got) {
		t.Errorf("the commands printed\n%s\nwant\n%s", got, shown)
	}
}

// The manual's 'docker run' and compose-single.yaml publish broker, console and registry, on the loopback interface only.
func TestDockerPublishesConsoleAndRegistry(t *testing.T) {
	d := startDocker(t)
	const (
		compose = "docker compose -f compose-single.yaml "
		curl    = "curl --silent --show-error --fail --location --cookie '' "
	)
	for _, start := range []string{containersBlock(t, "sh"), compose + "up --wait"} {
		d.must(t, d.release, start)
		id := d.must(t, d.release, "docker ps --quiet")
		d.must(t, d.release, "docker exec "+id+" /kraftgo node probe --wait 2m; kraftgo topic create orders; echo first | kraftgo produce orders")
		for script, want := range map[string]string{
			curl + "http://127.0.0.1:9644/topics":                                               "orders",
			curl + `--json '{"schema": "\"int\""}' http://127.0.0.1:9681/subjects/a/versions`:   `"id"`,
			"docker port " + id + " | sort | cut -d ' ' -f 3 | xargs -I @ printf '<@>'; echo .": "<127.0.0.1:9092><127.0.0.1:9644><127.0.0.1:9681>.",
		} {
			if got := d.must(t, d.release, script); !strings.Contains(got, want) {
				t.Errorf("after %s\n%s printed\n%s\nwant %q", start, script, got, want)
			}
		}
		d.must(t, d.release, "docker stop "+id)
	}
	d.must(t, d.release, compose+"down; "+compose+"up --wait")
	const neighbor = "docker run --rm --network kraftgo-single_default kraftgo "
	d.must(t, d.release, neighbor+"consume orders --from start --until end -b kraftgo:19092 | grep -x first")
	d.must(t, d.release, curl+"--header 'Host: kraftgo:9681' http://127.0.0.1:9681/subjects/a/versions/1")
}

// The recipe for Testcontainers gives a broker to which Java's producer writes.
func TestDockerRunsTheRecipeForTestcontainers(t *testing.T) {
	d, dir := startDocker(t), t.TempDir()
	jars := d.useTestcontainers(t) + "/jars"
	writeText(t, dir, "Recipe.java", strings.Replace(readText(t, "testdata/testcontainers/Recipe.java"), "// RECIPE", containersBlock(t, "java"), 1))
	if out := d.must(t, dir, `java -Duser.home="$HOME" -cp `+quote(jars+"/*")+" Recipe.java"); !strings.Contains(out, "written to orders-0@0") {
		t.Errorf("the program printed\n%s\nwant that its record was written", out)
	}
}
