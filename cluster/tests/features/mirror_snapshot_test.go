package features

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// newPipelineSites returns sites on which group g has offset 1 in the topic in, which has four records. The
// topic out is empty.
func newPipelineSites(t *testing.T) (source *mirrorSite, proxy *sourceProxy, target *mirrorSite) {
	source, proxy, target = newProxiedSites(t)
	source.create("in", 1)
	source.create("out", 1)
	source.write("in", "a=1", "b=1", "c=1", "d=1")
	source.commit("g", "in", 1)
	target.mirror(source, mirrors.Options{})
	target.awaitText("<1 m>", func() string { return target.committed("g", "in") })
	return source, proxy, target
}

func (s *mirrorSite) hideRecords(p *sourceProxy, topic string) {
	id := s.describe(topic).TopicID
	p.leaveOut(func(topic wire.TopicID, _ batch.Header) bool { return topic == id })
}

// awaitOffsetsRead waits until the mirror has read the offsets that the source has now. A new group shows that,
// since it gets the start of the log at once.
func (s *mirrorSite) awaitOffsetsRead(source *mirrorSite, newGroup string) {
	s.Helper()
	source.commit(newGroup, "in", 4)
	s.awaitText(newGroup+" true", func() string {
		offsets, _ := s.admin.FetchOffsets(s.ctx, newGroup)
		return fmt.Sprint(newGroup, " ", len(offsets) > 0)
	})
}

func (s *mirrorSite) failOver(topics ...string) (warnings string) {
	s.Helper()
	result, err := mirrors.FailOver(s.ctx, s.Client, mirrorName, mirrors.CutOverOptions{Topics: topics})
	s.check(err)
	return fmt.Sprint(result.Warnings)
}

func TestFailoverSkipsNoInput(t *testing.T) {
	wait.Long(t)
	source, proxy, target := newPipelineSites(t)
	source.hideRecords(proxy, "out")
	source.write("out", "b=1", "c=1")
	source.commit("g", "in", 3)
	target.awaitOffsetsRead(source, "late")
	source.nodes[0].Stop()
	warnings := target.failOver()
	if got := target.committed("g", "in") + target.committed("late", "in"); got != "<1 m> <nil><0 > <nil>" {
		t.Errorf("the groups have the offsets %s, want 1 and 0: the later results are not here", got)
	}
	if want := "[group late has no offset past the start of in-0, so it begins at the start]"; warnings != want {
		t.Errorf("the failover warns %s, want %s", warnings, want)
	}
}

func TestOffsetsWaitForTheEndsOfOpenTransactions(t *testing.T) {
	wait.Long(t)
	source, _, target := newPipelineSites(t)
	end := source.transaction("x", "out", "b")
	source.commit("g", "in", 2)
	target.awaitEqual(source, "out")
	target.awaitOffsetsRead(source, "late")
	if got := target.committed("g", "in"); got != "<1 m> <nil>" {
		t.Errorf("the group has the offset %s while a transaction is open, want 1", got)
	}
	end(kgo.TryCommit)
	target.awaitText("<2 m>", func() string { return target.committed("g", "in") })
}

func TestUnreadablePartitionHoldsNothingBackAndIsNamed(t *testing.T) {
	tier.Second(t)
	source, proxy, target := newPipelineSites(t)
	source.hideRecords(proxy, "out")
	source.write("out", "b=1")
	source.commit("g", "in", 2)
	target.awaitText("<2 m>", func() string { return target.committed("g", "in") })
	source.nodes[0].Stop()
	target.nodes[0].Restart()
	if warnings := target.failOver(); !strings.Contains(warnings, "have not waited for out-0") {
		t.Errorf("the failover warns %s, want that it names out-0", warnings)
	}
}

func TestCutOverOfOneTopicWaitsForNoOther(t *testing.T) {
	source, _, target := newPipelineSites(t)
	source.transaction("x", "out", "b")
	source.commit("g", "in", 2)
	result, err := mirrors.CutOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{Topics: []string{"in"}, Quiet: time.Millisecond, DryRun: true})
	if got := target.committed("g", "in"); err != nil || len(result.Refusals)+len(result.Waiting) > 0 || got != "<1 m> <nil>" {
		t.Errorf("a dry run returns %+v, %v, and leaves the offset %s; want success, and offset 1", result, err, got)
	}
	target.cutOver("in")
	if got := target.committed("g", "in"); got != "<2 m> <nil>" {
		t.Errorf("the group has the offset %s after the cut-over, want 2", got)
	}
}

func TestOffsetOfAConsumerThatIsNoMemberIsNotMovedBack(t *testing.T) {
	wait.Long(t)
	source, _, target := newPipelineSites(t)
	target.commit("g", "in", 4)
	target.wantRefusal("the group g has read further here")
	if got := target.committed("g", "in"); got != "<4 m> <nil>" {
		t.Errorf("the group has the offset %s, want its own", got)
	}
	// A copied offset does move back, also under a controller that has not seen the higher one.
	source.commit("other", "in", 3)
	target.awaitText("<3 m>", func() string { return target.committed("other", "in") })
	target.nodes[0].Stop()
	source.commit("other", "in", 2)
	target.nodes[0].Start()
	target.awaitText("<2 m>", func() string { return target.committed("other", "in") })
}

func TestRepartitionTopicIsTrimmedBelowTheCopiedOffset(t *testing.T) {
	wait.Long(t)
	source, _, target := newPipelineSites(t)
	const scratch = "app-x-repartition"
	source.create(scratch, 1, "retention.ms=-1")
	for range 4 {
		source.write(scratch, "a=1")
	}
	source.commit("app", scratch, 2)
	target.awaitEqual(source, scratch)
	target.awaitText("<2 m>", func() string { return target.committed("app", scratch) })
	end := source.transaction("x", "out", "b")
	source.commit("app", scratch, 4)
	source.trim(scratch, 4)
	target.awaitText("start 2:", func() string { return target.contents(scratch, false) })
	end(kgo.TryCommit)
	target.awaitEqual(source, scratch)
}

func TestRepartitionTopicIsNotTrimmedAfterARestartWithFollowDeletes(t *testing.T) {
	wait.Long(t)
	source, _, target := newProxiedSites(t)
	const scratch = "app-x-repartition"
	source.create("out", 1)
	source.create(scratch, 1, "retention.ms=-1")
	for range 4 {
		source.write(scratch, "a=1")
	}
	source.commit("app", scratch, 2)
	target.mirror(source, mirrors.Options{FollowDeletes: true})
	target.awaitText("<2 m>", func() string { return target.committed("app", scratch) })
	source.transaction("x", "out", "b") // so the next offset waits
	target.nodes[0].Stop()
	source.commit("app", scratch, 4)
	source.trim(scratch, 4)
	target.nodes[0].Start()
	for _, record := range []string{"y=1", "z=1"} { // the second is fetched after all that follows the first response
		source.write(scratch, record)
		target.awaitText(record, func() string { return target.contents(scratch, false) })
	}
	if got := target.contents(scratch, false); !strings.Contains(got, " 2:a=1 3:a=1") {
		t.Errorf("the copy has %s, want the records from the group's offset 2 on", got)
	}
}

func TestOffsetsWaitForTheResultsOfRecordsThatTheSourceHasDeleted(t *testing.T) {
	tier.Second(t)
	source, proxy, target := newPipelineSites(t)
	const scratch = "app-x-repartition"
	source.create(scratch, 1, "retention.ms=-1")
	source.write(scratch, "a=1")
	source.commit("g", scratch, 1)
	target.awaitText("<1 m>", func() string { return target.committed("g", scratch) })
	proxy.leaveOut(func(wire.TopicID, batch.Header) bool { return true })
	source.write(scratch, "b=1", "c=1")
	source.commit("g", "in", 3)
	target.awaitOffsetsRead(source, "first")
	source.write("out", "b=1", "c=1")
	source.commit("g", scratch, 3)
	source.trim(scratch, 3)
	target.awaitText("end 3", func() string { return target.contents(scratch, false) })
	target.awaitOffsetsRead(source, "second")
	target.awaitOffsetsRead(source, "third")
	source.nodes[0].Stop()
	if warnings, got := target.failOver(), target.committed("g", "in"); got != "<1 m> <nil>" && !strings.Contains(warnings, "out-0") {
		t.Errorf("the group has the offset %s, and the failover warns %s; want offset 1, since neither b and c nor their results are here", got, warnings)
	}
}

func TestOffsetsDoNotWaitForRecordsThatTheSourceHasLost(t *testing.T) {
	tier.Second(t)
	source, proxy, target := newPipelineSites(t)
	editResponses(proxy, func(a *kmsg.ListOffsetsResponse) { // the ends before an unclean election
		for _, t := range a.Topics {
			t.Partitions[0].Offset += 10
		}
	})
	source.commit("g", "in", 2)
	target.awaitOffsetsRead(source, "late")
	proxy.edit.Store(nil)
	target.awaitText("<2 m>", func() string { return target.committed("g", "in") })
}
