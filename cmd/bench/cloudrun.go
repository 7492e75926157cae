//go:build linux

package main

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/clouddisk"
)

const (
	// demotionTime is the shortest run that can show a demotion, which takes five slow seconds.
	demotionTime = 8 * time.Second
	// Java's clients need a moment to connect and fill their buffers, and a run must have a checkpoint.
	javaWarmUp, javaLeadIn, javaRunTime = 8 * time.Second, 2 * time.Second, 15 * time.Second
	// minAvailableBytes is the memory without which no run begins, since the disks are in memory.
	minAvailableBytes = 1 << 30
)

// warmUp creates the topics of a row, and runs its load on the unthrottled disks.
func (c *cloudCluster) warmUp(row cloudRow) error {
	leadIn, length := c.bench.timesOf(row)
	runBytes := int64(c.bench.speed.MBPerSecond * 1e6 * (leadIn + length).Seconds())
	if row.hasConsumer {
		// The backlog is more than the disk can read in a run.
		if err := c.fill(row.backlog(), runBytes+runBytes/10, nodeLimit); err != nil {
			return err
		}
	}
	// kraftgo creates the files of its write-ahead log as it needs them, and reuses them from then on.
	bytes, limit := runBytes, 1500*time.Millisecond
	if row.java != nil {
		limit = javaWarmUp
	}
	if c.isKafka() {
		// Kafka only has its code to compile, and writes gigabytes meanwhile.
		bytes, row.values = math.MaxInt64, zeroBytes
		if c.warmRow == "" {
			// The compilers of the JVMs share the cores.
			limit = c.bench.kafkaWarmUp * time.Duration(row.brokers)
		}
	}
	c.warmRow = row.name
	return c.fill(row, bytes, limit)
}

// fill runs a load until it has produced that many bytes, or until the time limit.
func (c *cloudCluster) fill(row cloudRow, bytes int64, limit time.Duration) error {
	if err := c.createTopic(row); err != nil {
		return err
	}
	l, err := c.startLoad(row)
	if err != nil {
		return err
	}
	for end := time.Now().Add(limit); time.Now().Before(end) && l.snapshot().producedBytes < bytes && !l.hasEnded(); {
		pause(10 * time.Millisecond)
	}
	return errors.Join(l.stop(), c.settle())
}

func (c *cloudCluster) startLoad(row cloudRow) (runningLoad, error) {
	available, memoryErr := memory("MemAvailable")
	leaders, err := c.leaders(row.name)
	if err := errors.Join(memoryErr, err); err != nil {
		return nil, err
	}
	if available < minAvailableBytes {
		return nil, fmt.Errorf("only %d MiB of memory are left for the disks; choose fewer -programs or -seconds", available>>20)
	}
	if row.java != nil {
		load := *row.java
		load.values = row.values
		return c.bench.java.start(strings.Join(slices.Collect(maps.Keys(leaders)), ","), row.name, load)
	}
	return startCloudLoad(row, leaders), nil
}

// settle lets the unthrottled disks take all that a load has left, and empties their page cache.
func (c *cloudCluster) settle() error {
	const quietTime, quietBytes = 200 * time.Millisecond, 256 << 10
	for end := time.Now().Add(time.Minute); time.Now().Before(end); {
		syncErr := c.onDisks((*clouddisk.Disk).Sync)
		before, beforeErr := c.diskCounters()
		pause(quietTime)
		after, afterErr := c.diskCounters()
		if err := errors.Join(syncErr, beforeErr, afterErr); err != nil {
			return err
		}
		if after.WrittenBytes-before.WrittenBytes <= quietBytes {
			return c.onDisks((*clouddisk.Disk).DropCache)
		}
	}
	return errors.New("the brokers still write a minute after the end of the load")
}

// diskCounters returns the sums over the disks.
func (c *cloudCluster) diskCounters() (sum clouddisk.Counters, err error) {
	err = c.onDisks(func(d *clouddisk.Disk) error {
		counters, err := d.Counters()
		sum.Writes += counters.Writes
		sum.WrittenBytes += counters.WrittenBytes
		sum.ReadBytes += counters.ReadBytes
		return err
	})
	return sum, err
}

// cloudSample has all totals at one moment.
type cloudSample struct {
	cloudTally
	clouddisk.Counters
	at         time.Time
	cpuSeconds float64
	machine    cpuTimes
}

// sampleLoad leaves out the counters of the disks.
func sampleLoad(b *broker, l runningLoad) (cloudSample, error) {
	cpu, cpuErr := b.cpu()
	machine, machineErr := readCPUTimes()
	return cloudSample{cloudTally: l.snapshot(), at: time.Now(), cpuSeconds: cpu, machine: machine}, errors.Join(cpuErr, machineErr)
}

func (c *cloudCluster) sample(l runningLoad) (cloudSample, error) {
	counters, diskErr := c.diskCounters()
	s, err := sampleLoad(&c.broker, l)
	s.Counters = counters
	return s, errors.Join(diskErr, err)
}

// timesOf returns for how long a row runs before it is measured, and for how long it is measured.
func (b *cloudBench) timesOf(row cloudRow) (leadIn, length time.Duration) {
	switch {
	case row.java != nil:
		return max(b.leadIn, javaLeadIn), max(b.length, javaRunTime)
	case row.brokers > 1:
		return b.leadIn, max(b.length, demotionTime)
	}
	return b.leadIn, b.length
}

// measure makes one run on the throttled disks.
func (c *cloudCluster) measure(row cloudRow) (cloudFigures, error) {
	if c.warmRow != row.name {
		if err := c.warmUp(row); err != nil {
			return nil, fmt.Errorf("warm up: %w", err)
		}
	}
	leadIn, length := c.bench.timesOf(row)
	if err := errors.Join(c.bench.ballast.fill(), c.onDisks((*clouddisk.Disk).Throttle)); err != nil {
		return nil, err
	}
	l, err := c.startLoad(row)
	if err != nil {
		return nil, err
	}
	pause(leadIn)
	before, beforeErr := c.sample(l)
	pause(length)
	after, afterErr := c.sample(l)
	if err := errors.Join(beforeErr, afterErr, c.onDisks((*clouddisk.Disk).Unthrottle), l.stop(), c.settle()); err != nil {
		return nil, err
	}
	settled, settledErr := c.diskCounters()
	demotions, demotionsErr := c.countDemotions()

	f := row.figures(before, after, c.bench.speed)
	f[leftDirty] = float64(settled.WrittenBytes-after.WrittenBytes) / 1e6 / float64(row.brokers)
	if row.brokers > 1 && !c.isKafka() {
		f[demotionsSoFar] = float64(demotions)
	}
	return f, errors.Join(settledErr, demotionsErr)
}

// loadFigures returns what happened between two samples, apart from the disks.
func loadFigures(before, after cloudSample) cloudFigures {
	seconds, ticks := after.at.Sub(before.at).Seconds(), after.machine.all-before.machine.all
	f := cloudFigures{
		producedRate: float64(after.producedBytes-before.producedBytes) / 1e6 / seconds,
		brokerCPU:    100 * (after.cpuSeconds - before.cpuSeconds) / seconds,
		idleCPU:      100 * float64(runtime.NumCPU()) * (after.machine.idle - before.machine.idle) / ticks,
		stolenCPU:    100 * (after.machine.stolen - before.machine.stolen) / ticks,
	}
	if latencies := after.latencies[len(before.latencies):]; len(latencies) > 0 {
		var percentiles result
		percentiles.setPercentiles(latencies)
		f[medianLatency], f[tailLatency] = percentiles.P50, percentiles.P99
	}
	return f
}

// figures returns what happened between two samples.
func (r cloudRow) figures(before, after cloudSample, speed clouddisk.Speed) cloudFigures {
	seconds := after.at.Sub(before.at).Seconds()
	producedMB := float64(after.producedBytes-before.producedBytes) / 1e6
	consumedMB := float64(after.consumedBytes-before.consumedBytes) / 1e6
	f := loadFigures(before, after)
	f[diskShare] = 100 * (producedMB + consumedMB) / seconds / speed.MBPerSecond
	if r.java == nil {
		f[requestRate] = float64(len(after.latencies)-len(before.latencies)) / seconds
	}
	if producedMB > 0 {
		replicatedMB := producedMB * float64(r.brokers)
		f[bytesPerByte] = float64(after.WrittenBytes-before.WrittenBytes) / 1e6 / replicatedMB
		f[iosPerMB] = float64(after.Writes-before.Writes) / replicatedMB
	}
	if r.hasConsumer {
		f[consumedRate] = consumedMB / seconds
		f[diskReadRate] = float64(after.ReadBytes-before.ReadBytes) / 1e6 / seconds
	}
	if after.refusedBatches > 0 {
		f[refusedBatches] = float64(after.refusedBatches)
	}
	return f
}
