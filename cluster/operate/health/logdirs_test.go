package health

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A broker reports faults of its partitions and of its log directories. In the cluster's health,
// these faults are problems. Each problem names the broker, the partitions and the reason.
func TestHealthReportsFaultsOfLogDirs(t *testing.T) {
	sent := message.DescribeLogDirsResponse{Results: []message.DescribeLogDirsResponseResult{
		{LogDir: "/data/logs", TotalBytes: 100e9, UsableBytes: 50e6},
		{LogDir: "/other", ErrorCode: wire.ErrKafkaStorageError, TotalBytes: -1, UsableBytes: -1},
	}}
	topic := message.DescribeLogDirsResponseTopic{Name: "orders"}
	for i := range 5 {
		topic.Partitions = append(topic.Partitions, message.DescribeLogDirsResponsePartition{PartitionIndex: wire.Partition(i), Fault: "append failed: no space left"})
	}
	topic.Partitions = append(topic.Partitions, message.DescribeLogDirsResponsePartition{PartitionIndex: 5}, message.DescribeLogDirsResponsePartition{PartitionIndex: 6, Fault: "read failed"})
	sent.Results[0].Topics = append(sent.Results[0].Topics, topic)
	const version = 4
	received := kmsg.NewPtrDescribeLogDirsResponse()
	received.Version = version
	if err := received.ReadFrom(sent.AppendTo(nil, version)); err != nil {
		t.Fatal(err)
	}
	const broker = 2
	survey := operate.Survey{Brokers: []*operate.Broker{{ID: broker, State: operate.StateAlive}}, QuorumErr: errors.New("not requested")}
	got := Assess(survey, nil, operate.NewLogDirs(broker, received))
	want := []string{
		"broker 2, orders-0, orders-1, orders-2 and 2 more: append failed: no space left",
		"broker 2, orders-6: read failed",
		"broker 2 cannot use its log directory /other: " + kerr.KafkaStorageError.Error(),
		"not requested",
	}
	if texts := textsOf(got.Problems); !slices.Equal(texts, want) {
		t.Errorf("got the problems\n%s\nwant\n%s", strings.Join(texts, "\n"), strings.Join(want, "\n"))
	}
	if p := got.Problems[0]; p.Kind != operate.PartitionsFaulty || p.Broker != 2 || len(p.Partitions) != 5 {
		t.Errorf("got %+v, want the kind %s with 5 partitions of broker 2", p, operate.PartitionsFaulty)
	}
	if notes := textsOf(got.Notes); len(notes) != 1 || !strings.Contains(notes[0], "50 MB left of 100 GB") {
		t.Errorf("got the notes %q, want one that says that 50 MB of 100 GB are left", notes)
	}
}
