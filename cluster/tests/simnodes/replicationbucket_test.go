//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/remote/bucketlink"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// replicationBucket lets the topics of a [dataSimulation] replicate through a bucket that has faults of its
// own. All checks of the run hold unchanged. At the end, the objects from the time of the faults are deleted.
type replicationBucket struct {
	*dataSimulation
	random    *rand.Rand
	store     *simulated.Bucket
	leftovers []string // the objects at the end of the faults
}

// drawReplicationBucket returns a bucket for every second run that has racks and no SIM_MENU, and for each run
// whose SIM_MENU has "replication bucket". Otherwise it returns nil.
func (d *dataSimulation) drawReplicationBucket() *replicationBucket {
	random := rand.New(rand.NewPCG(d.seed, 41))
	if len(fromMenu([]string{"replication bucket"})) > 0 {
		d.racks = max(d.racks, 2+random.IntN(2))
	} else if d.racks == 0 || random.IntN(2) == 0 || os.Getenv("SIM_MENU") != "" {
		return nil
	}
	return d.newReplicationBucket(random, 64<<random.IntN(4))
}

// The parameter minBytes replaces the break-even, since the writers of a simulation are slow.
func (d *dataSimulation) newReplicationBucket(random *rand.Rand, minBytes int) *replicationBucket {
	b := &replicationBucket{dataSimulation: d, random: random, store: simulated.NewBucket(rand.New(rand.NewPCG(d.seed, 42)))}
	d.tuneBucketTransport = func(o *bucketlink.Options) {
		o.Store = b.store
		o.MinBytes = minBytes
	}
	return b
}

func (b *replicationBucket) enable(ctx context.Context, isOn bool, topics ...string) error {
	client, err := kgo.NewClient(b.clientOptions()...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	admin := kadm.NewClient(client)
	if len(topics) == 0 {
		all, err := admin.ListTopics(ctx)
		if err != nil {
			return err
		}
		topics = all.Names()
	}
	_, err = admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: config.ReplicationBucketEnable, Value: new(fmt.Sprint(isOn))}}, topics...)
	return err
}

// start opts all topics in, at times out, and causes faults of the bucket. b may be nil.
func (b *replicationBucket) start() (end func()) {
	if b == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for step := 0; ctx.Err() == nil; step++ {
			b.store.SetFault("", 0)
			if step%2 == 0 {
				_ = b.enable(ctx, step == 0 || b.random.IntN(8) > 0) // fails during some faults, and below its level
			} else {
				kind := simulated.BucketFaults[b.random.IntN(len(simulated.BucketFaults))]
				share := []float64{0.05, 0.3, 1}[b.random.IntN(3)]
				b.note("the replication bucket %s in %.0f %% of its requests", kind, 100*share)
				b.store.SetFault(kind, share)
			}
			backoff.Sleep(ctx, time.Duration(2+b.random.IntN(6))*time.Second)
		}
	}()
	return func() {
		cancel()
		<-done
		b.store.SetFault("", 0)
		b.leftovers = namesIn(&b.store.Now)
	}
}

func namesIn(s *store.Memory) (names []string) {
	for name := range s.List(context.Background(), "", "") {
		names = append(names, name)
	}
	return names
}

func (b *replicationBucket) checkEnd() {
	if b == nil || b.hasFailed() {
		return
	}
	b.t.Logf("%d responses were uploaded to the replication bucket", len(namesIn(&b.store.Ever)))
	b.awaitNoProblem(2*time.Minute, "the objects of the replication bucket are deleted", func() string {
		for _, name := range b.leftovers {
			if _, err := b.store.Now.Get(context.Background(), name, 1, nil); err == nil {
				return name + " is left"
			}
		}
		return ""
	})
}
