package tests

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestCommandsKnowAnOrderedQueue(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	q := sh.NewQueue(t)
	const refusal = "that the ordered queue GROUP has not finished"
	q.Must("group reset GROUP --share --topic TOPIC --to start --yes")
	if stdout, stderr, _ := sh.Run("", q.Words("topic alter TOPIC --partitions 2")...); strings.Contains(stdout+stderr+q.Must("group describe GROUP"), "key") {
		t.Errorf("got %s%s, want no word of keys for an unordered group", stdout, stderr)
	}
	q.Want("config set group GROUP kraftgo.share.ordering=keys", 2, "none, key")
	q.Must("config set group GROUP kraftgo.share.ordering=key")
	q.Want("group describe GROUP", 0, "ordering key", "blocked 0")
	q.Must("topic alter TOPIC --partitions 3")
	sh.Must(t, "job\n", q.Words("produce TOPIC --partition 0")...)
	q.Want("topic alter TOPIC --partitions 4", 2, refusal)

	q.Want("export", 0, "kraftgo.share.ordering: key")
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(strings.Replace(q.Must("export"), "partitions: 3", "partitions: 4", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	q.Want("apply "+file, 2, refusal)
	q.Must("config set group GROUP kraftgo.share.ordering=none")
	q.Must("apply " + file)
	q.Want("config get group GROUP", 0, "kraftgo.share.ordering key")
}

func TestAnOperatorSkipsOrRetriesARecordOfAQueue(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	q.Must("config set group GROUP kraftgo.share.ordering=key share.auto.offset.reset=earliest kraftgo.share.retry.delay.ms=3600000")
	q.Must("topic alter TOPIC --partitions 2")
	sh.Must(t, "ann:poison\nann:pay\nann:ship\n", q.Words("produce TOPIC --partition 0 --key-separator :")...)
	member, err := kgo.NewClient(kgo.SeedBrokers(sh.Getenv("KRAFTGO_BOOTSTRAP_SERVER")), kgo.ShareGroup(q.Group), kgo.ConsumeTopics(q.Topic))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	poll := func(want string) *kgo.Record {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		records := member.PollFetches(ctx).Records()
		if len(records) != 1 || string(records[0].Value) != want {
			t.Fatalf("the member gets %v, want %s", records, want)
		}
		return records[0]
	}
	release := func(r *kgo.Record) {
		t.Helper()
		if r.Ack(kgo.AckRelease); member.FlushAcks(t.Context()) != nil {
			t.Fatal("the release has failed")
		}
	}

	held := poll("poison")
	q.Want("group describe GROUP", 0, "OLDEST HELD", "TOPIC:0@0 1 member ")
	q.Want("group skip GROUP TOPIC:0 --offset 0 --yes", 2, "is held by member", "--wait")
	release(held)
	q.Want("group skip GROUP", 0, "deliveries 1", "for its retry", "poison", "no dead letter topic", "TOPIC:0 --offset 0 --yes")
	q.Want("group skip GROUP TOPIC:0 --yes", 2, "needs the offset")
	q.Want("group skip GROUP TOPIC:0 --offset 0 --retry --yes", 0)
	release(poll("poison"))

	q.Want("group skip GROUP TOPIC:0 --offset 1 --yes", 0, "skipped the record")
	q.Want("group skip GROUP TOPIC:0 --offset 0 --yes", 0, "skipped the record")
	poll("ship")
	q.Want("group skip GROUP TOPIC:0 --offset 0 --yes", 2, "already finished")
	q.Want("group skip GROUP TOPIC:0 --offset 3", 2, "has no offset 3")

	producer, err := kgo.NewClient(kgo.SeedBrokers(sh.Getenv("KRAFTGO_BOOTSTRAP_SERVER")), kgo.TransactionalID("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: q.Topic}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	q.Want("group skip GROUP TOPIC:0 --offset 3 --yes", 2, "is aborted or still open")
}

func TestARecordThatCannotBeWrittenHasFailed(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	q.Must("config set group GROUP kraftgo.share.ordering=key share.auto.offset.reset=earliest kraftgo.share.retry.delay.ms=3600000")
	sh.Must(t, "ann:pay\n", q.Words("produce TOPIC --key-separator :")...)
	if code := sh.RunWith(t.Context(), nil, &failingWriter{}, &commandtest.LockedBuffer{}, q.Words("consume TOPIC --share GROUP")...); code != 1 {
		t.Errorf("exit %d, want 1", code)
	}
	q.Want("group describe GROUP", 0, "delayed 1")
}
