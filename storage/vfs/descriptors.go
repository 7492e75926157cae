package vfs

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// shortage is about the file descriptors of the process, which all file systems share.
var shortage struct {
	handlers sync.Map     // its keys are of the type *func()
	waiting  atomic.Int64 // operations that wait now
	waits    atomic.Int64 // operations that have begun to wait
}

// maxDescriptorPause is the longest time between two attempts to get a descriptor.
const maxDescriptorPause = 50 * time.Millisecond

// OnDescriptorShortage makes the operations of [OS] wait while the process or the machine has too
// many open files, until stop is called. That error says nothing about the disk, but most callers
// would have to take it for a failed write. handler is called before each new attempt. It should
// close files that can be spared, and must not take a lock under which a file is opened.
func OnDescriptorShortage(handler func()) (stop func()) {
	shortage.handlers.Store(&handler, nil)
	return func() { shortage.handlers.Delete(&handler) }
}

// DescriptorWaits returns how many operations wait for a descriptor now, and how many ever have.
func DescriptorWaits() (now, total int64) { return shortage.waiting.Load(), shortage.waits.Load() }

func lacksDescriptor(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// AwaitDescriptor calls open, and repeats it as [OnDescriptorShortage] describes.
func AwaitDescriptor(open func() error) error {
	err := open()
	if !lacksDescriptor(err) {
		return err
	}
	shortage.waits.Add(1)
	shortage.waiting.Add(1)
	defer shortage.waiting.Add(-1)
	for pause := time.Duration(0); lacksDescriptor(err) && callShortageHandlers(); err = open() {
		time.Sleep(pause)
		pause = backoff.Double(pause, time.Millisecond, maxDescriptorPause)
	}
	return err
}

func callShortageHandlers() (hasAny bool) {
	for handler := range shortage.handlers.Range {
		(*handler.(*func()))()
		hasAny = true
	}
	return hasAny
}

// openOSFile is os.OpenFile with [AwaitDescriptor].
func openOSFile(name string, flags int, mode os.FileMode) (f *os.File, err error) {
	err = AwaitDescriptor(func() error {
		f, err = os.OpenFile(name, flags, mode)
		return err
	})
	return f, err
}
