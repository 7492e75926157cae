//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// crowd is a load of many clients. Each client has its own connection, and sends one prepared request
// at a time. Only writers can use more than one broker.
type crowd struct {
	*load
	clients int
	seconds float64
	pids    []int    // of the brokers whose CPU time and memory are measured
	leaders []string // the address of each partition's leader

	isMeasuring, isOver atomic.Bool
	mu                  sync.Mutex
	latencies           []time.Duration
	err                 error // the first one
	conns               []*preparedConn
	running             sync.WaitGroup
}

func newCrowd(name string, clients int) *crowd {
	c := &crowd{load: newLoad(name)}
	c.IntVar(&c.clients, "clients", clients, "how many connections")
	c.Float64Var(&c.seconds, "seconds", 10, "how long the load is measured")
	c.Func("pid", "process id of a broker, to measure its CPU time and memory; can be repeated", func(text string) error {
		pid, err := strconv.Atoi(text)
		if !slices.Contains(c.pids, pid) { // the flags may be parsed twice
			c.pids = append(c.pids, pid)
		}
		return err
	})
	return c
}

// setUp parses the flags, and creates the topic.
func (c *crowd) setUp(args []string) error {
	if err := c.Parse(args); err != nil {
		return err
	}
	if c.clients < 1 || c.partitions < 1 || c.seconds <= 0 || c.size < 8 {
		return errors.New("want at least one client and one partition, a time above 0, and a size of at least 8")
	}
	if err := c.refuseFlags("this load sends single records with acks=all", "acks", "compression", "batch", "linger", "records"); err != nil {
		return err
	}
	client, err := c.client()
	if err != nil {
		return err
	}
	defer client.Close()
	if err := c.createTopic(context.Background(), client); err != nil {
		return err
	}
	return c.findLeaders(client)
}

func (c *crowd) findLeaders(client *kgo.Client) error {
	m, err := kadm.NewClient(client).Metadata(context.Background(), c.topic)
	if err != nil {
		return err
	}
	c.leaders = make([]string, c.partitions)
	for i := range c.leaders {
		leader := m.Topics[c.topic].Partitions[int32(i)].Leader
		at := slices.IndexFunc(m.Brokers, func(b kadm.BrokerDetail) bool { return b.NodeID == leader })
		if at < 0 {
			return fmt.Errorf("partition %d of %s has no leader", i, c.topic)
		}
		c.leaders[i] = net.JoinHostPort(m.Brokers[at].Host, fmt.Sprint(m.Brokers[at].Port))
	}
	return nil
}

// start connects a client to a broker, and calls step again and again until the load is over. The result
// of step is the latency of one operation, or 0 if none was completed.
func (c *crowd) start(addr string, step func(conn *preparedConn) (time.Duration, error)) error {
	conn, err := dialPrepared(addr, c.authority)
	if err != nil {
		return err
	}
	c.conns = append(c.conns, conn)
	c.running.Go(func() {
		var latencies []time.Duration
		var err error
		for err == nil && !c.isOver.Load() {
			var took time.Duration
			if took, err = step(conn); took > 0 && err == nil && c.isMeasuring.Load() {
				latencies = append(latencies, took)
			}
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.latencies = append(c.latencies, latencies...); !c.isOver.Load() {
			c.err = cmp.Or(c.err, err)
		}
	})
	return nil
}

// measure lets the clients warm up for a second, and measures them while work runs. Then it ends them.
func (c *crowd) measure(work func() error) (r result, err error) {
	b := &broker{pids: c.pids}
	pause(time.Second)
	before, beforeErr := b.cpu()
	begin, ownBefore := time.Now(), ownCPU()
	c.isMeasuring.Store(true)
	err = work()
	c.isMeasuring.Store(false)
	after, afterErr := b.cpu()
	r = result{Seconds: since(begin), ClientCPU: ownCPU() - ownBefore, LoadCPU: after - before}
	memory, memoryErr := b.resident()
	c.isOver.Store(true)
	for _, conn := range c.conns {
		conn.conn.Close()
	}
	c.running.Wait()
	if err = errors.Join(err, c.err, beforeErr, afterErr, memoryErr); err != nil {
		return r, err
	}
	if len(c.latencies) == 0 {
		return r, errors.New("no request was completed")
	}
	r.Records, r.BrokerBytes = len(c.latencies), memory
	r.setPercentiles(c.latencies)
	return r, nil
}

// measureAndPrint measures for the time that the flags say.
func (c *crowd) measureAndPrint() error {
	r, err := c.measure(func() error {
		pause(time.Duration(c.seconds * float64(time.Second)))
		return nil
	})
	if err != nil {
		return err
	}
	return printResult(r)
}

// startWriters starts the clients as writers. If interval is not 0, each sends one record in that time.
func (c *crowd) startWriters(interval time.Duration) error {
	value, begin := randomValues(c.size)[0], time.Now()
	for i := range c.clients {
		request := prepareProduce(c.topic, int32(i%c.partitions), value)
		offset, isFirst := interval*time.Duration(i)/time.Duration(c.clients), true
		err := c.start(c.leaders[i%c.partitions], func(conn *preparedConn) (time.Duration, error) {
			if isFirst { // the topic may have no leader yet
				isFirst = false
				return 0, retryFor(time.Minute, func() error { return conn.produce(request) })
			}
			if interval > 0 {
				time.Sleep(interval - (time.Since(begin)+offset)%interval)
			}
			sent := time.Now()
			err := conn.produce(request)
			return time.Since(sent), err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// writersCommand lets many clients write one record at a time.
func writersCommand(args []string) error {
	c := newCrowd("writers", 500)
	interval := c.Duration("interval", 0, "each client sends one record in this time; 0: as many as it can")
	if err := c.setUp(args); err != nil {
		return err
	}
	if err := c.startWriters(*interval); err != nil {
		return err
	}
	return c.measureAndPrint()
}

// readersCommand lets many clients wait at the end of one partition, to which another client writes.
func readersCommand(args []string) error {
	c := newCrowd("readers", 200)
	interval := c.Duration("interval", 20*time.Millisecond, "the time between two records")
	if err := c.setUp(args); err != nil {
		return err
	}
	begin, value := time.Now(), randomValues(c.size)[0]
	write := func(conn *preparedConn) error {
		binary.BigEndian.PutUint64(value[len(value)-8:], uint64(time.Since(begin)))
		return conn.produce(prepareProduce(c.topic, 0, value))
	}
	conn, err := dialPrepared(c.seed, c.authority)
	if err != nil {
		return err
	}
	if err := errors.Join(retryFor(time.Minute, func() error { return write(conn) }), conn.conn.Close()); err != nil {
		return err
	}
	end := conn.lastOffset() + 1
	for range c.clients {
		request := prepareFetch(c.topic, end)
		err := c.start(c.seed, func(conn *preparedConn) (time.Duration, error) {
			records, _, err := conn.fetch(request)
			if len(records) == 0 {
				return 0, err
			}
			// A batch ends with the value of its last record, and one byte for the number of headers.
			return time.Since(begin) - time.Duration(binary.BigEndian.Uint64(records[len(records)-9:])), err
		})
		if err != nil {
			return err
		}
	}
	err = c.start(c.seed, func(conn *preparedConn) (time.Duration, error) {
		pause(*interval - time.Since(begin)%max(*interval, 1))
		return 0, write(conn)
	})
	if err != nil {
		return err
	}
	return c.measureAndPrint()
}

// commitsCommand lets many clients commit one offset at a time, each for 20 groups in turn.
func commitsCommand(args []string) error {
	c := newCrowd("commits", 50)
	if err := c.setUp(args); err != nil {
		return err
	}
	const groupsOfClient = 20
	err := withConnection(c.seed, c.authority, func(conn *preparedConn) error { // creates the topic of offsets
		return retryFor(time.Minute, func() error {
			body, err := conn.exchange(prepare(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g0"}))
			if err != nil {
				return err
			}
			return errorAt(body)
		})
	})
	for i := 0; i < c.clients && err == nil; i++ {
		var requests [groupsOfClient][]byte
		for g := range requests {
			requests[g] = prepare(&kmsg.OffsetCommitRequest{Version: 7, Group: fmt.Sprint("g", i+g*c.clients), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: c.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}}},
			}})
		}
		sent := 0
		err = c.start(c.seed, func(conn *preparedConn) (time.Duration, error) {
			request, begin := requests[sent%groupsOfClient], time.Now()
			if sent++; sent <= groupsOfClient { // the coordinator may be loading
				return 0, retryFor(time.Minute, func() error { return conn.commit(request) })
			}
			err := conn.commit(request)
			return time.Since(begin), err
		})
	}
	if err != nil {
		return err
	}
	return c.measureAndPrint()
}

// catchUpCommand reads partition 0 of a topic from its start, while writers write to another topic.
// The latencies are those of the writers, and the bytes those of the reader.
func catchUpCommand(args []string) error {
	c := newCrowd("catch-up", 20)
	if err := c.Parse(args); err != nil {
		return err
	}
	// The topic exists, and -partitions is that of the writers' topic.
	request := prepareFetch(c.topic, 0)
	if err := c.setUp(append(args, "-topic", c.topic+"-beside")); err != nil {
		return err
	}
	if err := c.startWriters(10 * time.Millisecond); err != nil {
		return err
	}
	var bytes int64
	r, err := c.measure(func() error {
		return withConnection(c.seed, c.authority, func(conn *preparedConn) error {
			for {
				records, end, err := conn.fetch(request)
				if bytes += int64(len(records)); err != nil || request.offset() >= end {
					return err
				}
			}
		})
	})
	if err != nil {
		return err
	}
	r.Bytes = bytes
	return printResult(r)
}
