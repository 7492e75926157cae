//go:build synctests

package simnodes

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
)

func TestSentLettersOutlastTheRetentionOfOffsets(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		for _, x := range d.nodes {
			x.disk.settings = map[string]string{"offsets.retention.minutes": "1"}
			x.restartWith("offsets.retention.check.interval.ms", "1000")
			d.awaitWell()
		}
		ctx := d.t.Context()
		client, err := kgo.NewClient(d.clientOptions()...)
		if err != nil {
			d.t.Fatal(err)
		}
		defer client.Close()
		admin, cluster := kadm.NewClient(client), operate.NewClient(client)
		letter := &kgo.Record{Topic: "dlq.jobs", Value: []byte("job")}
		for name, value := range map[string]string{"topic": "jobs", "partition": "0", "offset": "0", "group": "workers"} {
			letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)})
		}
		var ordinary kadm.Offsets
		ordinary.AddOffset("jobs", 0, 0, -1)
		_, err = admin.CreateTopics(ctx, 1, 3, nil, "jobs", letter.Topic)
		d.pause(time.Second)
		if err = errors.Join(err, client.ProduceSync(ctx, letter).FirstErr(), admin.CommitAllOffsets(ctx, "ordinary", ordinary)); err != nil {
			d.addFailure("could not write the letter: %v", err)
		}
		for _, want := range []queues.ResendResult{{Sent: 1}, {SentBefore: 1}} {
			letters, err := queues.FindDeadLetters(ctx, cluster, "workers", queues.DeadLetterQuery{Topic: letter.Topic})
			got, sendErr := queues.ResendDeadLetters(ctx, cluster, letters, queues.Resend{Target: "jobs"})
			if err = errors.Join(err, sendErr); err != nil || got != want {
				d.addFailure("a letter is sent once: got %+v and %v, want %+v", got, err, want)
			}
			d.wait(5*time.Minute, "the offset of an ordinary group expires", func() bool {
				d.pause(10 * time.Second)
				offsets, err := admin.FetchOffsets(ctx, "ordinary")
				return err == nil && len(offsets) == 0
			})
			d.pause(10 * time.Second)
		}
	})
}
