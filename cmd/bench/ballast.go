//go:build linux

package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
)

// ballast is a file that is read before a measurement, so that its pages fill the page cache and
// little memory is free. Free memory can slow a broker down: a virtual machine may give the pages
// of free memory back to its host. The first write to such a page then takes several times as long
// as a normal write. If the page cache is full of clean pages, there is hardly any free memory, and
// the kernel gives the brokers pages of the cache.
//
// The file is sparse: it has a size, but no blocks on the disk. So the kernel fills the page cache
// without reading from the disk. Hosts often limit how much data a virtual machine may read and
// write in a given time. If gigabytes were read from the disk right before a measurement, they
// would count towards this limit, and the disk could then be slower for a broker that syncs.
type ballast struct {
	name string // "": not created yet
	size int64
	next int64 // offset at which the next call of fill begins to read
}

// create creates the file, with the size of the machine's memory.
func (b *ballast) create() error {
	size, err := memory("MemTotal")
	if err != nil {
		return err
	}
	f, err := os.CreateTemp("", "ballast-")
	if err != nil {
		return err
	}
	b.name, b.size = f.Name(), size
	if err := f.Truncate(size); err != nil {
		return errors.Join(fmt.Errorf("create a file of %d GB as ballast: %w", size>>30, err), f.Close())
	}
	return f.Close()
}

// maxFreeBytes is how much memory may be free when a measurement begins. It is little more than the
// kernel always keeps free. If more were free, a broker could write much of a workload's data to
// pages that the host has taken back, and the first write to each is slow.
const maxFreeBytes = 256 << 20

// maxBlocksWithoutGain ends a fill on a machine whose kernel keeps more than maxFreeBytes free.
const maxBlocksWithoutGain = 32

// fill reads the file until less than maxFreeBytes of memory are free. It begins where the last
// call stopped. The first call creates the file. A nil ballast does nothing.
func (b *ballast) fill() error {
	if b == nil {
		return nil
	}
	if b.name == "" {
		if err := b.create(); err != nil {
			return err
		}
	}
	f, err := os.Open(b.name)
	if err != nil {
		return err
	}
	defer f.Close()
	block := make([]byte, 16<<20)
	least, blocksWithoutGain := b.size, 0
	for blocksWithoutGain < maxBlocksWithoutGain {
		free, err := memory("MemFree")
		if err != nil || free < maxFreeBytes {
			return err
		}
		if blocksWithoutGain++; free < least-int64(len(block)) {
			least, blocksWithoutGain = free, 0
		}
		n, err := f.ReadAt(block, b.next)
		b.next += int64(n)
		if err == io.EOF {
			b.next = 0
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (b *ballast) remove() {
	if b.name != "" {
		os.Remove(b.name)
	}
}

// memory returns a value of /proc/meminfo in bytes. The parameter name is the name of the value,
// such as MemFree.
func memory(name string) (int64, error) {
	f, err := os.Open("/proc/meminfo")
	if err != nil {
		return 0, err
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if fields := bytes.Fields(lines.Bytes()); len(fields) > 1 && string(fields[0]) == name+":" {
			kb, err := strconv.ParseInt(string(fields[1]), 10, 64)
			return kb << 10, err
		}
	}
	return 0, errors.New("/proc/meminfo has no " + name)
}
