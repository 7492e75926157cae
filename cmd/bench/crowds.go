//go:build linux

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// manyConnections lets a broker accept 5,000 connections from one address.
var manyConnections = []string{"max.connections.per.ip=20000", "max.connections=20000"}

// crowdWorkloads returns the workloads with many small clients. Both brokers have their default
// settings, so only kraftgo syncs.
func crowdWorkloads(scale float64, isEncrypted bool) []workload {
	load := func(command string, flags ...string) []string {
		return append([]string{command, "-size", "200", "-partitions", "12", "-seconds", fmt.Sprint(10 * scale)}, flags...)
	}
	list := []workload{
		{name: "C0 1 writer", load: load("writers", "-clients", "1"), figures: crowdFigures},
		{name: "C1 20 writers", load: load("writers", "-clients", "20"), figures: crowdFigures},
		{name: "C2 500 writers", load: load("writers", "-clients", "500"), figures: crowdFigures},
		{name: "C3 200 readers", load: load("readers"), figures: crowdFigures},
		{name: "C4 50 committers", load: load("commits"), figures: crowdFigures},
		{name: "C6 cold reader", isCold: true, prepare: []string{"produce", "-size", "1024", "-partitions", "1", "-records", strconv.Itoa(int(4e6 * scale))}, load: load("catch-up"), figures: coldFigures},
	}
	if isEncrypted {
		list = []workload{{name: "C5 5,000 writers over TLS", load: load("writers", "-clients", "5000", "-interval", "1s"), figures: crowdFigures}}
	}
	for i := range list {
		list[i].isCrowd = true
	}
	return list
}

func crowdFigures(m measurement) map[string]float64 {
	n := float64(m.Records)
	return map[string]float64{"requests/s": n / m.Seconds, "broker us/request": m.LoadCPU / n * 1e6, "p50 ms": m.P50, "p99 ms": m.P99, "broker MB": float64(m.BrokerBytes) / 1e6}
}

func coldFigures(m measurement) map[string]float64 {
	return map[string]float64{"GB/s": float64(m.Bytes) / m.Seconds / 1e9, "broker s/GB": m.LoadCPU / float64(m.Bytes) * 1e9, "writers' p99 ms": m.P99}
}

// dropCachedLogs removes the segments of a broker's topic from the page cache.
func (c *comparison) dropCachedLogs(b *broker, topic string) (err error) {
	root := c.dir
	if b.name == "kafka" {
		if root, err = kafkaHome(); err != nil {
			return err
		}
	}
	unix.Sync()
	dropped := 0
	err = filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Base(filepath.Dir(path)) != topic+"-0" || !strings.HasSuffix(path, ".log") {
			return nil // files of other topics may be deleted meanwhile
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		dropped++
		return errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
	})
	if err == nil && dropped == 0 {
		err = fmt.Errorf("%s has no segment of the topic %s", root, topic)
	}
	return err
}
