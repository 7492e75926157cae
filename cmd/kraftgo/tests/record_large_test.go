package tests

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestATooLargeRecordIsRefusedWithItsSizeAndTheLimit(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	q.UseDeadLetters("true")
	q.Must("topic create TOPIC-small --config max.message.bytes=2000")
	sh.WaitForTopic(t, q.Named("TOPIC-small"))
	value := strings.Repeat("x", 3000)
	const size = "has a size of 3000 B, or 3074 B as a batch"
	const limit, command = "The limit is 2000 B: max.message.bytes of topic TOPIC-small", "'kraftgo config set topic TOPIC-small max.message.bytes=1MiB'"
	sh.Ends(t, 2, "short\n"+value, q.Named("produce TOPIC-small"), "MESSAGE_TOO_LARGE: the record in line 2 "+size, q.Named(limit), q.Named(command))
	sh.Must(t, value, "produce", q.Topic)
	q.Want("topic copy TOPIC TOPIC-small", 2, "offset 0 in partition 0 of the source "+size, limit, command)
	q.WriteLetter(value, "TOPIC", 0)
	q.Want("group resend GROUP --to-topic TOPIC-small --yes", 2, "letter LETTERS:0@0 "+size, limit, command)

	// Each error names the step that leads past it.
	line := strings.Repeat("x", 3_000_000) + "\n"
	sh.Ends(t, 1, line, q.Named("produce TOPIC"), "the command's own limit", "--max-line-bytes 3000000")
	produce := q.Named("produce TOPIC --max-line-bytes 3000000")
	sh.Ends(t, 2, line, produce, "1048588 B: the brokers' message.max.bytes", "max.message.bytes=3MiB")
	q.Must("config set topic TOPIC max.message.bytes=3MiB")
	sh.WaitForOutput(t, "3145728", q.Words("config get topic TOPIC")...)
	sh.Ends(t, 0, line, produce)
}

// startWithPlainProducer returns the flags of a user who may write to the topics large and small, but may
// not describe their settings.
func startWithPlainProducer(t *testing.T, sh *commandtest.Shell) string {
	t.Helper()
	login := sh.StartWithACLs(t)
	sh.Must(t, "secret of ann", "user", "add", "ann")
	sh.Must(t, "", "acl", "grant", "ann", "write", "topic", "*")
	sh.Must(t, "", "topic", "create", "large", "--config", "max.message.bytes=4MiB")
	sh.Must(t, "", "topic", "create", "small", "--config", "max.message.bytes=2000")
	return " " + strings.Join(commandtest.LoginFlags(t, login, "ann"), " ")
}

func TestAUserWhoMayNotReadTheLimitLearnsWhoseItIs(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	asAnn := startWithPlainProducer(t, sh)
	sh.Ends(t, 2, strings.Repeat("x", 3000), "produce small"+asAnn, "3000 B", "max.message.bytes of topic small, which this user may not read", "value of 2000")
	line := strings.Repeat("x", 1<<20)
	sh.Ends(t, 2, line, "produce large"+asAnn, "The command's own limit is 1000012 B", "'kraftgo acl grant USER describe-configs topic large'")
	sh.Ends(t, 0, line, "produce large --input whole"+asAnn)
	sh.Must(t, "", "acl", "grant", "ann", "describe-configs", "topic", "large")
	sh.Ends(t, 0, line, "produce large"+asAnn)
}

func TestAWholeFileComesBackByteForByte(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	noise := make([]byte, 20_000_000)
	rand.NewChaCha8([32]byte{}).Read(noise) //nolint:errcheck // it never fails
	// The readers of lines would remove the byte-order mark and the last line feed.
	content := "\ufeff" + string(noise) + "\r\n"
	produce := "produce TOPIC --input whole --key k --file " + commandtest.WriteFile(t, content)
	q.Want(produce, 2, "the record has a size of 20000006 B", "max.message.bytes=20MiB")
	q.Must("config set topic TOPIC max.message.bytes=20MiB")
	wait.Until(t, "the broker takes the record", func() bool {
		_, _, code := sh.Run("", q.Words(produce)...)
		return code == 0
	})
	if got := q.Must("consume TOPIC --from start --until end --format %k=%v"); got != "k="+content {
		t.Errorf("got %d other bytes, want the key and the %d of the file", len(got), len(content))
	}

	sh.Ends(t, 0, "", q.Named("produce TOPIC --input whole"), "1 record read, 1 acknowledged")
	q.Want("consume TOPIC --last 1 --until end --format json", 0, `"value":""`)
	q.Want("produce TOPIC --input whole --key-separator :", 1, "--key-separator is for --input raw")
	// The limit applies after compression.
	q.Must("topic create TOPIC-small --config max.message.bytes=2000")
	sh.Ends(t, 0, strings.Repeat("x", 50_000), q.Named("produce TOPIC-small --input whole --compression zstd"))
}
