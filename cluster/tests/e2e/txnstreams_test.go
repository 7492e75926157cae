package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Two instances of Kafka Streams count words with exactly_once_v2, while instances and brokers are
// killed and suspended. The committed counts of each word are 1, 2, 3 and so on up to the number of
// its occurrences, without a gap and without a repetition.
func TestTransactionsOfStreams(t *testing.T) {
	tier.Second(t)
	path := compileJava(t, "connect", "Words.java") // the jars of Connect include those of Kafka Streams
	c := startTxnCluster(t)
	client := c.client(kgo.DefaultProduceTopic("lines"))
	defer client.Close()
	admin := kadm.NewClient(client)
	if r, err := admin.CreateTopics(t.Context(), 4, 3, nil, "lines", "counts"); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	var instances []*supervised
	for i := range 2 {
		dir := t.TempDir()
		instances = append(instances, supervise(t, fmt.Sprint("Streams instance ", i+1), func() *exec.Cmd {
			return javaProgram(path, "Words", c.servers, dir)
		}))
	}

	want := map[string]int{}
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		random := rand.New(rand.NewPCG(1, 2))
		for {
			var lines []*kgo.Record
			for range 10 {
				var words []string
				for range 5 {
					word := fmt.Sprint("word", random.IntN(40))
					want[word]++
					words = append(words, word)
				}
				lines = append(lines, kgo.StringRecord(strings.Join(words, " ")))
			}
			if err := client.ProduceSync(t.Context(), lines...).FirstErr(); err != nil {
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
	eventually(t, "the first words are counted", func() error {
		if counts, err := c.committedCounts(); err != nil || len(counts) < 40 {
			return fmt.Errorf("%d words are counted (%v), want 40", len(counts), err)
		}
		return nil
	})
	c.disturb(func(n int) { disturbProgram(instances, n) })
	close(stop)
	<-stopped

	total := 0
	for _, n := range want {
		total += n
	}
	// On a busy machine the instances may have much left to count. So the test fails only after two
	// minutes without progress.
	for fewestMissing := total + 1; fewestMissing > 0; {
		eventually(t, "more words are counted", func() error {
			pauseFor(t, time.Second) // to read all counts takes processor time from the instances
			counts, err := c.committedCounts()
			if err != nil {
				return err
			}
			missing := 0
			for word, n := range want {
				missing += max(n-len(counts[word]), 0)
			}
			if missing >= fewestMissing {
				return fmt.Errorf("%d of %d words are not counted", missing, total)
			}
			fewestMissing = missing
			return nil
		})
	}
	counts, err := c.committedCounts()
	if err != nil {
		t.Fatal(err)
	}
	var wrong []error
	for word, n := range want {
		for i, count := range counts[word] {
			if count != i+1 || i >= n {
				wrong = append(wrong, fmt.Errorf("committed count number %d of the word %s is %d, and the word has %d counts; want the counts 1 to %d, in this order", i+1, word, count, len(counts[word]), n))
				break
			}
		}
	}
	if len(wrong) > 0 {
		t.Errorf("%d of %d words are counted wrongly: %v", len(wrong), len(want), errors.Join(wrong...))
	}
	t.Logf("%d words were written", total)
	for _, p := range instances {
		p.stop()
	}
	c.checkNothingOpen(admin)
}

// committedCounts returns the committed counts of each word, in order.
func (c *txnCluster) committedCounts() (map[string][]int, error) {
	stdout, stderr, err := c.command("consume", "counts", "--until", "end", "--isolation", "read_committed", "--format", `%k %v\n`)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, stderr)
	}
	out := map[string][]int{}
	for line := range strings.Lines(stdout) {
		word, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		count, err := strconv.Atoi(text)
		if err != nil {
			return nil, err
		}
		out[word] = append(out[word], count)
	}
	return out, nil
}
