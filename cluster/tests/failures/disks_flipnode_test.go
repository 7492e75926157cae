package failures

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/disk"
)

const (
	flipPassword = "a password for flipped bits"
	firstStamp   = 1_750_000_000_000
)

// flipNode is a secure node with two log directories and a bucket. It always runs in root, since its files have paths.
type flipNode struct {
	t     *testing.T
	root  string
	roots *x509.CertPool
	node  *cluster.Node
	log   *nodetest.LogBuffer
}

func (n *flipNode) must(errs ...error) {
	n.t.Helper()
	if err := errors.Join(errs...); err != nil {
		n.t.Fatal(err)
	}
}

func (n *flipNode) start(more map[string]string) (err error) {
	settings := nodetest.LoopbackSettings()
	maps.Copy(settings, map[string]string{
		"log.dirs": filepath.Join(n.root, "second"), "log.retention.ms": "-1", "log.cleaner.backoff.ms": "50", "log.index.interval.bytes": "200",
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "cluster.disk.reserve.bytes": "1048576",
		config.BucketURL: filepath.Join(n.root, "bucket"), config.BucketKeyFile: filepath.Join(n.root, "key"), config.BucketInterval: "500",
	})
	maps.Copy(settings, more)
	n.log = &nodetest.LogBuffer{}
	c := cluster.Config{Data: filepath.Join(n.root, "data"), Settings: settings, Log: slog.New(slog.NewTextHandler(n.log, nil))}
	if n.roots == nil {
		c.Found, c.Secure, c.AdminPassword = true, true, flipPassword
	}
	n.node, err = cluster.Start(hooks.With(nodetest.Context(n.t), hooks.Hooks{
		TuneQuorum: func(o *quorum.Options) {
			if c.Found { // later entries stay in the log alone
				o.SnapshotThreshold, o.TrailingLogs, o.SnapshotInterval = 8, 4, 50*time.Millisecond
			}
		},
		TuneDisk: func(o *disk.Options) { o.WALFileBytes = 256 << 10 },
	}), c)
	return err
}

func (n *flipNode) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.node.Address().Client), kgo.MetadataMinAge(20*time.Millisecond),
		kgo.DialTLSConfig(&tls.Config{RootCAs: n.roots}), kgo.SASL(scram.Auth{User: "admin", Pass: flipPassword}.AsSha512Mechanism()))...)
	n.must(err)
	return c
}

// copyTree copies with the modes, since a node refuses secrets that others may read.
func copyTree(from, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	if out, err := exec.Command("cp", "-pR", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// fill creates the cluster, and returns copies of root by their names: after a shutdown, and as a crash would leave it.
func (n *flipNode) fill() map[string]string {
	n.must(os.MkdirAll(filepath.Join(n.root, "bucket"), 0o700), os.WriteFile(filepath.Join(n.root, "key"), []byte(strings.Repeat("k", 32)), 0o600))
	scrubbing := map[string]string{"cluster.disk.scrub.ms": "1000"}
	n.must(n.start(scrubbing))
	authority, err := os.ReadFile(filepath.Join(n.root, "data", "authority.pem"))
	n.must(err)
	n.roots = x509.NewCertPool()
	n.roots.AppendCertsFromPEM(authority)
	n.createTopics()
	for round := range 3 { // each has a leader epoch of its own
		if round > 0 {
			nodetest.StopNode(n.t, n.node)
			n.must(n.start(scrubbing))
		}
		n.write(round)
		switch round {
		case 0: // only this run takes snapshots, and on a fast machine it would end before the first
			n.awaitFiles("metadata/snapshots/*/meta.crc")
		case 1:
			n.awaitFiles("tiered-0/tier", "compacted-0/cleaned-offset", "kraftgo.scrub")
		}
	}
	images := map[string]string{"crashed": filepath.Join(n.t.TempDir(), "image"), "stopped": filepath.Join(n.t.TempDir(), "image")}
	wait.Until(n.t, "the running node is copied", func() bool { return copyTree(n.root, images["crashed"]) == nil })
	nodetest.StopNode(n.t, n.node)
	n.must(copyTree(n.root, images["stopped"]))
	return images
}

// awaitFiles waits until each pattern matches a file in the data directory or in one of the log directories.
func (n *flipNode) awaitFiles(patterns ...string) {
	for _, pattern := range patterns {
		wait.Until(n.t, pattern+" exists", func() bool {
			return slices.ContainsFunc([]string{"data", "data/logs", "second"}, func(dir string) bool {
				found, err := filepath.Glob(filepath.Join(n.root, dir, pattern))
				n.must(err)
				return len(found) > 0
			})
		})
	}
}

func (n *flipNode) createTopics() {
	c := n.client()
	defer c.Close()
	for topic, settings := range map[string]map[string]*string{
		"ledger":    nil,
		"compacted": {"cleanup.policy": new("compact"), "max.compaction.lag.ms": new("100"), "min.cleanable.dirty.ratio": new("0")},
		"tiered":    {config.RemoteStorageEnable: new("true"), config.LocalRetentionMs: new("1")},
	} {
		_, err := kadm.NewClient(c).CreateTopic(nodetest.Context(n.t), 1, 1, settings, topic)
		n.must(err)
	}
}

// write commits and aborts a transaction, commits an offset, and trims. Each key is new, so that compaction changes no answer.
func (n *flipNode) write(round int) {
	ctx := nodetest.Context(n.t)
	c := n.client(kgo.TransactionalID("writer"), kgo.ProducerLinger(0))
	defer c.Close()
	for i, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		n.must(c.BeginTransaction())
		for k := range 5 {
			number := 10*round + 5*i + k
			for _, topic := range []string{"ledger", "compacted", "tiered"} {
				record := &kgo.Record{Topic: topic, Key: fmt.Append(nil, number), Value: fmt.Append(nil, "value ", number), Timestamp: time.UnixMilli(firstStamp + 10*int64(number))}
				n.must(c.ProduceSync(ctx, record).FirstErr())
			}
		}
		n.must(c.EndTransaction(ctx, end))
	}
	admin := kadm.NewClient(c)
	wait.Until(n.t, "the markers are written", func() bool {
		stable, _ := admin.ListCommittedOffsets(ctx, "ledger", "compacted", "tiered") // Until asks again
		end := int64(12 * (round + 1))
		return stable["ledger"][0].Offset == end && stable["compacted"][0].Offset == end && stable["tiered"][0].Offset == end
	})
	offsets := kadm.Offsets{}
	offsets.AddOffset("ledger", 0, int64(round+1), -1)
	trimmed, err := admin.DeleteRecords(ctx, offsets)
	n.must(err, trimmed.Error(), admin.CommitAllOffsets(ctx, "readers", offsets))
}

// ask returns what clients can learn, by question. A question that fails has no answer.
func (n *flipNode) ask(ctx context.Context) map[string]string {
	c := n.client(kgo.ConsumeTopics("ledger", "compacted", "tiered"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer c.Close()
	admin := kadm.NewClient(c)
	answers := map[string]string{}
	note := func(question string, answer any, errs ...error) {
		if errors.Join(errs...) == nil {
			answers[question] = fmt.Sprint(answer)
		}
	}
	m, err := admin.Metadata(ctx)
	note("the cluster", []any{m.Cluster, m.Brokers.NodeIDs(), m.Topics.Names()}, err)
	committed, err := admin.FetchOffsets(ctx, "readers")
	note("the committed offset", committed["ledger"][0].At, err, committed.Error())
	settings, err := admin.DescribeTopicConfigs(ctx, "compacted", "ledger", "tiered")
	for _, topic := range settings {
		values := map[string]string{}
		for _, setting := range topic.Configs {
			values[setting.Key] = setting.MaybeValue()
		}
		note("the settings of "+topic.Name, values, err, topic.Err)
	}
	for number := int64(0); number < 30; number += 3 {
		found, err := admin.ListOffsetsAfterMilli(ctx, firstStamp+10*number, "ledger")
		note(fmt.Sprint("the offset for time ", number), found["ledger"][0].Offset, err, found.Error())
	}
	for epoch := range int32(4) {
		var request kadm.OffsetForLeaderEpochRequest
		request.Add("ledger", 0, epoch)
		ends, err := admin.OffsetForLeaderEpoch(ctx, request)
		note(fmt.Sprint("the end of epoch ", epoch), ends["ledger"][0].EndOffset, err, ends["ledger"][0].Err)
	}
	starts, err := admin.ListStartOffsets(ctx, "ledger")
	note("the start", starts["ledger"][0].Offset, err, starts.Error())
	records := map[string]string{}
	for ended := 0; ended < 3; {
		fetches := c.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) {
			records[r.Topic] += fmt.Sprintf("%d %s=%s at %d, ", r.Offset, r.Key, r.Value, r.Timestamp.UnixMilli())
			if string(r.Key) == "29" {
				note("the records of "+r.Topic, records[r.Topic])
				ended++
			}
		})
		if fetches.Err() != nil {
			break
		}
	}
	return answers
}
