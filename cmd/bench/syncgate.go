//go:build linux

package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// syncGate delays or holds the system calls with which processes wait for their disk. The kernel
// reports each such call, and carries it out after the answer: see seccomp_unotify(2). Reads and
// writes of the page cache keep their speed, as with a real slow disk, and unlike with FUSE.
type syncGate struct {
	listener uintptr
	delay    atomic.Int64 // of each sync, in nanoseconds
	held     sync.RWMutex // no sync begins while it is locked
}

// newSyncGate returns the gate for the calling thread, and for all processes that it will start.
func newSyncGate() (*syncGate, error) {
	const (
		load    = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		ifEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		ifAny   = unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K
		// Offsets in struct seccomp_data, on a little-endian machine.
		callNumber, sixthArgument = 0, 56
	)
	// Jt and Jf say how many instructions are skipped if the condition is true, or false.
	filter := []unix.SockFilter{
		{Code: load, K: callNumber},
		{Code: ifEqual, K: unix.SYS_FSYNC, Jt: 6},
		{Code: ifEqual, K: unix.SYS_FDATASYNC, Jt: 5},
		{Code: ifEqual, K: unix.SYS_SYNCFS, Jt: 4},
		{Code: ifEqual, K: unix.SYS_MSYNC, Jt: 3},
		{Code: ifEqual, K: unix.SYS_PWRITEV2, Jf: 3},
		{Code: load, K: sixthArgument},
		{Code: ifAny, K: unix.RWF_DSYNC | unix.RWF_SYNC, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// Without the second flag, each signal would interrupt the call, and its delay would begin again.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, fmt.Errorf("intercept syncs, which needs Linux 5.19: %w", errno)
	}
	g := &syncGate{listener: listener}
	go g.serve()
	return g, nil
}

// serve takes the reports of the kernel until this process ends.
func (g *syncGate) serve() {
	for {
		var call struct { // struct seccomp_notif
			id uint64
			_  [72]byte
		}
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, g.listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call)))
		switch errno {
		case 0:
			go g.pass(call.id)
		case unix.EINTR, unix.ENOENT: // a signal has come, here or at the caller
		default:
			panic(fmt.Errorf("wait for a sync: %w", errno))
		}
	}
}

// pass lets a call go on when its time has come.
func (g *syncGate) pass(id uint64) {
	pause(time.Duration(g.delay.Load()))
	g.held.RLock()
	defer g.held.RUnlock()
	answer := struct { // struct seccomp_notif_resp
		id    uint64
		_     [12]byte
		flags uint32
	}{id: id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	// Any other error means that the caller has ended.
	for errno := unix.EINTR; errno == unix.EINTR; {
		_, _, errno = unix.Syscall(unix.SYS_IOCTL, g.listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&answer)))
	}
}
