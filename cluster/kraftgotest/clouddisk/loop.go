//go:build linux

package clouddisk

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const loopControlPath = "/dev/loop-control"

// firstLoopDevice is high, since other programs take the lowest device that is not attached.
const firstLoopDevice = 1000

// loopDevice is the number of a loop device. Each disk creates its own, because the settings of a
// device outlast its use.
type loopDevice int

func addLoopDevice() (loopDevice, error) {
	for l := loopDevice(firstLoopDevice); ; l++ {
		if err := l.control(unix.LOOP_CTL_ADD); !errors.Is(err, unix.EEXIST) {
			return l, err
		}
	}
}

func (l loopDevice) path() string { return fmt.Sprintf("/dev/loop%d", l) }

func (l loopDevice) control(request uint) error {
	return withFile(loopControlPath, os.O_RDWR, func(fd int) error { return unix.IoctlSetInt(fd, request, int(l)) })
}

func (l loopDevice) set(name, value string) error {
	return os.WriteFile(fmt.Sprintf("/sys/block/loop%d/%s", l, name), []byte(value), 0)
}

// attach gives the device its backing file, and returns the open device.
func (l loopDevice) attach(backing string) (*os.File, error) {
	device, err := os.OpenFile(l.path(), os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("%w; a container needs the host's /dev to see a new loop device", err)
	}
	// Without direct I/O, the device would have only one I/O in flight.
	err = withFile(backing, os.O_RDWR|unix.O_DIRECT, func(fd int) error {
		info := unix.LoopInfo64{Flags: unix.LO_FLAGS_DIRECT_IO | unix.LO_FLAGS_AUTOCLEAR}
		return unix.IoctlLoopConfigure(int(device.Fd()), &unix.LoopConfig{Fd: uint32(fd), Size: BlockBytes, Info: info})
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("attach %s: %w", l.path(), err), device.Close())
	}
	return device, nil
}

// awaitRelease waits until no file system has the device.
func (l loopDevice) awaitRelease() error {
	err := l.retryWhileBusy(func() error {
		return withFile(l.path(), os.O_RDONLY|os.O_EXCL, func(int) error { return nil })
	})
	if errors.Is(err, unix.ENXIO) || errors.Is(err, unix.ENOENT) { // it is being detached, or was never attached
		return nil
	}
	return err
}

func (l loopDevice) remove() error {
	return l.retryWhileBusy(func() error { return l.control(unix.LOOP_CTL_REMOVE) })
}

// retryWhileBusy gives killed processes the time to close their files.
func (l loopDevice) retryWhileBusy(try func() error) (err error) {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if err = try(); !errors.Is(err, unix.EBUSY) {
			return err
		}
	}
	return fmt.Errorf("%w; end the processes that have files open on %s", err, l.path())
}
