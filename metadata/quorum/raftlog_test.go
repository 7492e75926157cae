package quorum

import (
	"bytes"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Raft reports these failures only as log lines. This test fails if it rewords one, or if its
// logger changes the form of a line.
func TestRaftsConnectionErrorsAreNoWarnings(t *testing.T) {
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "github.com/hashicorp/raft").Output()
	if err != nil {
		t.Fatalf("could not find the source of raft: %v", err)
	}
	var source []byte
	for _, name := range []string{"raft.go", "replication.go", "net_transport.go"} {
		b, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), name))
		if err != nil {
			t.Fatal(err)
		}
		source = append(source, b...)
	}
	var warnings strings.Builder
	logger := hclog.New(&hclog.LoggerOptions{Name: "raft", DisableTime: true,
		Output: &slogWriter{log: slog.New(slog.NewTextHandler(&warnings, nil)), lastWarned: map[string]time.Time{}}})
	for kind := range connectionErrors {
		if !bytes.Contains(source, []byte(`Error("`+kind+`"`)) {
			t.Errorf("raft does not log the error %q; want connectionErrors to have its words", kind)
		}
		logger.Error(kind, "peer", 2)
	}
	logger.Error("failed to commit logs", "error", "no space")
	if got := warnings.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "failed to commit logs") {
		t.Errorf("the warnings are\n%swant only the one about the commit", got)
	}
}
