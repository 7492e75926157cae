package e2e

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

func TestClientLibrdkafka(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	python := filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python")
	p := startNodeForClient(t)
	// The last argument is the number of records in the largest check.
	runChecks(t, 3*time.Minute, python, clientSource(t, "librdkafka", "matrix.py"), p.clientAddr, "100000")
}

func TestClientAiokafka(t *testing.T) {
	tier.Second(t)
	python := filepath.Join(requireClient(t, "aiokafka"), "venv", "bin", "python")
	p := startNodeForClient(t)
	// The last argument is the number of records in the largest check.
	runChecks(t, 3*time.Minute, python, clientSource(t, "aiokafka", "matrix.py"), p.clientAddr, "50000")
}
