//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/clouddisk"
)

// printDiskSpeed measures an emulated disk without a broker.
func printDiskSpeed(config clouddisk.Config) (err error) {
	d, err := clouddisk.New(config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	f, err := os.OpenFile(d.Dir+"/probe", os.O_CREATE|os.O_WRONLY|unix.O_DIRECT, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	const depth = 32
	aligned, err := unix.Mmap(-1, 0, depth*clouddisk.MaxIOBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unix.Munmap(aligned)) }()
	_, err = f.Write(aligned) // so that later writes allocate nothing
	if err := errors.Join(err, d.Sync(), d.Throttle()); err != nil {
		return err
	}
	length := min(max(250*time.Millisecond, 100*config.Latency), 2*time.Second)
	single, singleErr := overwrite(f, aligned[:clouddisk.BlockBytes], 1, length)
	small, smallErr := overwrite(f, aligned[:clouddisk.BlockBytes], depth, length)
	large, largeErr := overwrite(f, aligned[:clouddisk.MaxIOBytes], depth, length)
	if err := errors.Join(singleErr, smallErr, largeErr); err != nil {
		return err
	}
	fmt.Printf("The disk is set to %g MB/s, %g IOPS and %s. Measured: %.0f MB/s and %.0f IOPS at a queue depth of %d; 4 KiB alone take %.2f ms (p99 %.2f).\n",
		config.MBPerSecond, config.IOPS, config.Latency, float64(large.Bytes)/1e6/large.Seconds, float64(small.Records)/small.Seconds, depth, single.P50, single.P99)
	return nil
}

// overwrite keeps depth writes in flight. It measures after a lead-in, which uses up the disk's burst.
func overwrite(f *os.File, data []byte, depth int, length time.Duration) (result, error) {
	begin := time.Now().Add(length / 3)
	end := begin.Add(length)
	latencies := make([][]time.Duration, depth)
	errs := make([]error, depth)
	var writers sync.WaitGroup
	for i := range depth {
		writers.Go(func() {
			for sent := time.Now(); sent.Before(end) && errs[i] == nil; sent = time.Now() {
				_, errs[i] = f.WriteAt(data, int64(i)*clouddisk.MaxIOBytes)
				if now := time.Now(); now.After(begin) && now.Before(end) {
					latencies[i] = append(latencies[i], now.Sub(sent))
				}
			}
		})
	}
	writers.Wait()
	all := slices.Concat(latencies...)
	r := result{Records: len(all), Bytes: int64(len(all) * len(data)), Seconds: length.Seconds()}
	if len(all) > 0 {
		r.setPercentiles(all)
	}
	return r, errors.Join(errs...)
}
