package servecmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// testRoundTrip is 'helm test'. Its topic has as many partitions as there are pods, so that each broker leads one.
func testRoundTrip(c *cli.Context) error {
	s, err := connectToAllPods(c)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := context.WithTimeout(c.Context, 2*connection.RequestTimeout)
	defer cancel()
	topic, partitions := "kraftgo-test-"+strings.ToLower(rand.Text()[:8]), c.Int("pods")
	created, err := s.Cluster.CreateTopics(ctx, operate.NewTopic{Partitions: int32(partitions), Replicas: -1}, topic)
	if err = errors.Join(err, created[topic]); err != nil {
		return exit.Refuse("%w", err)
	}
	err = writeAndRead(ctx, s.Options, topic, partitions)
	cleanup, cancelCleanup := context.WithTimeout(context.WithoutCancel(ctx), connection.RequestTimeout)
	defer cancelCleanup()
	deleted, deleteErr := s.Cluster.DeleteTopics(cleanup, topic)
	if err != nil {
		return exit.Refuse("%w", errors.Join(err, deleteErr, deleted[topic]))
	}
	if err := errors.Join(deleteErr, deleted[topic]); err != nil {
		output.PrintNote(c, "note: the topic stays: %v", err) // delete.topic.enable may be false
	}
	_, err = fmt.Fprintf(c.App.Writer, "wrote and read %s\n", plural.Count(partitions, "record"))
	return err
}

// writeAndRead writes a record to each partition of an empty topic, and checks that it reads them back.
func writeAndRead(ctx context.Context, options []kgo.Opt, topic string, partitions int) error {
	client, err := kgo.NewClient(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.ConsumeTopics(topic))...)
	if err != nil {
		return err
	}
	defer client.Close()
	text := func(partition int32) string { return topic + ":" + strconv.Itoa(int(partition)) }
	for p := range int32(partitions) {
		record := &kgo.Record{Topic: topic, Partition: p, Key: []byte("test"), Value: []byte(text(p))}
		if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
			return fmt.Errorf("write to %s: %w", text(p), err)
		}
	}
	for read := 0; read < partitions; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read %s: %w", topic, err)
		}
		for _, r := range fetches.Records() {
			if read++; string(r.Value) != text(r.Partition) {
				return fmt.Errorf("read %q from %s, which was not written there", r.Value, text(r.Partition))
			}
		}
	}
	return nil
}
