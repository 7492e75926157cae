package tests

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cluster/tests/support/tcpproxy"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// traffic is what a command has sent and received, according to --verbose.
type traffic struct {
	output                        string
	requests, fetches, fetchBytes int
}

var fetchResponse = regexp.MustCompile(`response to Fetch \((\d+) bytes\)`)

func trafficOf(t *testing.T, sh *commandtest.Shell, args ...string) traffic {
	t.Helper()
	output, log, code := sh.Run("", append(args, "--verbose")...)
	if code != 0 {
		t.Fatalf("%.200s has the exit code %d, want 0: %s", strings.Join(args, " "), code, log[max(0, len(log)-1000):])
	}
	out := traffic{output: output, requests: strings.Count(log, ": sent ")}
	for _, match := range fetchResponse.FindAllStringSubmatch(log, -1) {
		n, _ := strconv.Atoi(match[1]) // it has only digits
		out.fetches, out.fetchBytes = out.fetches+1, out.fetchBytes+n
	}
	return out
}

// offsetsEditor changes the partitions in the responses to ListOffsets.
type offsetsEditor = func(topic string, p *kmsg.ListOffsetsResponseTopicPartition)

// editedBroker is a node whose responses to ListOffsets a test may change.
type editedBroker struct {
	*commandtest.Shell
	t      *testing.T
	client *kgo.Client
	editor atomic.Pointer[offsetsEditor]
}

func startEditedBroker(t *testing.T) *editedBroker {
	b := &editedBroker{Shell: commandtest.NewShell(t), t: t}
	address := port.Reserve(t)
	proxy := tcpproxy.Start(t, address, tcpproxy.Options{Edit: b.edit})
	kraftgotest.Start(t, map[string]string{"listeners": "PLAINTEXT://" + address, "advertised.listeners": "PLAINTEXT://" + proxy.Address})
	b.Setenv("KRAFTGO_BOOTSTRAP_SERVER", proxy.Address)
	var err error
	b.client, err = kgo.NewClient(kgo.SeedBrokers(proxy.Address), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.client.Close)
	return b
}

func (b *editedBroker) edit(request, frame []byte) []byte {
	editor := b.editor.Load()
	if editor == nil || binary.BigEndian.Uint16(request) != uint16(kmsg.ListOffsets) {
		return frame
	}
	const headerSize = 5
	response := kmsg.ListOffsetsResponse{Version: int16(binary.BigEndian.Uint16(request[2:]))}
	if err := response.ReadFrom(frame[headerSize:]); err != nil {
		b.t.Error(err)
	}
	for _, topic := range response.Topics {
		for i := range topic.Partitions {
			(*editor)(topic.Topic, &topic.Partitions[i])
		}
	}
	return response.AppendTo(frame[:headerSize:headerSize])
}

func (b *editedBroker) setEditor(editor offsetsEditor) { b.editor.Store(&editor) }

// withoutAges makes a broker answer as Apache Kafka does.
func withoutAges(_ string, p *kmsg.ListOffsetsResponseTopicPartition) { p.UnknownTags = kmsg.Tags{} }

// writeBatch writes records of 1 KB that have an age.
func (b *editedBroker) writeBatch(topic string, partition int32, count int, age time.Duration) {
	b.t.Helper()
	written := kgo.AbortingFirstErrPromise(b.client)
	at := time.Now().Add(-age)
	for range count {
		b.client.Produce(b.t.Context(), &kgo.Record{Topic: topic, Partition: partition, Value: make([]byte, 1000), Timestamp: at}, written.Promise())
	}
	if err := b.client.Flush(b.t.Context()); err != nil || written.Err() != nil {
		b.t.Fatal(err, written.Err())
	}
}

// commit commits offsets in the first partitions of a topic.
func (b *editedBroker) commit(group, topic string, offsets ...int64) {
	b.t.Helper()
	var all kadm.Offsets
	for p, offset := range offsets {
		all.AddOffset(topic, int32(p), offset, -1)
	}
	if err := kadm.NewClient(b.client).CommitAllOffsets(b.t.Context(), group, all); err != nil {
		b.t.Fatal(err)
	}
}

type listedLag struct {
	Group string
	groups.GroupLag
}

func hoursBehind(l listedLag) int64 { return l.BehindMillis / time.Hour.Milliseconds() }

func TestAgesOfManyGroupsNeedFewRequests(t *testing.T) {
	t.Parallel()
	b := startEditedBroker(t)
	const groups, partitions, batches, batchRecords = 60, 4, 3, 40
	b.Must(t, "", "topic", "create", "t", "--partitions", strconv.Itoa(partitions))
	for p := range int32(partitions) {
		for i := range batches {
			b.writeBatch("t", p, batchRecords, time.Duration(batches-i)*time.Hour)
		}
	}
	b.Must(t, "", "topic", "trim", "t", "--until", "offset:1", "--execute") // overtakes group 0
	for g := range int64(groups) {
		b.commit(fmt.Sprint(g), "t", 2*g, 2*g, 2*g, 2*g)
	}
	list := func(broker string) traffic {
		seen := trafficOf(t, b.Shell, "group", "list", "--lag", "--format", "json")
		listed := commandtest.Parse[[]listedLag](t, seen.output)
		for _, l := range listed {
			g, _ := strconv.Atoi(l.Group)
			if want := int64(batches - 2*g/batchRecords); hoursBehind(l) != want || l.IsBehindPartial || len(listed) != groups {
				t.Errorf("%s: one of %d groups is %+v, want %d groups, and this one %d hours behind", broker, len(listed), l, groups, want)
			}
		}
		return seen
	}
	if seen := list("kraftgo"); seen.fetches > 0 || seen.requests > 20 {
		t.Errorf("the list takes %d requests with %d fetches, want at most 20 and none", seen.requests, seen.fetches)
	}
	if seen := trafficOf(t, b.Shell, "group", "describe", "--all", "--lag"); seen.fetches > 0 || seen.requests > 20 {
		t.Errorf("the descriptions take %d requests with %d fetches, want at most 20 and none", seen.requests, seen.fetches)
	}
	if seen := trafficOf(t, b.Shell, "topic", "list", "--details"); seen.fetches > 0 {
		t.Errorf("the details of topics take %d fetches, want none", seen.fetches)
	}

	b.setEditor(withoutAges)
	const logBytes = partitions * batches * batchRecords * 1000
	if seen := list("without the call"); seen.fetches == 0 || seen.fetches > groups/3 || seen.fetchBytes > 2*logBytes {
		t.Errorf("without the call, %d offsets in %d bytes take %d fetches with %d bytes; want a few, which get each batch about once",
			groups*partitions, logBytes, seen.fetches, seen.fetchBytes)
	}

	b.setEditor(func(_ string, p *kmsg.ListOffsetsResponseTopicPartition) {
		if timestamps, err := admincall.Unread.Response.Get(&p.UnknownTags); err == nil {
			admincall.Unread.Response.Set(&p.UnknownTags, timestamps[:min(len(timestamps), 7*int(p.Partition+1))])
		}
	})
	if seen := list("responses that end early"); seen.fetches > 0 {
		t.Errorf("responses that end early lead to %d fetches, want none", seen.fetches)
	}
}

func TestALagThatLacksPartitionsIsMarked(t *testing.T) {
	t.Parallel()
	b := startEditedBroker(t)
	b.Must(t, "", "topic", "create", "new", "old", "--partitions", "1")
	b.writeBatch("new", 0, 2, time.Hour)
	b.writeBatch("old", 0, 5, 120*time.Hour)
	b.commit("g", "new", 0)
	b.commit("g", "old", 0)
	b.commit("whole", "new", 0)
	want := func(line string, code int, pattern string) {
		t.Helper()
		if out, stderr, got := b.Run("", strings.Fields(line)...); got != code || !regexp.MustCompile(pattern).MatchString(out+stderr) {
			t.Errorf("%s has the exit code %d, want %d and %q:\n%s%s", line, got, code, pattern, out, stderr)
		}
	}
	want("group list --lag", 0, `g +classic +Empty +0 +7 +120h`)

	b.setEditor(func(topic string, p *kmsg.ListOffsetsResponseTopicPartition) {
		if _, err := admincall.Unread.Response.Get(&p.UnknownTags); err == nil && topic == "old" {
			p.ErrorCode = kerr.UnknownServerError.Code
		}
	})
	want("group list --lag", 2, `(?s)g +classic +Empty +0 +7 +>=1h.*lag of group g is incomplete.*first unread record of old-0`)
	want("group list --lag", 2, `whole +classic +Empty +0 +2 +1h`)
	want("group list --lag --format json", 2, `"behindPartial": true`)

	b.setEditor(func(topic string, p *kmsg.ListOffsetsResponseTopicPartition) {
		if topic == "old" {
			p.ErrorCode = kerr.UnknownServerError.Code
		}
	})
	want("group list --lag", 2, `g +classic +Empty +0 +>=2 +>=1h`)
	want("group list --lag --format json", 2, `"partial": true`)
	want("group describe g --lag", 2, `\nlag +>=2\nbehind +>=1h`)
	want("group describe --all --lag", 2, `\n2 +>=4 +>=1h`)
	want("group describe g", 0, `warning: the lag of group g is incomplete`)
	want("topic list --details", 2, `(?s)old +1 +1 +- .*figures of old lack partitions`)
}

func TestAGroupThatIsStuckBeforeItsFirstCommitInAPartition(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Ends(t, 0, "", "topic create t --partitions 3")
	sh.Ends(t, 0, "poison\nb\nworse\nd\n", "produce t --partition 0")
	sh.Ends(t, 0, "a\n", "produce t --partition 1")
	sh.Ends(t, 0, "", "group reset g --topic t:1 --to end --yes")
	sh.Ends(t, 0, "", "group list --lag", "g classic Empty 0 0..4 -", "group g has never committed in some partitions")
	sh.Ends(t, 0, "", "group describe g", "t 0 - 4 0..4")
	if out := sh.Must(t, "", "group", "describe", "g"); regexp.MustCompile(`\nt +2 `).MatchString(out) {
		t.Errorf("the description lists a partition without offset, owner and records:\n%s", out)
	}

	sh.Ends(t, 0, "", "group skip g t:0", `value "poison"`, "has no committed offset in t:0", "--offset 0 --yes")
	sh.Ends(t, 2, "", "group skip g t:0 --yes", "nothing was changed", "--offset 0 --yes")
	sh.Ends(t, 2, "", "group skip g t:0 --offset 2 --yes", "also drops 2 records")
	sh.Ends(t, 0, "", "group skip g t:0 --offset 0 --yes", "goes on at offset 1")
	sh.Ends(t, 2, "", "group skip g t:0 --offset 0 --yes", "already past offset 0")
	sh.Ends(t, 0, "", "group list --lag", "g classic Empty 0 3 ")
}
