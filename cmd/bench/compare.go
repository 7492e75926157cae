//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// workload is a load with which both brokers are measured. The table has one row for each of its
// figures.
type workload struct {
	name            string
	kraftgoSettings string                                       // settings of its topic in kraftgo, as k=v,k=v
	kafkaSettings   string                                       // settings of its topic in Kafka
	pinned          bool                                         // the broker is pinned to one CPU, and the client to another
	isCrowd         bool                                         // the load measures the broker's process itself
	isCold          bool                                         // the topic is removed from the page cache before each run
	measureDisk     func(dir string) (map[string]float64, error) // measures what the disk alone can do, and returns the same figures; called after each pair of runs; nil: not called
	prepare         []string                                     // the load that fills the topic which all runs then read; nil: each run has a topic of its own
	load            []string                                     // command and flags of the load that is measured
	figures         func(m measurement) map[string]float64       // returns what the table shows, by name and unit
}

func produceFigures(m measurement) map[string]float64 {
	return map[string]float64{"rec/s": float64(m.Records) / m.Seconds, "broker us/rec": m.BrokerCPU / float64(m.Records) * 1e6}
}

func latencyFigures(m measurement) map[string]float64 {
	return map[string]float64{"p50 ms": m.P50, "p99 ms": m.P99, "p99.9 ms": m.P999, "broker us/rec": m.BrokerCPU / float64(m.Records) * 1e6}
}

// diskLatency returns a function that measures how long single synced writes take on the disk
// alone, at the rate of an end-to-end load.
func diskLatency(rate int) func(string) (map[string]float64, error) {
	return func(dir string) (map[string]float64, error) {
		r, err := measureSyncedWrites(dir, rate)
		return map[string]float64{"p50 ms": r.P50, "p99 ms": r.P99, "p99.9 ms": r.P999}, err
	}
}

// diskThroughput returns a function that measures how many records of a produce load the disk
// alone can store in a second. The parameter size is the size of a record in bytes, and the
// parameter copies is the replication factor. The topic has six partitions, and each replica has a
// file of its own.
func diskThroughput(size, copies int) func(string) (map[string]float64, error) {
	return func(dir string) (map[string]float64, error) {
		r, err := measureBulkWrites(dir, 6*copies, 64<<10, 1<<30)
		return map[string]float64{"rec/s": float64(r.Bytes) / r.Seconds / float64(size*copies)}, err
	}
}

func readFigures(m measurement) map[string]float64 {
	return map[string]float64{"GB/s": float64(m.Bytes) / m.Seconds / 1e9, "broker s/GB": m.BrokerCPU / float64(m.Bytes) * 1e9}
}

// These settings say when records are synced. Most names of workloads say which settings the
// brokers have: with D0 neither broker syncs records before it acknowledges them, with D1 both
// brokers do, and with DX each broker has its default (kraftgo syncs, Kafka does not).
const replicated, fsync, flushEach = "durability=replicated", "durability=fsync", "flush.messages=1"

// workloads returns the workloads for one broker. Their numbers of records and seconds are
// multiplied by scale. Workloads that measure latency come first, before the page cache is filled
// with ballast: see measureOnce.
//
// A name begins with the kind of load: W1 produces to one broker, W2 produces to three, W3 measures
// latency end to end, and W4 reads a topic from its start. If a workload is pinned, the broker runs
// on one CPU, and the client on another. If it is free, both run on all CPUs. If it is hot, the
// records that it reads are in the page cache.
func workloads(scale float64) []workload {
	n := func(count int) string { return strconv.Itoa(int(float64(count) * scale)) }
	small := []string{"produce", "-size", "100", "-records", n(6_000_000)}
	large := []string{"produce", "-size", "1024", "-records", n(1_500_000)}
	return []workload{
		{name: "W3 1 KiB 1000/s DX", kraftgoSettings: fsync, measureDisk: diskLatency(1000), load: []string{"e2e", "-size", "1024", "-rate", "1000", "-seconds", n(30)}, figures: latencyFigures},
		{name: "W1 100 B pinned D0", kraftgoSettings: replicated, pinned: true, load: small, figures: produceFigures},
		{name: "W1 1 KiB pinned D0", kraftgoSettings: replicated, pinned: true, load: large, figures: produceFigures},
		{name: "W1 100 B free D1", kraftgoSettings: fsync, kafkaSettings: flushEach, load: small, figures: produceFigures},
		{name: "W1 1 KiB free D1", kraftgoSettings: fsync, kafkaSettings: flushEach, load: []string{"produce", "-size", "1024", "-records", n(600_000)}, figures: produceFigures},
		{name: "W1 1 KiB free DX", kraftgoSettings: fsync, measureDisk: diskThroughput(1024, 1), load: large, figures: produceFigures},
		{name: "W4 1 KiB hot pinned", kraftgoSettings: replicated, pinned: true, prepare: large, load: []string{"consume", "-records", n(1_500_000)}, figures: readFigures},
	}
}

// clusterWorkloads returns the workloads for three brokers. Topics have three replicas, two of
// which must be in sync.
func clusterWorkloads(scale float64) []workload {
	n := func(count int) string { return strconv.Itoa(int(float64(count) * scale)) }
	const minInSync = "min.insync.replicas=2"
	produce := func(size, records int) []string {
		return []string{"produce", "-replicas", "3", "-size", strconv.Itoa(size), "-records", n(records)}
	}
	return []workload{
		{name: "W3 1 KiB RF3 1000/s DX", kraftgoSettings: fsync + "," + minInSync, kafkaSettings: minInSync, measureDisk: diskLatency(1000), load: []string{"e2e", "-replicas", "3", "-size", "1024", "-rate", "1000", "-seconds", n(30)}, figures: latencyFigures},
		{name: "W2 100 B RF3 D0", kraftgoSettings: replicated + "," + minInSync, kafkaSettings: minInSync, load: produce(100, 2_000_000), figures: produceFigures},
		{name: "W2 1 KiB RF3 D0", kraftgoSettings: replicated + "," + minInSync, kafkaSettings: minInSync, load: produce(1024, 500_000), figures: produceFigures},
		{name: "W2 1 KiB RF3 DX", kraftgoSettings: fsync + "," + minInSync, kafkaSettings: minInSync, measureDisk: diskThroughput(1024, 3), load: produce(1024, 500_000), figures: produceFigures},
	}
}

// compareCommand measures kraftgo and Apache Kafka in turns with the same workloads, and prints the
// table.
func compareCommand(args []string) (err error) {
	flags := flag.NewFlagSet("compare", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	script := flags.String("peer", "cluster/tests/e2e/peer", "path of the script that runs Apache Kafka")
	pairs := flags.Int("pairs", 5, "how many pairs of runs for each workload; a pair has one run of each broker, and the order is kraftgo, Kafka, Kafka, kraftgo and so on")
	scale := flags.Float64("scale", 1, "size of the workloads")
	brokers := flags.Int("brokers", 1, "1, or 3: clusters of three with replicated topics (W2, W3)")
	only := flags.String("only", "", "run only the workloads whose names begin with one of these texts, which are separated by commas")
	warm := flags.Duration("warm", time.Minute, "how long a broker runs loads before it is measured; each workload runs for at least a sixth of that")
	rest := flags.Duration("rest", 0, "how long the machine rests before latency is measured; for virtual machines whose host limits processor and disk time")
	fillMemory := flags.Bool("ballast", true, "fill free memory with the pages of a file before each measurement of throughput, so that no broker pays for fresh memory")
	encrypted := flags.Bool("tls", false, "clients use TLS 1.3; both brokers have the same certificate, which is made for the run")
	crowds := flags.Bool("crowds", false, "run the workloads with many small clients; with -tls, the one with 5,000 connections")
	awaitQuiet := flags.Bool("quiet", true, "wait before each measurement until other processes use hardly any CPU time; with -quiet=false, only the CPU time of the brokers can be compared")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *binary == "" {
		return errors.New("-kraftgo: the path of the binary is needed; 'just bench compare' builds it and gives it")
	}
	if *pairs < 1 || *rest < 0 {
		return fmt.Errorf("-pairs %d, -rest %s: want at least one pair, and a rest that is not negative", *pairs, *rest)
	}
	if (*encrypted || *crowds) && *brokers > 1 {
		return errors.New("-tls and -crowds measure one broker; remove -brokers")
	}
	var chosen []workload
	list := workloads(*scale)
	if *brokers > 1 {
		list = clusterWorkloads(*scale)
	} else if *crowds {
		list, *fillMemory = crowdWorkloads(*scale, *encrypted), false
	}
	for _, w := range list {
		if slices.ContainsFunc(strings.Split(*only, ","), func(begin string) bool { return strings.HasPrefix(w.name, begin) }) {
			chosen = append(chosen, w)
		}
	}
	if len(chosen) == 0 {
		return fmt.Errorf("-only %q: no workload's name begins with it", *only)
	}
	dir, err := os.MkdirTemp("", "bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	defer func() {
		if err != nil {
			err = errors.Join(err, printLogs(dir))
		}
	}()
	c := comparison{dir: dir, warm: *warm, rest: *rest, pairs: *pairs, awaitQuiet: *awaitQuiet}
	if *fillMemory {
		c.ballast = &ballast{}
		defer c.ballast.remove()
	}
	// Only one broker runs at a time. The other one is suspended with SIGSTOP, and not shut down.
	// So both stay warm, and can be measured in turns of a minute.
	starts := []func() (*broker, error){
		func() (*broker, error) { return startKraftgoCluster(*binary, dir+"/data", *brokers) },
		func() (*broker, error) { return startKafka(*script, dir, *brokers, -1) },
	}
	if *encrypted {
		files, err := writeKeyFiles(dir)
		if err != nil {
			return err
		}
		starts = []func() (*broker, error){
			func() (*broker, error) { return startEncryptedKraftgo(*binary, dir+"/data", files) },
			func() (*broker, error) { return startEncryptedKafka(*script, dir, files) },
		}
	}
	for _, start := range starts {
		b, startErr := start() // a new err would hide the result err, which the deferred function below must change
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, b.resume(), b.stop()) }()
		if err := c.warmUp(b, chosen); err != nil {
			return err
		}
		if err := b.suspend(); err != nil {
			return err
		}
		c.brokers = append(c.brokers, b)
	}
	var table []string
	for _, w := range chosen {
		rows, err := c.measure(w)
		if err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
		table = append(table, rows...)
	}
	fmt.Printf("\nThe last column (A/A) compares each broker with itself: it has the range of the ratios of a measurement to the previous one of the same broker. If the ratio of kraftgo to Kafka lies within these ranges, the table shows no difference between the two.\n\n"+
		"| workload | figure | kraftgo min / median / max | Kafka min / median / max | ratio: median (min .. max) | A/A kraftgo, Kafka |\n|---|---|---|---|---|---|\n%s\n", strings.Join(table, "\n"))
	return nil
}

// comparison has the brokers and the settings that all measurements of 'bench compare' share.
type comparison struct {
	dir     string
	brokers []*broker     // kraftgo, Kafka
	warm    time.Duration // how long a broker runs loads before it is measured
	rest    time.Duration // how long the machine rests before latency is measured
	pairs   int           // how often each workload is measured with both brokers
	ballast *ballast      // nil: free memory is not filled
	// awaitQuiet is true if each measurement waits until other processes use hardly any CPU time.
	awaitQuiet bool
}

// warmUp runs the workloads in turn on one broker. In the first round, each workload runs for at
// least a sixth of c.warm. Further rounds follow until c.warm has passed.
func (c *comparison) warmUp(b *broker, list []workload) error {
	start := time.Now()
	for round := 0; round == 0 || time.Since(start) < c.warm; round++ {
		for _, w := range list {
			for begun, i := time.Now(), 0; i == 0 || round == 0 && time.Since(begun) < c.warm/6; i++ {
				_, topic, err := c.run(w, b)
				if err == nil && w.prepare == nil {
					err = b.deleteTopic(topic)
				}
				if err != nil {
					return fmt.Errorf("warm up with %s: %w", w.name, err)
				}
			}
		}
	}
	return nil
}

// measure measures a workload with both brokers in turn, and returns its rows of the table.
func (c *comparison) measure(w workload) ([]string, error) {
	figures := [2][]map[string]float64{}
	var diskAlone []map[string]float64
	for pair := range c.pairs {
		order := []int{0, 1}
		if pair%2 == 1 {
			order = []int{1, 0}
		}
		for _, i := range order {
			b := c.brokers[i]
			m, err := c.measureOnce(w, b)
			if err != nil {
				return nil, err
			}
			line, err := json.Marshal(struct {
				Workload, Broker string
				measurement
			}{w.name, b.name, m})
			if err != nil {
				return nil, err
			}
			fmt.Println(string(line))
			figures[i] = append(figures[i], w.figures(m))
		}
		if w.measureDisk != nil {
			alone, err := w.measureDisk(c.dir)
			if err != nil {
				return nil, fmt.Errorf("measure the disk alone: %w", err)
			}
			diskAlone = append(diskAlone, alone)
		}
	}
	var names []string
	for figure := range figures[0][0] {
		names = append(names, figure)
	}
	slices.Sort(names)
	var rows []string
	for _, figure := range names {
		var all, ratioToPrevious [2][]float64
		var ratio []float64
		for i := range c.pairs {
			for b := range all {
				all[b] = append(all[b], figures[b][i][figure])
				if i > 0 {
					ratioToPrevious[b] = append(ratioToPrevious[b], figures[b][i][figure]/figures[b][i-1][figure])
				}
			}
			ratio = append(ratio, figures[0][i][figure]/figures[1][i][figure])
		}
		low, middle, high := spread(ratio)
		alone := ""
		if len(diskAlone) > 0 && diskAlone[0][figure] > 0 {
			var values []float64
			for _, d := range diskAlone {
				values = append(values, d[figure])
			}
			alone = " (the disk alone: " + formatSpread(values) + ")"
		}
		rows = append(rows, fmt.Sprintf("| %s | %s%s | %s | %s | **%.2f** (%.2f .. %.2f) | %s, %s |", w.name, figure, alone, formatSpread(all[0]), formatSpread(all[1]), middle, low, high, formatRange(ratioToPrevious[0]), formatRange(ratioToPrevious[1])))
	}
	return rows, nil
}

// spread returns the minimum, the median and the maximum of v, or 1 for each if v is empty.
func spread(v []float64) (low, middle, high float64) {
	if len(v) == 0 {
		return 1, 1, 1
	}
	v = slices.Sorted(slices.Values(v))
	return v[0], v[len(v)/2], v[len(v)-1]
}

// formatSpread returns the minimum, the median and the maximum of v as a cell of the table.
func formatSpread(v []float64) string {
	low, middle, high := spread(v)
	return fmt.Sprintf("%.4g / **%.4g** / %.4g", low, middle, high)
}

// formatRange returns the minimum and the maximum of v as a cell of the table.
func formatRange(v []float64) string {
	low, _, high := spread(v)
	return fmt.Sprintf("%.2f .. %.2f", low, high)
}

// measureOnce resumes a broker, runs the workload twice, and suspends the broker. Only the second
// run is measured. The topics of both runs are deleted only after the second run, since a deletion
// may delay writes by many milliseconds. This happens if the file system tells the disk which
// blocks are free (mount option discard).
func (c *comparison) measureOnce(w workload, b *broker) (measurement, error) {
	if err := b.resume(); err != nil {
		return measurement{}, err
	}
	short := w
	if short.load[0] == "e2e" || w.isCrowd {
		short.load = append(slices.Clone(w.load), "-seconds", "3")
	}
	_, warmUpTopic, err := c.run(short, b)
	if err != nil {
		return measurement{}, err
	}
	// Before a run that measures latency, the cache is not filled with ballast. The run writes
	// little, and needs little free memory. But to fill the cache means to read gigabytes, which
	// uses up the processor time that the host allows a virtual machine. The machine would then
	// stand still for milliseconds at a time.
	if w.load[0] == "e2e" {
		pause(c.rest)
	} else if err := c.ballast.fill(); err != nil {
		return measurement{}, err
	}
	if c.awaitQuiet {
		if err := b.waitForQuiet(); err != nil {
			return measurement{}, err
		}
	}
	m, topic, err := c.run(w, b)
	if err == nil && w.prepare == nil {
		err = errors.Join(b.deleteTopic(warmUpTopic), b.deleteTopic(topic))
	}
	return m, errors.Join(err, b.suspend())
}

// run runs a workload on a new topic, and returns the topic's name. A workload with a prepare step
// always runs on the same topic, which the first run fills.
func (c *comparison) run(w workload, b *broker) (m measurement, topic string, err error) {
	brokerCPU, clientCPU := -1, -1
	if w.pinned {
		brokerCPU, clientCPU = 0, 1
	}
	if err := b.pin(brokerCPU); err != nil {
		return measurement{}, "", err
	}
	settings := w.kraftgoSettings
	if b.name == "kafka" {
		settings = w.kafkaSettings
	}
	b.topics++
	topic = fmt.Sprintf("bench%d", b.topics)
	if w.prepare != nil {
		topic = "kept"
	}
	runLoad := func(load []string) (measurement, error) {
		return b.run(clientCPU, append(slices.Clone(load), "-topic", topic, "-config", "file.delete.delay.ms=100,"+settings)...)
	}
	if w.prepare != nil && !b.prepared {
		b.prepared = true
		if _, err := runLoad(w.prepare); err != nil {
			return measurement{}, "", err
		}
	}
	load := w.load
	if w.isCrowd {
		for _, pid := range b.pids {
			load = append(slices.Clone(load), "-pid", strconv.Itoa(pid))
		}
	}
	if w.isCold {
		if err := c.dropCachedLogs(b, topic); err != nil {
			return measurement{}, "", err
		}
	}
	m, err = runLoad(load)
	return m, topic, err
}

// waitForQuiet writes dirty pages to the disk. It then waits until hardly any CPU time is used by
// the host or by processes other than the broker's. It does not wait until the broker itself is
// idle, since the work that a broker does in the background is part of its cost: three idle brokers
// of Kafka use up to a fifth of two cores.
func (b *broker) waitForQuiet() error {
	unix.Sync()
	for range 300 {
		others, err := b.othersShare(time.Second)
		if err != nil {
			return err
		}
		if others <= .07 {
			return nil
		}
	}
	return errors.New("the machine did not come to rest: for five minutes, other processes, or the host, have used more than 7 % of the CPUs")
}

// printLogs prints the logs of the kraftgo nodes in dir to the standard error output.
func printLogs(dir string) error {
	names, err := filepath.Glob(dir + "/data*.log")
	for _, name := range names {
		b, readErr := os.ReadFile(name)
		err = errors.Join(err, readErr)
		fmt.Fprintf(os.Stderr, "== %s\n%s", filepath.Base(name), b)
	}
	return err
}

// printPairs prints a row for each figure. The indexes of runs are the side, the pair and the figure.
func printPairs(rows []string, runs [2][][]float64) {
	for figure, row := range rows {
		var ours, others, ratios []float64
		for pair := range runs[0] {
			a, b := runs[0][pair][figure], runs[1][pair][figure]
			ours, others, ratios = append(ours, a), append(others, b), append(ratios, a/b)
		}
		fmt.Printf("| %s | %s | %s | %s |\n", row, formatSpread(ours), formatSpread(others), formatSpread(ratios))
	}
}
