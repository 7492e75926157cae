//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// machine is the place of one broker, with a link, a disk and a log that can be made to fail. It is
// a thread with a network namespace and a syncGate, which the broker inherits. The other threads
// have the clients, and their namespace routes between the machines.
//
// A machine is never removed. It ends with the process and the namespaces of its case.
type machine struct {
	id      int
	calls   chan func() // run on the thread
	syncs   *syncGate
	process *exec.Cmd

	logFile string
	logPipe *os.File   // standard error of the broker
	logHeld sync.Mutex // the pipe is not read while it is locked
}

func (m *machine) host() string            { return fmt.Sprintf("10.78.%d.2", m.id) }
func (m *machine) gateway() string         { return fmt.Sprintf("10.78.%d.1", m.id) }
func (m *machine) rack() string            { return fmt.Sprint("zone", m.id) }
func (m *machine) address(port int) string { return fmt.Sprintf("%s:%d", m.host(), port) }

func newMachine(id int, logFile string, gatesSyncs bool) (*machine, error) {
	m := &machine{id: id, calls: make(chan func()), logFile: logFile}
	go func() {
		runtime.LockOSThread()
		for call := range m.calls {
			call()
		}
	}()
	var thread int
	err := m.inside(func() (err error) {
		thread = unix.Gettid()
		if gatesSyncs {
			if m.syncs, err = newSyncGate(); err != nil {
				return err
			}
		}
		return unix.Unshare(unix.CLONE_NEWNET)
	})
	if err != nil {
		return nil, err
	}
	link := fmt.Sprint("node", id)
	if err := runIP(fmt.Sprintf("link add %s up type veth peer name eth0 netns %d", link, thread), "addr add "+m.gateway()+"/24 dev "+link); err != nil {
		return nil, err
	}
	err = m.inside(func() error {
		return runIP("link set lo up", "link set eth0 up", "addr add "+m.host()+"/24 dev eth0", "route add default via "+m.gateway())
	})
	if err != nil {
		return nil, err
	}
	return m, m.collectLog()
}

// runIP runs the program ip with each of the command lines, in the namespace of the calling thread.
func runIP(lines ...string) error {
	for _, line := range lines {
		if err := run(strings.Fields("ip " + line)...); err != nil {
			return err
		}
	}
	return nil
}

// inside calls f on the machine's thread.
func (m *machine) inside(f func() error) error {
	result := make(chan error)
	m.calls <- func() { result <- f() }
	return <-result
}

// start starts the machine's broker, and does not wait for it.
func (m *machine) start(program string, args ...string) error {
	m.process = exec.Command(program, args...)
	m.process.Stdout, m.process.Stderr = m.logPipe, m.logPipe
	return m.inside(m.process.Start)
}

// collectLog begins to copy from logPipe to logFile. It leaves out the zeros with which blockLog
// fills the pipe.
func (m *machine) collectLog() error {
	file, err := os.Create(m.logFile)
	if err != nil {
		return err
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		return err
	}
	m.logPipe = writer
	go func() {
		buffer := make([]byte, 64<<10)
		for {
			n, err := reader.Read(buffer)
			if err == nil {
				m.logHeld.Lock()
				_, err = file.Write(bytes.ReplaceAll(buffer[:n], []byte{0}, nil))
				m.logHeld.Unlock()
			}
			if err != nil {
				panic(err) // the log would block, and falsify the case
			}
		}
	}()
	return nil
}
