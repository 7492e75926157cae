//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"io"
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

// deployment is an ordered queue at its defaults, on a topic with twelve partitions. Three workers have one member of
// franz-go each, and a producer writes 50 records a second.
type deployment struct {
	*dataSimulation
	client  *kgo.Client
	effects workers.Effects
	stops   [3]func()

	mu        sync.Mutex
	writtenAt map[workers.Record]time.Time
}

const deployedTopic = "deployed"

// runDeployment checks that the keys keep their order, and that no more than some records wait longer than a time.
func runDeployment(t *testing.T, mayBeLate int, longest time.Duration, script func(d *deployment)) {
	runWithWriter(t, func(simulation *dataSimulation) {
		d := &deployment{dataSimulation: simulation, writtenAt: map[workers.Record]time.Time{}}
		var err error
		if d.client, err = kgo.NewClient(d.clientOptions(kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))...); err != nil {
			d.t.Fatal(err)
		}
		defer d.client.Close()
		_, err = kadm.NewClient(d.client).CreateTopic(d.t.Context(), 12, 3, nil, deployedTopic)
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
		stopWriting := repeatInBackground(20*time.Millisecond, func() { written++; d.write(strconv.Itoa(written % 100)) })
		d.pause(2 * time.Second)
		script(d)
		stopWriting()
		d.pause(40 * time.Second)
		for _, stop := range d.stops {
			stop()
		}
		d.checkWaits(written, mayBeLate, longest)
	})
}

func (d *deployment) write(key string) {
	d.client.Produce(context.Background(), &kgo.Record{Topic: deployedTopic, Key: []byte(key)}, func(r *kgo.Record, err error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if err == nil {
			d.writtenAt[workers.Record{Key: key, Offset: r.Offset}] = time.Now()
		}
	})
}

func (d *deployment) startWorker(i int) {
	ctx, cancel := context.WithCancel(context.Background())
	in, out := io.Pipe()
	var running sync.WaitGroup
	running.Go(func() { d.effects.Follow(in) })
	running.Go(func() {
		o := workers.Options{Topic: deployedTopic, Group: deployedTopic, Mode: workers.Share, Members: 1, WorkMillis: 10, FirstWorkMillis: 10}
		if err := errors.Join(workers.RunFranz(ctx, o, out, d.clientOptions()...), out.Close()); err != nil {
			d.addFailure("worker: %v", err)
		}
	})
	d.stops[i] = func() { cancel(); running.Wait() }
}

func (d *deployment) checkWaits(written, mayBeLate int, longest time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	waits := d.effects.Waits(d.writtenAt)
	if err := d.effects.CheckOrder(); err != nil || len(waits) < written {
		d.addFailure("each record is done in order: %d of %d are done; %v", len(waits), written, err)
	} else if waits[len(waits)-1-mayBeLate] > longest {
		d.addFailure("at most %d records wait longer than %s: the longest waits are %v", mayBeLate, longest, waits[len(waits)-20:])
	}
}

func TestNoKeyWaitsForADeploymentOfWorkers(t *testing.T) {
	runDeployment(t, 0, 500*time.Millisecond, func(d *deployment) {
		for i := range 4 * len(d.stops) {
			d.stops[i%len(d.stops)]()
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
