//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The topics by which a run tells whether a point is a state that the cluster had.
const (
	// stepsTopic is compacted. One writer sends each record after the one before was acknowledged, so a
	// point must have the result of the first steps, and of no others.
	stepsTopic = "steps"
	// trimmedTopic gets the number of every tenth step, and is trimmed to its last records, as Kafka Streams does.
	trimmedTopic = "trimmed"
	// ledgerTopic is compacted. Each transaction writes the same to its two partitions.
	ledgerTopic = "ledger"
	ledgerID    = "ledger"
	poison      = "aborted"
)

// stepRecord returns what a step writes: it changes a hot key, adds a key, or deletes an old one for good.
func stepRecord(step int) *kgo.Record {
	r := &kgo.Record{Topic: stepsTopic, Value: []byte(strconv.Itoa(step))}
	number := step
	switch step % 3 {
	case 0:
		number = step / 3 % 7
		r.Key = fmt.Append(nil, "hot", number)
	case 1:
		r.Key = fmt.Append(nil, "cold", number)
	default:
		number = max(step-100, 1)
		r.Key, r.Value = fmt.Append(nil, "cold", number), nil
	}
	r.Partition = int32(number / 3 % 3)
	if step%3 == 0 {
		r.Partition = int32(number % 3)
	}
	return r
}

// keyValues is the content of a compacted topic.
type keyValues map[string]string

func (v keyValues) apply(key, value []byte) {
	if value == nil {
		delete(v, string(key))
	} else {
		v[string(key)] = string(value)
	}
}

func (b *simBackup) createTopics(ctx context.Context, admin *kadm.Client) bool {
	return b.wait(2*time.Minute, "the topics for the backup are created", func() bool {
		for topic, partitions := range map[string]int32{stepsTopic: 3, ledgerTopic: 2, trimmedTopic: 1} {
			settings := map[string]*string{"min.insync.replicas": new("2"), "cleanup.policy": new("compact")}
			if topic == trimmedTopic {
				delete(settings, "cleanup.policy")
			}
			if b.newest().Topic(topic) == nil {
				_, _ = admin.CreateTopic(ctx, partitions, 3, settings, topic) // the next look shows the result
				return false
			}
		}
		return true
	})
}

// writeSteps makes one step after the other, until ctx ends.
func (b *simBackup) writeSteps(ctx context.Context, client *kgo.Client) {
	for step := 0; ctx.Err() == nil; step++ {
		b.mu.Lock()
		b.sentAt = append(b.sentAt, time.Now())
		b.mu.Unlock()
		if client.ProduceSync(ctx, stepRecord(step)).FirstErr() != nil {
			return // the step may or may not be made
		}
		b.mu.Lock()
		b.ackedAt = append(b.ackedAt, time.Now())
		b.mu.Unlock()
		if step%10 > 0 {
			continue
		}
		r, err := client.ProduceSync(ctx, &kgo.Record{Topic: trimmedTopic, Value: []byte(strconv.Itoa(step))}).First()
		if err != nil {
			return
		}
		var before kadm.Offsets
		before.Add(kadm.Offset{Topic: trimmedTopic, At: max(r.Offset-1, 0)})
		bounded, cancel := context.WithTimeout(ctx, time.Second)
		_, _ = kadm.NewClient(client).DeleteRecords(bounded, before) // a later one makes up for it
		cancel()
	}
}

// checkSteps returns what is wrong with the content of stepsTopic for a point at a time, or "".
func (b *simBackup) checkSteps(got keyValues, at time.Time) string {
	before := func(times []time.Time, t time.Time) int {
		n, _ := slices.BinarySearchFunc(times, t, time.Time.Compare)
		return n
	}
	b.mu.Lock()
	least, most := before(b.ackedAt, at), before(b.sentAt, at.Add(time.Millisecond))
	b.mu.Unlock()
	want := keyValues{}
	for step := 0; step <= most; step++ {
		if step >= least && maps.Equal(got, want) {
			return ""
		}
		if r := stepRecord(step); step < most {
			want.apply(r.Key, r.Value)
		}
	}
	return fmt.Sprintf("the topic %s is not the result of %d to %d steps: it has\n%v\nand the last of these gives\n%v", stepsTopic, least, most, got, want)
}

// writeLedger makes one transaction after the other, and aborts each third, until ctx ends.
func (b *simBackup) writeLedger(ctx context.Context) {
	for n := 0; ctx.Err() == nil; {
		client, err := kgo.NewClient(b.clientOptions(kgo.TransactionalID(ledgerID), kgo.TransactionTimeout(time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
		if err != nil {
			b.t.Fatal(err)
		}
		for ; err == nil && ctx.Err() == nil; n++ {
			err = writeTransaction(client, n)
		}
		client.Close()
		b.pause(100 * time.Millisecond)
	}
}

func writeTransaction(client *kgo.Client, n int) error {
	ctx, cancel := contextFor(10 * time.Second)
	defer cancel()
	value := []byte(strconv.Itoa(n))
	if n%3 == 2 {
		value = []byte(poison)
	}
	var records []*kgo.Record
	for p := range int32(2) {
		for key, value := range map[string][]byte{"last": value, fmt.Sprint("n", n): value, fmt.Sprint("n", n-6): nil} {
			records = append(records, &kgo.Record{Topic: ledgerTopic, Partition: p, Key: []byte(key), Value: value})
		}
	}
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	for part := range slices.Chunk(records, 3) { // so that a point can fall between the partitions
		if err := client.ProduceSync(ctx, part...).FirstErr(); err != nil {
			return err
		}
	}
	return client.EndTransaction(ctx, n%3 != 2)
}
