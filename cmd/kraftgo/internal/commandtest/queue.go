package commandtest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// Queue is a topic with one partition, and the names of a share group and of a dead letter topic.
type Queue struct {
	*testing.T
	Shell                 *Shell
	Topic, Group, Letters string
	IsKraftgo             bool
}

// StartQueue starts a node with a queue. If SHARE_BOOTSTRAP is the address of another cluster, such as
// Apache Kafka's, it makes the queue there.
func (sh *Shell) StartQueue(t *testing.T) *Queue {
	t.Helper()
	address := os.Getenv("SHARE_BOOTSTRAP")
	if sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", address); address == "" {
		sh.StartBroker(t, map[string]string{"group.initial.rebalance.delay.ms": "0"})
	}
	q := sh.NewQueue(t)
	q.IsKraftgo = address == ""
	return q
}

// NewQueue makes a queue in the cluster to which commands connect.
func (sh *Shell) NewQueue(t *testing.T) *Queue {
	t.Helper()
	id := strings.ToLower(rand.Text()[:6])
	q := &Queue{T: t, Shell: sh, Topic: "jobs-" + id, Group: "workers-" + id, Letters: "dlq." + id, IsKraftgo: true}
	sh.Must(t, "", "topic", "create", q.Topic, "--partitions", "1")
	sh.WaitForTopic(t, q.Topic)
	return q
}

// Words splits a command line, and puts the names of the queue in place of TOPIC, GROUP and LETTERS.
func (q *Queue) Words(line string) []string {
	words := strings.Fields(line)
	for i, word := range words {
		words[i] = q.Named(word)
	}
	return words
}

// Named puts the names of the queue in place of TOPIC, GROUP and LETTERS.
func (q *Queue) Named(text string) string {
	return strings.NewReplacer("TOPIC", q.Topic, "GROUP", q.Group, "LETTERS", q.Letters).Replace(text)
}

// Must runs a command that has to succeed, and returns its standard output.
func (q *Queue) Must(line string) string {
	q.Helper()
	return q.Shell.Must(q.T, "", q.Words(line)...)
}

// Want runs a command, and checks its exit code and some texts of its two outputs.
func (q *Queue) Want(line string, code int, texts ...string) (output string) {
	q.Helper()
	stdout, stderr, got := q.Shell.Run("", q.Words(line)...)
	if got != code {
		q.Errorf("%s: exit %d, want %d: %s", line, got, code, stderr)
	}
	for _, text := range texts {
		WantTexts(q.T, stdout+stderr, q.Named(text))
	}
	return stdout + stderr
}

// Fill writes a record for each word, and lets the group begin at the first record of the topic.
func (q *Queue) Fill(words string) {
	q.Helper()
	q.Shell.Must(q.T, strings.ReplaceAll(words, " ", "\n")+"\n", "produce", q.Topic)
	q.Must("group reset GROUP --share --topic TOPIC --to start --yes")
}

// Describe returns what 'group describe' shows of the group.
func (q *Queue) Describe() groups.GroupDescription {
	q.Helper()
	return Parse[[]groups.GroupDescription](q.T, q.Must("group describe GROUP --format json"))[0]
}

// AwaitLag waits until the group has a lag of so many records.
func (q *Queue) AwaitLag(lag int64) {
	q.Helper()
	wait.Until(q.T, "the group has the wanted lag", func() bool { return q.Describe().Lag().Records == lag })
}

// Take joins the group, and returns n records without acknowledging them.
func (q *Queue) Take(n int) (*kgo.Client, []*kgo.Record) {
	q.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(q.Shell.Getenv("KRAFTGO_BOOTSTRAP_SERVER")), kgo.ShareGroup(q.Group), kgo.ConsumeTopics(q.Topic), kgo.ClientID(q.Group),
		kgo.ShareMaxRecords(int32(n)), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(20*time.Millisecond), kgo.MetadataMinAge(20*time.Millisecond))
	if err != nil {
		q.Fatal(err)
	}
	q.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(q.Context(), connection.RequestTimeout)
	defer cancel()
	fetches := client.PollRecords(ctx, n)
	if fetches.NumRecords() != n {
		q.Fatalf("got %s and the error %v, want %d", plural.Count(fetches.NumRecords(), "record"), fetches.Err(), n)
	}
	return client, fetches.Records()
}

// Reject rejects the next n records, and leaves the group.
func (q *Queue) Reject(n int) {
	q.Helper()
	client, _ := q.Take(n)
	client.MarkAcks(kgo.AckReject)
	if err := client.FlushAcks(q.Context()); err != nil {
		q.Fatal(err)
	}
	client.Close()
}

// UseDeadLetters gives the group its dead letter topic, which it creates if necessary.
func (q *Queue) UseDeadLetters(copies string) {
	q.Helper()
	q.Must("topic create LETTERS --if-not-exists --partitions 1 --config errors.deadletterqueue.group.enable=true")
	q.Must("config set group GROUP errors.deadletterqueue.topic.name=LETTERS errors.deadletterqueue.copy.record.enable=" + copies)
}

// Letter is a dead letter as 'group dead-letters' prints it in JSON.
type Letter struct {
	queues.DeadLetter
	Content json.RawMessage `json:"record"`
}

// AwaitLetters waits until the group has n dead letters, and returns them.
func (q *Queue) AwaitLetters(n int) (list []Letter) {
	q.Helper()
	wait.Until(q.T, "the dead letters are written", func() bool {
		list = Parse[[]Letter](q.T, q.Must("group dead-letters GROUP --format json"))
		return len(list) >= n
	})
	if len(list) != n {
		q.Fatalf("got the letters %+v, want %d", list, n)
	}
	return list
}

// WriteLetter writes a letter of the group as any producer could. The flags may add a key or headers
// before those of the letter.
func (q *Queue) WriteLetter(value, origin string, offset int, flags ...string) {
	q.Helper()
	for _, h := range []string{"topic=" + q.Named(origin), "partition=0", fmt.Sprint("offset=", offset), "group=" + q.Group} {
		flags = append(flags, "--header", "__dlq.errors."+h)
	}
	q.Shell.Must(q.T, value+"\n", append([]string{"produce", q.Letters, "--null-value", "null"}, flags...)...)
}
