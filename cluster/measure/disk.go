//go:build linux || darwin

package measure

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/storage/room"
)

const (
	// DiskTimeout bounds how long [Disk] waits for a disk.
	DiskTimeout = 5 * time.Second

	// tempFileName is the name of the file that is written. It begins with a dot because a node
	// accepts hidden files in a new log directory, and refuses a directory with other files.
	tempFileName = ".kraftgo-check.tmp"

	writeChunkBytes = 1 << 20
	maxWriteBytes   = 16 << 20
	maxWriteTime    = 400 * time.Millisecond
	syncBytes       = 4 << 10
	maxSyncs        = 200
	maxSyncTime     = 400 * time.Millisecond
	// minFreeBytes is the free space below which nothing is written.
	minFreeBytes = 4 * maxWriteBytes
)

// unsuitableFileSystems has the file systems that are not made for a broker's records, by the
// number that Linux has for them. macOS has small numbers, which match none of these.
var unsuitableFileSystems = map[int64]string{0x01021994: "tmpfs", 0x858458f6: "ramfs", 0x6969: "nfs", 0xff534d42: "cifs", 0xfe534d42: "smb2"}

// Disk measures the disk of a directory. It writes at most 16 MiB, for less than a second if the
// disk is not very slow, and removes what it has written.
func Disk(ctx context.Context, path string) Directory {
	out := Directory{Path: path}
	ctx, cancel := context.WithTimeout(ctx, DiskTimeout)
	defer cancel()
	done := make(chan Directory, 1)
	go func() { // ends when the disk answers
		d := Directory{Path: path}
		if err := d.measure(ctx); err != nil {
			d.Error = err.Error()
		}
		done <- d
	}()
	select {
	case out = <-done:
	case <-ctx.Done():
		out.Error = fmt.Sprintf("the disk has not answered within %s", DiskTimeout)
	}
	return out
}

func (d *Directory) measure(ctx context.Context) (err error) {
	s, err := room.Stat(d.Path)
	if err != nil {
		return err
	}
	d.UnsuitableFileSystem = unsuitableFileSystems[s.Type]
	d.TotalBytes, d.FreeBytes = s.Size, s.Free
	if d.FreeBytes < minFreeBytes {
		return nil
	}
	name := filepath.Join(d.Path, tempFileName)
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(name)) }()
	if err := d.measureRate(ctx, f); err != nil {
		return err
	}
	return d.measureSyncs(ctx, f)
}

// measureRate writes the file, with a sync after each chunk.
func (d *Directory) measureRate(ctx context.Context, f *os.File) error {
	chunk := newChunk(writeChunkBytes)
	written := 0
	begin := time.Now()
	for written < maxWriteBytes && time.Since(begin) < maxWriteTime && ctx.Err() == nil {
		if _, err := f.Write(chunk); err != nil {
			return err
		}
		if err := platform.SyncData(f, int(f.Fd())); err != nil {
			return err
		}
		written += writeChunkBytes
	}
	d.BytesPerSecond = float64(written) / time.Since(begin).Seconds()
	return nil
}

// measureSyncs overwrites blocks of the file, as a broker does with its write-ahead log, and syncs
// each. All these blocks together are shorter than the first chunk of the file, so the file does
// not grow.
func (d *Directory) measureSyncs(ctx context.Context, f *os.File) error {
	block := newChunk(syncBytes)
	var times []int64
	for begin := time.Now(); len(times) < maxSyncs && time.Since(begin) < maxSyncTime && ctx.Err() == nil; {
		start := time.Now()
		if _, err := f.WriteAt(block, int64(len(times))*syncBytes); err != nil {
			return err
		}
		if err := platform.SyncData(f, int(f.Fd())); err != nil {
			return err
		}
		times = append(times, time.Since(start).Microseconds())
	}
	slices.Sort(times)
	if d.Syncs = len(times); d.Syncs > 0 {
		d.MedianSyncMicros, d.SlowSyncMicros = times[len(times)/2], times[len(times)*99/100]
	}
	return nil
}

// newChunk returns bytes that a disk cannot compress.
func newChunk(size int) []byte {
	out := make([]byte, size)
	state := uint64(0x9e3779b97f4a7c15)
	for i := range out {
		state ^= state << 13
		state ^= state >> 7
		state ^= state << 17
		out[i] = byte(state)
	}
	return out
}

// RemoveLeftover removes the file that [Disk] has left in a directory if its process was killed.
func RemoveLeftover(path string) error {
	err := os.Remove(filepath.Join(path, tempFileName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
