package tests

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestDeadLettersNeedTheRightsOfTheirAuthor(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	login, properties := sh.StartWithACLs(t), filepath.Join(t.TempDir(), "client.properties")
	q := sh.NewQueue(t)
	q.Must("user add u --generate --out " + properties)
	q.Must("acl grant u alter-configs group GROUP")
	q.Must("topic create LETTERS --partitions 1 --config errors.deadletterqueue.group.enable=true")
	q.Fill("secret")
	set := func(settings string) string {
		return "config set group GROUP " + settings + " -b " + login + " --command-config " + properties
	}
	const topic, copies = "errors.deadletterqueue.topic.name=", "errors.deadletterqueue.copy.record.enable="
	letters := 0
	wantLetter := func(when string, isCopied bool) {
		t.Helper()
		client, records := q.Take(1)
		records[0].Ack(kgo.AckReject)
		if err := client.FlushAcks(t.Context()); err != nil {
			t.Fatal(err)
		}
		client.Close()
		var list []queues.DeadLetter
		letters++
		wait.Until(t, "the letter is written", func() bool {
			list = commandtest.Parse[[]queues.DeadLetter](t, q.Must("group dead-letters GROUP --format json"))
			return len(list) == letters
		})
		if l := list[letters-1]; l.IsCopied != isCopied || strings.Contains(l.Omitted, "withheld") == isCopied {
			t.Errorf("%s: got the letter %+v, want one with content: %t", when, l, isCopied)
		}
		if health, _, _ := sh.Run("", "cluster", "health"); strings.Contains(health, "is withheld from the dead letters") == isCopied {
			t.Errorf("%s: health prints %q, want that it names withheld content: %t", when, health, !isCopied)
		}
		sh.Must(t, "secret\n", "produce", q.Topic)
	}

	q.Want(set(topic+"LETTERS"), 2, "needs the permission to write to it", "as follows: ", "kraftgo acl grant u write topic LETTERS")
	q.Must("config set group GROUP " + topic + "LETTERS")
	q.Must(set(copies + "true"))
	wantLetter("the user has turned copies on", false)
	q.Want("cluster health", 2, "User:u has last changed", "kraftgo acl grant u read topic TOPIC")
	q.Want("group dead-letters GROUP", 0, "was written without its content: it is withheld")

	q.Must("config set group GROUP " + copies + "false")
	q.Must("config set group GROUP " + copies + "true")
	q.Must(set(topic + "LETTERS " + copies + "TRUE share.delivery.count.limit=3"))
	wantLetter("the user has changed neither setting", true)

	q.Must("acl grant u write topic LETTERS")
	q.Must(set(topic))
	q.Must(set(topic + "LETTERS"))
	wantLetter("the user has named the topic", false)
	q.Must("acl grant u read topic TOPIC")
	wantLetter("the user has got the right to read", true)
}

func TestAdviceOnDeadLettersHasTheKnownNames(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login, properties := sh.StartWithACLs(t), filepath.Join(t.TempDir(), "client.properties")
	q := sh.NewQueue(t)
	q.Must("user add u --generate --out " + properties)
	q.Must("acl grant u describe,describe-configs group GROUP")
	q.Must("acl grant u describe topic TOPIC")
	q.Fill("a")
	q.Must("group reset GROUP --share --topic TOPIC --to start --yes")
	q.UseDeadLetters("false")
	q.WriteLetter("null", "TOPIC", 0)
	asUser := " -b " + login + " --command-config " + properties
	q.Want("group dead-letters GROUP"+asUser, 2, "kraftgo acl grant u read topic LETTERS")
	q.Want("group resend GROUP --to-topic TOPIC"+asUser, 2, "kraftgo acl grant u read topic LETTERS")
}

// Brokers leave out the offsets in a topic that the user may not describe, and return no error.
func TestHiddenTopicsOfAGroupAreNotCalledMissing(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login, properties := sh.StartWithACLs(t), filepath.Join(t.TempDir(), "client.properties")
	q := sh.NewQueue(t)
	q.Must("user add u --generate --out " + properties)
	q.Fill("a")
	q.Must("group reset GROUP --share --topic TOPIC --to start --yes")
	q.UseDeadLetters("false")
	q.WriteLetter("null", "TOPIC", 0)
	q.Must("acl grant u read,describe-configs group GROUP")
	q.Must("acl grant u read topic LETTERS")
	asUser := " -b " + login + " --command-config " + properties
	q.Want("group describe GROUP"+asUser, 0, "kraftgo acl grant u describe topic ")
	q.Want("group dead-letters GROUP"+asUser, 0, "or this user may not read it")
	for _, target := range []string{"--all-topics --to start", "--all-topics --shift 1", "--from-group GROUP"} {
		q.Want("group reset GROUP "+target+asUser, 2, "in the topics that this user may describe")
	}
}
