package e2e

import (
	"fmt"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Apache Flink copies a topic with its exactly-once sink, while Flink and brokers are killed and
// suspended. The committed records of the copy are those of the first topic, each once.
func TestTransactionsOfFlink(t *testing.T) {
	tier.Second(t)
	path := compileJava(t, "flink", "FlinkCopy.java")
	c := startTxnCluster(t)
	client := c.client(kgo.DefaultProduceTopic("in"))
	defer client.Close()
	admin := kadm.NewClient(client)
	if r, err := admin.CreateTopics(t.Context(), 4, 3, nil, "in", "out"); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	checkpoints := t.TempDir()
	flink := supervise(t, "Flink", func() *exec.Cmd { return javaProgram(path, "FlinkCopy", c.servers, checkpoints) })

	written := 0
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			var records []*kgo.Record
			for range 20 {
				records = append(records, kgo.StringRecord(strconv.Itoa(written)))
				written++
			}
			if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
				t.Errorf("write: %v", err)
				return
			}
			select {
			case <-stop:
				return
			case <-time.After(50 * time.Millisecond):
			}
		}
	}()
	eventually(t, "the first records are copied", func() error {
		if copied := len(flatten(c.readCommitted("out"))); copied == 0 {
			return fmt.Errorf("no record is copied")
		}
		return nil
	})
	c.disturb(func(n int) { disturbProgram([]*supervised{flink}, n) })
	close(stop)
	<-stopped

	var copied []string
	eventually(t, "all records are copied", func() error {
		if copied = flatten(c.readCommitted("out")); len(copied) < written {
			return fmt.Errorf("%d of %d records are copied", len(copied), written)
		}
		return nil
	})
	copyCounts := map[string]int{}
	for _, record := range copied {
		copyCounts[record]++
	}
	wrong := 0
	for i := range written {
		if n := copyCounts[strconv.Itoa(i)]; n != 1 {
			if wrong++; wrong <= 5 {
				t.Errorf("record %d was copied %d times, want once", i, n)
			}
		}
	}
	t.Logf("%d records were written, and the copy has %d records; %d of the written records are missing in the copy, or are there several times", written, len(copied), wrong)
	flink.stop()
	c.checkNothingOpen(admin)
}

// flatten returns the records of all partitions.
func flatten(partitions map[string][]string) (out []string) {
	for _, records := range partitions {
		out = append(out, records...)
	}
	return out
}
