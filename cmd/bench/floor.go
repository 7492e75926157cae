//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
	"unsafe"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

// syncedWriteSeconds is the number of seconds that a measurement by measureSyncedWrites takes.
const syncedWriteSeconds = 10

// measureSyncedWrites measures how long a synced write takes on this disk now, without any broker.
// It writes and syncs a block at an even rate, to a file whose blocks are allocated. No broker that
// syncs before it acknowledges can be faster than the result. The result is only true for a short
// time, since the disk of a virtual machine may stall for a tenth of a second because of other
// machines on its host. So 'bench compare' measures again after each pair of runs.
func measureSyncedWrites(dir string, rate int) (result, error) {
	const block, size = 4 << 10, 4 << 20
	name := dir + "/floor"
	f, err := vfs.OS.Create(name)
	if err != nil {
		return result{}, err
	}
	defer os.Remove(name)
	_, err = f.WriteAt(make([]byte, size), 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return result{}, fmt.Errorf("prepare %s: %w", name, err)
	}
	if f, err = vfs.OS.OpenDirect(name); err != nil {
		return result{}, err
	}
	defer f.Close()
	b := make([]byte, 2*block) // twice a block, so that it contains an aligned block, which direct writes need
	b = b[block-int(uintptr(unsafe.Pointer(unsafe.SliceData(b)))%block):][:block]
	start := time.Now()
	latencies := make([]time.Duration, 0, rate*syncedWriteSeconds)
	for i := range cap(latencies) {
		due := start.Add(time.Duration(i) * time.Second / time.Duration(rate))
		pause(time.Until(due))
		if err := vfs.WriteSync(f, b, int64(i*block%size)); err != nil {
			return result{}, err
		}
		latencies = append(latencies, time.Since(due))
	}
	r := result{Records: len(latencies), Bytes: int64(len(latencies) * block), Seconds: since(start)}
	r.setPercentiles(latencies)
	return r, nil
}

// setPercentiles sorts latencies, and sets the percentiles of the result from them.
func (r *result) setPercentiles(latencies []time.Duration) {
	slices.Sort(latencies)
	at := func(q float64) float64 {
		return float64(latencies[min(int(q*float64(len(latencies))), len(latencies)-1)]) / 1e6
	}
	r.P50, r.P99, r.P999, r.Max = at(.5), at(.99), at(.999), at(1)
}

// maxUnsynced is how many batches of a file may be written and not synced yet. An idempotent
// producer also sends at most this many batches of a partition before it waits for a response.
const maxUnsynced = 5

// measureBulkWrites measures how fast the disk alone takes the data of a produce load, without any
// broker or network. It writes to one file for each replica. The parameter batch is the size of a
// batch in bytes, and total is the number of bytes that are written to all files together. Each
// file is synced so often that at most maxUnsynced of its batches are unsynced at any time. A
// broker that syncs before it acknowledges has to sync at least as often.
func measureBulkWrites(dir string, replicas, batch, total int) (result, error) {
	files := make([]vfs.File, replicas)
	for i := range files {
		name := fmt.Sprintf("%s/floor%d", dir, i)
		f, err := vfs.OS.Create(name)
		if err != nil {
			return result{}, err
		}
		defer os.Remove(name)
		defer f.Close()
		files[i] = f
	}
	b := bytes.Repeat([]byte("kraftgo "), batch/8)
	batchesPerFile := total / replicas / len(b)
	errs := make([]error, 2*replicas) // the first error of each goroutine
	start := time.Now()
	var running sync.WaitGroup
	for i, f := range files {
		slots, written := make(chan struct{}, maxUnsynced), make(chan struct{}, batchesPerFile)
		running.Go(func() {
			for n := range batchesPerFile {
				slots <- struct{}{}
				if _, err := f.WriteAt(b, int64(n*len(b))); errs[2*i] == nil {
					errs[2*i] = err
				}
				written <- struct{}{}
			}
		})
		running.Go(func() {
			for done := 0; done < batchesPerFile; {
				<-written
				n := 1 + len(written)
				for range n - 1 {
					<-written
				}
				if err := f.Sync(); errs[2*i+1] == nil {
					errs[2*i+1] = err
				}
				for range n {
					<-slots
				}
				done += n
			}
		})
	}
	running.Wait()
	return result{Bytes: int64(replicas * batchesPerFile * len(b)), Seconds: since(start)}, errors.Join(errs...)
}
