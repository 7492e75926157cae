package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

const readAll = ` --from start --until end --format %k=%v:%h\n`

func TestDeadLettersAreListedAndSentAgain(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	q := sh.startQueue(t)
	sh.must(t, "k1:a\nk2:b\nk3:c\n", q.words("produce TOPIC --key-separator : --header h=1")...)
	// The two groups share a dead letter topic, and only one has copies of its records there.
	other := *q
	other.group += "-other"
	for copies, g := range map[string]*queue{"true": q, "false": &other} {
		g.useDeadLetters(copies)
		g.must("group reset GROUP --share --topic TOPIC --to start --yes")
	}
	q.reject(2)
	q.awaitLetters(2)
	other.reject(3)
	sh.must(t, "no letter\n", "produce", q.letters)
	if l := other.awaitLetters(3)[2]; l.IsCopied || l.Origin != (operate.RecordPlace{Topic: q.topic, Offset: 2}) || l.Deliveries != 1 || !strings.Contains(string(l.Content), `"k3"`) {
		t.Errorf("got %+v with %s, want the third record, read from its origin", l, l.Content)
	}
	q.awaitLetters(2)
	q.want("group dead-letters GROUP", 0, "LETTERS:0@0 ", `TOPIC:0@0 1 "k1" "a"`, `TOPIC:0@1 1 "k2" "b"`)
	if got := q.want("group dead-letters GROUP --count 1", 0, `"k1"`); strings.Contains(got, `"k2"`) {
		t.Errorf("got\n%swant one letter", got)
	}

	q.must("topic create TOPIC-again --partitions 1")
	q.want("group resend GROUP", 1, "Give --to-topic")
	q.want("group resend GROUP --to-topic TOPIC-none --yes", 2, "does not exist")
	q.want("group resend GROUP --to-topic LETTERS --yes", 2, "has the dead letters themselves")
	q.want("group resend GROUP --to-topic TOPIC-again --dry-run", 0, "would send 2 records", "group GROUP does not read TOPIC-again")
	q.want("group resend GROUP --to-topic TOPIC-again --yes", 0, "sent 2 records", "would send these records again")
	q.want("group resend GROUP --to-topic TOPIC-again --partition 0 --from offset:1 --until offset:2 --yes", 0, "sent 1 record ")
	want := "k1=a:h=1\nk2=b:h=1\nk2=b:h=1\n"
	if !q.isKraftgo { // Kafka does not copy headers
		want = strings.ReplaceAll(want, "h=1", "")
	}
	if got := q.must("consume TOPIC-again" + readAll); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}

	q.must("group reset GROUP-classic --topic TOPIC --to start --yes")
	q.must("topic trim TOPIC --until offset:1 --yes")
	other.want("group dead-letters GROUP", 0, "not sendable: letter LETTERS:0@2 has no copy of TOPIC:0@0, and retention or a trim")
	stdout, stderr, code := sh.command("", other.words("group resend GROUP --to-topic TOPIC --yes --format json")...)
	if r := parse[resendReport](t, stdout); code != 2 || r.Sent != 2 || r.Unsendable != 1 || r.UnsendableLetters[0].Origin.Offset != 0 || r.DryRun {
		t.Errorf("got exit %d and %+v, want 2, with two records sent and the first not", code, r)
	}
	wantTexts(t, stderr, q.named("warning: other groups read TOPIC, and get these records too: GROUP, GROUP-classic"))
	if got := q.must(`consume TOPIC --from offset:3 --until end --format %k=%v:%h\n`); got != "k2=b:h=1\nk3=c:h=1\n" {
		t.Errorf("got\n%swant the two records that the origin had", got)
	}
}

// writeLetter writes a letter of the group as any producer could. The flags may add a key or headers
// before those of the letter.
func (q *queue) writeLetter(value, origin string, offset int, flags ...string) {
	q.Helper()
	for _, h := range []string{"topic=" + q.named(origin), "partition=0", fmt.Sprint("offset=", offset), "group=" + q.group} {
		flags = append(flags, "--header", "__dlq.errors."+h)
	}
	q.shell.must(q.T, value+"\n", append([]string{"produce", q.letters, "--null-value", "null"}, flags...)...)
}

func TestOddLettersAreNotSentBlindly(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	q := sh.startQueue(t)
	q.fill("a b")
	sh.must(t, fmt.Sprintf(`{"value":"of a new topic","timestamp":%d}`+"\n", time.Now().Add(10*time.Minute).UnixMilli()), "produce", q.topic, "--input", "json")
	q.must("topic create LETTERS TOPIC-secret TOPIC-again --partitions 1")
	sh.must(t, "secret\n", "produce", q.topic+"-secret")
	q.writeLetter("null", "TOPIC", 1)
	q.writeLetter("null", "TOPIC", 0) // before the offset that was read last
	q.writeLetter("null", "TOPIC", 1)
	q.writeLetter("null", "TOPIC", 2)
	q.writeLetter("null", "TOPIC", 9)
	q.writeLetter("null", "TOPIC-secret", 0)
	q.writeLetter("twice dead", "TOPIC", 1, "--header", "__dlq.errors.group=earlier", "--header", "own=1")
	q.writeLetter("no letter", "TOPIC", -1)
	q.want("group resend GROUP --dead-letter-topic LETTERS --to-topic TOPIC-again --yes", 2, "sent 3 records", "left out 1 further letter", "3 letters cannot be sent",
		"TOPIC:0@2, and the record at that offset is newer than the letter", "TOPIC:0@9, and there is no committed record", "TOPIC-secret is deleted, or is not one of the group's topics")
	if got, want := q.must("consume TOPIC-again"+readAll), "=b:\n=a:\n=twice dead:own=1\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	q.must("topic create TOPIC-compacted --config cleanup.policy=compact")
	q.want("group resend GROUP --dead-letter-topic LETTERS --to-topic TOPIC-compacted --yes", 2, "INVALID_RECORD")
}

func TestManyDeadLettersAreSentOnce(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	q := sh.startQueue(t)
	const n = 1500 // more than are sent at a time
	sh.must(t, numberedLines(0, n), "produce", q.topic)
	var letters strings.Builder
	for i := range n {
		fmt.Fprintf(&letters, `{"value":null,"partition":%d,"headers":[{"key":"__dlq.errors.topic","value":%q},{"key":"__dlq.errors.partition","value":"0"},`+
			`{"key":"__dlq.errors.offset","value":"%d"},{"key":"__dlq.errors.group","value":%q}]}`+"\n", i%3, q.topic, i, q.group)
	}
	q.must("topic create LETTERS --partitions 3")
	sh.must(t, letters.String(), "produce", q.letters, "--input", "json")
	q.want("group resend GROUP --dead-letter-topic LETTERS --to-topic TOPIC --yes", 0, "sent 1500 records")
	if got := q.must("consume TOPIC --from offset:1500 --until end"); sorted(got) != sorted(numberedLines(0, n)) {
		t.Errorf("got %d records, want each of %d once", strings.Count(got, "\n"), n)
	}
}

func TestCommandsSayWhyLettersAreMissing(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	q := sh.startQueue(t)
	if !q.isKraftgo {
		t.Skip("Kafka drops such letters")
	}
	const set = "config set group GROUP errors.deadletterqueue.topic.name="
	q.want("group dead-letters GROUP", 2, "there is no share group GROUP")
	q.fill("a")
	q.want("group dead-letters GROUP", 2, "has no dead letter topic")
	q.want("consume TOPIC --group GROUP --group-protocol consumer", 2, "group GROUP is a share group: use --share")
	q.want("config set group GROUP share.retry.delay.ms=5", 2, "did you mean kraftgo.share.retry.delay.ms?")
	q.want(set+"TOPIC", 0, `must begin with "dlq."`)
	q.want(set+"dlq.a/b", 0, "no topic can have the name")
	q.want(set+"LETTERS", 0, "topic LETTERS does not exist")
	q.reject(1)
	q.want("group dead-letters GROUP", 2, "topic create LETTERS --config errors.deadletterqueue.group.enable=true")
	q.must("topic create LETTERS")
	q.want(set+"LETTERS", 0, "does not allow dead letters")
	q.want("group dead-letters GROUP", 0, "dead records without a letter so far: 1")
	q.want("group resend GROUP --to-topic TOPIC", 0, "dead records without a letter so far: 1")
	q.want("group reset GROUP --all-topics --to end", 0, "gives up 1 dead letter")
}
