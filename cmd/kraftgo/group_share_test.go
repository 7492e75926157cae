package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestShareGroupsAreListedDescribedResetAndDeleted(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	q := sh.startQueue(t)
	input := `{"value":"old","timestamp":1000000000000}` + "\n"
	for _, value := range "bcdef" {
		input += `{"value":"` + string(value) + `"}` + "\n"
	}
	sh.must(t, input, "produce", q.topic, "--input", "json")
	q.must("group reset GROUP --share --topic TOPIC --to start --yes")
	q.must("group reset GROUP-old --topic TOPIC --to offset:4 --yes")
	client, records := q.take(3)
	records[1].Ack(kgo.AckAccept)
	records[2].Ack(kgo.AckReject)
	if err := client.FlushAcks(t.Context()); err != nil {
		t.Fatal(err)
	}
	q.awaitLag(4) // and not 6, the distance from the start offset to the end
	g := q.describe()
	p := g.Offsets[0]
	const year = 365 * 24 * 3600 * 1000
	if g.Type != operate.ShareGroup || len(g.Members) != 1 || *p.Committed != 0 || *p.End != 6 || p.BehindMillis == nil || *p.BehindMillis < 20*year {
		t.Errorf("got %s, want a share group with one member, at the old record of offset 0", q.must("group describe GROUP --format json"))
	}
	q.want("group list", 0, "GROUP share Stable 1")
	q.want("group list --lag", 0, "BEHIND WAITING IN-FLIGHT DEAD", "GROUP share Stable 1 4 ", "GROUP-old classic Empty 0 2 ")
	if !q.isKraftgo {
		q.want("group describe GROUP", 0, "lag 4", "TOPIC 0 0 6 4 - - - ")
	} else {
		// The client may have begun one more fetch as its poll returned.
		if r := p.Share; r == nil || r.InFlight < 1 || r.InFlight+r.Waiting != 4 || r.Dead != 1 {
			t.Fatalf("got %+v, want four records in flight or waiting, and one dead", r)
		}
		list := parse[[]groupWithLag](t, q.must("group list --lag --format json"))
		if list[0].Share == nil || list[0].Share.Dead != 1 || list[1].Share != nil {
			t.Errorf("got %+v, want the share group first, and only that with the states of records", list)
		}
	}

	q.want("group reset GROUP --all-topics --to end --yes", 2, "it has members")
	q.want("group delete GROUP", 2, "it has members")
	client.Close()
	if q.isKraftgo {
		sh.waitForOutput(t, q.named("TOPIC 0 0 6 4 4 0 1 "), q.words("group describe GROUP")...)
		q.want("group describe GROUP", 0, "waiting 4 delayed 0 in-flight 0 dead 1 dead-pending 0 lost 0")
	}
	q.want("group reset GROUP --all-topics --to end", 0, "START NEW TOPIC 0 0 6", "nothing was changed")
	q.want("group reset GROUP --from-group GROUP-old --yes", 0, "TOPIC 0 0 4")
	q.want("group reset GROUP --all-topics --shift -3 --yes", 0, "TOPIC 0 4 1")
	q.want("group export GROUP", 0, "TOPIC,0,1")
	if got := q.must("consume TOPIC --share GROUP --count 2"); got != "b\nc\n" {
		t.Errorf("got %q after the reset, want the accepted and the rejected record again", got)
	}
	q.want("group reset GROUP-old --share --topic TOPIC --to start", 2, "cannot become a share group")
	q.want("group delete GROUP", 0, "deleted group GROUP")
	q.want("group describe GROUP", 2, "does not exist")
}

func TestKickRemovesAMemberOfAShareGroup(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	q := sh.startQueue(t)
	q.fill("a")
	r := sh.start(t, q.words("consume TOPIC --share GROUP")...)
	r.expect(t, "a\n")
	if err := r.process.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	r.waitForExit(t, -1)
	q.want("group kick GROUP --all", 0, "removed member")
	q.want("group delete GROUP", 0, "deleted group GROUP")
}

func TestHealthNamesDeadLettersThatCannotBeWritten(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	q := sh.newQueue(t)
	q.fill("a")
	q.must("cluster health")
	q.must("config set group GROUP errors.deadletterqueue.topic.name=LETTERS")
	q.reject(1)
	sh.waitForOutput(t, "PROBLEM", "cluster", "health")
	stdout, _, code := sh.command("", "cluster", "health", "--format", "json")
	if p := parse[healthReport](t, stdout).Details[0]; code != 2 || p.Kind != operate.ShareGroupBlocked || !strings.Contains(p.Text, q.group) ||
		!strings.Contains(p.Why, q.letters) || !slices.Equal(p.Partitions, []string{q.topic + ":0"}) {
		t.Errorf("got exit %d and %+v, want 2 and a problem with the group, the partition and the missing topic", code, p)
	}
	q.want("group describe GROUP", 0, "dead-pending 1", "PROBLEM: share group GROUP cannot finish records in TOPIC-0: ")
	q.useDeadLetters("false")
	q.awaitLetters(1)
	wait.Until(t, "the cluster is well", func() bool { _, _, code := sh.command("", "cluster", "health"); return code == 0 })
}

func TestRefusedLockNamesTheSettingThatAllowsIt(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	q := sh.startQueue(t)
	if !q.isKraftgo {
		t.Skip("Kafka does not name it")
	}
	q.want("config set group GROUP share.record.lock.duration.ms=1000", 2, "group.share.min.record.lock.duration.ms")
	q.want("config set group GROUP share.record.lock.duration.ms=300000", 2, "group.share.max.record.lock.duration.ms")
	q.must("config set brokers group.share.max.record.lock.duration.ms=300000")
	q.must("config set group GROUP share.record.lock.duration.ms=300000")
}
