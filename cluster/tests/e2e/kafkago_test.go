package e2e

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// This is segmentio/kafka-go. clients/kafkago has the program with the checks.
func TestClientKafkaGo(t *testing.T) {
	tier.Second(t)
	program := filepath.Join(requireClient(t, "kafkago"), "kafkago")
	p := startNodeForClient(t)
	runChecks(t, 3*time.Minute, program, p.clientAddr, "40000")
}
