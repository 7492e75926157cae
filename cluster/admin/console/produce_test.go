package console_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestARefusedWriteNamesTheMirror(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.startMirror()
	u.refuses("produce?topic=copied", "read-only copy that mirror old keeps", "value", "v")
	u.refuses("trim?topic=copied", "read-only copy that mirror old keeps", "until", "end")
}

// Of 12 partitions, the key "hello" has 9 with murmur2, 10 with crc32, and 3 with fnv1a.
func TestFormsThatWriteHashKeysWithTheChosenPartitioner(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 12, 1)
	w.produce(&kgo.Record{Topic: "t", Key: []byte("hello"), Value: []byte("v")})
	write := func(link, command, done string, form ...string) {
		t.Helper()
		u.see(link, "Partitioner")
		review := u.wantText(u.do(link, values(form...)), http.StatusOK, command)
		u.wantText(u.do("/apply", applyForm(review, "")), http.StatusOK, done)
	}
	const produce, again = "/change/produce?topic=t", "/change/send-again?topic=t&partition=0&offset=0"
	write(produce, "produce t", "to partition 9,", "key", "hello", "value", "v")
	write(produce, "--partitioner crc32", "to partition 10,", "key", "hello", "value", "v", "partitioner", "crc32")
	write(again, "produce t", "to partition 0,", "target", "t")
	write(again, "--partitioner crc32", "to partition 10,", "target", "t", "partitioner", "crc32")
	u.wantText(u.do(produce, values("value", "v", "partition", "1", "partitioner", "crc32")), http.StatusUnprocessableEntity, "clear the partition")
	u.wantText(u.do(produce, values("value", "v", "partitioner", "md5")), http.StatusUnprocessableEntity, "want murmur2")

	w.createTopic("dlq.t", 1, 1, "errors.deadletterqueue.group.enable=true")
	w.check(w.cluster.ChangeSettings(w.ctx, operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: "g"},
		[]operate.SettingChange{{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.t")}}))
	letter := &kgo.Record{Topic: "dlq.t", Key: []byte("hello"), Value: []byte("v")}
	for name, value := range map[string]string{"topic": "t", "partition": "0", "offset": "0", "group": "g"} {
		letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)})
	}
	w.produce(letter)
	write("/change/resend?group=g", "--partitioner fnv1a", "Sent 1 record", "target", "t", "partitioner", "fnv1a")
	u.see("/topics/t/record?partition=3&offset=0", "hello")
}

func TestATooLargeRecordIsRefusedWithItsSizeAndTheLimit(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, nil)
	w.createTopic("t", 1, 1, "max.message.bytes=100")
	w.addUser("producer", "write topic t")
	// The console compresses records, so the value has no repetition.
	form := values("value", "The quick brown fox jumps over a lazy dog, 0123456789")
	const size, command = "a size of 53 B", "kraftgo config set topic t max.message.bytes=1MiB"
	u, producer := w.logIn("admin", w.password), w.logIn("producer", userPassword)
	u.wantText(u.do("/change/produce?topic=t", form), http.StatusUnprocessableEntity, size, "The limit is 100 B: max.message.bytes of topic t", command)
	producer.confirm(producer.do("/change/produce?topic=t", form), "", http.StatusUnprocessableEntity, size, "this user may not read", "value of 100", command)
	u.confirm(u.plan("produce?topic=t", "value", strings.Repeat("x", 200)), "", http.StatusOK, "was written")

	u.wantText(u.do("/change/produce?topic=t", values("value", strings.Repeat("x", 1<<20))), http.StatusRequestEntityTooLarge,
		"has 1025 KiB", "the console's own limit", "kraftgo produce t --input whole")
}

func TestFormsThatWriteFollowTheHashOfTheTopic(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 12, 1)
	w.createTopic("other", 1, 1)
	w.createTopic("dlq.t", 1, 1, "errors.deadletterqueue.group.enable=true")
	w.produce(&kgo.Record{Topic: "other", Key: []byte("hello"), Value: []byte("v")})
	w.produce(&kgo.Record{Topic: "t", Partition: 10, Key: []byte("hello"), Value: []byte("v")})
	w.produce(&kgo.Record{Topic: "t", Partition: 3, Key: []byte("a"), Value: []byte("v")})
	write := func(link, confirm, done string, form ...string) {
		t.Helper()
		review := u.wantText(u.do(link, values(form...)), http.StatusOK, "hashed with crc32")
		u.wantText(u.do("/apply", applyForm(review, confirm)), http.StatusOK, done)
	}
	write("/change/produce?topic=t", "t", "to partition 10,", "key", "hello", "null", "1")
	write("/change/send-again?topic=other&partition=0&offset=0", "", "to partition 10,", "target", "t")

	w.check(w.cluster.ChangeSettings(w.ctx, operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: "g"}, []operate.SettingChange{{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.t")}}))
	letter := &kgo.Record{Topic: "dlq.t", Key: []byte("hello"), Value: []byte("resent")}
	for name, value := range map[string]string{"topic": "other", "partition": "0", "offset": "0", "group": "g"} {
		letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)})
	}
	w.produce(letter)
	write("/change/resend?group=g", "", "Sent 1 record", "target", "t")
	u.see("/topics/t/record?partition=10&offset=3", "resent")

	w.produce(&kgo.Record{Topic: "t", Partition: 0, Key: []byte("hello"), Value: []byte("astray")})
	u.wantText(u.do("/change/produce?topic=t", values("key", "hello", "null", "1")), http.StatusUnprocessableEntity, "no known hash")
}
