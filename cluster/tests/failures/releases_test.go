package failures

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
)

// unpack extracts a .tar.gz archive into dir.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	files := tar.NewReader(unzipped)
	for {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Join(dir, h.Name)
		if h.FileInfo().IsDir() {
			if err := os.MkdirAll(name, 0o755); err != nil {
				t.Fatal(err)
			}
			continue
		}
		b, err := io.ReadAll(files)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, b, h.FileInfo().Mode()); err != nil {
			t.Fatal(err)
		}
	}
}

// This version opens data directories of all released versions, with everything that is stored
// there. testdata/released/make.go has made these directories.
func TestReleasedDirectoriesOpen(t *testing.T) {
	t.Parallel()
	archives, err := filepath.Glob("../../../testdata/released/*/*.tar.gz")
	if err != nil || len(archives) < 2 {
		t.Fatalf("found %d directories of released versions (%v), want two or more", len(archives), err)
	}
	for _, archive := range archives {
		if strings.Contains(filepath.Base(archive), "-") {
			continue // each other kind has a test of its own
		}
		forEachOpening(t, archive, func(t *testing.T, o opening) {
			settings := map[string]string{"offsets.retention.minutes": "100000000", "cluster.acls": "stored"}
			data := filepath.Join(o.dir, "data")
			first := o.prepare(settings, "data")
			for _, settings := range []map[string]string{first, settings} { // the second start opens the directory as this version has left it
				n, err := nodetest.StartNode(data, false, settings)
				if err != nil {
					t.Fatal(err)
				}
				checkReleased(t, n)
				checkLevel(t, n, metadata.MinLevel)
				checkStreamsGroups(t, n)
				nodetest.StopNode(t, n)
			}
			checkConsoleStaysAsItWas(t, data, settings, o.level >= 3)
		})
	}
}

var levelOfRelease = map[string]int16{"c8718d7": 1, "8dde799b": 2, "e38bbaaf": 3, "7bf3ce27": 4, "85f1d47a": 5, "b26fbecf": 6, "39f53315": 7}

// checkLevel checks the finalized level.
func checkLevel(t *testing.T, n *cluster.Node, want int16) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Address().Client))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	features, err := operate.NewClient(c).Features(nodetest.Context(t))
	if level := features.Feature(operate.LevelFeature); err != nil || level == nil || level.Finalized != want {
		t.Fatalf("the level is %+v (%v), want %d", level, err, want)
	}
}

// checkStreamsGroups uses the last of Kafka's features that a migration turns on.
func checkStreamsGroups(t *testing.T, n *cluster.Node) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Address().Client))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, group := nodetest.Context(t), operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: "app"}
	err = operate.NewClient(c).ChangeSettings(ctx, group, []operate.SettingChange{{Name: "streams.num.standby.replicas", Value: new("1")}})
	if err != nil {
		t.Errorf("a setting of streams groups gets the error %v", err)
	}
	if _, err := kadm.NewClient(c).FetchOffsets(ctx, "app"); err != nil { // it waits for the coordinator
		t.Fatal(err)
	}
	join := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	join.Group, join.MemberID, join.RebalanceTimeoutMillis, join.Topology = "app", "m", 60_000, &kmsg.StreamsGroupHeartbeatRequestTopology{}
	join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	if joined, err := join.RequestWith(ctx, c.SeedBrokers()[0]); err != nil || joined.ErrorCode != 0 {
		t.Errorf("a join gets %+v, %v; want no error", joined, err)
	}
}

func checkConsole(t *testing.T, n *cluster.Node, status int, text string) {
	t.Helper()
	r, err := http.Get("http://" + n.Address().Admin + "/topics")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if page, _ := io.ReadAll(r.Body); r.StatusCode != status || !strings.Contains(string(page), text) || (n.Address().Console != "") != (status == http.StatusOK) {
		t.Errorf("the console has the URL %q and status %d, want %d and %q:\n%s", n.Address().Console, r.StatusCode, status, text, page)
	}
}

// A cluster that has had the console keeps it. Another one gets it only when it asks.
func checkConsoleStaysAsItWas(t *testing.T, dir string, settings map[string]string, hadConsole bool) {
	t.Helper()
	n, err := nodetest.StartNode(dir, false, settings)
	if err != nil {
		t.Fatal(err)
	}
	if !hadConsole {
		checkConsole(t, n, http.StatusServiceUnavailable, "on request: start this node with console.enable=true")
		nodetest.StopNode(t, n)
		settings["console.enable"] = "true"
		if n, err = nodetest.StartNode(dir, false, settings); err != nil {
			t.Fatal(err)
		}
	}
	checkConsole(t, n, http.StatusOK, "Create topic")
	nodetest.StopNode(t, n)
}

// checkReleased checks that a node has everything that testdata/released/make.go has stored.
func checkReleased(t *testing.T, n *cluster.Node) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Address().Client), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admin, ctx := kadm.NewClient(c), nodetest.Context(t)

	checkReleasedRecords(ctx, t, n.Address().Client)
	for topic, want := range map[string]map[string]string{
		"orders":   {"retention.ms": "-1", "max.message.bytes": "2000000"},
		"events":   {"retention.ms": "-1", "segment.bytes": "1048576", "compression.type": "uncompressed"},
		"accounts": {"retention.ms": "-1", "cleanup.policy": "compact"},
	} {
		r, err := admin.DescribeTopicConfigs(ctx, topic)
		if err != nil || len(r) != 1 || r[0].Err != nil {
			t.Fatalf("settings of %s: %v %v", topic, r, err)
		}
		for _, s := range r[0].Configs {
			if v, ok := want[s.Key]; ok && (s.MaybeValue() != v || s.Source.String() != "DYNAMIC_TOPIC_CONFIG") {
				t.Errorf("%s of %s is %s (%s), want %s as it was set", s.Key, topic, s.MaybeValue(), s.Source, v)
			}
			delete(want, s.Key)
		}
		if len(want) > 0 {
			t.Errorf("topic %s lacks the settings %v", topic, want)
		}
	}
	offsets, err := admin.FetchOffsets(ctx, "billing")
	if err != nil {
		t.Fatal(err)
	}
	for p := range int32(3) {
		if o, ok := offsets.Lookup("orders", p); !ok || o.At != 10*int64(p+1) || o.Metadata != "noted" {
			t.Errorf("group billing has committed %+v of partition %d, want %d with the metadata %q", o, p, 10*(p+1), "noted")
		}
	}
	users, err := admin.DescribeUserSCRAMs(ctx, "alice")
	if err != nil || len(users["alice"].CredInfos) != 2 {
		t.Errorf("user alice has %+v (%v), want two credentials", users, err)
	}
	alice := "alice"
	quotas, err := admin.DescribeClientQuotas(ctx, true, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: &alice}})
	if err != nil || len(quotas) != 1 || quotas[0].Values[0].Key != "producer_byte_rate" || quotas[0].Values[0].Value != 1<<20 {
		t.Errorf("quotas of alice: %+v (%v), want producer_byte_rate=1048576", quotas, err)
	}
	acls, err := admin.DescribeACLs(ctx, kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow().AllowHosts().Deny().DenyHosts())
	if err != nil || len(acls) != 1 || len(acls[0].Described) != 1 || acls[0].Described[0].Principal != "User:alice" || acls[0].Described[0].Name != "orders" {
		t.Errorf("ACLs: %+v (%v), want one that lets alice read orders", acls, err)
	}
	brokers, err := admin.DescribeBrokerConfigs(ctx)
	if err != nil || len(brokers) != 1 || !slices.ContainsFunc(brokers[0].Configs, func(s kadm.Config) bool {
		return s.Key == "log.retention.bytes" && s.MaybeValue() == "123456789"
	}) {
		t.Errorf("settings of the cluster: %+v (%v), want log.retention.bytes=123456789", brokers, err)
	}
}

// checkReleasedRecords reads the topics that testdata/released/make.go has written, and checks
// their records. The parameter address is that of the client listener.
func checkReleasedRecords(ctx context.Context, t *testing.T, address string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics("orders", "events", "accounts"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	got := map[string][]*kgo.Record{}
	for count := 0; count < 300+2000+10; { // the records of orders, events and accounts
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d records: %v", count, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			name := fmt.Sprintf("%s-%d", r.Topic, r.Partition)
			got[name] = append(got[name], r)
			count++
		})
	}
	for p := range 3 {
		for i, r := range got[fmt.Sprintf("orders-%d", p)] {
			if string(r.Key) != fmt.Sprintf("key %d", i) || string(r.Value) != fmt.Sprintf("order %d of partition %d", i, p) || r.Offset != int64(i) ||
				string(r.Headers[0].Value) != fmt.Sprint(i) || r.Timestamp.UnixMilli() != 1_750_000_000_000+int64(i) {
				t.Fatalf("record %d of orders-%d is %+v, want the one that make.go has written", i, p, r)
			}
		}
	}
	for i, r := range got["events-0"] { // make.go has deleted the first 1000 records
		if r.Offset != int64(1000+i) || string(r.Value) != fmt.Sprintf("event %d %s", 1000+i, strings.Repeat("x", 1000)) {
			t.Fatalf("record %d of events is %.20q at offset %d, want event %d at that offset", i, r.Value, r.Offset, 1000+i)
		}
	}
	for p := range 2 {
		for i, r := range got[fmt.Sprintf("accounts-%d", p)] {
			if n := 2*i + p; string(r.Key) != fmt.Sprint(n) || string(r.Value) != fmt.Sprint(n*n) {
				t.Fatalf("record %d of accounts-%d is %s=%s, want %d=%d", i, p, r.Key, r.Value, n, n*n)
			}
		}
	}
}
