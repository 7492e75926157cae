package e2e

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// The checks of kafkajs leave out zstd: kafkajs does not support it itself, and there is no
// maintained package for it.
func TestClientKafkajs(t *testing.T) {
	tier.Second(t)
	dir := requireClient(t, "kafkajs", "node")
	p := startNodeForClient(t)
	// The last argument is the number of records in the largest check.
	runChecks(t, 3*time.Minute, "node", clientSource(t, "kafkajs", "matrix.mjs"), dir, p.clientAddr, "40000")
}

func TestClientPlatformatic(t *testing.T) {
	tier.Second(t)
	dir := requireClient(t, "platformatic", "node")
	p := startNodeForClient(t)
	// The last argument is the number of records in the largest check.
	runChecks(t, 3*time.Minute, "node", clientSource(t, "platformatic", "matrix.mjs"), dir, p.clientAddr, "40000")
}
