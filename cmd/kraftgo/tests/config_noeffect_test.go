package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestSettingsOfEarlierKafkasAreAcceptedAndNamed(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	q := sh.NewQueue(t)
	for line, name := range map[string]string{
		"topic create TOPIC-old --config message.format.version=2.8-IV1":      "message.format.version",
		"topic alter TOPIC --config message.downconversion.enable=false":      "message.downconversion.enable",
		"config set topic TOPIC message.timestamp.difference.max.ms=1000":     "message.timestamp.difference.max.ms",
		"config set topic TOPIC internal.segment.bytes=100":                   "internal.segment.bytes",
		"config set topic TOPIC preallocate=true":                             "preallocate",
		"config set group GROUP consumer.assignor.offload.enable=false":       "consumer.assignor.offload.enable",
		"config set brokers log.message.timestamp.difference.max.ms=86400000": "log.message.timestamp.difference.max.ms",
	} {
		q.Want(line, 0, "warning: "+name+" is not honored: ")
	}
	if out := q.Want("config set topic TOPIC retention.ms=100000", 0); strings.Contains(out, "warning") {
		t.Errorf("a setting that is honored: got %q, want no warning", out)
	}
	if out := q.Want("config get topic TOPIC-old --all", 0, "message.format.version"); strings.Contains(out, "downconversion") {
		t.Errorf("got %q, want only those former settings that are set", out)
	}
	q.Want("config set group GROUP streams.assignor.offload.enable=false", 0, "is not honored")
}

func TestAChangeThatAMirrorCanUndoGetsAWarning(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "cards")
	source := sh.Getenv("KRAFTGO_BOOTSTRAP_SERVER")
	sh.StartBroker(t, nil)
	sh.Must(t, "", "mirror", "create", "old", "--from", source)
	sh.WaitForOutput(t, "cards", "topic", "list")
	q := &commandtest.Queue{T: t, Shell: sh}
	q.Want("config set topic cards min.insync.replicas=1", 0, "warning: until its cut-over, mirror old takes min.insync.replicas from the source")
	q.Want("topic alter cards --config durability=replicated", 0, "warning: until its cut-over, mirror old can replace durability")
	if out := q.Want("config set topic cards backup.enable=false", 0); strings.Contains(out, "warning") {
		t.Errorf("a setting that the mirror leaves alone: got %q, want no warning", out)
	}
	q.Want("mirror failover old --yes", 0)
	if out := q.Want("config set topic cards min.insync.replicas=1", 0); strings.Contains(out, "warning") {
		t.Errorf("a topic that is writable: got %q, want no warning", out)
	}
}
