package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// createBucket returns the flags for the nodes that use the bucket.
func (s *sites) createBucket() []string {
	bucket := filepath.Join(s.dir, "bucket")
	key := filepath.Join(s.dir, "key")
	must(os.Mkdir(bucket, 0o700), os.WriteFile(key, []byte("dGhlIGtleSBvZiBvbmUgcmVsZWFzZWQgYnVja2V0ISE=\n"), 0o600))
	// The window is a century, so that nothing in the archive expires.
	return []string{"--bucket", bucket, "--bucket-key-file", key, "--registry", "127.0.0.1:0",
		"--set", "cluster.bucket.interval.ms=500", "--set", "cluster.bucket.window.ms=36500d", "--set", "cluster.acls=stored"}
}

// storeWithBucket fills one node and its bucket with what level 4 has added.
func (s *sites) storeWithBucket() {
	n := s.start("init", "data", "127.0.0.1", s.createBucket()...)
	s.nodes = append(s.nodes, n)
	s.address = n.client
	s.connect()
	s.storeTopicsOfBackup()
	s.storeSchemas()
	s.storeStreamsGroup()
	_, err := kadm.NewClient(s.client).CreateACLs(s.ctx, kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll).
		Allow("Group:staff").AllowHosts("*").Deny("Group:guests").DenyHosts("*"))
	must(err)
	s.command("bucket", "mark", "complete")
}

// writeNumbered writes the values "TOPIC from" to "TOPIC end-1".
func (s *sites) writeNumbered(topic string, from, end int) {
	for i := from; i < end; i++ {
		must(s.client.ProduceSync(s.ctx, &kgo.Record{Topic: topic, Value: fmt.Append(nil, topic, " ", i)}).FirstErr())
	}
}

// storeTopicsOfBackup stores three topics with 100 records each. The topic orders had 40 of them at
// the mark early, gone is deleted, and those of tiered are only in the bucket.
func (s *sites) storeTopicsOfBackup() {
	s.command("topic", "create", "orders", "--partitions", "1")
	s.writeNumbered("orders", 0, 40)
	s.await("the backup has begun", func() bool { return s.tryCommand("bucket", "mark", "early") == nil })
	s.writeNumbered("orders", 40, 100)

	s.command("topic", "create", "gone", "--partitions", "1")
	s.writeNumbered("gone", 0, 100)
	s.command("topic", "delete", "gone")

	s.command("topic", "create", "tiered", "--partitions", "1", "--config", "remote.storage.enable=true", "--config", "local.retention.ms=1000")
	for _, end := range []int{50, 100} {
		s.writeNumbered("tiered", end-50, end)
		s.await("the records have left the disk", func() bool {
			local, _ := kadm.NewClient(s.client).ListLocalLogStartOffsets(s.ctx, "tiered")
			return local["tiered"][0].Offset == int64(end)
		})
	}
}

// storeSchemas registers the ids 1 to 4, and creates the topic avro, which validates its records.
func (s *sites) storeSchemas() {
	for _, schema := range []struct{ subject, file, text string }{
		{"avro-value", "1.avsc", `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}`},
		{"avro-value", "2.avsc", `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"note","type":"string","default":""}]}`},
		{"protobuf-value", "3.proto", `syntax = "proto3"; message Payment { int64 cents = 1; }`},
		{"json-value", "4.json", `{"$schema":"http://json-schema.org/draft-07/schema#","type":"object","properties":{"city":{"type":"string"}}}`},
	} {
		s.register(schema.subject, schema.file, schema.text)
	}
	s.command("topic", "create", "avro", "--partitions", "1", "--config", "schema.validation.value=full")
}

// register registers a schema, whose format follows from the name of its file.
func (s *sites) register(subject, name, text string) {
	file := filepath.Join(s.dir, name)
	must(os.WriteFile(file, []byte(text), 0o600))
	s.command("schema", "register", subject, file)
}

// storeStreamsGroup stores the streams group app. Its member worker has the only task, which reads
// orders and has a changelog.
func (s *sites) storeStreamsGroup() {
	s.command("config", "set", "group", "app", "streams.session.timeout.ms=60000", "streams.num.standby.replicas=1")
	_, err := kadm.NewClient(s.client).FetchOffsets(s.ctx, "app") // it waits for the coordinator
	must(err)
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group = "app"
	q.MemberID = "worker"
	q.ProcessID = new("process")
	q.RebalanceTimeoutMillis = 600_000
	q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	q.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
		SubtopologyID: "0", SourceTopics: []string{"orders"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "app-counts-changelog"}},
	}}}
	s.await("the member runs its task", func() bool {
		isRunning := len(q.ActiveTasks) > 0
		response, err := q.RequestWith(s.ctx, s.client.SeedBrokers()[0])
		must(err)
		must(kerr.ErrorForCode(response.ErrorCode))
		q.MemberEpoch = response.MemberEpoch
		q.Topology = nil
		if response.ActiveTasks != nil {
			q.ActiveTasks = response.ActiveTasks
		}
		return isRunning
	})
}
