//go:build linux

package clouddisk

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	setupVariable = "CLOUDDISK_EMULATOR" // has the setup as JSON, and makes the process an emulator
	fuseFD        = 3
)

// command is a byte on the emulator's standard input. The response to each is the Counters.
type command byte

const (
	count command = iota
	throttle
	unthrottle
	losePower
	failIO
	restorePower
)

func init() {
	text := os.Getenv(setupVariable)
	if text == "" {
		return
	}
	// During initialization this goroutine is locked to its thread, which makes each preemption slow.
	result := make(chan error)
	go func() { result <- runEmulator(text) }()
	if err := <-result; err != nil {
		fmt.Fprintln(os.Stderr, "emulated disk:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// runEmulator serves a disk until the standard input ends, and then removes the disk.
func runEmulator(text string) error {
	signal.Ignore(unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGPIPE)
	var s setup
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return err
	}
	m, err := newModel(s.Config)
	if err != nil {
		return fmt.Errorf("reserve address space for the blocks: %w", err)
	}
	e := &emulator{model: m, began: time.Now(), in: make([]byte, maxPayloadBytes+BlockBytes), out: make([]byte, maxPayloadBytes+BlockBytes)}
	raisePriority()
	switch err := e.serve(); {
	case errors.Is(err, io.EOF), errors.Is(err, unix.EPIPE): // the caller has closed the disk, or died
	case errors.Is(err, unix.ENODEV), errors.Is(err, unix.ECONNABORTED): // the device was detached first
	default:
		return err
	}
	// The connection is closed first, or the unmount would wait for this process to complete I/O.
	return errors.Join(unix.Close(fuseFD), s.remove())
}

// raisePriority gives all threads real-time priority, since a real disk does not wait for a CPU.
// Where that is not permitted, the disk works too, but its latency grows with the machine's load.
func raisePriority() {
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		_ = unix.SchedSetAttr(id, &unix.SchedAttr{Policy: unix.SCHED_RR, Priority: 1}, 0)
	}
}

// emulator connects the model to the clock, the kernel and the caller's commands.
type emulator struct {
	*model
	began   time.Time
	in, out []byte // one FUSE message each

	isOff    bool
	stranded []uint64 // the ids of the I/Os that hang since the power is off
	failsIO  bool     // stranded I/Os fail
}

func (e *emulator) serve() error {
	if err := unix.SetNonblock(fuseFD, true); err != nil {
		return err
	}
	for {
		switch err := e.step(); {
		case err == nil, errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.ENOENT): // the kernel has withdrawn a request
		default:
			return err
		}
	}
}

// step waits for one event, and handles it.
func (e *emulator) step() error {
	if e.failsIO && len(e.stranded) > 0 {
		id := e.stranded[0]
		e.stranded = e.stranded[1:]
		return e.reply(id, unix.EIO, 0)
	}
	wait := time.Hour
	if len(e.inFlight) > 0 {
		wait = e.inFlight[0].due - time.Since(e.began)
	}
	if wait <= 0 {
		return e.replyToNext()
	}
	// Go's timers are up to a millisecond late. The system calls are raw, since the runtime's monitor
	// would otherwise wake up every few dozen microseconds.
	timeout := unix.NsecToTimespec(int64(wait))
	files := [...]unix.PollFd{{Fd: int32(unix.Stdin), Events: unix.POLLIN}, {Fd: fuseFD, Events: unix.POLLIN}}
	_, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&files)), uintptr(len(files)), uintptr(unsafe.Pointer(&timeout)), 0, 0, 0)
	switch {
	case errno != 0:
		return errno
	case files[0].Revents != 0:
		return e.handleCommand()
	case files[1].Revents != 0:
		return e.handleRequest()
	}
	return nil
}

func (e *emulator) start(op operation, data []byte) error {
	switch {
	case op.bytes%BlockBytes != 0:
		return fmt.Errorf("got an I/O of %d B, want whole blocks", op.bytes)
	case e.isOff:
		e.stranded = append(e.stranded, op.id)
	default:
		e.submit(time.Since(e.began), op, data)
	}
	return nil
}

func (e *emulator) handleCommand() error {
	var c command
	if err := binary.Read(os.Stdin, binary.NativeEndian, &c); err != nil {
		return err
	}
	switch c {
	case throttle, unthrottle:
		e.isThrottled = c == throttle
	case losePower:
		e.isOff = true
		e.failsIO = false
		e.stranded = append(e.stranded, e.losePower()...)
	case failIO:
		e.failsIO = true
	case restorePower:
		e.isOff = false
		e.failsIO = true
		e.isThrottled = false
	}
	return binary.Write(os.Stdout, binary.NativeEndian, e.Counters)
}
