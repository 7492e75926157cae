//go:build linux || darwin

package tests

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// A node begins with the id and the user of its first format. A tool waits for it, and logs in from a JAAS file.
func TestAFormatReachesTheNode(t *testing.T) {
	tier.NeedsLinux(t, "the mount table of a container")
	tier.Second(t)
	t.Parallel()
	sh, dir, address := commandtest.NewShell(t), t.TempDir(), port.Reserve(t)
	sh.Setenv("KRAFTGO_ADMIN_LISTENER", "127.0.0.1:0")
	settings := commandtest.WriteFile(t, "listeners=SASL_PLAINTEXT://"+address+"\nlog.dirs="+dir)
	format := standIn + "kafka-storage format -c " + settings
	sh.Ends(t, 0, "", format+" -t first --add-scram SCRAM-SHA-256=[name=shop,password=for-the-shop]", "Formatting")
	sh.Ends(t, 1, "", format+" -t second", "is already formatted")

	client := sh.Clone()
	client.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+commandtest.WriteFile(t,
		`KafkaClient { org.apache.kafka.common.security.scram.ScramLoginModule required username="shop" password="for-the-shop"; };`))
	ask := standIn + "kafka-cluster cluster-id -b " + address + " -c " + commandtest.WriteFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256")
	for range 2 {
		sh.Ends(t, 0, "", format+" -t second --ignore-formatted", "already formatted")
		node := sh.Start(t, "container", "--as-kafka-server-start", "--", settings, "--override", "sasl.enabled.mechanisms=SCRAM-SHA-256")
		client.Ends(t, 0, "", ask, "Cluster ID: first")
		node.ReadUntil(t, "Kafka Server started")
		node.Signal(t, syscall.SIGTERM)
		node.WaitForExit(t, 0)
	}
	if text, err := os.ReadFile(filepath.Join(dir, kafkaimage.FormatFile)); err != nil || strings.Contains(string(text), "for-the-shop") {
		t.Errorf("the format is %s (error %v), want it without the password", text, err)
	}
	client.Setenv("KAFKA_OPTS", "-Djavax.net.ssl.trustStore=/store")
	client.Ends(t, 1, "", ask, "cannot honor")
}
