package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// startSingleKafka starts one broker of Apache Kafka with an authorizer. Anonymous clients of the
// listener plain are super users, as is root. The listener login has only SCRAM-SHA-512.
func startSingleKafka(t *testing.T) (plain, login string) {
	requireClient(t, "tools", "java")
	classPath, dir := filepath.Join(clientsHome(t), "peer", "server", "*"), t.TempDir()
	plain, login = port.Reserve(t), port.Reserve(t)
	file := writeFile(t, dir+"/server.properties", fmt.Sprintf(`node.id=1
process.roles=broker,controller
controller.listener.names=CONTROLLER
controller.quorum.voters=1@%[3]s
listeners=PLAINTEXT://%[1]s,SASL_PLAINTEXT://%[2]s,CONTROLLER://%[3]s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:root
log.dirs=%[4]s/data
log.retention.hours=24
offsets.topic.replication.factor=1
log.cleaner.dedupe.buffer.size=8000000
`, plain, login, port.Reserve(t), dir))
	if out, err := javaProgram(classPath, "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAQ", "-c", file).CombinedOutput(); err != nil {
		t.Fatalf("format: %v\n%s", err, out)
	}
	startJava(t, "Kafka", classPath, "kafka.Kafka", file)
	return plain, login
}

// The files are applied to Apache Kafka, and its export to kraftgo. Both exports equal the files.
func TestApplyToKafka(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	plain, login := startSingleKafka(t)
	// run returns an error unless the command ends with code, and prints want.
	run := func(input string, code int, want string, args ...string) error {
		cmd := exec.Command(binary(t), args...)
		cmd.Stdin = strings.NewReader(input)
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) || args[0] == "export" && string(out) != want {
			return fmt.Errorf("kraftgo %q: %v, and\n%s\nwant exit code %d, and\n%s", args, err, out, code, want)
		}
		return nil
	}
	must := func(input string, code int, want string, args ...string) {
		t.Helper()
		if err := run(input, code, want, args...); err != nil {
			t.Fatal(err)
		}
	}
	// Kafka answers a change before its broker has applied it.
	soon := func(input string, code int, want string, args ...string) {
		t.Helper()
		eventually(t, want, func() error { return run(input, code, want, args...) })
	}
	text, err := os.ReadFile("../../../cmd/kraftgo/internal/declare/testdata/cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	sample, passwords := string(text), t.TempDir()
	for _, user := range []string{"alice", "bob", "carol", "root"} {
		writeFile(t, filepath.Join(passwords, user), "secret of "+user)
	}
	soon("topics: [{name: a, replicas: 1}]", 3, "+ topic a", "apply", "-", "--dry-run", "-b", plain)
	node := startNode(t, "--set", "cluster.acls=enforced", "--set", "super.users=User:ANONYMOUS", "--set", "default.replication.factor=1")
	for _, server := range []string{plain, node.clientAddr} {
		must(sample, 0, "made ", "apply", "-", "--password-dir", passwords, "-b", server)
		soon("", 0, sample, "export", "-b", server)
	}

	must("users: [{name: root}]", 0, "made 1 change", "apply", "-", "--password-dir", passwords, "-b", plain)
	properties := writeFile(t, filepath.Join(t.TempDir(), "root.properties"), "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="root" password="secret of root";`)
	asRoot := []string{"apply", "-", "--password-dir", passwords, "-b", login, "--command-config", properties}
	soon(sample, 0, "nothing to change", asRoot...)
	writeFile(t, filepath.Join(passwords, "alice"), "another secret")
	must(sample, 0, "~ user alice: new password for SCRAM-SHA-256 and SCRAM-SHA-512\nmade 1 change", asRoot...)
	soon(sample, 0, "nothing to change", append(asRoot, "--dry-run")...)

	must("topics:\n- name: orders\n  unset: [retention.ms]", 2, ":3: topic orders: a change of retention.ms from 604800000 to the default, 86400000,", asRoot...)
	must("topics:\n- name: a\n  settings:\n    retention.mss: 1", 2, ":4: create topic a: INVALID_CONFIG", asRoot...)
	must("groups:\n- name: a\n  settings:\n    share.isolation.level: all", 2, ":4: change the settings of group a", asRoot...)

	// Kafka does not say that root is a super user.
	must("users: []", 2, "kept user root: it may be a super user", "apply", "-", "--prune", "-b", plain)
	must("topics: [{name: orders, delete: true}]\nusers: [{name: alice}, {name: bob, delete: true}, {name: carol}]\nacls: []\nquotas: []", 0, "made 15 changes", append(asRoot, "--prune")...)
	soon("", 0, "acls: []\nquotas: []\n", "export", "--only", "acls,quotas", "-b", plain)
}
