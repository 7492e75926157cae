package e2e

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// wordWriter writes about 100 numbered lines per second to the input of Words.java. It notes when
// each was sent and acknowledged.
type wordWriter struct {
	cluster *txnCluster
	client  *kgo.Client
	first   int    // the number of the first line
	stop    func() // returns when no further line is sent

	mu struct {
		sync.Mutex
		lines []writtenLine
	}
}

type writtenLine struct {
	text    string
	sentAt  time.Time
	ackedAt time.Time // zero without an acknowledgement
}

// linePaddingBytes makes the logs of a long run large enough for pieces. The padding is in the key,
// after the line's number, since Words.java ignores the key.
const linePaddingBytes = 1000

func startWordWriter(c *txnCluster, first int) *wordWriter {
	w := &wordWriter{cluster: c, client: c.client(kgo.DefaultProduceTopic("lines")), first: first}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		random := rand.New(rand.NewPCG(uint64(first), 2))
		for ; ctx.Err() == nil; <-time.After(50 * time.Millisecond) {
			for range 5 {
				w.send(random)
			}
		}
	})
	w.stop = func() { cancel(); running.Wait() }
	c.t.Cleanup(w.abandon)
	return w
}

// send does not wait for the acknowledgement, so that one partition does not hold up the others.
func (w *wordWriter) send(random *rand.Rand) {
	words := make([]string, 5)
	for i := range words {
		words[i] = fmt.Sprint("word", random.IntN(200))
	}
	text, padding := strings.Join(words, " "), make([]byte, linePaddingBytes)
	cryptorand.Read(padding)
	w.mu.Lock()
	i := len(w.mu.lines)
	w.mu.lines = append(w.mu.lines, writtenLine{text: text, sentAt: time.Now()})
	w.mu.Unlock()
	key := fmt.Sprintf("%d:%s", w.first+i, base64.StdEncoding.EncodeToString(padding))
	w.client.TryProduce(context.Background(), kgo.KeyStringRecord(key, text), func(_ *kgo.Record, err error) {
		if err == nil {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.mu.lines[i].ackedAt = time.Now()
		}
	})
}

// abandon stops writing, and does not wait for acknowledgements.
func (w *wordWriter) abandon() {
	w.stop()
	w.client.Close()
}

// finish stops writing. The test fails unless all lines are acknowledged.
func (w *wordWriter) finish() {
	t := w.cluster.t
	t.Helper()
	w.stop()
	eventually(t, "all lines are acknowledged", func() error {
		if missing := w.next() - w.first - len(w.ackedBefore(time.Now())); missing > 0 {
			return fmt.Errorf("%d are not", missing)
		}
		return nil
	})
}

// next returns the number that the next line would have.
func (w *wordWriter) next() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.first + len(w.mu.lines)
}

// ackedBefore returns the numbers of the lines that were acknowledged before a time.
func (w *wordWriter) ackedBefore(at time.Time) (numbers []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, l := range w.mu.lines {
		if !l.ackedAt.IsZero() && l.ackedAt.Before(at) {
			numbers = append(numbers, w.first+i)
		}
	}
	return numbers
}

// compare returns an error unless lines has all that were acknowledged before a time, and only
// lines that were sent before it.
func (w *wordWriter) compare(lines map[int]string, at time.Time) error {
	for _, number := range w.ackedBefore(at) {
		if _, ok := lines[number]; !ok {
			return fmt.Errorf("line %d is missing, though it was acknowledged before %s", number, at)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for number, text := range lines {
		i := number - w.first
		if i < 0 || i >= len(w.mu.lines) || w.mu.lines[i].text != text {
			return fmt.Errorf("line %d is %q, which was not written", number, text)
		}
		// The time of a point is rounded down to milliseconds.
		if late := w.mu.lines[i].sentAt.Sub(at); late > time.Millisecond {
			return fmt.Errorf("line %d is there, though it was sent %s after %s", number, late, at)
		}
	}
	return nil
}

// readLines returns the committed input by the numbers of the lines. The test fails if a number
// occurs twice, or if a record is not from a wordWriter.
func readLines(c *txnCluster) map[int]string {
	c.t.Helper()
	lines := map[int]string{}
	for record := range strings.Lines(c.mustCommand("consume", "lines", "--from", "start", "--until", "end", "--isolation", "read_committed", "--format", `%k %v\n`)) {
		key, text, _ := strings.Cut(strings.TrimSuffix(record, "\n"), " ")
		digits, _, _ := strings.Cut(key, ":")
		number, err := strconv.Atoi(digits)
		if _, isDuplicate := lines[number]; err != nil || isDuplicate {
			c.t.Fatalf("the committed input has the line %q with the number %q, want a new number in each line", text, digits)
		}
		lines[number] = text
	}
	return lines
}

func countWords(lines map[int]string) map[string]int {
	occurrences := map[string]int{}
	for _, text := range lines {
		for word := range strings.FieldsSeq(text) {
			occurrences[word]++
		}
	}
	return occurrences
}

// checkCountSequences returns the number of committed counts. It returns an error unless the counts of each
// word are 1, 2, 3 and so on, up to at most its occurrences.
func checkCountSequences(c *txnCluster, occurrences map[string]int) (total int, err error) {
	all, err := c.committedCounts()
	for word, counts := range all {
		for i, count := range counts {
			if count != i+1 || count > occurrences[word] {
				return 0, fmt.Errorf("committed count number %d of %s is %d, want the counts 1 to %d in order", i+1, word, count, occurrences[word])
			}
		}
		total += len(counts)
	}
	return total, err
}

// waitUntilCounted waits until each occurrence of a word has its count, and returns their number.
// It fails after two minutes without progress, or as soon as a count is wrong.
func waitUntilCounted(c *txnCluster, occurrences map[string]int) (total int) {
	c.t.Helper()
	for _, n := range occurrences {
		total += n
	}
	for counted := 0; counted < total; {
		eventually(c.t, "more words are counted", func() error {
			pauseFor(c.t, time.Second) // to read all counts takes processor time from Streams
			n, err := checkCountSequences(c, occurrences)
			if err != nil {
				c.t.Fatal(err)
			}
			if n <= counted {
				return fmt.Errorf("%d of %d words are counted", n, total)
			}
			counted = n
			return nil
		})
	}
	return total
}

// waitUntilConsumed waits until the topics have no committed record at or after a group's offsets.
// It reads the records, since the end of a log may also have markers and aborted records.
func waitUntilConsumed(c *txnCluster, admin *kadm.Client, group string, topics ...string) {
	c.t.Helper()
	eventually(c.t, "the group has committed all its input", func() error {
		offsets, err := admin.FetchOffsets(c.t.Context(), group)
		if err != nil {
			return err
		}
		for _, topic := range topics {
			// This may fail while Streams deletes the records of its repartition topic.
			stdout, stderr, err := c.command("consume", topic, "--from", "start", "--until", "end", "--isolation", "read_committed", "--format", `%p %o\n`)
			if err != nil {
				return fmt.Errorf("%w: %s", err, stderr)
			}
			for record := range strings.Lines(stdout) {
				var partition int32
				var offset int64
				if _, err := fmt.Sscan(record, &partition, &offset); err != nil {
					return err
				}
				if o, _ := offsets.Lookup(topic, partition); o.At <= offset {
					return fmt.Errorf("%s-%d has a record at %d, and the group is at %d", topic, partition, offset, o.At)
				}
			}
		}
		return nil
	})
}

// countWatcher reads the output of Words.java with read_committed, and notes when.
type countWatcher struct {
	stop func()

	mu struct {
		sync.Mutex
		readAt []time.Time // for each count
	}
}

func startCountWatcher(c *txnCluster) *countWatcher {
	w := &countWatcher{}
	client := c.client(kgo.ConsumeTopics("counts"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond))
	var running sync.WaitGroup
	running.Go(func() {
		for {
			fetches := client.PollFetches(context.Background())
			if fetches.IsClientClosed() {
				return
			}
			now := time.Now()
			w.mu.Lock()
			for range fetches.NumRecords() {
				w.mu.readAt = append(w.mu.readAt, now)
			}
			w.mu.Unlock()
		}
	})
	w.stop = sync.OnceFunc(func() { client.Close(); running.Wait() })
	c.t.Cleanup(w.stop)
	return w
}

// countBefore returns how many counts were read before a time.
func (w *countWatcher) countBefore(at time.Time) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, _ := slices.BinarySearchFunc(w.mu.readAt, at, time.Time.Compare)
	return n
}
