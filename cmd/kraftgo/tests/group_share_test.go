package tests

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
)

func TestShareGroupsAreListedDescribedResetAndDeleted(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	input := `{"value":"old","timestamp":1000000000000}` + "\n"
	for _, value := range "bcdef" {
		input += `{"value":"` + string(value) + `"}` + "\n"
	}
	sh.Must(t, input, "produce", q.Topic, "--input", "json")
	q.Must("group reset GROUP --share --topic TOPIC --to start --yes")
	q.Must("group reset GROUP-old --topic TOPIC --to offset:4 --yes")
	client, records := q.Take(3)
	records[1].Ack(kgo.AckAccept)
	records[2].Ack(kgo.AckReject)
	if err := client.FlushAcks(t.Context()); err != nil {
		t.Fatal(err)
	}
	q.AwaitLag(4) // and not 6, the distance from the start offset to the end
	g := q.Describe()
	p := g.Offsets[0]
	const year = 365 * 24 * 3600 * 1000
	if g.Type != groups.ShareGroup || len(g.Members) != 1 || *p.Committed != 0 || *p.End != 6 || p.BehindMillis == nil || *p.BehindMillis < 20*year {
		t.Errorf("got %s, want a share group with one member, at the old record of offset 0", q.Must("group describe GROUP --format json"))
	}
	q.Want("group list", 0, "GROUP share Stable 1")
	q.Want("group list --lag", 0, "BEHIND WAITING IN-FLIGHT DEAD", "GROUP share Stable 1 4 ", "GROUP-old classic Empty 0 2 ")
	if !q.IsKraftgo {
		q.Want("group describe GROUP", 0, "lag 4", "TOPIC 0 0 6 4 - - - ")
	} else {
		// The client may have begun one more fetch as its poll returned.
		if r := p.Share; r == nil || r.InFlight < 1 || r.InFlight+r.Waiting != 4 || r.Dead != 1 {
			t.Fatalf("got %+v, want four records in flight or waiting, and one dead", r)
		}
		list := commandtest.Parse[[]groupWithLag](t, q.Must("group list --lag --format json"))
		if list[0].Share == nil || list[0].Share.Dead != 1 || list[1].Share != nil {
			t.Errorf("got %+v, want the share group first, and only that with the states of records", list)
		}
	}

	q.Want("group reset GROUP --all-topics --to end --yes", 2, "it has members")
	q.Want("group delete GROUP", 2, "it has members")
	client.Close()
	if q.IsKraftgo {
		sh.WaitForOutput(t, q.Named("TOPIC 0 0 6 4 4 0 1 "), q.Words("group describe GROUP")...)
		q.Want("group describe GROUP", 0, "waiting 4 delayed 0 in-flight 0 dead 1 dead-pending 0 lost 0")
	}
	q.Want("group reset GROUP --all-topics --to end", 0, "START NEW TOPIC 0 0 6", "nothing was changed")
	q.Want("group reset GROUP --from-group GROUP-old --yes", 0, "TOPIC 0 0 4")
	q.Want("group reset GROUP --all-topics --shift -3 --yes", 0, "TOPIC 0 4 1")
	q.Want("group export GROUP", 0, "TOPIC,0,1")
	if got := q.Must("consume TOPIC --share GROUP --count 2"); got != "b\nc\n" {
		t.Errorf("got %q after the reset, want the accepted and the rejected record again", got)
	}
	q.Want("group reset GROUP-old --share --topic TOPIC --to start", 2, "cannot become a share group")
	q.Want("group delete GROUP", 0, "deleted group GROUP")
	q.Want("group describe GROUP", 2, "does not exist")
}

func TestKickRemovesAMemberOfAShareGroup(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	q.Fill("a")
	r := sh.Start(t, q.Words("consume TOPIC --share GROUP")...)
	r.Expect(t, "a\n")
	if err := r.Kill(); err != nil {
		t.Fatal(err)
	}
	r.WaitForExit(t, -1)
	q.Want("group kick GROUP --all", 0, "removed member")
	q.Want("group delete GROUP", 0, "deleted group GROUP")
}

func TestRefusedLockNamesTheSettingThatAllowsIt(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	if !q.IsKraftgo {
		t.Skip("Kafka does not name it")
	}
	q.Want("config set group GROUP share.record.lock.duration.ms=1000", 2, "group.share.min.record.lock.duration.ms")
	q.Want("config set group GROUP share.record.lock.duration.ms=300000", 2, "group.share.max.record.lock.duration.ms")
	q.Must("config set brokers group.share.max.record.lock.duration.ms=300000")
	q.Must("config set group GROUP share.record.lock.duration.ms=300000")
}

func TestNamesOfShareGroupsAndTheirLettersStayText(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	q := sh.NewQueue(t)
	q.Group = texttest.PlainHostileName
	sh.Must(t, texttest.HostileName, "produce", q.Topic, "--key", texttest.HostileName)
	q.Want("group reset GROUP --share --topic TOPIC --to start --yes", 0)
	q.Must("group reset GROUP-other --topic TOPIC --to start --yes")
	check := func(lines ...string) {
		t.Helper()
		for _, line := range lines {
			stdout, stderr, _ := sh.Run("", q.Words(line)...)
			if texttest.CheckStaysText(t, line, stdout+stderr); !strings.Contains(stdout+stderr, "forged") {
				t.Errorf("%s printed %q, want the name in it", line, stdout+stderr)
			}
		}
	}
	check("group dead-letters GROUP", "consume TOPIC --share GROUP-other")
	q.Must("config set group GROUP errors.deadletterqueue.topic.name=LETTERS")
	q.Reject(1)
	sh.WaitForOutput(t, "PROBLEM", "cluster", "health")
	check("cluster health", "group describe GROUP", "group list --lag")
	q.UseDeadLetters("true")
	q.AwaitLetters(1)
	q.WriteLetter("null", "GROUP", 0, "--header", "__dlq.errors.message="+texttest.HostileName)
	check("group dead-letters GROUP", "group resend GROUP --to-topic TOPIC --yes")
}
