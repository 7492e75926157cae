//go:build unix && (!linux || portable || race)

package socket

import "syscall"

// macOS supports system calls only through its C library, which package syscall uses.
//
// The race detector sees the system calls of package syscall, but not those of read and write in
// raw.go. So with the race detector, read and write use package syscall. For example, one goroutine
// sets a variable, and then writes to a connection. Another goroutine reads from the other end of
// the connection, and then reads the variable. This is no race. The detector reports none, since it
// has seen the write and the read.

func write(fd uintptr, b []byte) (int, syscall.Errno) { return result(syscall.Write(int(fd), b)) }

func read(fd uintptr, b []byte) (int, syscall.Errno) { return result(syscall.Read(int(fd), b)) }

func result(n int, err error) (int, syscall.Errno) {
	errno, _ := err.(syscall.Errno)
	return n, errno
}
