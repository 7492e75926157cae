//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/workers"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// deployment is an ordered queue at its defaults. Each worker has one member of franz-go, and a producer writes 50 records
// a second.
type deployment struct {
	*dataSimulation
	client  *kgo.Client
	effects workers.Effects
	stops   []func(isCrash bool)
	started int
	running sync.WaitGroup // the workers, also those that have crashed

	events      []string
	causesMu    sync.Mutex
	causes      []workers.Cause
	lockedUntil time.Time // when the last lock ends that no worker holds

	mu        sync.Mutex
	writtenAt map[workers.Record]time.Time
}

type deploymentShape struct {
	partitions    int32
	workers, keys int
	isCompacted   bool
}

const deployedTopic = "deployed"

// runDeployment has three workers on twelve partitions. It checks that no more than some records wait longer than a time.
func runDeployment(t *testing.T, mayBeLate int, longest time.Duration, script func(d *deployment)) {
	runWithWriter(t, func(simulation *dataSimulation) {
		deploy(simulation, deploymentShape{partitions: 12, workers: 3, keys: 100}, script, func(d *deployment) {
			if waits := d.effects.Waits(d.writtenAt); waits[len(waits)-1-mayBeLate].Duration() > longest {
				d.addFailure("at most %d records wait longer than %s: the longest waits are %v", mayBeLate, longest, waits[len(waits)-5:])
			}
		})
	})
}

// deploy runs a script beside a queue. It calls check if all records were done in order.
func deploy(simulation *dataSimulation, shape deploymentShape, script, check func(d *deployment)) {
	d := &deployment{dataSimulation: simulation, writtenAt: map[workers.Record]time.Time{}, stops: make([]func(bool), shape.workers)}
	var err error
	if d.client, err = kgo.NewClient(d.clientOptions(kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))...); err != nil {
		d.t.Fatal(err)
	}
	defer d.client.Close()
	settings := map[string]*string{}
	if shape.isCompacted {
		settings = map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("5000"), "min.cleanable.dirty.ratio": new("0")}
	}
	_, err = kadm.NewClient(d.client).CreateTopic(d.t.Context(), shape.partitions, 3, settings, deployedTopic)
	group := operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: deployedTopic}
	ordering := operate.SettingChange{Name: config.ShareOrdering, Value: new(config.OrderByKey)}
	if err = errors.Join(err, operate.NewClient(d.client).ChangeSettings(d.t.Context(), group, []operate.SettingChange{ordering})); err != nil {
		d.addFailure("could not create the queue: %v", err)
		return
	}
	for i := range d.stops {
		d.startWorker(i)
	}
	d.pause(10 * time.Second)
	written := 0
	stopWriting := repeatInBackground(20*time.Millisecond, func() { written++; d.write(strconv.Itoa(written % shape.keys)) })
	d.pause(2 * time.Second)
	script(d)
	stopWriting()
	_ = d.client.Flush(d.t.Context()) // a failed record is counted below
	d.mu.Lock()
	defer d.mu.Unlock()
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end) && len(d.effects.Unfinished(d.writtenAt, shape.isCompacted)) > 0; {
		d.pause(time.Second)
	}
	for _, stop := range d.stops {
		stop(false)
	}
	d.running.Wait()
	if left, err := d.effects.Unfinished(d.writtenAt, shape.isCompacted), d.effects.CheckOrder(); err != nil || len(left) > 0 || len(d.writtenAt) < written {
		d.addFailure("each record is done in order: %d of %d are written, and %d are not done; %v; %+v, after %q", len(d.writtenAt), written, len(left), err, shape, d.events)
		return
	}
	check(d)
}

func (d *deployment) write(key string) {
	d.client.Produce(context.Background(), &kgo.Record{Topic: deployedTopic, Key: []byte(key), Value: []byte("job")}, func(r *kgo.Record, err error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if err == nil && key != workers.Failing {
			d.writtenAt[workers.Record{Key: key, Offset: r.Offset}] = time.Now()
		}
	})
}

// startWorker replaces a worker's entry in stops. Each worker has its own host, which a crash takes off the network.
func (d *deployment) startWorker(i int) {
	d.started++
	host := fmt.Sprint("10.9.0.", d.started)
	dial := d.net.Dialer(host)
	options := d.clientOptions(kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }))
	ctx, cancel := context.WithCancel(context.Background())
	in, out := io.Pipe()
	ended := make(chan struct{})
	d.running.Go(func() { defer close(ended); d.effects.Follow(in) })
	d.running.Go(func() {
		o := workers.Options{Topic: deployedTopic, Group: deployedTopic, Mode: workers.Failing, Members: 1, WorkMillis: 10, FirstWorkMillis: 10}
		if err := errors.Join(workers.RunFranz(ctx, o, out, options...), out.Close()); err != nil {
			d.addFailure("worker: %v", err)
		}
	})
	d.stops[i] = func(isCrash bool) {
		if isCrash {
			d.net.Detach(host)
		}
		if cancel(); !isCrash {
			<-ended
		}
	}
}

func TestNoKeyWaitsForADeploymentOfWorkers(t *testing.T) {
	runDeployment(t, 0, 500*time.Millisecond, func(d *deployment) {
		for i := range 4 * len(d.stops) {
			d.stops[i%len(d.stops)](false)
			d.startWorker(i % len(d.stops))
			d.pause(1013 * time.Millisecond)
		}
	})
}

func TestNoKeyWaitsLongForARestartOfBrokers(t *testing.T) {
	runDeployment(t, 0, 3*time.Second, func(d *deployment) {
		for _, x := range d.nodes {
			x.stop()
			x.start(asMember)
			d.awaitWell()
		}
	})
}

// The busy member has fetched one record ahead from each broker.
func TestOtherKeysDoNotWaitForALongJob(t *testing.T) {
	runDeployment(t, 3, time.Second, func(d *deployment) {
		d.write(workers.LongKey)
		d.pause(workers.LongWork)
	})
}
