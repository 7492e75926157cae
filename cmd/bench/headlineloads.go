//go:build linux

package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// headlineLoad is a load of the headline table.
type headlineLoad struct {
	workload
	rows []figure
	// tuning is the setting of tunedKafka; empty: that side is not measured. It is one of the topic,
	// unless isBrokerTuned is set. Then Kafka was started with it, and has no run with its defaults.
	tuning        string
	isBrokerTuned bool
}

// figure is a row of a load.
type figure struct {
	unit  string
	value func(m measurement) float64
}

func thousands(of string) figure {
	return figure{"thousand " + of + "/s", func(m measurement) float64 { return float64(m.Records) / m.Seconds / 1e3 }}
}

var (
	p50Figure = figure{"p50, ms", func(m measurement) float64 { return m.P50 }}
	p99Figure = figure{"p99, ms", func(m measurement) float64 { return m.P99 }}
)

// count scales a number for the flags of a load.
func (h *headline) count(n int) string { return strconv.Itoa(max(1, int(float64(n)*h.scale))) }

func (h *headline) oneBroker() error {
	crowd := func(name, command, clients string) workload {
		return workload{name: name, isCrowd: true, load: []string{command, "-clients", clients, "-size", "200", "-partitions", "12", "-seconds", fmt.Sprint(max(4*h.scale, 2))}}
	}
	million := func(command, partitions string) []string {
		return []string{command, "-size", "1024", "-partitions", partitions, "-records", h.count(1e6)}
	}
	cold := crowd("one reader of a log that is not in the page cache", "catch-up", "20")
	cold.isCold, cold.prepare = true, million("produce", "1")
	records := []figure{thousands("records")}
	cpu := figure{"broker CPU, us each", func(m measurement) float64 { return m.LoadCPU / float64(m.Records) * 1e6 }}
	bytes := figure{"MB/s", func(m measurement) float64 { return float64(m.Bytes) / m.Seconds / 1e6 }}
	loads := []headlineLoad{
		// This load is first, since its many requests warm a JVM soonest.
		{workload: crowd("20 writers of single records of 200 B", "writers", "20"), rows: []figure{thousands("requests"), p99Figure}, tuning: flushEach},
		{workload: crowd("offset commits over 50 connections", "commits", "50"), rows: []figure{thousands("commits"), cpu}},
		{workload: workload{name: "from producer to consumer, 1,000 records/s", load: []string{"e2e", "-size", "1024", "-rate", "1000", "-seconds", h.count(6)}},
			rows: []figure{p50Figure, p99Figure}},
		{workload: workload{name: "`kafka-producer-perf-test`, 1 KiB, one partition", load: million("perf-test", "1")}, rows: records},
		{workload: workload{name: "`kafka-producer-perf-test`, 1 KiB, six partitions", load: million("perf-test", "6")}, rows: records},
		{workload: workload{name: "1 KiB in full batches", load: million("produce", "6"), measureDisk: diskThroughput(1024, 1)}, rows: records, tuning: flushEach},
		{workload: cold, rows: []figure{bytes}},
	}
	return h.measureLoads(nil, slices.DeleteFunc(loads, func(l headlineLoad) bool { return !strings.Contains(l.name, h.loads) }))
}

func (h *headline) transactions() error {
	plain := headlineLoad{
		workload: workload{name: "one producer, two partitions", load: []string{"transact", "-seconds", fmt.Sprint(6 * h.scale)}},
		rows:     []figure{{"transactions/s", func(m measurement) float64 { return float64(m.Records) / m.Seconds }}},
	}
	if err := h.measureLoads(nil, []headlineLoad{plain}); err != nil {
		return err
	}
	// By default, Kafka sleeps for 20 ms when a transaction begins before the last one is complete.
	tuned := plain
	tuned.tuning, tuned.isBrokerTuned = "add.partitions.to.txn.retry.backoff.ms=1", true
	return h.measureLoads([]string{tuned.tuning}, []headlineLoad{tuned})
}
