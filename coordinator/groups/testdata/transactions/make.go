// Make writes down how Kafka treats offsets that are committed in transactions. README.md describes
// the recording, and says how to run this program.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func main() {
	broker := flag.String("broker", "", "the address of a new Kafka broker whose __consumer_offsets has one partition")
	dir := flag.String("data", "", "the broker's log.dirs")
	out := flag.String("out", ".", "the folder for the recording")
	flag.Parse()
	if err := run(*broker, *dir, *out); err != nil {
		fmt.Fprintln(os.Stderr, "make:", err)
		os.Exit(1)
	}
}

// partitions is the number of partitions of the topic t, to which all offsets belong.
const partitions = 3

// producer is a transactional producer that only commits offsets.
type producer struct {
	name  string
	id    int64
	epoch int16
}

// recorder sends requests to the broker, and writes down what it answers.
type recorder struct {
	c       *kgo.Client
	topicID [16]byte // of the topic t
	end     int64    // of the log of __consumer_offsets
	answers strings.Builder
}

// step is a request that changes offsets. It appends a known number of records to the log.
type step struct {
	what    string
	records int64
	do      func(ctx context.Context) error
}

func run(broker, dir, out string) error {
	if broker == "" || dir == "" {
		return errors.New("-broker and -data are needed")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		return err
	}
	defer c.Close()
	t, err := kadm.NewClient(c).CreateTopic(ctx, partitions, 1, nil, "t")
	if err != nil {
		return err
	}
	r := &recorder{c: c, topicID: t.ID}
	a, b := &producer{name: "a"}, &producer{name: "b"}
	for _, p := range []*producer{a, b} {
		if err := r.initProducer(ctx, p); err != nil {
			return err
		}
	}
	for _, s := range r.steps(a, b) {
		if err := s.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
		if err := r.awaitEnd(ctx, r.end+s.records); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
		fmt.Fprintf(&r.answers, "\n# %s\nend %d\n", s.what, r.end)
		if err := r.recordAnswers(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
	}
	log, err := os.ReadFile(filepath.Join(dir, "__consumer_offsets-0", "00000000000000000000.log"))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(out, "consumer_offsets.log"), log, 0o644); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, "answers.txt"), []byte(strings.TrimPrefix(r.answers.String(), "\n")), 0o644)
}

// steps returns the requests of the recording, in their order.
func (r *recorder) steps(a, b *producer) []step {
	plain := func(group string, partition int32, offset int64) step {
		return step{fmt.Sprintf("commit %s t-%d=%d", group, partition, offset), 1, func(ctx context.Context) error { return r.commit(ctx, group, partition, offset) }}
	}
	inTxn := func(p *producer, group string, partition int32, offset int64) step {
		return step{fmt.Sprintf("producer %s: commit %s t-%d=%d", p.name, group, partition, offset), 1, func(ctx context.Context) error { return r.commitIn(ctx, p, group, partition, offset) }}
	}
	end := func(p *producer, commit bool) step {
		return step{fmt.Sprintf("producer %s: end the transaction, commit=%t", p.name, commit), 1, func(ctx context.Context) error { return r.endTransaction(ctx, p, commit) }}
	}
	const commit, abort = true, false
	return []step{
		plain("g", 0, 10),
		// The plain commit of offset 30 is newer than the commits of the transaction, although the
		// transaction ends later.
		inTxn(a, "g", 0, 20), inTxn(a, "g", 1, 21), plain("g", 0, 30), end(a, commit),
		inTxn(b, "g", 0, 40), inTxn(b, "g", 2, 42), end(b, abort),
		// The transaction that began first ends last.
		inTxn(a, "g", 0, 50), inTxn(b, "g", 0, 60), end(b, commit), end(a, commit),
		// A producer commits an offset of the same partition twice. The group has no other offsets
		// yet.
		inTxn(a, "h", 1, 70), inTxn(a, "h", 1, 71), end(a, commit),
		inTxn(a, "h", 2, 80), inTxn(b, "h", 2, 90), end(a, abort), end(b, commit),
		// Offsets and groups are deleted while a transaction is open.
		inTxn(a, "g", 0, 100), inTxn(a, "g", 1, 101),
		{"delete offset g t-0", 1, func(ctx context.Context) error { return r.deleteOffset(ctx, "g", 0) }},
		end(a, commit),
		inTxn(a, "i", 0, 110), inTxn(b, "i", 0, 111),
		// This appends two records: one for the group itself, and one for its offset.
		{"delete group i", 2, func(ctx context.Context) error { return r.deleteGroup(ctx, "i") }},
		end(a, commit), plain("i", 0, 112), end(b, commit),
		// These transactions stay open.
		inTxn(a, "g", 0, 120), inTxn(b, "g", 0, 130), inTxn(b, "j", 1, 131), plain("g", 2, 140),
	}
}

func (r *recorder) initProducer(ctx context.Context, p *producer) error {
	m := kmsg.NewPtrInitProducerIDRequest()
	m.TransactionalID, m.TransactionTimeoutMillis = &p.name, 600_000
	for {
		a, err := m.RequestWith(ctx, r.c)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(a.ErrorCode); err == nil {
			p.id, p.epoch = a.ProducerID, a.ProducerEpoch
			return nil
		} else if !kerr.IsRetriable(err) {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (r *recorder) commit(ctx context.Context, group string, partition int32, offset int64) error {
	var o kadm.Offsets
	o.Add(kadm.Offset{Topic: "t", Partition: partition, At: offset, LeaderEpoch: -1, Metadata: fmt.Sprint("at ", offset)})
	return kadm.NewClient(r.c).CommitAllOffsets(ctx, group, o)
}

// commitIn commits an offset in a producer's transaction, which it begins if there is none.
func (r *recorder) commitIn(ctx context.Context, p *producer, group string, partition int32, offset int64) error {
	add := kmsg.NewPtrAddOffsetsToTxnRequest()
	add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = p.name, p.id, p.epoch, group
	for {
		a, err := add.RequestWith(ctx, r.c)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(a.ErrorCode); err == nil {
			break
		} else if !errors.Is(err, kerr.ConcurrentTransactions) { // the previous transaction has not ended yet
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
	m := kmsg.NewPtrTxnOffsetCommitRequest()
	m.TransactionalID, m.ProducerID, m.ProducerEpoch, m.Group, m.Generation = p.name, p.id, p.epoch, group, -1
	metadata := fmt.Sprint("at ", offset)
	q := kmsg.TxnOffsetCommitRequestTopicPartition{Partition: partition, Offset: offset, LeaderEpoch: -1, Metadata: &metadata}
	m.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", TopicID: r.topicID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{q}}}
	a, err := m.RequestWith(ctx, r.c)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(a.Topics[0].Partitions[0].ErrorCode)
}

func (r *recorder) endTransaction(ctx context.Context, p *producer, commit bool) error {
	m := kmsg.NewPtrEndTxnRequest()
	m.TransactionalID, m.ProducerID, m.ProducerEpoch, m.Commit = p.name, p.id, p.epoch, commit
	a, err := m.RequestWith(ctx, r.c)
	if err != nil {
		return err
	}
	if a.Version >= 5 { // the transaction coordinator has raised the epoch
		p.id, p.epoch = a.ProducerID, a.ProducerEpoch
	}
	return kerr.ErrorForCode(a.ErrorCode)
}

func (r *recorder) deleteOffset(ctx context.Context, group string, partition int32) error {
	var s kadm.TopicsSet
	s.Add("t", partition)
	a, err := kadm.NewClient(r.c).DeleteOffsets(ctx, group, s)
	if err != nil {
		return err
	}
	return a.Error()
}

func (r *recorder) deleteGroup(ctx context.Context, group string) error {
	a, err := kadm.NewClient(r.c).DeleteGroup(ctx, group)
	if err != nil {
		return err
	}
	return a.Err
}

// awaitEnd waits until the log of __consumer_offsets ends at the offset want. It may still be
// shorter, since the marker of a transaction is written after the response to EndTxn.
func (r *recorder) awaitEnd(ctx context.Context, want int64) error {
	for {
		ends, err := kadm.NewClient(r.c).ListEndOffsets(ctx, "__consumer_offsets")
		if err != nil {
			return err
		}
		o, _ := ends.Lookup("__consumer_offsets", 0)
		if r.end = o.Offset; r.end > want {
			return fmt.Errorf("the log ends at %d, want %d", r.end, want)
		}
		if r.end == want {
			return o.Err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the log ends at %d, want %d: %w", r.end, want, ctx.Err())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// recordAnswers writes down the answers to OffsetFetch for all groups. It asks until the answers
// are the same ten times, since Kafka counts a record as committed only some time after it has
// appended it.
func (r *recorder) recordAnswers(ctx context.Context) error {
	last := ""
	for same := 0; same < 10; same++ {
		text := ""
		for _, group := range []string{"g", "h", "i", "j"} {
			for _, stable := range []bool{false, true} {
				for _, all := range []bool{false, true} {
					line, err := r.fetch(ctx, group, stable, all)
					if err != nil {
						return err
					}
					text += line
				}
			}
		}
		if text != last {
			last, same = text, 0
		}
		time.Sleep(10 * time.Millisecond)
	}
	r.answers.WriteString(last)
	return nil
}

// fetch returns the answer to one OffsetFetch request as a line of text. The line has the
// partitions with an offset or an error. If there are none, the result is empty.
func (r *recorder) fetch(ctx context.Context, group string, stable, all bool) (string, error) {
	m := kmsg.NewPtrOffsetFetchRequest()
	m.RequireStable = stable
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	if !all {
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic, t.TopicID = "t", r.topicID
		for p := range int32(partitions) {
			t.Partitions = append(t.Partitions, p)
		}
		g.Topics = append(g.Topics, t)
	}
	m.Groups = append(m.Groups, g)
	a, err := m.RequestWith(ctx, r.c)
	if err != nil {
		return "", err
	}
	if err := kerr.ErrorForCode(a.Groups[0].ErrorCode); err != nil {
		return "", err
	}
	var found []string
	for _, t := range a.Groups[0].Topics {
		for _, p := range t.Partitions {
			text := fmt.Sprintf("t-%d=%d", p.Partition, p.Offset)
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				text = fmt.Sprintf("t-%d=%s", p.Partition, err.(*kerr.Error).Message)
			} else if p.Offset < 0 {
				continue
			}
			found = append(found, text)
		}
	}
	if len(found) == 0 {
		return "", nil
	}
	slices.Sort(found)
	return fmt.Sprintf("%s stable=%t all=%t %s\n", group, stable, all, strings.Join(found, " ")), nil
}
