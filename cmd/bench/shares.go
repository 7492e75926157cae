//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// shareBench has the flags of 'bench shares'.
type shareBench struct {
	binary, script, memoryDir    string
	pairs, records, fetchRecords int
	runs, kafkaRuns              int
	warm, length                 time.Duration
	awaitQuiet                   bool
	groupsMade                   int
}

// sharesCommand measures share groups. The disk is that of the folder which TMPDIR names.
func sharesCommand(args []string) error {
	var s shareBench
	flags := flag.NewFlagSet("shares", flag.ContinueOnError)
	flags.StringVar(&s.binary, "kraftgo", "", "path of the kraftgo binary")
	flags.StringVar(&s.script, "peer", "cluster/tests/e2e/peer", "path of the script that runs Apache Kafka")
	flags.StringVar(&s.memoryDir, "memory", "/dev/shm", "a folder whose files are in memory")
	flags.IntVar(&s.pairs, "pairs", 3, "how often each rate is measured")
	flags.IntVar(&s.records, "records", 300_000, "records of a topic that groups read")
	flags.IntVar(&s.fetchRecords, "fetch", 500, "records that a fetch asks for; 500 is the default of clients")
	flags.DurationVar(&s.warm, "warm", 40*time.Second, "how long Kafka runs the loads before it is measured; kraftgo runs them for a tenth of that")
	flags.DurationVar(&s.length, "measure", 2*time.Second, "for one figure, new groups read the topic one after the other for at least this time")
	flags.BoolVar(&s.awaitQuiet, "quiet", true, "wait before each measurement of a rate until other processes use hardly any CPU time")
	flags.IntVar(&s.runs, "runs", 3, "how many outages of each kind to measure; three runs kill each broker once")
	flags.IntVar(&s.kafkaRuns, "peer-runs", 1, "the same for Apache Kafka")
	only := flags.String("only", "memory,disk,failover", "the measurements")
	if err := flags.Parse(args); err != nil {
		return err
	}
	measurements := map[string]func() error{
		"memory":   func() error { return s.measureRates("in memory", s.memoryDir) },
		"disk":     func() error { return s.measureRates("on the disk, where kraftgo syncs and Kafka does not", "") },
		"failover": s.measureFailovers,
	}
	names := strings.Split(*only, ",")
	switch {
	case slices.ContainsFunc(names, func(name string) bool { return measurements[name] == nil }):
		return fmt.Errorf("-only %s: want some of memory, disk and failover", *only)
	case s.binary == "":
		return errors.New("-kraftgo: the path of the binary is needed; 'just bench shares' builds it and gives it")
	case min(s.pairs, s.records, s.fetchRecords) < 1 || s.length <= 0:
		return errors.New("want -pairs, -records, -fetch and -measure above 0")
	}
	fmt.Println("The client of both brokers sends raw ShareFetch requests, each of which accepts the records of the one before. It does not decode the records, which have 1 KiB, in batches of 16 KiB.")
	for _, name := range names {
		if err := measurements[name](); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// inTempDir calls f with a new directory in parent, and then removes the directory.
func inTempDir(parent string, f func(dir string) error) error {
	dir, err := os.MkdirTemp(parent, "shares-")
	if err != nil {
		return err
	}
	return errors.Join(f(dir), os.RemoveAll(dir))
}

// shareSettings are the settings of both brokers. Each measurement has new groups, whose members
// would wait a second for their partitions.
var shareSettings = []string{"group.share.assignment.interval.ms=0"}

// setFlags returns the arguments of kraftgo for settings.
func setFlags(settings ...string) (args []string) {
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	return args
}

// shareLoads are the numbers of consumers and partitions whose rates are measured.
var shareLoads = []struct{ consumers, partitions int }{{1, 1}, {10, 1}, {1, 6}, {10, 6}}

// measureRates measures both brokers with their data in parent, and prints a table. The broker that
// is not measured is suspended.
func (s *shareBench) measureRates(where, parent string) error {
	return inTempDir(parent, func(dir string) (err error) {
		starts := [2]func() (*broker, error){
			func() (*broker, error) {
				return startKraftgoCluster(s.binary, dir+"/data", 1, setFlags(shareSettings...)...)
			},
			func() (*broker, error) {
				return startKafka(s.script, dir, 1, -1, append([]string{"log.dirs=" + dir + "/kafka"}, shareSettings...)...)
			},
		}
		var brokers [2]*broker
		queues := [2]map[int]*queue{{}, {}} // by the number of partitions
		for side, start := range starts {
			b, startErr := start()
			if startErr != nil {
				return startErr
			}
			defer func() { err = errors.Join(err, b.resume(), b.stop()) }()
			brokers[side] = b
			for _, partitions := range []int{1, 6} {
				q, fillErr := fillQueue(b, fmt.Sprint("queue-", partitions), partitions, s.records)
				if fillErr != nil {
					return fillErr
				}
				defer q.client.Close()
				queues[side][partitions] = q
			}
			warm := [2]time.Duration{s.warm / 10, s.warm}[side]
			for begin, i := time.Now(), 0; i < len(shareLoads) || time.Since(begin) < warm; i++ {
				l := shareLoads[i%len(shareLoads)]
				if _, err := s.readQueue(b, queues[side][l.partitions], l.consumers); err != nil {
					return fmt.Errorf("warm up %s: %w", b.name, err)
				}
			}
			if err := b.suspend(); err != nil {
				return err
			}
		}
		fmt.Printf("\nOne broker with its files %s. Cells have minimum, median and maximum.\n\n| load | figure | kraftgo | Kafka | ratio |\n|---|---|---|---|---|\n", where)
		for _, l := range shareLoads {
			var runs [2][][]float64
			for turn := range 2 * s.pairs {
				side := (turn + 1) / 2 % 2 // kraftgo, Kafka, Kafka, kraftgo and so on
				figures, err := s.measureRate(brokers[side], queues[side][l.partitions], l.consumers)
				if err != nil {
					return fmt.Errorf("%s: %w", brokers[side].name, err)
				}
				runs[side] = append(runs[side], figures)
			}
			load := fmt.Sprintf("consumers: %d, partitions: %d | ", l.consumers, l.partitions)
			printPairs([]string{load + "thousand records/s", load + "broker CPU, us/record", load + "client CPU, us/record"}, runs)
		}
		return nil
	})
}

// measureRate resumes a broker, measures it, and suspends it. It returns the figures of the table.
func (s *shareBench) measureRate(b *broker, q *queue, consumers int) ([]float64, error) {
	if err := b.resume(); err != nil {
		return nil, err
	}
	if s.awaitQuiet {
		if err := b.waitForQuiet(); err != nil {
			return nil, err
		}
	}
	var records, seconds, brokerCPU, clientCPU float64
	for seconds < s.length.Seconds() {
		m, err := s.readQueue(b, q, consumers)
		if err != nil {
			return nil, err
		}
		records, seconds, brokerCPU, clientCPU = records+float64(m.Records), seconds+m.Seconds, brokerCPU+m.BrokerCPU, clientCPU+m.ClientCPU
	}
	return []float64{records / seconds / 1000, brokerCPU / records * 1e6, clientCPU / records * 1e6}, b.suspend()
}

// readQueue lets a new group accept all records. The time runs from the first fetch until the last
// record has arrived. It fails if a record is delivered twice, or if the group then has a lag.
func (s *shareBench) readQueue(b *broker, q *queue, consumers int) (m measurement, err error) {
	s.groupsMade++
	group := fmt.Sprint("group-", s.groupsMade)
	assigned, err := q.join(group, consumers)
	if err != nil {
		return m, err
	}
	before, err := b.cpu()
	if err != nil {
		return m, err
	}
	var delivered atomic.Int64
	begin, clientBefore := time.Now(), ownCPU()
	err = inLoops(b.addr, consumers, func(i int, c *rawConn) error {
		session := shareSession{conn: c, topic: q.id, group: group, member: memberID(i), partitions: assigned[i], maxRecords: int32(s.fetchRecords)}
		var held []heldRange
		for last := time.Now(); delivered.Load() < int64(q.records); {
			next, n, err := session.fetch(held)
			if err != nil {
				return err
			}
			if held = next; n > 0 {
				last = time.Now()
				if delivered.Add(int64(n)) == int64(q.records) {
					m.Seconds = since(begin)
				}
			} else if since(last) > 60 {
				return fmt.Errorf("a consumer got nothing for a minute, with %d of %d records delivered", delivered.Load(), q.records)
			}
		}
		return session.accept(held...)
	})
	after, cpuErr := b.cpu()
	m.Records, m.BrokerCPU, m.ClientCPU = int(delivered.Load()), after-before, ownCPU()-clientBefore
	if err := errors.Join(err, cpuErr); err != nil {
		return m, err
	}
	if m.Records != q.records {
		return m, fmt.Errorf("got %d deliveries of %d records, want one of each", m.Records, q.records)
	}
	return m, q.awaitNoLag(group)
}
