//go:build linux

// Package clouddisk emulates a network disk of a cloud, with a real file system on it. The disk has
// limits for throughput and IOPS, a latency, and can lose power. It needs root.
//
// The file system is on a new loop device. The device's file is served through FUSE by a child
// process, the emulator, which keeps the blocks in memory. The emulator is the calling binary: this
// package takes over at its initialization. It cannot be a goroutine, since a killed process would
// wait forever for I/O that only it can complete.
//
// If the caller dies, the emulator removes the mount and the device, and ends. If the emulator dies,
// all I/O fails, and [Disk.Close] removes them.
package clouddisk

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// BlockBytes is the size of a sector, which is written atomically.
	BlockBytes = 4 << 10
	// MaxIOBytes is the size of the largest I/O. The kernel splits larger ones.
	MaxIOBytes = 256 << 10

	diskBytes = 256 << 30
)

// Speed has the limits of a disk. Reads and writes share them.
type Speed struct {
	MBPerSecond float64
	IOPS        float64
	Latency     time.Duration // of a small I/O; the largest takes 1.5 times as long
}

// GP3 is the speed of an AWS gp3 volume with its defaults.
var GP3 = Speed{MBPerSecond: 125, IOPS: 3000, Latency: time.Millisecond}

// Config describes a disk.
type Config struct {
	Speed
	FileSystem string // xfs, or ext4 with a journal
	// Jitter is the mean of a random delay that is added to each I/O, so that completions are
	// reordered more often.
	Jitter time.Duration
	// HasWriteCache keeps completed writes volatile until a flush.
	HasWriteCache bool
	Seed          uint64
}

// Counters are totals since the disk was created.
type Counters struct {
	Reads, ReadBytes     int64
	Writes, WrittenBytes int64
	Flushes              int64
	Reordered            int64 // writes that completed after a later one
	Kept, Lost, Torn     int64 // what power losses did to the writes that were not durable
}

// Disk is an emulated disk with a mounted file system. It is not safe for concurrent use.
type Disk struct {
	setup
	device    *os.File // the kernel detaches the loop device when this is closed and it is unmounted
	emulator  *exec.Cmd
	commands  io.WriteCloser
	responses io.Reader
}

// setup is what both the caller and the emulator know of a disk.
type setup struct {
	Config
	Dir  string // the mount point
	Loop loopDevice
}

// Check returns why this process cannot create the disk, or nil.
func (c Config) Check() error {
	system, isKnown := fileSystems[c.FileSystem]
	switch {
	case !isKnown:
		return fmt.Errorf("an emulated disk cannot have the file system %q; choose xfs or ext4", c.FileSystem)
	case !(c.MBPerSecond > 0 && c.IOPS > 0 && c.Latency > 0):
		return errors.New("the throughput, IOPS and latency of an emulated disk must be above 0")
	case os.Geteuid() != 0:
		return errors.New("an emulated disk needs root for its loop device and its mount; use sudo")
	}
	for _, name := range []string{fusePath, loopControlPath} {
		if err := unix.Access(name, unix.W_OK); err != nil {
			return fmt.Errorf("an emulated disk needs %s: %w; run 'modprobe -a fuse loop', or give the container the host's /dev", name, err)
		}
	}
	if _, err := exec.LookPath("mkfs." + c.FileSystem); err != nil {
		return fmt.Errorf("an emulated disk needs mkfs.%s in PATH; install the package %s", c.FileSystem, system.toolsPackage)
	}
	return nil
}

// New creates a disk, and mounts it at a new temporary directory, Disk.Dir. Its speed is unlimited
// until Throttle is called.
func New(c Config) (_ *Disk, err error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	d := &Disk{setup: setup{Config: c}}
	if d.Dir, err = os.MkdirTemp("", "clouddisk-"); err != nil {
		return nil, err
	}
	if d.Loop, err = addLoopDevice(); err != nil {
		return nil, errors.Join(err, os.Remove(d.Dir))
	}
	for _, step := range []func() error{d.attach, d.format, d.mount} {
		if err := step(); err != nil {
			return nil, errors.Join(err, d.Close())
		}
	}
	return d, nil
}

// attach starts the emulator, and connects the loop device to it.
func (d *Disk) attach() error {
	connection, mount, err := mountFUSE()
	if err != nil {
		return fmt.Errorf("mount FUSE, which needs CAP_SYS_ADMIN: %w", err)
	}
	defer unix.Close(mount)
	// Only the emulator may keep the connection open, so that I/O fails when it ends.
	if err := errors.Join(d.startEmulator(connection), connection.Close()); err != nil {
		return err
	}
	if d.device, err = d.Loop.attach(fmt.Sprint("/proc/self/fd/", mount)); err != nil {
		return err
	}
	cache := "write through"
	if d.HasWriteCache {
		cache = "write back"
	}
	// The scheduler and the readahead are those of an NVMe device, as which cloud disks appear.
	return errors.Join(
		d.Loop.set("queue/write_cache", cache),
		d.Loop.set("queue/max_sectors_kb", strconv.Itoa(MaxIOBytes>>10)),
		d.Loop.set("queue/scheduler", "none"),
		d.Loop.set("queue/read_ahead_kb", "128"))
}

func (d *Disk) startEmulator(connection *os.File) error {
	text, err := json.Marshal(d.setup)
	if err != nil {
		return err
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Args = []string{"clouddisk-emulator"}
	// The emulator is one goroutine with a tiny heap. The runtime is kept from interrupting it.
	cmd.Env = []string{setupVariable + "=" + string(text), "GOMAXPROCS=1", "GOGC=1000", "GODEBUG=asyncpreemptoff=1"}
	cmd.ExtraFiles = []*os.File{connection}
	cmd.Stderr = os.Stderr
	// A signal to the caller's process group must not keep the emulator from cleaning up.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if d.commands, err = cmd.StdinPipe(); err != nil {
		return err
	}
	if d.responses, err = cmd.StdoutPipe(); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	d.emulator = cmd
	return nil
}

// call returns when the emulator has carried out a command.
func (d *Disk) call(c command) (counters Counters, err error) {
	if _, err = d.commands.Write([]byte{byte(c)}); err == nil {
		err = binary.Read(d.responses, binary.NativeEndian, &counters)
	}
	if err != nil {
		return counters, fmt.Errorf("the emulator of %s has ended: %w", d.Device(), err)
	}
	return counters, nil
}

func (d *Disk) do(c command) error {
	_, err := d.call(c)
	return err
}

// Device returns the path of the block device.
func (d *Disk) Device() string { return d.Loop.path() }

// Counters returns what the disk has done so far.
func (d *Disk) Counters() (Counters, error) { return d.call(count) }

// Throttle gives the disk its configured speed.
func (d *Disk) Throttle() error { return d.do(throttle) }

// Unthrottle lets new I/Os complete at once.
func (d *Disk) Unthrottle() error { return d.do(unthrottle) }

// LimitDirtyBytes limits the dirty pages of this device alone. The kernel turns the limit into a
// share of the memory that is available now.
func (d *Disk) LimitDirtyBytes(limit int) error {
	err := errors.Join(d.Loop.set("bdi/max_bytes", strconv.Itoa(limit)), d.Loop.set("bdi/strict_limit", "1"))
	if err != nil {
		return fmt.Errorf("limit dirty pages, which needs Linux 6.2 and a limit below that of the machine: %w", err)
	}
	return nil
}

// LosePower keeps, loses or tears each write that is not durable, at random. From then on nothing
// changes the disk, and all I/O hangs. The caller sends SIGKILL to the processes that use the disk,
// and calls Reboot. They may be unable to end before that.
func (d *Disk) LosePower() error { return d.do(losePower) }

// Reboot discards all that the kernel has cached, and mounts what survived LosePower. The disk is
// then unthrottled.
func (d *Disk) Reboot() error {
	if err := d.do(failIO); err != nil {
		return err
	}
	if err := d.unmount(); err != nil {
		return err
	}
	if err := unix.IoctlSetInt(int(d.device.Fd()), unix.BLKFLSBUF, 0); err != nil {
		return fmt.Errorf("drop the cache of %s: %w", d.Device(), err)
	}
	if err := d.do(restorePower); err != nil {
		return err
	}
	return d.mount()
}

// Close removes the disk. The processes that use it must have ended, or have been sent SIGKILL.
func (d *Disk) Close() error {
	if d.device != nil {
		// This only spares the kernel's log some I/O errors. What fails here, remove tries again.
		_ = d.do(restorePower)
		_ = unix.Unmount(d.Dir, 0)
		_ = d.device.Close()
	}
	if d.emulator == nil {
		return d.remove()
	}
	_ = d.commands.Close() // Wait has the result
	if err := d.emulator.Wait(); err != nil {
		return errors.Join(fmt.Errorf("the emulator of %s: %w", d.Device(), err), d.remove())
	}
	return nil
}

func (s setup) remove() error {
	if err := s.unmount(); err != nil {
		return err
	}
	return s.Loop.remove()
}
