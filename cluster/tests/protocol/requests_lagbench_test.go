package protocol

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
)

// BenchmarkGroupLag measures the lags of 100 groups, each of which is behind in 1000 partitions.
// The metric cpu-ms is the processor time of the whole process.
func BenchmarkGroupLag(b *testing.B) {
	const groups, partitions, records = 100, 1000, 20
	n := kraftgotest.Start(b, nil)
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Client()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopic(b.Context(), partitions, 1, nil, "orders"); err != nil {
		b.Fatal(err)
	}
	for range records { // each in a batch of its own
		var round []*kgo.Record
		for p := range int32(partitions) {
			round = append(round, &kgo.Record{Topic: "orders", Partition: p, Value: make([]byte, 1000)})
		}
		if err := c.ProduceSync(b.Context(), round...).FirstErr(); err != nil {
			b.Fatal(err)
		}
	}
	for g := range groups {
		var offsets kadm.Offsets
		for p := range int32(partitions) {
			offsets.Add(kadm.Offset{Topic: "orders", Partition: p, At: int64(g % records), LeaderEpoch: -1})
		}
		wait.Until(b, "the offsets are committed", func() bool { return admin.CommitAllOffsets(b.Context(), fmt.Sprint("group", g), offsets) == nil })
	}
	begun, measured := processorTime(b), 0
	for b.Loop() {
		lags, err := hooks.PartsOf(n.Node()).MeasureLags(b.Context())
		if err != nil || len(lags) != groups || lags[0].Records == 0 || lags[0].Behind.Age == 0 {
			b.Fatalf("got %d lags, error %v; want %d lags, of which the first is above 0", len(lags), err, groups)
		}
		measured++
	}
	b.ReportMetric(float64((processorTime(b)-begun).Microseconds())/1000/float64(measured), "cpu-ms/op")
}

// processorTime returns how long this process has kept a processor busy.
func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
