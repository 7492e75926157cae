package tests

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// pipeline is a command whose output the test reads from a pipe, as a worker would.
type pipeline struct {
	*testing.T
	process *exec.Cmd
	reader  *os.File
	errs    commandtest.LockedBuffer
}

func startPipeline(q *commandtest.Queue, line string) *pipeline {
	q.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		q.Fatal(err)
	}
	defer writer.Close()
	p := &pipeline{T: q.T, process: exec.CommandContext(q.Context(), os.Args[0], q.Words(line)...), reader: reader}
	p.process.Env, p.process.Stdout, p.process.Stderr = q.Shell.ProcessVariables(), writer, &p.errs
	if err := p.process.Start(); err != nil {
		q.Fatal(err)
	}
	q.Cleanup(func() { reader.Close(); p.process.Wait() })
	reader.SetReadDeadline(time.Now().Add(commandtest.ProcessLimit))
	return p
}

// readLines takes lines byte by byte, as a shell does.
func (p *pipeline) readLines(count int) string {
	p.Helper()
	var text []byte
	for b := make([]byte, 1); count > 0; {
		if _, err := p.reader.Read(b); err != nil {
			p.Fatalf("after %q: %v; standard error: %s", text, err, p.errs.String())
		}
		text = append(text, b[0])
		if b[0] == '\n' {
			count--
		}
	}
	return string(text)
}

// awaitUnread waits until the pipe has bytes, and returns their number.
func (p *pipeline) awaitUnread() (count uint32) {
	p.Helper()
	raw, err := p.reader.SyscallConn()
	if err != nil {
		p.Fatal(err)
	}
	wait.Until(p.T, "the pipe has a record", func() bool {
		raw.Control(func(fd uintptr) { count, _ = unix.IoctlGetUint32(int(fd), unix.TIOCINQ) })
		return count > 0
	})
	return count
}

func (p *pipeline) wantExit(code int) {
	p.Helper()
	if err := p.process.Wait(); p.process.ProcessState.ExitCode() != code {
		p.Errorf("the command ended with %v, want exit %d: %s", err, code, p.errs.String())
	}
}

func TestRecordsThatStayInAPipeStayInTheGroup(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartQueue(t)
	for _, flags := range []string{"--share GROUP", "--group GROUP", "--share GROUP --count 1000", "--group GROUP --until end"} {
		for _, isSignaled := range []bool{false, true} {
			q := sh.NewQueue(t)
			sh.Must(t, commandtest.NumberedLines(0, 1000), "produce", q.Topic)
			p := startPipeline(q, "consume TOPIC --from start "+flags)
			got := p.readLines(45)
			p.awaitUnread()
			if isSignaled {
				p.process.Process.Signal(syscall.SIGTERM)
				p.wantExit(0)
			} else {
				p.reader.Close()
				p.wantExit(1)
			}
			if g := q.Describe(); g.Lag().Records != 955 || len(g.Members) > 0 {
				t.Fatalf("%s: the lag is %d with the members %v; want the 955 records that were not read, and no member", flags, g.Lag().Records, g.Members)
			}
			got += q.Must("consume TOPIC --count 955 " + strings.Fields(flags)[0] + " GROUP")
			if commandtest.Sorted(got) != commandtest.Sorted(commandtest.NumberedLines(0, 1000)) {
				t.Errorf("%s: got\n%swant each of 1000 records once", flags, got)
			}
		}
	}
}

func TestAFastReaderOfAPipeGetsEachRecordOnce(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartQueue(t)
	for _, flag := range []string{"--share", "--group"} {
		q := sh.NewQueue(t)
		sh.Must(t, commandtest.NumberedLines(0, 3000), "produce", q.Topic)
		p := startPipeline(q, "consume TOPIC --from start --count 3000 "+flag+" GROUP")
		if got := p.readLines(3000); commandtest.Sorted(got) != commandtest.Sorted(commandtest.NumberedLines(0, 3000)) {
			t.Errorf("%s: got\n%swant each of 3000 records once", flag, got)
		}
		p.wantExit(0)
		q.AwaitLag(0)
	}
}

// Each job takes longer than a lock lasts.
func TestASlowReaderOfAPipeLosesNoLock(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const job = 5 * time.Second
	for _, quickJobs := range []int{0, 60} {
		t.Run(fmt.Sprint("after ", quickJobs, " quick jobs"), func(t *testing.T) {
			t.Parallel()
			sh := commandtest.NewShell(t)
			sh.StartBroker(t, map[string]string{"group.share.min.record.lock.duration.ms": "1000", "group.share.record.lock.duration.ms": "3000"})
			q := sh.NewQueue(t)
			q.Fill(strings.Join(strings.Fields(commandtest.NumberedLines(100, 400)), " "))
			p := startPipeline(q, "consume TOPIC --share GROUP")
			got := p.readLines(quickJobs)
			for range 3 {
				got += p.readLines(1)
				time.Sleep(job)
				if unread := p.awaitUnread(); unread != 4 {
					t.Fatalf("the pipe has %d bytes, want one record", unread)
				}
			}
			// Another member gets all but the waiting record, and one that the library may have fetched ahead.
			client, others := q.Take(50)
			for _, r := range others {
				if r.Offset <= int64(quickJobs+3) || r.Offset > int64(quickJobs+6) && r.DeliveryCount() > int32(1+min(quickJobs, 1)) {
					t.Errorf("another member got offset %d in delivery %d, want only records that have not waited for the reader", r.Offset, r.DeliveryCount())
				}
			}
			client.Close()
			got += p.readLines(300 - quickJobs - 3)
			if commandtest.Sorted(got) != commandtest.Sorted(commandtest.NumberedLines(100, 400)) {
				t.Errorf("got\n%swant each of 300 records once", got)
			}
			q.AwaitLag(0)
			if errs := p.errs.String(); strings.Contains(errs, "delivered again") {
				t.Errorf("the command printed %q, want no lost lock", errs)
			}
		})
	}
}
