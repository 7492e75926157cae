//go:build linux

package clouddisk

import (
	"errors"
	"os"
	"strconv"
	"unsafe"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file serves one file through FUSE. It takes the messages from go-fuse, but not the server,
// which blocks a goroutine for each request in flight. The switches between their threads would take
// CPU time from the broker, and delay completions.

const fusePath = "/dev/fuse"

// The opcodes of linux/fuse.h, which go-fuse does not export.
const (
	opForget      = 2
	opGetattr     = 3
	opOpen        = 14
	opRead        = 15
	opWrite       = 16
	opStatfs      = 17
	opRelease     = 18
	opFsync       = 20
	opInit        = 26
	opInterrupt   = 36
	opBatchForget = 42
)

const (
	fileMode       = unix.S_IFREG | 0o600
	outHeaderBytes = int(unsafe.Sizeof(fuse.OutHeader{}))
	// maxPayloadBytes is above MaxIOBytes, since FUSE would split an I/O that is not aligned to pages.
	maxPayloadBytes = 1 << 20
)

// mountFUSE creates a mount whose root is the file. It has no mount point, so it ends with its last user.
func mountFUSE() (connection *os.File, mount int, err error) {
	context, err := unix.Fsopen("fuse", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, 0, err
	}
	defer unix.Close(context)
	// os.Open would add the connection to this process's poller, which each I/O would then wake.
	fd, err := unix.Open(fusePath, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, 0, err
	}
	err = errors.Join(
		unix.FsconfigSetString(context, "fd", strconv.Itoa(fd)),
		unix.FsconfigSetString(context, "rootmode", strconv.FormatInt(fileMode, 8)),
		unix.FsconfigSetString(context, "user_id", "0"),
		unix.FsconfigSetString(context, "group_id", "0"),
		unix.FsconfigSetFlag(context, "allow_other"),
		unix.FsconfigCreate(context))
	if err == nil {
		mount, err = unix.Fsmount(context, unix.FSMOUNT_CLOEXEC, 0)
	}
	if err != nil {
		return nil, 0, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), fusePath), mount, nil
}

// handleRequest reads one request of the kernel, and answers or submits it.
func (e *emulator) handleRequest() error {
	if err := transfer(unix.SYS_READ, e.in); err != nil {
		return err
	}
	header := view[fuse.InHeader](e.in)
	id := header.Unique
	switch header.Opcode {
	case opRead:
		in := view[fuse.ReadIn](e.in)
		return e.start(operation{kind: read, id: id, firstBlock: int(in.Offset / BlockBytes), bytes: int(in.Size)}, nil)
	case opWrite:
		in := view[fuse.WriteIn](e.in)
		data := e.in[unsafe.Sizeof(*in):header.Length]
		return e.start(operation{kind: write, id: id, firstBlock: int(in.Offset / BlockBytes), bytes: len(data)}, data)
	case opFsync:
		return e.start(operation{kind: flush, id: id}, nil)
	case opInit:
		return replyWith(e, id, fuse.InitOut{
			Major: 7, Minor: 31, Flags: fuse.CAP_ASYNC_READ | fuse.CAP_BIG_WRITES | fuse.CAP_ASYNC_DIO | fuse.CAP_MAX_PAGES,
			MaxBackground: 1024, CongestionThreshold: 1024, MaxWrite: maxPayloadBytes, MaxPages: maxPayloadBytes / BlockBytes,
		})
	case opGetattr:
		return replyWith(e, id, fuse.AttrOut{AttrValid: 1e6, Attr: fuse.Attr{Ino: 1, Size: diskBytes, Mode: fileMode, Nlink: 1, Blksize: BlockBytes}})
	case opOpen:
		return replyWith(e, id, fuse.OpenOut{OpenFlags: fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES})
	case opStatfs:
		return replyWith(e, id, fuse.StatfsOut{Bsize: BlockBytes})
	case opRelease:
		return e.reply(id, 0, 0)
	case opForget, opBatchForget, opInterrupt: // these have no reply
		return nil
	}
	return e.reply(id, unix.ENOSYS, 0)
}

// replyToNext completes the I/O that is due first.
func (e *emulator) replyToNext() error {
	op := e.completeNext(e.out[outHeaderBytes:])
	if op.kind == write {
		return replyWith(e, op.id, fuse.WriteOut{Size: uint32(op.bytes)})
	}
	return e.reply(op.id, 0, op.bytes)
}

func replyWith[T any](e *emulator, id uint64, body T) error {
	*view[T](e.out[outHeaderBytes:]) = body
	return e.reply(id, 0, int(unsafe.Sizeof(body)))
}

// reply sends a reply whose body is in e.out, behind the header.
func (e *emulator) reply(id uint64, status unix.Errno, bodyBytes int) error {
	message := e.out[:outHeaderBytes+bodyBytes]
	*view[fuse.OutHeader](message) = fuse.OutHeader{Length: uint32(len(message)), Status: -int32(status), Unique: id}
	return transfer(unix.SYS_WRITE, message)
}

// transfer reads or writes one message.
func transfer(call uintptr, message []byte) error {
	if _, _, errno := unix.RawSyscall(call, fuseFD, uintptr(unsafe.Pointer(&message[0])), uintptr(len(message))); errno != 0 {
		return errno
	}
	return nil
}
