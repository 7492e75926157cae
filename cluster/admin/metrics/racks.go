package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/remote/bucketlink"
)

func counterOf(name, help string, read func() int64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(read()) })
}

// AddRackMetrics adds the bytes that this broker sends to other racks.
func (m *Metrics) AddRackMetrics(replication, consumers func() int64) {
	m.Registry.MustRegister(
		counterOf("kraftgo_cross_rack_replication_bytes_total", "Bytes of records sent directly to followers in other racks.", replication),
		counterOf("kraftgo_cross_rack_consumer_bytes_total", "Bytes of records sent to consumers whose client.rack is another rack. Share groups do not count.", consumers))
}

// AddBucketReplicationMetrics adds the state of the replication through a bucket.
func (m *Metrics) AddBucketReplicationMetrics(read func() bucketlink.Status) {
	m.Registry.MustRegister(
		counterOf("kraftgo_replication_bucket_bytes_total", "Bytes sent to followers through the bucket.", func() int64 { return read().UploadedBytes }),
		counterOf("kraftgo_replication_bucket_objects_total", "Objects uploaded for followers. Each is also downloaded and deleted.", func() int64 { return read().UploadedObjects }),
		counterOf("kraftgo_replication_bucket_failures_total", "Uploads for followers and downloads from leaders that failed or were late.", func() int64 { return read().Failures }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kraftgo_replication_bucket_fallback", Help: "1 while this broker replicates directly because its replication bucket is slow, failing or not set.",
		}, func() float64 {
			if read().IsFallingBack {
				return 1
			}
			return 0
		}))
}
