//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/workers"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// workEvent is a row of 'bench workers' in which something happens to a deployment, while records trickle in.
type workEvent struct {
	name, text string
	happen     func(*deployment) error
}

var workEvents = []workEvent{
	{"long", "one job takes 20 s", (*deployment).writeLongJob},
	{"killed", "a program is killed while it is idle", (*deployment).killIdleProgram},
	{"deploy", "a rolling deployment of the programs", (*deployment).replacePrograms},
	{"restart", "a rolling restart of the brokers", (*deployment).restartBrokers},
}

// deployment is an ordered queue with three programs of two members each.
type deployment struct {
	*workBench
	ctx      context.Context
	programs [3]*launch.Process
	effects  workers.Effects

	writing   sync.Mutex // stops the trickle while it is locked
	mu        sync.Mutex // guards writtenAt
	writtenAt map[workers.Record]time.Time
}

func (w *workBench) printWaits(e workEvent, library string, runs int) error {
	var longest []float64
	var late []int
	for range runs {
		waits, err := w.measureWaits(e)
		if err != nil {
			return err
		}
		inTime, _ := slices.BinarySearch(waits, time.Second)
		longest, late = append(longest, waits[len(waits)-1].Seconds()), append(late, len(waits)-inTime)
	}
	fmt.Printf("| %s | %s | the longest wait of a key, s: %.2f | records that waited over 1 s: %d | | |\n", e.text, library, longest, late)
	return nil
}

func (w *workBench) measureWaits(e workEvent) (waits []time.Duration, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	defer cancel()
	d := &deployment{workBench: w, ctx: ctx, writtenAt: map[workers.Record]time.Time{}}
	if err := w.createQueue(ctx, spreadPartitions, orderByKey); err != nil {
		return nil, err
	}
	for i := range d.programs {
		if err := d.start(i); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, d.programs[i].Kill()) }()
	}
	if err := w.awaitMembers(ctx, 2*len(d.programs)); err != nil {
		return nil, err
	}
	trickling, endTrickle := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { d.trickle(trickling) })
	pause(time.Second)
	err = e.happen(d)
	pause(3 * time.Second)
	endTrickle()
	running.Wait()
	if err = errors.Join(err, d.awaitEffects(), d.effects.CheckOrder()); err != nil {
		return nil, err
	}
	for _, wait := range d.effects.Waits(d.writtenAt) {
		waits = append(waits, wait.Duration())
	}
	return waits, nil
}

func (d *deployment) start(i int) (err error) {
	o := workers.Options{Bootstrap: d.broker.addr, Topic: d.topic, Group: d.topic, Mode: workers.Share, Members: 2, WorkMillis: 10, FirstWorkMillis: 10}
	d.programs[i], err = d.startProgram(o, &d.effects, os.Stderr)
	return err
}

// trickle writes 100 records a second, with 1,000 keys.
func (d *deployment) trickle(ctx context.Context) {
	for i := 0; backoff.Sleep(ctx, 10*time.Millisecond); i++ {
		d.writing.Lock()
		d.writeKey(strconv.Itoa(i % 1000))
		d.writing.Unlock()
	}
}

func (d *deployment) writeKey(key string) {
	d.client.Produce(d.ctx, &kgo.Record{Topic: d.topic, Key: []byte(key)}, func(r *kgo.Record, err error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if err == nil {
			d.writtenAt[workers.Record{Key: key, Offset: r.Offset}] = time.Now()
		}
	})
}

// awaitEffects waits until all records are done. Nothing must be written meanwhile.
func (d *deployment) awaitEffects() error {
	if err := d.client.Flush(d.ctx); err != nil {
		return err
	}
	return retryFor(90*time.Second, func() error {
		d.mu.Lock()
		defer d.mu.Unlock()
		if done := d.effects.Records(); done < len(d.writtenAt) {
			return fmt.Errorf("%d of %d records are done", done, len(d.writtenAt))
		}
		return nil
	})
}

func (d *deployment) writeLongJob() error {
	d.writeKey(workers.LongKey)
	pause(5 * time.Second)
	return nil
}

func (d *deployment) killIdleProgram() error {
	d.writing.Lock()
	defer d.writing.Unlock()
	err := d.awaitEffects()
	pause(time.Second) // until the last records are acknowledged
	return errors.Join(err, d.programs[0].Kill())
}

func (d *deployment) replacePrograms() error {
	for i, p := range d.programs {
		if err := errors.Join(p.Stop(syscall.SIGTERM, time.Minute), p.Kill()); err != nil {
			return err
		}
		if err := errors.Join(d.start(i), d.awaitMembers(d.ctx, 2*len(d.programs))); err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) restartBrokers() error {
	for _, n := range d.nodes {
		if err := errors.Join(n.end(syscall.SIGTERM), n.start(d.binary, "start", "--client", n.client)); err != nil {
			return err
		}
		pause(3 * time.Second) // until its replicas are in sync
	}
	d.workBench.broker = brokerOf(d.nodes)
	return nil
}
