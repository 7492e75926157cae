package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// Of 12 partitions, the key "hello" has 9 with murmur2, 10 with crc32, and 3 with fnv1a.

// wantPartitions compares the values of a topic's records, each with its partition.
func wantPartitions(t *testing.T, sh *commandtest.Shell, topic, want string) {
	t.Helper()
	got := commandtest.Sorted(sh.Must(t, "", "consume", topic, "--from", "start", "--until", "end", "--format", `%v=%p\n`))
	if got = strings.Join(strings.Fields(got), " "); got != want {
		t.Errorf("%s has %q, want %q", topic, got, want)
	}
}

func TestProduceAndCopyHashKeysWithTheChosenPartitioner(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "12")
	sh.Ends(t, 0, "a", "produce t --key hello")
	sh.Ends(t, 0, "b", "produce t --key hello --partitioner crc32")
	sh.Ends(t, 0, `{"key":"hello","value":"c"}`, "produce t --input json --partitioner FNV1a")
	sh.Ends(t, 0, `{"key":"hello","value":"d","partition":1}`, "produce t --input json --partitioner crc32", "line 1 names its partition")
	sh.Ends(t, 0, "e", "produce t --partition 5")
	sh.Ends(t, 1, "f", "produce t --partition 5 --partitioner crc32", "only one of them")
	sh.Ends(t, 1, "g", "produce t --partitioner md5", "want murmur2")
	wantPartitions(t, sh, "t", "a=9 b=10 c=3 d=1 e=5")

	// A record without a key keeps its partition, and --key still reads all partitions of the source.
	sh.Ends(t, 0, "", "topic copy t all --partitioner crc32")
	wantPartitions(t, sh, "all", "a=10 b=10 c=10 d=10 e=5")
	sh.Ends(t, 0, "", "topic copy t some --partitioner fnv1a --key hello")
	wantPartitions(t, sh, "some", "a=3 b=3 c=3 d=3")
	sh.Ends(t, 1, "", "topic copy t none --partitioner md5", "want murmur2")
}

func TestResendHashesKeysWithTheChosenPartitioner(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	q.UseDeadLetters("true")
	q.Must("topic create TOPIC-wide --partitions 12")
	q.WriteLetter("own", "TOPIC-wide", 0, "--key", "hello")
	q.WriteLetter("other", "TOPIC", 0, "--key", "hello")
	q.Must("group resend GROUP --to-topic TOPIC-wide --yes")
	q.Must("group resend GROUP --to-topic TOPIC-wide --yes --again --partitioner crc32")
	wantPartitions(t, sh, q.Named("TOPIC-wide"), "other=10 other=9 own=0 own=10")
}

func TestThePartitionerOfAnApplicationIsFollowedOrNamed(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "12")
	sh.Must(t, "a", "produce", "t", "--key", "hello", "--command-config", commandtest.WriteFile(t, "partitioner=consistent_random"))
	wantPartitions(t, sh, "t", "a=10")
	for _, c := range []struct{ flags, property, note string }{
		{"", "partitioner=fnv1a", ""},
		{"", "partitioner=random", "--partition names a partition"},
		{"", "partitioner.ignore.keys=false", ""},
		{"--partitioner crc32", "partitioner=consistent_random", ""},
		{"--partitioner crc32", "partitioner=murmur2_random", "--partitioner decides"},
	} {
		_, notes, code := sh.Run("", append(strings.Fields("produce t "+c.flags), "--command-config", commandtest.WriteFile(t, c.property))...)
		if code != 0 || !strings.Contains(notes, c.note) || strings.Contains(notes, "has no effect") != (c.note != "") {
			t.Errorf("want %+v; got exit %d and %q", c, code, notes)
		}
	}
}
