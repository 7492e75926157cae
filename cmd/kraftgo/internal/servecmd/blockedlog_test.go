package servecmd

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestANodeStartsAndStopsWithAFullPipe(t *testing.T) {
	tier.NeedsLinux(t, "the size of a pipe")
	tier.Second(t)
	t.Parallel()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	defer write.Close()
	const getPipeSize = 0x408 // F_GETPIPE_SZ, which package unix lacks on macOS
	size, err := unix.FcntlInt(write.Fd(), getPipeSize, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := write.Write(make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	p := nodeProcess(t, commandtest.NewShell(t), write, t.TempDir(), "dev")
	send(t, p.Cmd, syscall.SIGTERM)
	<-p.Exited
	if !p.Cmd.ProcessState.Success() {
		t.Errorf("the node ended with %v, want code 0", p.Cmd.ProcessState)
	}
}

func TestAFailedStartEndsWithABlockedLog(t *testing.T) {
	t.Parallel()
	read, write := io.Pipe()
	defer read.Close()
	if code := commandtest.NewShell(t).RunWith(t.Context(), nil, write, write, "start", "--data", t.TempDir()); code != 1 {
		t.Errorf("exit %d, want 1", code)
	}
}

// The node has the logger of another program, and an audit file that cannot be opened without waiting.
func TestBlockedLogsStopNoChangeAndAreReported(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	read, write := io.Pipe()
	defer read.Close()
	audit := filepath.Join(t.TempDir(), "audit")
	n := kraftgotest.Start(t, map[string]string{"audit.log.file": audit, "audit.log.events": "topics"}, func(c *cluster.Config) {
		c.Log = slog.New(slog.NewTextHandler(write, nil))
	})
	if err := errors.Join(os.Remove(audit), unix.Mkfifo(audit, 0o600)); err != nil {
		t.Fatal(err)
	}
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", n.Client())
	sh.Must(t, "", "topic", "create", "first")
	sh.Must(t, "", "topic", "create", "second")
	sh.WaitForOutput(t, "the log of broker 1 is blocked", "cluster", "health")
	sh.WaitForOutput(t, "the audit log of broker 1 is blocked", "cluster", "health")

	var log commandtest.LockedBuffer
	go io.Copy(&log, read) //nolint:errcheck // ends with the test
	file, err := os.OpenFile(audit, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	sh.Must(t, "", "cluster", "health", "--wait", "1m")
	wait.Until(t, "the node's log has both lines of the audit log", func() bool { return strings.Count(log.String(), "the line is here instead") == 2 })
}
