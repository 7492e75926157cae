//go:build linux

package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// pacedValueBytes is also in Paced.java and paced.py.
const pacedValueBytes = 1000

// zoneLoad has what the clients of a row have done. They end with the row's process.
type zoneLoad struct {
	readBytes atomic.Int64

	mu        sync.Mutex
	latencies []time.Duration
}

func (l *zoneLoad) takeLatencies() []time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.latencies
	l.latencies = nil
	return taken
}

// startLoad starts the clients. Producers and consumers have machines of their own, so that their addresses tell their bytes apart.
func (c *zoneCluster) startLoad(library string, hasKeys bool) (*zoneLoad, error) {
	program, err := prepareLibrary(library, "Paced", c.Dir)
	if err != nil {
		return nil, err
	}
	debug.SetGCPercent(800) // the consumers have a small heap, and allocate all that they read
	l := &zoneLoad{}
	var producers, consumers []*machine
	for _, broker := range c.machines {
		producer, producerErr := newMachine(10+broker.id, broker.logFile+".producer", false)
		consumer, consumerErr := newMachine(20+broker.id, os.DevNull, false)
		if err := errors.Join(producerErr, consumerErr); err != nil {
			return nil, err
		}
		producers = append(producers, producer)
		consumers = append(consumers, consumer)
		for group := range c.groups {
			if err := l.consume(consumer, kgo.SeedBrokers(c.seeds...), kgo.Rack(broker.rack()), kgo.ConsumerGroup(fmt.Sprint("g", group))); err != nil {
				return nil, err
			}
		}
		arguments := []string{sickTopic, strconv.Itoa(c.rate * c.tickMs / len(c.machines)), strconv.Itoa(c.tickMs), strconv.FormatBool(hasKeys)}
		if err := l.produce(producer, slices.Concat(program, arguments, c.settingsNear(broker), strings.Fields(c.clientSettings))); err != nil {
			return nil, err
		}
	}
	return l, errors.Join(c.countTraffic("producers", producers), c.countTraffic("nodes", c.machines), c.countTraffic("consumers", consumers))
}

// settingsNear returns the settings of a client in the zone of a broker.
func (c *zoneCluster) settingsNear(broker *machine) []string {
	return []string{"bootstrap.servers=" + strings.Join(c.seeds, ","), "client.rack=" + broker.rack()}
}

func (l *zoneLoad) consume(m *machine, options ...kgo.Opt) error {
	dial := func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = m.inside(func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
	// A group takes seconds to form, and must not still be catching up after the warm-up.
	client, err := kgo.NewClient(append(options, kgo.Dialer(dial), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.ConsumeTopics(sickTopic))...)
	if err != nil {
		return err
	}
	go func() {
		for {
			l.readBytes.Add(int64(client.PollFetches(context.Background()).NumRecords() * pacedValueBytes))
		}
	}()
	return nil
}

func (l *zoneLoad) produce(m *machine, words []string) error {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stderr = m.logPipe
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400", "JAVA_TOOL_OPTIONS=-XX:+UseSerialGC") // these leave more CPU time to the brokers
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if micros, err := strconv.Atoi(lines.Text()); err == nil {
				l.mu.Lock()
				l.latencies = append(l.latencies, time.Duration(micros)*time.Microsecond)
				l.mu.Unlock()
			}
		}
	}()
	return m.inside(cmd.Start)
}

// franzPacedCommand does with franz-go what cluster/tests/e2e/clients/java/Paced.java does.
func franzPacedCommand(args []string) error {
	if len(args) < 5 {
		return errors.New("want TOPIC RECORDS MILLISECONDS KEYS NAME=VALUE; 'bench zones' runs this command")
	}
	records, recordsErr := strconv.Atoi(args[1])
	tick, tickErr := time.ParseDuration(args[2] + "ms")
	options, optionsErr := franzOptions(args[4:])
	// The other libraries do not compress by default either.
	client, err := kgo.NewClient(append(options, kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err := errors.Join(recordsErr, tickErr, optionsErr, err); err != nil {
		return err
	}
	out := bufio.NewWriterSize(os.Stdout, 512) // the client calls one promise at a time
	for due := time.Now(); ; due = due.Add(tick) {
		pause(time.Until(due))
		values := make([]byte, records*pacedValueBytes)
		rand.Read(values) // never fails
		for value := range slices.Chunk(values, pacedValueBytes) {
			record := &kgo.Record{Topic: args[0], Value: value}
			if args[3] == "true" {
				record.Key = value[:8]
			}
			client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
				if err == nil {
					fmt.Fprintln(out, time.Since(due).Microseconds())
				}
			})
		}
	}
}
