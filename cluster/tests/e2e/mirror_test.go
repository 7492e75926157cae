package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
	"github.com/kraftgo/kraftgo/cluster/tests/support/tcpproxy"
)

// migration is a cluster of Apache Kafka, and one of kraftgo that takes over from it.
type migration struct {
	t      *testing.T
	begin  time.Time
	source *kafkaSource
	nodes  []*process
	target *kgo.Client // of the administrator
	admin  clientConfig
	// before and after are how the applications connect. They differ only in their addresses.
	before, after clientConfig
}

const mirrorName = "old"

// Applications move from three brokers of Apache Kafka to three nodes of kraftgo. After the
// cut-over, the two clusters have the same records, offsets, settings, ACLs and quotas. Consumers
// and Kafka Streams continue with only a new address: they get no record twice, and skip none.
//
// The test needs MIRROR_MB, the megabytes that Kafka has when the mirror is created. For
// MIRROR_FAULT_SECONDS from then on, brokers of both clusters are killed and the link between them
// is cut, as CHAOS_SEED decides. With MIRROR_RIGHTS=least, the mirror's user has only the rights for
// records and offsets, and the test sets the ACLs and quotas of both clusters.
func TestMirrorFromKafka(t *testing.T) {
	tier.Second(t)
	megabytes := envInt("MIRROR_MB", 0)
	if megabytes == 0 {
		t.Skip("needs MIRROR_MB; 'just scenario mirror' runs it")
	}
	memberPath, wordsPath, wordsDir := compileJava(t, "java44", "Member.java"), compileJava(t, "connect", "Words.java"), t.TempDir()
	requireClient(t, "librdkafka")
	m := startMigration(t)
	if m.addRights(m.source.admin); hasLeastRights() {
		m.addRights(kadm.NewClient(m.target))
	}
	load := fillMirrorTopics(t, m.source.admin, m.before, megabytes)
	m.trim()
	m.logf("Kafka has its records")
	stopWriters := load.start(m.before, mirrorPartitions-1)
	groups := m.createGroups()
	for _, g := range groups {
		g.start(t, m.before, memberPath)
	}
	stopWords := startWords(t, m.before, wordsPath, wordsDir)
	committed, aborted := m.beginTransaction("ledger-lz4"), m.beginTransaction("ledger-zstd")
	m.waitUntilUsed(groups)

	m.create()
	m.disturb(time.Duration(envInt("MIRROR_FAULT_SECONDS", 0))*time.Second, func(int) {})
	m.changeSource()
	m.waitUntilCopied()
	m.checkOpenTransactions("ledger-lz4", "ledger-zstd")
	if s, err := m.cutOver(); err != nil || len(s.Refusals) == 0 {
		t.Fatalf("cut over while the source is in use: %+v, %v; want refusals", s, err)
	}
	m.must(errors.Join(committed.EndTransaction(t.Context(), kgo.TryCommit), aborted.EndTransaction(t.Context(), kgo.TryAbort)))

	// The consumers stop before the writers, so that they find copied records after the cut-over.
	stopWords()
	var readBefore []map[string]int
	for _, g := range groups {
		g.stop()
		readBefore = append(readBefore, g.values(t))
	}
	load.waitForRounds(5)
	stopWriters()
	m.logf("the applications have stopped")
	eventually(t, "the cut-over succeeds", func() error { // Streams stays in its group until its session ends
		s, err := m.cutOver()
		if err == nil && len(s.Refusals) > 0 {
			pauseFor(t, time.Second)
			err = fmt.Errorf("refused: %q", s.Refusals)
		}
		return err
	})
	m.logf("cut over")
	compareClusters(t, m.source.client, m.target)
	for _, b := range m.source.brokers {
		b.end(syscall.SIGKILL)
	}

	m.logf("the applications start again")
	stopWriters = load.start(m.after, mirrorPartitions)
	for _, g := range groups {
		g.start(t, m.after, memberPath)
	}
	stopWords = startWords(t, m.after, wordsPath, wordsDir)
	load.waitForRounds(10)
	stopWriters()
	for i, g := range groups {
		m.checkGroup(g, readBefore[i])
	}
	eventually(t, "Streams has counted all words", func() error {
		pauseFor(t, time.Second)
		if counted := countedWords(t, m.target); !maps.Equal(counted, load.words) {
			return fmt.Errorf("the counts are %v, want %v", counted, load.words)
		}
		return nil
	})
	stopWords()
	compareMaps(t, "counts of words", load.words, countedWords(t, m.target))
	m.logf("Streams has counted each word once")
}

func (m *migration) logf(format string, args ...any) {
	m.t.Helper()
	m.t.Logf("%6.1f s: %s", time.Since(m.begin).Seconds(), fmt.Sprintf(format, args...))
}

func (m *migration) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// startMigration starts both clusters, with certificates of the same authority. The brokers of both
// get the settings, each as KEY=VALUE.
func startMigration(t *testing.T, settings ...string) *migration {
	m, dir := &migration{t: t, begin: time.Now()}, t.TempDir()
	authority, err := tlskeys.NewAuthority(24 * time.Hour)
	m.must(err)
	certificate, err := authority.IssueNode("broker", []string{"127.0.0.1"}, 24*time.Hour)
	m.must(err)
	keys, token := writeFile(t, filepath.Join(dir, "broker.pem"), string(certificate.PEM())), ""
	for i := range 3 {
		p := &process{t: t, dir: filepath.Join(t.TempDir(), "n"), args: []string{"--set", "group.initial.rebalance.delay.ms=0", "--set", "ssl.keystore.type=PEM", "--set", "ssl.keystore.location=" + keys}}
		p.args = append(p.args, setFlags(settings)...)
		if m.nodes = append(m.nodes, p); i == 0 {
			p.startNew("init", "--secure")
			token = writeToken(t, p)
		} else {
			p.startNew("join", "--token-file", token)
		}
	}
	m.admin = adminConfig(t, m.nodes[0], writeFile(t, filepath.Join(dir, nodeAuthorityFile), string(authority.CertificatePEM())))
	m.admin.address = strings.Join(clientAddrs(m.nodes), ",")
	awaitBrokerCount(t, m.admin, len(m.nodes))
	m.target = newMirrorClient(t, m.admin)
	m.source = startKafkaSource(t, string(certificate.PEM()), settings...)
	m.after = m.admin
	m.after.user, m.after.password = "alice", "alice-password"
	m.before = m.after
	m.before.address = strings.Join(m.source.servers, ",")
	m.logf("both clusters run")
	return m
}

func hasLeastRights() bool { return os.Getenv("MIRROR_RIGHTS") == "least" }

// addRights gives a cluster the users, ACLs and quotas of the source. The mirror's user may only read.
func (m *migration) addRights(admin *kadm.Client) {
	ctx, withClusterRights := m.t.Context(), "User:mirror"
	if hasLeastRights() {
		withClusterRights = "User:bob"
	}
	setPassword(m.t, admin, "alice", m.before.password, kadm.ScramSha512)
	setPassword(m.t, admin, "mirror", "mirror-password", kadm.ScramSha512)
	literal := func() *kadm.ACLBuilder { return kadm.NewACLs().ResourcePatternType(kadm.ACLPatternLiteral) }
	for _, acls := range []*kadm.ACLBuilder{
		literal().Allow("User:mirror").Topics("*").Operations(kadm.OpDescribe, kadm.OpRead, kadm.OpDescribeConfigs),
		literal().Allow("User:mirror").Groups("*").Operations(kadm.OpDescribe),
		literal().Allow(withClusterRights).Clusters().Operations(kadm.OpDescribe, kadm.OpDescribeConfigs),
		literal().Allow("User:alice").Topics("*").Groups("*").TransactionalIDs("*").Operations(kadm.OpAll),
		literal().Deny("User:bob").DenyHosts("192.0.2.1").Topics("ledger-none").Operations(kadm.OpWrite),
		kadm.NewACLs().ResourcePatternType(kadm.ACLPatternPrefixed).Allow("User:bob").Topics("logs-").Groups("bob-").Operations(kadm.OpRead),
	} {
		results, err := admin.CreateACLs(ctx, acls)
		m.must(err)
		for _, r := range results {
			m.must(r.Err)
		}
	}
	alice, reports := kadm.ClientQuotaEntityComponent{Type: "user", Name: new("alice")}, kadm.ClientQuotaEntityComponent{Type: "client-id", Name: new("reports")}
	results, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{
		{Entity: kadm.ClientQuotaEntity{alice}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e9}, {Key: "consumer_byte_rate", Value: 2e9}}},
		{Entity: kadm.ClientQuotaEntity{alice, reports}, Ops: []kadm.AlterClientQuotaOp{{Key: "request_percentage", Value: 12.5}}},
		{Entity: kadm.ClientQuotaEntity{{Type: "user"}, reports}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1e6}}},
	})
	m.must(err)
	for _, r := range results {
		m.must(r.Err)
	}
}

// trim deletes records of the topics "trimmed": up to the start of a batch in partition 0, into a
// batch in partition 1, and all in the others. Each partition has batches of 20 records.
func (m *migration) trim() {
	var starts kadm.Offsets
	for _, topic := range mirrorTopics("trimmed") {
		for p, start := range []int64{40, 47, -1, -1} {
			starts.AddOffset(topic, int32(p), start, -1)
		}
	}
	deleted, err := m.source.admin.DeleteRecords(m.t.Context(), starts)
	m.must(errors.Join(err, deleted.Error()))
}

// createGroups creates nine groups at the start of their topics. The tenth is that of Streams.
func (m *migration) createGroups() (groups []*mirrorGroup) {
	topics := append(mirrorTopics("events"), mirrorTopics("payments")...)
	for i, client := range []string{"java", "librdkafka", "kgo", "kgo", "kgo", "java", "librdkafka", "kgo", "kgo"} {
		g := &mirrorGroup{client: client, protocol: "classic", topic: topics[i]}
		if i%2 == 1 && !m.source.isOld {
			g.protocol = "consumer"
		}
		var offsets kadm.Offsets
		for p := range int32(mirrorPartitions) {
			offsets.AddOffset(g.topic, p, 0, -1)
		}
		eventually(m.t, "a group is created", func() error { return m.source.admin.CommitAllOffsets(m.t.Context(), g.name(), offsets) })
		groups = append(groups, g)
	}
	return groups
}

// beginTransaction leaves a transaction open at the source, in partition 0 of a topic.
func (m *migration) beginTransaction(topic string) *kgo.Client {
	c, err := kgo.NewClient(append(kgoOptions(m.t, m.before), kgo.TransactionalID("open-"+topic), kgo.TransactionTimeout(24*time.Hour), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AlwaysRetryEOF())...)
	m.must(err)
	m.t.Cleanup(c.Close)
	m.must(c.BeginTransaction())
	m.must(c.ProduceSync(m.t.Context(), &kgo.Record{Topic: topic, Value: []byte("open while the mirror copies")}).FirstErr())
	return c
}

// waitUntilUsed waits until all applications work, and Kafka has cleaned the compacted topics.
func (m *migration) waitUntilUsed(groups []*mirrorGroup) {
	eventually(m.t, "the source is in use", func() error {
		pauseFor(m.t, time.Second)
		for _, g := range groups {
			if len(g.values(m.t)) == 0 {
				return fmt.Errorf("%s has read nothing", g.name())
			}
		}
		for _, topic := range mirrorTopics("table") {
			if records := readPartition(m.t, m.source.client, topic, 0, false); records[len(records)-1].offset < int64(len(records)) {
				return fmt.Errorf("%s is not cleaned", topic)
			}
		}
		if len(countedWords(m.t, m.source.client)) == 0 {
			return errors.New("no word is counted")
		}
		return nil
	})
}

// create creates the mirror, and the user that it reports as missing.
func (m *migration) create() {
	login := m.before
	login.user, login.password = "mirror", "mirror-password"
	dir := m.t.TempDir()
	stdout, stderr, err := runCommand(m.t, 2*time.Minute, "", binary(m.t), "mirror", "create", mirrorName, fmt.Sprint("--acls=", !hasLeastRights()), fmt.Sprint("--quotas=", !hasLeastRights()), "--format", "json",
		"--from", strings.Join(m.source.mirrorServers, ","), "--from-config", writeFile(m.t, dir+"/old.properties", javaOptions(m.t, login)),
		"-b", m.admin.address, "--command-config", writeFile(m.t, dir+"/admin.properties", javaOptions(m.t, m.admin)))
	if err != nil {
		m.t.Fatalf("kraftgo mirror create: %v: %s", err, stderr)
	}
	plan := parseJSON[mirrors.Plan](m.t, string(stdout))
	m.logf("the mirror copies %d topics, %d groups, %d ACLs and %d quotas, and needs %d MB; not copied: %v", len(plan.Topics), len(plan.Groups), plan.ACLs, plan.Quotas, plan.Bytes/1e6, plan.NotCarried)
	if len(plan.MissingRights) > 0 || !hasLeastRights() && !slices.Contains(plan.MissingUsers, "alice") {
		m.t.Errorf("the missing rights are %q and the missing users %q; want no rights, and alice", plan.MissingRights, plan.MissingUsers)
	}
	setPassword(m.t, kadm.NewClient(m.target), "alice", m.after.password, kadm.ScramSha512)
	m.t.Cleanup(func() {
		if m.t.Failed() { // the context of the test has ended
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			status, err := mirrors.Get(ctx, operate.NewClient(m.target), mirrorName)
			m.t.Logf("the mirror (%v): %+v", err, status)
		}
	})
}

// changeSource makes changes that the mirror has to follow: a topic, partitions and a setting.
func (m *migration) changeSource() {
	ctx, admin := m.t.Context(), m.source.admin
	_, err := admin.CreateTopic(ctx, 2, 3, map[string]*string{"compression.type": new("zstd")}, "late")
	m.must(err)
	m.must(m.source.client.ProduceSync(ctx, &kgo.Record{Topic: "late", Value: []byte("late")}).FirstErr())
	added, err := admin.CreatePartitions(ctx, 2, "logs-none")
	m.must(errors.Join(err, added.Error()))
	altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("1728000000")}}, "trimmed-gzip")
	m.must(err)
	m.must(altered[0].Err)
}

// waitUntilCopied waits until the target has all that the source has now. It fails if a partition is
// stopped, or after two minutes without progress.
func (m *migration) waitUntilCopied() {
	ctx := m.t.Context()
	var ends kadm.ListedOffsets
	eventually(m.t, "the source reports its ends", func() (err error) {
		ends, err = m.source.admin.ListEndOffsets(ctx)
		return errors.Join(err, ends.Error())
	})
	for fewestMissing := int64(1 << 62); fewestMissing > 0; {
		eventually(m.t, "more records are copied", func() error {
			pauseFor(m.t, 500*time.Millisecond)
			status, err := mirrors.Get(ctx, operate.NewClient(m.target), mirrorName)
			for _, topic := range status.TopicStates {
				if topic.State == mirrors.StateStopped {
					m.t.Fatalf("%s is stopped: %+v", topic.Topic, topic.Problems)
				}
			}
			copied, listErr := kadm.NewClient(m.target).ListEndOffsets(ctx)
			missing, example := int64(0), ""
			ends.Each(func(o kadm.ListedOffset) {
				if behind := o.Offset - max(copied[o.Topic][o.Partition].Offset, 0); behind > 0 {
					missing, example = missing+behind, fmt.Sprint(o.Topic, "/", o.Partition)
				}
			})
			if err != nil || listErr != nil || missing >= fewestMissing {
				return fmt.Errorf("%d records are missing, also of %s (%v, %v)", missing, example, err, listErr)
			}
			fewestMissing = missing
			return nil
		})
	}
	m.logf("the mirror has caught up")
}

// checkOpenTransactions checks that an open transaction holds back the copy of partition 0 of each
// topic at the same offset as the source.
func (m *migration) checkOpenTransactions(topics ...string) {
	eventually(m.t, "the copies have the open transactions", func() error {
		want, wantErr := m.source.admin.ListCommittedOffsets(m.t.Context(), topics...)
		got, gotErr := kadm.NewClient(m.target).ListCommittedOffsets(m.t.Context(), topics...)
		errs := []error{wantErr, gotErr, want.Error(), got.Error()}
		for _, topic := range topics {
			if got[topic][0].Offset != want[topic][0].Offset {
				errs = append(errs, fmt.Errorf("the last stable offset of %s/0 is %d, want %d", topic, got[topic][0].Offset, want[topic][0].Offset))
			}
		}
		return errors.Join(errs...)
	})
}

func (m *migration) cutOver() (mirrors.Switch, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), 2*time.Minute)
	defer cancel()
	return mirrors.CutOver(ctx, operate.NewClient(m.target), mirrorName, mirrors.CutOverOptions{AcceptDefaults: true}) // Kafka has a longer retention
}

// checkGroup checks that a member gets each committed record that it has not read from Kafka, once,
// and no other. The parameter before has what it has read from Kafka.
func (m *migration) checkGroup(g *mirrorGroup, before map[string]int) {
	want := map[string]int{}
	for p := range int32(mirrorPartitions) {
		for _, r := range readPartition(m.t, m.target, g.topic, p, true) {
			if before[r.text] == 0 {
				want[r.text] = 1
			}
		}
	}
	eventually(m.t, g.name()+" has read all records", func() error {
		got := g.values(m.t)
		for value := range want {
			if got[value] == 0 {
				return fmt.Errorf("it has read %d of %d, and not record %s", len(got), len(want), strings.TrimLeft(value, "0"))
			}
		}
		return nil
	})
	g.stop()
	got := g.values(m.t)
	compareMaps(m.t, "how often "+g.name()+" has read records", want, got)
	if len(got) != len(want) {
		m.t.Errorf("%s has read %d records from kraftgo, want the %d that it has not read from Kafka", g.name(), len(got), len(want))
	}
	m.logf("%s (%s) has read %d records from Kafka, and %d from kraftgo", g.name(), g.protocol, len(before), len(got))
}

// disturb causes random faults for the given time, one or two at once, and undoes them. After each
// such round, it calls afterRound with the round's number.
func (m *migration) disturb(duration time.Duration, afterRound func(n int)) {
	if duration == 0 {
		return
	}
	links := m.source.links
	onAllLinks := func(cause func(*tcpproxy.Proxy) func()) (undo func()) {
		first, second, third := cause(links[0]), cause(links[1]), cause(links[2])
		return func() { first(); second(); third() }
	}
	// Faults that occur at once are of different sets.
	sets := []chaos.Faults{{
		"kill -9 of Kafka's broker": func(i int) func() {
			m.source.waitUntilInSync()
			m.source.brokers[i].end(syscall.SIGKILL)
			return func() { m.source.start(i) }
		},
	}, {
		"kill -9 of kraftgo's node": func(i int) func() { m.nodes[i].kill(); return m.nodes[i].restart },
	}, {
		"all links cut":             func(int) func() { return onAllLinks((*tcpproxy.Proxy).Cut) },
		"all links silent":          func(int) func() { return onAllLinks((*tcpproxy.Proxy).Silence) },
		"link to the broker cut":    func(i int) func() { return links[i].Cut() },
		"link to the broker silent": func(i int) func() { return links[i].Silence() },
	}}
	all := chaos.Faults{}
	for _, set := range sets {
		maps.Copy(all, set)
	}
	random, counts := rand.New(rand.NewPCG(chaos.Seed(m.t), 0)), make([]int, len(sets))
	chaos.Run(m.t, chaos.Plan{
		Faults: all, Duration: duration,
		NeedsRound: func(int) bool { return slices.Contains(counts, 0) },
		Schedule: func(int) (steps []chaos.Step) {
			for _, set := range random.Perm(len(sets))[:1+random.IntN(2)] {
				names, i := sets[set].Names(), random.IntN(3)
				steps = append(steps, chaos.Step{Fault: names[random.IntN(len(names))], Node: i, Pause: time.Duration(500+random.IntN(6000)) * time.Millisecond})
				counts[set]++
			}
			return steps
		},
		AfterRound: func(n int) {
			afterRound(n)
			pauseFor(m.t, time.Duration(random.IntN(5000))*time.Millisecond)
		},
	})
	m.source.waitUntilInSync()
	m.logf("%d brokers of Kafka and %d nodes of kraftgo were killed, and links failed %d times", counts[0], counts[1], counts[2])
}
