package e2e

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// setGroupSettings changes settings of a group, each given as KEY=VALUE. It returns when every
// broker has them.
func setGroupSettings(t *testing.T, client *kgo.Client, group string, settings ...string) {
	t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	altered, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(t.Context(), client)
	if err != nil || altered.Resources[0].ErrorCode != 0 {
		t.Fatalf("set %v for group %s: %v, %+v", settings, group, err, altered)
	}
	describe := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: resource.ResourceType, ResourceName: group}}}
	awaitAllBrokers(t, client, "the settings of group "+group, describe, func(described *kmsg.DescribeConfigsResponse) bool {
		return slices.ContainsFunc(described.Resources[0].Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
			return c.Value != nil && c.Name+"="+*c.Value == settings[0]
		})
	})
}

// createDeadLetterTopic creates the topic "dlq." + group, and returns the settings with which the
// group writes its dead letters there.
func createDeadLetterTopic(t *testing.T, admin *kadm.Client, group string) []string {
	t.Helper()
	if _, err := admin.CreateTopic(t.Context(), 1, 3, map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, "dlq."+group); err != nil {
		t.Fatal(err)
	}
	waitUntilInSync(t, admin, "dlq."+group)
	return []string{"errors.deadletterqueue.topic.name=dlq." + group, "errors.deadletterqueue.copy.record.enable=true"}
}

// deadLetterHeader returns the value of the header __dlq.errors.NAME.
func deadLetterHeader(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == "__dlq.errors."+name {
			return string(h.Value)
		}
	}
	return ""
}

// readTopic returns all records of a topic without transactions.
func readTopic(t *testing.T, topic string, options ...kgo.Opt) (records []*kgo.Record) {
	t.Helper()
	c, err := kgo.NewClient(append(options, kgo.ConsumeTopics(topic))...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ends, err := kadm.NewClient(c).ListEndOffsets(ctx, topic)
	if err := cmp.Or(err, ends.Error()); err != nil {
		t.Fatal(err)
	}
	count := 0
	ends.Each(func(o kadm.ListedOffset) { count += int(o.Offset) })
	for len(records) < count {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("topic %s, after %d of %d records: %v", topic, len(records), count, err)
		}
		records = append(records, fetches.Records()...)
	}
	return records
}

// shareLag returns the number of records of a topic that a share group has not finished. It fails
// if the group does not know that for each of the partitions.
func shareLag(ctx context.Context, admin *kadm.Client, group, topic string, partitions int) (lag int64, err error) {
	groups, err := admin.DescribeShareGroupOffsets(ctx, group)
	if err := cmp.Or(err, groups[group].Err); err != nil {
		return 0, err
	}
	for p := range int32(partitions) {
		o, ok := groups[group].Offsets.Lookup(topic, p)
		if !ok || o.Err != nil || o.Lag < 0 {
			return 0, fmt.Errorf("group %s has no lag for partition %d: %+v", group, p, o)
		}
		lag += o.Lag
	}
	return lag, nil
}

// prepareShareCheck creates the topic and the group of one check of a share consumer. Both are
// called CLIENT-CHECK. The values of the records are the numbers from 0 on.
//
//	implicit      999 records in three partitions
//	explicit      10 records, three deliveries at most, and dead letters
//	transactions  10 committed records, with aborted ones before, between and after them
//	all others    10 records in one batch
func prepareShareCheck(t *testing.T, c *txnCluster, client *kgo.Client, name, check string) (partitions int) {
	t.Helper()
	admin, records, settings := kadm.NewClient(client), 10, []string{"share.auto.offset.reset=earliest"}
	options := []kgo.Opt{kgo.DefaultProduceTopic(name), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ManualFlushing()}
	partitions = 1
	switch check {
	case "implicit":
		partitions, records = 3, 999
	case "explicit":
		settings = append(append(settings, "share.delivery.count.limit=3"), createDeadLetterTopic(t, admin, name)...)
	case "transactions":
		settings, options = append(settings, "share.isolation.level=read_committed"), append(options, kgo.TransactionalID(name))
	}
	if _, err := admin.CreateTopic(t.Context(), int32(partitions), 3, nil, name); err != nil {
		t.Fatal(err)
	}
	waitUntilInSync(t, admin, name)
	setGroupSettings(t, client, name, settings...)
	producer := c.client(options...)
	defer producer.Close()
	write := func(from, to int) {
		first := kgo.AbortingFirstErrPromise(producer)
		for i := from; i < to; i++ {
			producer.Produce(t.Context(), kgo.StringRecord(strconv.Itoa(i)), first.Promise())
		}
		if err := cmp.Or(producer.Flush(t.Context()), first.Err()); err != nil {
			t.Fatal(err)
		}
	}
	if check != "transactions" {
		write(0, records)
		return partitions
	}
	for _, from := range []int{100, 0, 200, 5, 300} {
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		write(from, from+5)
		if err := producer.EndTransaction(t.Context(), from < 100); err != nil {
			t.Fatal(err)
		}
	}
	return partitions
}

// The share consumers of three clients get each record as often as their acknowledgements say:
//
//	implicit      each poll accepts the records of the one before
//	explicit      record 3 is released once, 5 is rejected, 7 is always released; 5 and 7 become dead letters
//	close         a consumer closes while it has records, and the next one gets them
//	transactions  neither markers nor aborted records are delivered
//	renew         the locks are renewed before the records are accepted
//	limit         no poll has more than three records, although the batch has ten
//
// Afterwards no group has a lag. librdkafka can neither renew locks nor limit records.
func TestShareConsumersOfClients(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := startTxnCluster(t)
	client := c.client()
	defer client.Close()
	all := []string{"implicit", "explicit", "close", "transactions", "renew", "limit"}
	run := func(t *testing.T, clientName string, checks []string, consume func()) {
		partitions := map[string]int{}
		for _, check := range checks {
			name := clientName + "-" + check
			partitions[name] = prepareShareCheck(t, c, client, name, check)
		}
		if consume(); t.Failed() {
			return
		}
		for name, count := range partitions {
			wait.Until(t, "group "+name+" has no lag", func() bool {
				lag, err := shareLag(t.Context(), kadm.NewClient(client), name, name, count)
				return err == nil && lag == 0
			})
		}
		var got []string
		for _, r := range readTopic(t, "dlq."+clientName+"-explicit", kgo.SeedBrokers(c.addresses...)) {
			got = append(got, fmt.Sprintf("%s at %s after %s", r.Value, deadLetterHeader(r, "offset"), deadLetterHeader(r, "delivery.count")))
		}
		slices.Sort(got)
		if want := []string{"5 at 5 after 1", "7 at 7 after 3"}; !slices.Equal(got, want) {
			t.Errorf("got the dead letters %q, want %q", got, want)
		}
	}
	t.Run("kgo", func(t *testing.T) {
		run(t, "kgo", all, func() {
			var running sync.WaitGroup
			for _, check := range all {
				running.Go(func() {
					if err := checkKgoShares(t.Context(), c, check); err != nil {
						t.Errorf("%s: %v", check, err)
					}
				})
			}
			running.Wait()
		})
	})
	t.Run("java44", func(t *testing.T) {
		path := compileJava(t, "java44", "Shares.java")
		run(t, "java44", all, func() {
			runChecks(t, 3*time.Minute, "java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", path, "Shares", c.servers, "java44")
		})
	})
	t.Run("librdkafka", func(t *testing.T) {
		python := filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python")
		run(t, "librdkafka", all[:4], func() {
			runChecks(t, 3*time.Minute, python, clientSource(t, "librdkafka", "shares.py"), c.servers, "librdkafka")
		})
	})
}

// checkKgoShares makes one of the checks with franz-go that the programs of the other clients make.
func checkKgoShares(ctx context.Context, c *txnCluster, check string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	refusals := make(chan error, 1)
	options := []kgo.Opt{kgo.ShareGroup("kgo-" + check), kgo.ConsumeTopics("kgo-" + check), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() {
				select {
				case refusals <- results.Error():
				default:
				}
			}
		})}
	// want and got have the delivery counts of each value.
	want, got := map[int][]int32{}, map[int][]int32{}
	for i := range cmp.Or(map[string]int{"implicit": 999}[check], 10) {
		want[i] = []int32{1}
	}
	deliveries := len(want)
	switch check {
	case "explicit":
		want[3], want[7], deliveries = []int32{1, 2}, []int32{1, 2, 3}, 13
	case "limit":
		options = append(options, kgo.ShareMaxRecords(3), kgo.ShareMaxRecordsStrict())
	case "close":
		// Without a poll, this consumer fetches nothing more after it has released the records.
		first := c.client(append(options, kgo.MaxConcurrentFetches(0))...)
		fetches := first.PollFetches(ctx)
		first.Close()
		if fetches.NumRecords() != 10 {
			return fmt.Errorf("the first consumer got %d records (%v), want 10", fetches.NumRecords(), fetches.Err())
		}
		for i := range want {
			want[i] = []int32{2}
		}
	}
	consumer := c.client(options...)
	defer consumer.Close()
	for deliveries > 0 {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("%w, after the deliveries %v", err, got)
		}
		if check == "limit" && fetches.NumRecords() > 3 {
			return fmt.Errorf("a poll has %d records, want at most 3", fetches.NumRecords())
		}
		if check == "renew" {
			consumer.MarkAcks(kgo.AckRenew)
			if err := consumer.FlushAcks(ctx); err != nil {
				return err
			}
			consumer.MarkAcks(kgo.AckAccept, fetches.Records()...)
		}
		for _, r := range fetches.Records() {
			value, _ := strconv.Atoi(string(r.Value)) // any other value counts as a wrong delivery of 0
			got[value] = append(got[value], r.DeliveryCount())
			deliveries--
			switch {
			case check != "explicit":
			case value == 5:
				r.Ack(kgo.AckReject)
			case value == 7 || value == 3 && r.DeliveryCount() == 1:
				r.Ack(kgo.AckRelease)
			default:
				r.Ack(kgo.AckAccept)
			}
		}
	}
	consumer.MarkAcks(kgo.AckAccept)
	if err := consumer.FlushAcks(ctx); err != nil {
		return err
	}
	if len(refusals) > 0 {
		return fmt.Errorf("an acknowledgement was refused: %w", <-refusals)
	}
	if !reflect.DeepEqual(got, want) {
		return fmt.Errorf("got the deliveries %v, want %v", got, want)
	}
	return nil
}
