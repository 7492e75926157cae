//go:build linux

package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// shareWork is work whose cost should grow in proportion to its size. The function run must call
// atPeak once, when the broker holds most.
type shareWork struct {
	name                string
	size                int
	partitions, records int // of the topic
	run                 func(b *broker, q *queue, size int, atPeak func()) error
}

// measureGrowth prints what kraftgo's memory and CPU time are at a size, and at ten times that size.
func (s *shareBench) measureGrowth() error {
	const flightPartitions = 20
	fmt.Print("\nkraftgo alone, a new node for each run, files in memory. Memory is the proportional set size, with garbage that is not collected yet. Cells have minimum, median and maximum.\n\n" +
		"| work | figure | ten times the size | the size | ratio |\n|---|---|---|---|---|\n")
	for _, w := range []shareWork{
		{fmt.Sprintf("%d groups, each of which accepts 1,800 records of 6 partitions", s.groups), s.groups, 6, 1800, runManyGroups},
		{fmt.Sprintf("%d records in flight in each of %d partitions", s.inFlight, flightPartitions), s.inFlight, flightPartitions, flightPartitions * 10 * s.inFlight, runManyInFlight},
	} {
		var runs [2][][]float64
		for turn := range 2 * s.pairs {
			side := (turn + 1) / 2 % 2
			err := inTempDir(s.memoryDir, func(dir string) error {
				figures, err := s.measureWork(dir, w, [2]int{10 * w.size, w.size}[side])
				runs[side] = append(runs[side], figures)
				return err
			})
			if err != nil {
				return fmt.Errorf("%s: %w", w.name, err)
			}
		}
		printPairs([]string{w.name + " | CPU, s", w.name + " | memory, MB", w.name + " | memory that the work adds, MB"}, runs)
	}
	return nil
}

// measureWork runs work on a new node, and returns the figures of the table.
func (s *shareBench) measureWork(dir string, w shareWork, size int) (_ []float64, err error) {
	connections := 10*s.groups + 1000
	b, err := startKraftgoCluster(s.binary, dir+"/data", 1, setFlags(append([]string{
		"group.share.max.partition.max.record.locks=10000", "group.share.partition.max.record.locks=10000",
		"group.share.max.record.lock.duration.ms=600000", "group.share.record.lock.duration.ms=600000",
		fmt.Sprint("group.share.max.share.sessions=", connections), fmt.Sprint("max.connections=", connections), fmt.Sprint("max.connections.per.ip=", connections),
	}, shareSettings...)...)...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, b.stop()) }()
	q, err := fillQueue(b, "queue", w.partitions, w.records)
	if err != nil {
		return nil, err
	}
	defer q.client.Close()
	if _, err := q.join("first", 1); err != nil { // this starts the coordinator
		return nil, err
	}
	pause(time.Second)
	cpuBefore, cpuErr := b.cpu()
	idle, idleErr := b.resident()
	var peak int64
	var peakErr error
	err = w.run(b, q, size, func() { peak, peakErr = b.resident() })
	cpuAfter, afterErr := b.cpu()
	return []float64{cpuAfter - cpuBefore, float64(peak) / 1e6, float64(peak-idle) / 1e6}, errors.Join(err, cpuErr, idleErr, peakErr, afterErr)
}

// openSessions opens a connection for each of n sessions, and calls f with them.
func openSessions(b *broker, n int, f func(sessions []*shareSession) error) error {
	var sessions []*shareSession
	for range n {
		c, err := dialRaw(b.addr)
		if err != nil {
			return err
		}
		defer c.conn.Close()
		sessions = append(sessions, &shareSession{conn: c, isExact: true})
	}
	return f(sessions)
}

// runManyGroups lets groups of one member read the topic in turn, 100 records at a time.
func runManyGroups(b *broker, q *queue, groups int, atPeak func()) error {
	return openSessions(b, groups, func(sessions []*shareSession) error {
		for i, s := range sessions {
			s.topic, s.group, s.member, s.maxRecords = q.id, fmt.Sprint("group-", i), memberID(0), 100
			assigned, err := q.join(s.group, 1)
			if err != nil {
				return err
			}
			s.partitions = assigned[0]
		}
		held, delivered := make([][]heldRange, groups), 0
		for last := time.Now(); delivered < groups*q.records; {
			for i, s := range sessions {
				next, n, err := s.fetch(held[i])
				if err != nil {
					return err
				}
				if held[i], delivered = next, delivered+n; n > 0 {
					last = time.Now()
				}
			}
			if since(last) > 60 {
				return fmt.Errorf("no delivery for a minute, after %d", delivered)
			}
		}
		atPeak()
		for i, s := range sessions {
			if err := s.accept(held[i]...); err != nil {
				return err
			}
		}
		return q.awaitNoLag(sessions[0].group)
	})
}

// runManyInFlight lets two consumers for each partition take ten records in turn, until size records
// of each partition are in flight. They accept these ranges in random order, which splits the
// partition's state into many ranges.
func runManyInFlight(b *broker, q *queue, size int, atPeak func()) error {
	const group = "holding"
	if _, err := q.join(group, 1); err != nil {
		return err
	}
	return openSessions(b, 2*q.partitions, func(sessions []*shareSession) error {
		var accepts []func() error
		for i, s := range sessions {
			s.topic, s.group, s.member, s.partitions, s.maxRecords = q.id, group, memberID(i), []int32{int32(i / 2)}, 10
		}
		for p := range q.partitions {
			for turn, taken, last := 0, 0, time.Now(); taken < size; turn++ {
				s := sessions[2*p+turn%2]
				held, n, err := s.fetch(nil)
				if err != nil {
					return err
				}
				if taken += n; n > 0 {
					accepts, last = append(accepts, func() error { return s.accept(held...) }), time.Now()
				} else if since(last) > 60 {
					return fmt.Errorf("no delivery for a minute, with %d records in flight", taken)
				}
			}
		}
		atPeak()
		for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(accepts)) {
			if err := accepts[i](); err != nil {
				return err
			}
		}
		return nil
	})
}
