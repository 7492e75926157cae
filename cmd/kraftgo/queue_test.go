package main

import (
	"context"
	"crypto/rand"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// queue is a topic with one partition, and the names of a share group and of a dead letter topic.
type queue struct {
	*testing.T
	shell                 *shell
	topic, group, letters string
	isKraftgo             bool
}

// startQueue starts a node with a queue. If SHARE_BOOTSTRAP is the address of another cluster, such as
// Apache Kafka's, it makes the queue there.
func (sh *shell) startQueue(t *testing.T) *queue {
	t.Helper()
	address := os.Getenv("SHARE_BOOTSTRAP")
	if sh.setenv("KRAFTGO_BOOTSTRAP_SERVER", address); address == "" {
		sh.startBroker(t, map[string]string{"group.initial.rebalance.delay.ms": "0"})
	}
	q := sh.newQueue(t)
	q.isKraftgo = address == ""
	return q
}

// newQueue makes a queue in the cluster to which commands connect.
func (sh *shell) newQueue(t *testing.T) *queue {
	t.Helper()
	id := strings.ToLower(rand.Text()[:6])
	q := &queue{T: t, shell: sh, topic: "jobs-" + id, group: "workers-" + id, letters: "dlq." + id, isKraftgo: true}
	sh.must(t, "", "topic", "create", q.topic, "--partitions", "1")
	sh.waitForTopic(t, q.topic)
	return q
}

// words splits a command line, and puts the names of the queue in place of TOPIC, GROUP and LETTERS.
func (q *queue) words(line string) []string {
	words := strings.Fields(line)
	for i, word := range words {
		words[i] = q.named(word)
	}
	return words
}

func (q *queue) named(text string) string {
	return strings.NewReplacer("TOPIC", q.topic, "GROUP", q.group, "LETTERS", q.letters).Replace(text)
}

func (q *queue) must(line string) string {
	q.Helper()
	return q.shell.must(q.T, "", q.words(line)...)
}

// want runs a command, and checks its exit code and some texts of its two outputs.
func (q *queue) want(line string, code int, texts ...string) (output string) {
	q.Helper()
	stdout, stderr, got := q.shell.command("", q.words(line)...)
	if got != code {
		q.Errorf("%s: exit %d, want %d: %s", line, got, code, stderr)
	}
	for _, text := range texts {
		wantTexts(q.T, stdout+stderr, q.named(text))
	}
	return stdout + stderr
}

// fill writes a record for each word, and lets the group begin at the first record of the topic.
func (q *queue) fill(words string) {
	q.Helper()
	q.shell.must(q.T, strings.ReplaceAll(words, " ", "\n")+"\n", "produce", q.topic)
	q.must("group reset GROUP --share --topic TOPIC --to start --yes")
}

func (q *queue) describe() operate.GroupDescription {
	q.Helper()
	return parse[[]operate.GroupDescription](q.T, q.must("group describe GROUP --format json"))[0]
}

func (q *queue) awaitLag(lag int64) {
	q.Helper()
	wait.Until(q.T, "the group has the wanted lag", func() bool { return q.describe().Lag().Records == lag })
}

// take joins the group, and returns n records without acknowledging them.
func (q *queue) take(n int) (*kgo.Client, []*kgo.Record) {
	q.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(q.shell.getenv("KRAFTGO_BOOTSTRAP_SERVER")), kgo.ShareGroup(q.group), kgo.ConsumeTopics(q.topic), kgo.ClientID(q.group),
		kgo.ShareMaxRecords(int32(n)), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(20*time.Millisecond), kgo.MetadataMinAge(20*time.Millisecond))
	if err != nil {
		q.Fatal(err)
	}
	q.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(q.Context(), requestTimeout)
	defer cancel()
	fetches := client.PollRecords(ctx, n)
	if fetches.NumRecords() != n {
		q.Fatalf("got %d records and the error %v, want %d records", fetches.NumRecords(), fetches.Err(), n)
	}
	return client, fetches.Records()
}

// reject rejects the next n records, and leaves the group.
func (q *queue) reject(n int) {
	q.Helper()
	client, _ := q.take(n)
	client.MarkAcks(kgo.AckReject)
	if err := client.FlushAcks(q.Context()); err != nil {
		q.Fatal(err)
	}
	client.Close()
}

// useDeadLetters gives the group its dead letter topic, which it creates if necessary.
func (q *queue) useDeadLetters(copies string) {
	q.Helper()
	q.must("topic create LETTERS --if-not-exists --partitions 1 --config errors.deadletterqueue.group.enable=true")
	q.must("config set group GROUP errors.deadletterqueue.topic.name=LETTERS errors.deadletterqueue.copy.record.enable=" + copies)
}

func (q *queue) awaitLetters(n int) (list []listedLetter) {
	q.Helper()
	wait.Until(q.T, "the dead letters are written", func() bool {
		list = parse[[]listedLetter](q.T, q.must("group dead-letters GROUP --format json"))
		return len(list) >= n
	})
	if len(list) != n {
		q.Fatalf("got the letters %+v, want %d", list, n)
	}
	return list
}
