package differential

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

var recordTiering = flag.String("record-tiering", "", "address of a new Apache Kafka broker with tiered storage; write its responses to testdata/tiering.kafka")

var tieringDifferences = []difference{
	{"the largest timestamp is searched in both tiers; Kafka searches only the local records", []string{"tiering/list-both--3/*", "tiering/list-remote--3/*"}},
	{"when all tiered records are deleted, there is no last tiered offset; Kafka names a deleted one", []string{"tiering/retention-by-size/*"}},
}

// A node with a bucket responds like Kafka with tiered storage, except for tieringDifferences and the wording of refusals.
func TestTiering(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	address := *recordTiering
	if address == "" {
		if *record != "" {
			t.Skip("the responses for this test are recorded from a Kafka broker with other settings: see -record-tiering")
		}
		key := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(key, []byte(strings.Repeat("k", 32)), 0o600); err != nil {
			t.Fatal(err)
		}
		address = kraftgotest.Start(t, map[string]string{"cluster.bucket.url": t.TempDir(), "cluster.bucket.key.file": key, "cluster.bucket.interval.ms": "200"}).Client()
	}
	target := &target{address: address, runID: "n" + strconv.FormatInt(time.Now().UnixNano()%1e8, 36) + "x"}
	target.identify(t)
	g := caseGroup{"tiering", tieringCases()}
	transcripts := g.runConcurrently(t, target, []level{highest}, 40)
	if *recordTiering != "" {
		write(t, "tiering.kafka", transcripts)
		return
	}
	c := &comparison{differences: tieringDifferences, wording: []string{"tiering/create-*/*", "tiering/alter-*/*"}, used: map[string]bool{}}
	c.checkGroup(t, g.name, transcripts)
	t.Logf("%d transcripts compared, %d equal to Kafka's", c.count, c.equal)
	c.reportUnused(t)
}

const tiered = "remote.storage.enable=true"

func (e *env) awaitOffset(t topic, which int64, want wire.Offset) {
	repeatUntil(e, newListOffsetsRequest(t, 0, which), 9, func(a *message.ListOffsetsResponse) bool { return a.Topics[0].Partitions[0].Offset == want })
}

func alterOps(settings ...string) (ops []alterOp) {
	for _, s := range settings {
		if name, value, isSet := strings.Cut(s, "="); isSet {
			ops = append(ops, alterOp{Name: name, Value: &value})
		} else {
			ops = append(ops, alterOp{Name: name, ConfigOperation: 1})
		}
	}
	return ops
}

// tierState creates a topic in a state.
type tierState func(e *env) topic

func emptyTiers(e *env) topic { return e.createTopic("t", 1, tiered, "retention.ms=-1") }

func produceTimes(e *env, t topic, times ...wire.Timestamp) {
	for _, at := range times {
		roundTrip[*message.ProduceResponse](e, newProduceRequest(t, 0, buildBatch(batch.Template{}, at, "a", "b")), 9)
	}
}

func onlyLocal(e *env) topic {
	t := emptyTiers(e)
	produceTimes(e, t, 1000, 5000, 2000)
	// Kafka refuses look-ups by time until it has loaded what it knows of a new partition's tier.
	e.awaitOffset(t, 0, 0)
	return t
}

// moveAll waits until the bucket has all records below an offset, and makes later ones stay.
func (e *env) moveAll(t topic, end wire.Offset) {
	roundTrip[*message.IncrementalAlterConfigsResponse](e, alter(resourceTopic, t.name, alterOps("local.retention.ms=1")...), 1)
	e.awaitOffset(t, -4, end)
	roundTrip[*message.IncrementalAlterConfigsResponse](e, alter(resourceTopic, t.name, alterOps("local.retention.ms")...), 1)
	repeatUntil(e, describe(resourceTopic, t.name, "local.retention.ms"), 4, func(a *message.DescribeConfigsResponse) bool { return *a.Results[0].Configs[0].Value == "-2" })
	<-time.After(time.Second) // no response shows when the log has the setting
}

func onlyRemote(e *env) topic {
	t := onlyLocal(e)
	e.moveAll(t, 6)
	return t
}

func bothTiers(e *env) topic {
	t := onlyRemote(e)
	produceTimes(e, t, 3000, 4000)
	return t
}

// withTransactions has an aborted and a committed transaction in the bucket, at offsets 0 to 3.
func withTransactions(e *env) topic {
	t := emptyTiers(e)
	client, err := kgo.NewClient(kgo.SeedBrokers(e.target.address), kgo.TransactionalID(e.unique("id")), kgo.DefaultProduceTopic(t.name), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		e.Fatal(err)
	}
	defer client.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		if err = client.BeginTransaction(); err == nil {
			err = client.ProduceSync(e.Context(), kgo.StringRecord("v")).FirstErr()
		}
		if err == nil {
			err = client.EndTransaction(e.Context(), end)
		}
		if err != nil {
			e.Fatal(err)
		}
	}
	e.awaitOffset(t, -1, 4)
	e.moveAll(t, 4)
	return t
}

// fetchWaiting sends a fetch that waits for the bucket.
func (e *env) fetchWaiting(t topic, offset wire.Offset, change func(*message.FetchRequest)) {
	m := newFetchRequest(t, 0, offset)
	if m.MaxWaitMs, m.MinBytes = 1500, 1; change != nil {
		change(m)
	}
	e.do(m)
}

func (e *env) listStarts(t topic) {
	for _, which := range []int64{-2, -4, -5, -1} {
		e.doVersion(newListOffsetsRequest(t, 0, which), 9)
	}
}

func tieringCases() (cases []testcase) {
	add := func(name string, run func(e *env)) { cases = append(cases, testcase{name, run}) }
	for name, state := range map[string]tierState{"empty": emptyTiers, "local": onlyLocal, "remote": onlyRemote, "both": bothTiers} {
		for _, timestamp := range []int64{-6, -5, -4, -3, -2, -1, 1500, 4500, 6000} {
			add(fmt.Sprintf("list-%s-%d", name, timestamp), func(e *env) {
				t := state(e)
				for _, version := range []int16{1, 7, 8, 9, 11} {
					m := newListOffsetsRequest(t, 0, timestamp)
					m.TimeoutMs = 5000
					e.doVersion(m, version)
				}
			})
		}
	}
	for _, offset := range []wire.Offset{0, 3, 5, 6, 10, 11} {
		add(fmt.Sprint("fetch-", offset), func(e *env) { e.fetchWaiting(bothTiers(e), offset, nil) })
	}
	for name, change := range map[string]func(*message.FetchRequest){
		"one-byte": func(m *message.FetchRequest) { m.Topics[0].Partitions[0].PartitionMaxBytes = 1 }, "no-wait": func(m *message.FetchRequest) { m.MaxWaitMs, m.MinBytes = 0, 0 },
		"last-epoch": func(m *message.FetchRequest) { m.Topics[0].Partitions[0].LastFetchedEpoch = 0 }, "committed": func(m *message.FetchRequest) { m.IsolationLevel = 1 },
	} {
		add("fetch-"+name, func(e *env) { e.fetchWaiting(onlyRemote(e), 2, change) })
	}
	for _, offset := range []wire.Offset{0, 2} {
		add(fmt.Sprint("transactions-", offset), func(e *env) {
			e.fetchWaiting(withTransactions(e), offset, func(m *message.FetchRequest) { m.IsolationLevel = 1 })
		})
	}
	for _, before := range []wire.Offset{2, 3, 6, 8, -1} {
		add(fmt.Sprint("delete-", before), func(e *env) {
			t := bothTiers(e)
			e.do(newDeleteRecordsRequest(t, 0, before))
			e.doVersion(newListOffsetsRequest(t, 0, -2), 9)
			e.doVersion(newListOffsetsRequest(t, 0, -4), 9)
			e.fetchWaiting(t, 0, nil)
			e.fetchWaiting(t, 3, nil)
		})
	}
	add("epoch-end", func(e *env) { e.do(newEpochEndRequest(onlyRemote(e), 0, -1, 0)) })
	add("produce", func(e *env) { e.do(newProduceRequest(onlyRemote(e), 0, buildBatch(batch.Template{}, 7000, "v"))) })
	for name, settings := range map[string][]string{"off": {"remote.storage.enable=false", "remote.log.delete.on.disable=true"}, "retention-by-size": {"retention.bytes=1"}} {
		add(name, func(e *env) {
			t := bothTiers(e)
			e.do(alter(resourceTopic, t.name, alterOps(settings...)...))
			e.awaitOffset(t, -2, 6)
			e.listStarts(t)
			e.fetchWaiting(t, 0, nil)
		})
	}
	for name, settings := range map[string]string{
		"compact": "cleanup.policy=compact", "both-policies": "cleanup.policy=compact,delete", "no-policy": "cleanup.policy=",
		"longer": "retention.ms=5 local.retention.ms=6", "equal": "retention.ms=5 local.retention.ms=5", "for-ever": "retention.ms=5 local.retention.ms=-1", "both-for-ever": "retention.ms=-1 local.retention.ms=-1",
		"larger": "retention.bytes=5 local.retention.bytes=6", "unlimited": "retention.bytes=5 local.retention.bytes=-1", "only-local-bytes": "local.retention.bytes=5",
		"lag-ms": "local.retention.ms=5 remote.copy.lag.ms=6", "lag-bytes": "local.retention.bytes=5 remote.copy.lag.bytes=6", "lag-within": "local.retention.ms=5 remote.copy.lag.ms=5",
		"no-copy": "remote.log.copy.disable=true", "no-copy-shorter": "remote.log.copy.disable=true local.retention.ms=5", "no-copy-smaller": "remote.log.copy.disable=true local.retention.bytes=5",
		"off": "remote.storage.enable=false", "unset": "remote.storage.enable", "off-deleting": "remote.storage.enable=false remote.log.delete.on.disable=true",
		"off-compact": "remote.storage.enable=false remote.log.delete.on.disable=true cleanup.policy=compact",
	} {
		ops := alterOps(strings.Fields(settings)...)
		add("alter-"+name, func(e *env) { e.do(alter(resourceTopic, e.createTopic("t", 1, tiered).name, ops...)) })
		if ops[0].Name == "remote.storage.enable" {
			continue
		}
		add("create-"+name, func(e *env) {
			q := message.CreateTopicsRequestTopic{Name: e.unique("t"), NumPartitions: 1, ReplicationFactor: 1}
			for _, op := range append(alterOps(tiered), ops...) {
				q.Configs = append(q.Configs, message.CreateTopicsRequestConfig{Name: op.Name, Value: op.Value})
			}
			e.doVersion(&message.CreateTopicsRequest{Topics: []message.CreateTopicsRequestTopic{q}, TimeoutMs: 10_000, ValidateOnly: true}, 4)
		})
	}
	add("alter-replace", func(e *env) { e.do(replace(resourceTopic, e.createTopic("t", 1, tiered).name)) })
	add("alter-once-compacted", func(e *env) {
		e.do(alter(resourceTopic, e.createTopic("t", 1, "cleanup.policy=compact").name, alterOps(tiered, "cleanup.policy=delete")...))
	})
	return cases
}
