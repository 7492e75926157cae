package node

import (
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cluster/remote/bucketlink"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/wire"
)

func openReplicationStore(settings map[string]string) (store.Store, error) {
	return bucketlink.OpenStore(settings[config.ReplicationBucketURL], settings[config.BucketURL], settings[config.RestoreURL])
}

// startBucketTransport starts the transport for replication through a bucket. A broker without a bucket
// has one too, which tells the health when a topic would need it.
func startBucketTransport(n *Node) *bucketlink.Transport {
	o := bucketlink.Options{
		Cluster: n.dir.Cluster, MinBytes: bucketlink.BreakEvenBytes, MemoryBytes: requestBudget(memory.Limit()),
		CrossesRacks: func(id wire.BrokerID) bool { return n.metadata.Image().Broker(id).IsOutside(n.dir.Rack) },
		LagMax: func() time.Duration {
			return config.Milliseconds(n.settings.Int(n.metadata.Image(), "replica.lag.time.max.ms"))
		},
		Duty: n.duties.Start(n.run.ctx, background.BucketReplication, ""), Log: n.log,
	}
	o.Store, o.NoStore = openReplicationStore(n.config.Settings)
	if o.NoStore != nil && n.config.Settings[config.ReplicationBucketURL] != "" {
		n.log.Warn("this broker replicates without a bucket", "error", o.NoStore)
	}
	if n.testHooks.TuneBucketTransport != nil {
		n.testHooks.TuneBucketTransport(&o)
	}
	t := bucketlink.New(o)
	n.metrics.AddBucketReplicationMetrics(t.Status)
	n.run.background.Go(func() { t.Run(n.run.ctx) })
	return t
}
