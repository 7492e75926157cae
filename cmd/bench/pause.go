//go:build linux

package main

import (
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// systemTimer is a timer of the operating system (timerfd). A goroutine waits for it as it waits
// for data on a network connection.
type systemTimer struct {
	file *os.File
	raw  syscall.RawConn
}

// systemTimers has the timers that are not in use. Its New function returns nil if the system gives
// no timer.
var systemTimers = sync.Pool{New: func() any {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return (*systemTimer)(nil)
	}
	a := &systemTimer{file: os.NewFile(uintptr(fd), "timer")}
	if a.raw, err = a.file.SyscallConn(); err != nil {
		return (*systemTimer)(nil)
	}
	return a
}}

// pause sleeps for d, more exactly than time.Sleep. Go's timers fire up to a millisecond late when
// the process is idle, and this delay would count as a delay of the broker. A system call that
// sleeps would be exact too. But during a system call the monitor of the Go runtime wakes up every
// few dozen microseconds, and would use CPU time that is being measured.
func pause(d time.Duration) {
	if d <= 0 {
		return
	}
	a, _ := systemTimers.Get().(*systemTimer)
	if a == nil || !a.wait(d) {
		time.Sleep(d)
		return
	}
	systemTimers.Put(a)
}

// wait waits for d. It returns false if the timer does not work.
func (a *systemTimer) wait(d time.Duration) bool {
	set := false
	err := a.raw.Control(func(fd uintptr) {
		set = unix.TimerfdSettime(int(fd), 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil) == nil
	})
	if err != nil || !set {
		return false
	}
	var expired [8]byte
	return a.raw.Read(func(fd uintptr) bool {
		_, _, errno := syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(&expired)), uintptr(len(expired)))
		return errno != syscall.EAGAIN && errno != syscall.EINTR
	}) == nil
}

// retryFor calls f every millisecond until it succeeds, and returns its last error after the limit.
func retryFor(limit time.Duration, f func() error) error {
	for end := time.Now().Add(limit); ; pause(time.Millisecond) {
		if err := f(); err == nil || time.Now().After(end) {
			return err
		}
	}
}
