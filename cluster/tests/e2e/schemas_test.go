package e2e

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Confluent's serializers register schemas in a real registry, and write records with these
// schemas. 'kraftgo consume' gets the schemas from the registry, and decodes the records. If
// JOBS_SERVERS names the brokers of a cluster, the test uses that cluster, and starts no node: see
// [TestDailyJobs].
func TestClientSchemas(t *testing.T) {
	tier.Second(t)
	home := requireClient(t, "schemas", "java")
	registry := "http://" + startSchemaRegistry(t, home) + "/apis/ccompat/v6"
	servers := os.Getenv("JOBS_SERVERS")
	if servers == "" {
		servers = startNodeForClient(t).clientAddr
	}
	python := filepath.Join(home, "venv", "bin", "python")
	if stdout, stderr, err := runCommand(t, 2*time.Minute, "", python, clientSource(t, "schemas", "produce.py"), servers, registry); err != nil {
		t.Fatalf("the serializers failed: %v\n%s%s", err, stdout, stderr)
	}
	sources := [][]string{{"--registry", registry}}
	if os.Getenv("JOBS_SERVERS") == "" { // the node's own registry decodes them too, after an import
		if stdout, stderr, err := runCommand(t, commandTimeout, "", binary(t), "schema", "import", "--from", registry, "-b", servers); err != nil {
			t.Fatalf("the import failed: %v\n%s%s", err, stdout, stderr)
		}
		sources = append(sources, []string{"--decode"})
	}
	order := `{"orderId":3,"price":{"cents":"250"},"made":"2024-10-04T12:30:00Z"}`
	for topic, want := range map[string]string{
		"avro":     `"k1" {"id":1,"made":"2024-10-04T12:30:00Z","price":{"amount":12.50},"note":null}`,
		"json":     `{"id":2} {"id":2,"note":"a < b"}`,
		"protobuf": order + " " + order,
	} {
		for _, flags := range sources {
			stdout, stderr, err := runCommand(t, commandTimeout, "", binary(t), append([]string{"consume", topic, "--until", "end", "--format", `%k %v\n`, "-b", servers}, flags...)...)
			if err != nil || string(stdout) != want+"\n" {
				t.Errorf("%s with %s: error %v, got\n%swant\n%s\nstandard error:\n%s", topic, flags[0], err, stdout, want, stderr)
			}
		}
	}
}

// startSchemaRegistry starts Apicurio Registry, which keeps its schemas in memory, and returns its
// address.
func startSchemaRegistry(t *testing.T, home string) string {
	t.Helper()
	jars, err := filepath.Glob(filepath.Join(home, "registry", "*-runner.jar"))
	if err != nil || len(jars) != 1 {
		t.Fatalf("found the programs %v (error %v), want one", jars, err)
	}
	address := port.Reserve(t)
	host, number, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-jar", jars[0])
	cmd.Env = append(os.Environ(), "QUARKUS_HTTP_HOST="+host, "QUARKUS_HTTP_PORT="+number)
	output := &tail{}
	cmd.Stdout, cmd.Stderr = output, output
	cmd.Dir = t.TempDir()
	launch.ForTest(t, "the registry", cmd)
	eventually(t, "the registry is ready", func() error {
		_, err := getText(address, "/apis/ccompat/v6/subjects")
		return err
	})
	return address
}
