package failures

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// This version restores a cluster from the bucket of a release, and goes on with the release's
// directory and bucket. testdata/released/bucket.go has made them.
func TestReleasedBucketsOpen(t *testing.T) {
	t.Parallel()
	archives, err := filepath.Glob("../../../testdata/released/*/bucket-*.tar.gz")
	if err != nil || len(archives) < 2 {
		t.Fatalf("found %d archives with a bucket (%v), want two or more", len(archives), err)
	}
	for _, archive := range archives {
		forEachOpening(t, archive, func(t *testing.T, o opening) {
			dir := o.dir
			bucket := filepath.Join(dir, "bucket")
			run := func(name string, more map[string]string, checks ...func(*testing.T, *cluster.Node)) {
				settings := map[string]string{
					config.BucketURL: bucket, config.BucketKeyFile: filepath.Join(dir, "key"), config.BucketWindow: "3153600000000", config.BucketInterval: "500",
					config.RegistryListener: "127.0.0.1:0", "log.retention.ms": "-1", "offsets.retention.minutes": "100000000", "cluster.acls": "stored",
				}
				maps.Copy(settings, more)
				n, err := nodetest.StartNode(filepath.Join(dir, name), more[config.RestoreURL] != "", settings)
				if err != nil {
					t.Fatal(err)
				}
				defer nodetest.StopNode(t, n)
				for _, check := range checks {
					check(t, n)
				}
			}
			run("restored", map[string]string{config.RestoreURL: bucket, config.RestorePoint: "complete", config.BucketURL: t.TempDir()},
				checkReleasedStreamsGroup, checkBackedUpRecords, checkReleasedSchemas)
			run("data", o.prepare(nil, "data"), checkReleasedStreamsGroup, checkBackedUpRecords, checkReleasedSchemas, checkReleasedBackup)
			run("data", map[string]string{
				"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "OAUTHBEARER", config.GroupsClaim: "groups",
				"sasl.server.callback.handler.class": "OAuthBearerUnsecuredValidatorCallbackHandler", "cluster.acls": "enforced", "super.users": "User:admin",
			}, checkReleasedGroupACLs)
		})
	}
}

// checkNumbered checks that a topic has exactly the values "PREFIX 0" to "PREFIX count-1".
func checkNumbered(t *testing.T, n *cluster.Node, topic, prefix string, count int64) {
	t.Helper()
	c := nodetest.ManualClient(t, []string{n.Address().Client}, kgo.ConsumeTopics(topic))
	defer c.Close()
	ctx := nodetest.Context(t)
	for next := int64(0); next < count; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("read offset %d of %s: %v", next, topic, err)
		}
		for _, r := range fetches.Records() {
			if want := fmt.Sprint(prefix, " ", next); r.Offset != next || string(r.Value) != want {
				t.Fatalf("%s has %q at offset %d, want %q at %d", topic, r.Value, r.Offset, want, next)
			}
			next++
		}
	}
	if ends, err := kadm.NewClient(c).ListEndOffsets(ctx, topic); err != nil || ends[topic][0].Offset != count {
		t.Errorf("%s ends at %+v (%v), want %d", topic, ends, err, count)
	}
}

func checkBackedUpRecords(t *testing.T, n *cluster.Node) {
	checkNumbered(t, n, "orders", "orders", 100)
	checkNumbered(t, n, "tiered", "tiered", 100)
}

// checkReleasedBackup takes a new point, and brings topics back from those of the release.
func checkReleasedBackup(t *testing.T, n *cluster.Node) {
	c := nodetest.ManualClient(t, []string{n.Address().Client})
	operator := operate.NewClient(c)
	ctx := nodetest.Context(t)
	if local, err := kadm.NewClient(c).ListLocalLogStartOffsets(ctx, "tiered"); err != nil || local["tiered"][0].Offset != 100 {
		t.Errorf("the local log of tiered begins at %+v (%v), want 100", local, err)
	}
	if _, err := backups.MarkPoint(ctx, operator, "upgraded"); err != nil {
		t.Fatal(err)
	}
	await := func(r backupstatus.TopicRestore, err error) {
		wait.Until(t, "the restore of "+r.Topic+" has ended", func() bool {
			if err == nil {
				r, err = backups.TopicRestore(ctx, operator, r.ID)
			}
			return err != nil || r.State != backupstatus.Running
		})
		if err != nil || r.State != backupstatus.Done {
			t.Fatalf("the restore is %+v (%v), want it done", r, err)
		}
	}
	await(backups.UndeleteTopic(ctx, operator, "gone", backupstatus.TopicOptions{}))
	checkNumbered(t, n, "gone", "gone", 100)
	await(backups.RestoreTopic(ctx, operator, "orders", backupstatus.TopicOptions{Point: "early", As: "then"}))
	checkNumbered(t, n, "then", "orders", 40)
}

func checkReleasedSchemas(t *testing.T, n *cluster.Node) {
	ctx := nodetest.Context(t)
	registry, err := sr.NewClient(sr.URLs(n.Address().RegistryURL))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []struct {
		subject string
		version int
		kind    sr.SchemaType
		word    string
	}{{"avro-value", 1, sr.TypeAvro, "Order"}, {"avro-value", 2, sr.TypeAvro, "note"}, {"protobuf-value", 1, sr.TypeProtobuf, "cents"}, {"json-value", 1, sr.TypeJSON, "city"}} {
		got, err := registry.SchemaByVersion(ctx, want.subject, want.version)
		if err != nil || got.ID != i+1 || got.Type != want.kind || !strings.Contains(got.Schema.Schema, want.word) {
			t.Fatalf("got the schema %+v (%v), want %+v with the id %d", got, err, want, i+1)
		}
		// A serializer finds its schema by the hashes that the release has stored.
		if found, err := registry.LookupSchema(ctx, want.subject, got.Schema); err != nil || found.ID != got.ID {
			t.Errorf("a look-up of schema %d finds %+v (%v)", got.ID, found, err)
		}
	}
	if added, err := registry.CreateSchema(ctx, "new-value", sr.Schema{Schema: `"string"`}); err != nil || added.ID <= 20 {
		t.Errorf("a new schema is %+v (%v), want an id above the 20 that the release has reserved", added, err)
	}
	c := nodetest.ManualClient(t, []string{n.Address().Client})
	for value, want := range map[string]error{"\x00\x00\x00\x00\x01\x02": nil, "no Avro": kerr.InvalidRecord} {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: "avro", Value: []byte(value)}).FirstErr(); !errors.Is(err, want) {
			t.Errorf("the value %q gets %v, want %v", value, err, want)
		}
	}
}

func checkReleasedStreamsGroup(t *testing.T, n *cluster.Node) {
	c := nodetest.ManualClient(t, []string{n.Address().Client})
	ctx := nodetest.Context(t)
	if _, err := kadm.NewClient(c).FetchOffsets(ctx, "app"); err != nil { // it waits for the coordinator
		t.Fatal(err)
	}
	described, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{"app"}}).RequestWith(ctx, c.SeedBrokers()[0])
	if err != nil || len(described.Groups[0].Members) != 1 || described.Groups[0].Topology == nil {
		t.Fatalf("the streams group is %+v (%v), want a member and a topology", described, err)
	}
	member := described.Groups[0].Members[0]
	if tasks := member.Assignment.ActiveTasks; member.ProcessID != "process" || len(tasks) != 1 || !slices.Equal(tasks[0].Partitions, []int32{0}) {
		t.Errorf("the member is %+v, want it to have task 0", member)
	}
	if topology := fmt.Sprint(*described.Groups[0].Topology); !strings.Contains(topology, "orders") || !strings.Contains(topology, "app-counts-changelog") {
		t.Errorf("the topology is %s, want its source and its changelog", topology)
	}
	beat := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	beat.Group, beat.MemberID, beat.MemberEpoch = "app", "worker", member.MemberEpoch
	beat.ActiveTasks, beat.StandbyTasks, beat.WarmupTasks = member.Assignment.ActiveTasks, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	if a, err := beat.RequestWith(ctx, c.SeedBrokers()[0]); err != nil || a.ErrorCode != 0 {
		t.Errorf("the member's next heartbeat gets %+v (%v), want no error", a, err)
	}
	settings, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "app", ConfigNames: []string{"streams.num.standby.replicas"},
	}}}).RequestWith(ctx, c)
	if err != nil || len(settings.Resources[0].Configs) != 1 || *settings.Resources[0].Configs[0].Value != "1" {
		t.Errorf("the group's settings are %+v (%v), want one standby", settings, err)
	}
}

func checkReleasedGroupACLs(t *testing.T, n *cluster.Node) {
	for groups, want := range map[string]error{"staff": nil, "staff guests": kerr.TopicAuthorizationFailed, "others": kerr.TopicAuthorizationFailed} {
		claims := jwt.MapClaims{"sub": "alice", "groups": strings.Fields(groups), "exp": time.Now().Add(time.Hour).Unix()}
		token, err := jwt.NewWithClaims(jwt.SigningMethodNone, claims).SignedString(jwt.UnsafeAllowNoneSignatureType)
		if err != nil {
			t.Fatal(err)
		}
		c := nodetest.ManualClient(t, []string{n.Address().Client}, kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
		if err := c.ProduceSync(nodetest.Context(t), &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, want) {
			t.Errorf("a user in the groups %q writes to orders: got %v, want %v", groups, err, want)
		}
	}
}
