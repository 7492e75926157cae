package features

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/schedule"
)

// In these tests, the topic t is the target of mirroredSchedule.
const mirroredSchedule = "schedule.t"

func (s *mirrorSite) createWithSchedule(partitions int32) {
	s.Helper()
	s.create("t", partitions)
	s.create(mirroredSchedule, partitions, config.ScheduleTarget+"=t")
}

// timerNamed returns a timer whose key, value and id are its name. With a negative delay, it returns its cancellation.
func timerNamed(name string, partition int32, delayMs int) *kgo.Record {
	header := kgo.RecordHeader{Key: schedule.HeaderAfter, Value: fmt.Append(nil, delayMs)}
	if delayMs < 0 {
		header = kgo.RecordHeader{Key: schedule.HeaderCancel, Value: []byte("true")}
	}
	headers := []kgo.RecordHeader{header, {Key: schedule.HeaderID, Value: []byte(name)}}
	return &kgo.Record{Topic: mirroredSchedule, Partition: partition, Key: []byte(name), Value: []byte(name), Headers: headers}
}

func (s *mirrorSite) sendTimers(timers ...*kgo.Record) {
	s.Helper()
	c := s.newClient()
	defer c.Close()
	s.check(c.ProduceSync(s.ctx, timers...).FirstErr())
}

// deliverTimer returns when a timer that is due at once is in the target.
func (s *mirrorSite) deliverTimer(name string) {
	s.Helper()
	s.sendTimers(timerNamed(name, 0, 0))
	s.awaitText(":"+name+"=", func() string { return s.contents("t", false) })
}

var keyInContents = regexp.MustCompile(` \d+:([^= ]+)=`)

// wantTimersOnce waits until the target has the timers, and checks that it has each once, and no others.
func (s *mirrorSite) wantTimersOnce(want ...string) {
	s.Helper()
	keys := func() (keys []string) {
		for _, match := range keyInContents.FindAllStringSubmatch(s.contents("t", false), -1) {
			keys = append(keys, match[1])
		}
		return keys
	}
	await := func(names []string) {
		s.Helper()
		s.await("the timers are delivered", func() string {
			got := keys()
			if i := slices.IndexFunc(names, func(name string) bool { return !slices.Contains(got, name) }); i >= 0 {
				return fmt.Sprint(names[i], " is missing in ", got)
			}
			return ""
		})
	}
	await(want)
	// Timers leave by their due times. So a repeated one would come before these.
	var last []string
	for _, p := range s.describe(mirroredSchedule).Partitions {
		name := fmt.Sprint("last", len(keys()), ".", p.Partition)
		s.sendTimers(timerNamed(name, p.Partition, 0))
		last = append(last, name)
	}
	await(last)
	got := slices.DeleteFunc(keys(), func(key string) bool { return strings.HasPrefix(key, "last") })
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		s.Errorf("the target has %v, want each of %v once", got, want)
	}
}

func (s *mirrorSite) scheduleState() string {
	return control.ScheduleStateOf(hooks.PartsOf(s.nodes[0].Node()).Controller().Image(), mirroredSchedule)
}

func TestCutOverAndTheWayBackDeliverEachTimerOnce(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	a, b := newMirrorSite(t, 1, nil), newMirrorSite(t, 3, nil)
	a.createWithSchedule(3)
	var want []string
	// Some of these are due before the cut-over, and the others during it or after it.
	send := func(s *mirrorSite, round string) {
		var timers []*kgo.Record
		for i := range 60 {
			want = append(want, fmt.Sprint(round, i))
			timers = append(timers, timerNamed(want[len(want)-1], int32(i%3), i*100))
		}
		s.sendTimers(append(timers, timerNamed(round+"-tomorrow", 0, 86_400_000))...)
	}
	cutOver := func(from, to *mirrorSite, round string) {
		to.wantRefusal("the source still delivers the timers of " + mirroredSchedule)
		from.set(mirroredSchedule, config.ScheduleState, config.SchedulePaused)
		from.sendTimers(timerNamed(round+"-overdue", 1, 0), timerNamed(round+"-canceled", 1, 0), timerNamed(round+"-canceled", 1, -1))
		want = append(want, round+"-overdue")
		result, err := mirrors.CutOver(to.ctx, to.Client, mirrorName, mirrors.CutOverOptions{Topics: []string{"t"}, Wait: true})
		if got := fmt.Sprint(result.TopicNames()); err != nil || got != "[schedule.t t]" {
			t.Fatalf("the cut-over of t has the result %+v (error %v), want both topics", result, err)
		}
		to.wantTimersOnce(want...)
		if text := to.differences(); text != "" || strings.Contains(from.contents("t", false), round+"-overdue") {
			t.Errorf("verify finds %q, and the source has %s; want no difference, and no delivery after the pause", text, from.contents("t", false))
		}
	}
	b.mirror(a, mirrors.Options{Topics: "t"})
	send(a, "a")
	cutOver(a, b, "a")

	if plan := a.mirror(b, mirrors.Options{Reverse: true}); len(plan.Topics) != 2 {
		t.Fatalf("the reversed mirror has the plan %+v, want both topics", plan)
	}
	send(b, "b")
	cutOver(b, a, "b")
}

func TestFailoverLosesNoCopiedTimer(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	for name, hinder := range map[string]func(*mirrorSite, *sourceProxy){
		"the delivery is not copied": func(source *mirrorSite, p *sourceProxy) { source.hideRecords(p, "t") },
		"only its confirmation is not copied": func(_ *mirrorSite, p *sourceProxy) {
			editResponses(p, func(a *kmsg.ListOffsetsResponse) {
				for _, topic := range a.Topics {
					if topic.Topic == "t" {
						topic.Partitions[0].ErrorCode = kerr.OffsetNotAvailable.Code
					}
				}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source, proxy := newSourceBehindProxy(t)
			target := newMirrorSite(t, 1, nil)
			source.createWithSchedule(1)
			source.set(mirroredSchedule, config.ScheduleState, config.SchedulePaused)
			source.sendTimers(timerNamed("a", 0, 0))
			target.mirror(source, mirrors.Options{FollowDeletes: true})
			target.awaitEqual(source, mirroredSchedule)

			// The source delivers the timer, and deletes it from its log.
			target.pause()
			hinder(source, proxy)
			source.set(mirroredSchedule, config.ScheduleState, config.ScheduleActive)
			source.await("the source has confirmed the delivery", func() string {
				offsets := kadm.Offsets{}
				offsets.AddOffset(mirroredSchedule, 0, 1, -1)
				if answers, err := source.admin.DeleteRecords(source.ctx, offsets); err != nil || answers.Error() != nil {
					return fmt.Sprint(answers, err)
				}
				return ""
			})
			target.resume()
			target.awaitText("it waits until its target t-0 has the delivered timers", target.status)
			target.awaitText(config.ScheduleActive, target.scheduleState)
			if got := target.contents(mirroredSchedule, false); !strings.Contains(got, "start 0:") {
				t.Errorf("the copy has %s, want that it keeps the unconfirmed timer", got)
			}

			source.nodes[0].Stop()
			if warnings := target.failOver(mirroredSchedule); !strings.Contains(warnings, "schedule.t delivers here") {
				t.Errorf("the failover warns %s, want that timers may be repeated", warnings)
			}
			target.wantTimersOnce("a")
		})
	}
}

func TestStepsOfAReplacedTargetAreCopiedOnlyWithTheNewOne(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.createWithSchedule(1)
	replaceTarget := func() {
		source.set(mirroredSchedule, config.ScheduleState, config.SchedulePaused)
		source.delete("t")
		source.create("t", 1)
		source.set(mirroredSchedule, config.ScheduleState, config.ScheduleActive)
	}
	// The first steps confirm an offset that the new target lacks, and the next ones an offset below its start.
	source.write("t", "x=1", "x=2", "x=3", "x=4", "x=5")
	source.deliverTimer("old")
	source.awaitText(" end 3", func() string { return source.contents(mirroredSchedule, false) })
	replaceTarget()
	source.deliverTimer("trimmed")
	source.deliverTimer("a")
	source.trim("t", 1)
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t", mirroredSchedule)

	// The copy of the former target has the offset that the next step confirms, but not its timer.
	replaceTarget()
	source.deliverTimer("b")
	target.awaitText("it was deleted at the source, and created again; delete it here together with its schedule topics", target.status)
	deleted, err := target.admin.DeleteTopics(target.ctx, "t", mirroredSchedule)
	target.check(err)
	target.check(deleted.Error())
	source.set(mirroredSchedule, config.ScheduleState, config.SchedulePaused)
	source.sendTimers(timerNamed("c", 0, 0))
	target.awaitText(config.SchedulePaused, target.scheduleState)
	target.cutOver()
	target.set(mirroredSchedule, config.ScheduleState, config.ScheduleActive)
	target.wantTimersOnce("b", "c")
}

func TestCutOverDoesNotResumeAScheduleThatWasAlwaysPaused(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1)
	source.create(mirroredSchedule, 1, config.ScheduleTarget+"=t", config.ScheduleState+"="+config.SchedulePaused)
	target.mirror(source, mirrors.Options{})
	if warnings := fmt.Sprint(target.cutOver().Warnings); !strings.Contains(warnings, "schedule.t stays paused") || target.scheduleState() != config.SchedulePaused {
		t.Errorf("the copy is %s, and the cut-over warns %s; want that it is paused, and a warning", target.scheduleState(), warnings)
	}
}

func TestCopyOfADrainingTargetGrows(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.createWithSchedule(1)
	target.mirror(source, mirrors.Options{})
	target.pause()
	source.set(mirroredSchedule, config.ScheduleState, config.SchedulePaused)
	source.sendTimers(timerNamed("a", 0, 0))
	grown, err := source.admin.UpdatePartitions(source.ctx, 2, "t")
	source.check(err)
	source.check(grown.Error())
	target.resume()
	target.cutOver()
	target.awaitText(":a=", func() string { return target.contents("t", false) })
	if got := fmt.Sprint(len(target.describe("t").Partitions), " ", target.scheduleState()); got != "2 draining" {
		t.Errorf("the partitions of the target and the state are %s, want 2 draining", got)
	}
}

func TestNoScheduleIsCopiedOrLeftBehindSilently(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.createWithSchedule(1)
	source.create("schedule.ordinary", 1)
	plan, err := mirrors.Create(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers(), Topics: "schedule.*"}, nil, true)
	if err != nil || len(plan.Topics) != 1 || !strings.Contains(fmt.Sprint(plan.NotCarried), "does not copy its target t") {
		t.Errorf("without the target, the plan is %+v (error %v); want only the ordinary topic, and the reason", plan, err)
	}

	target.check(setLevel(target.ctx, target.nodes[0], metadata.GateSchedules.Level()-1))
	target.mirror(source, mirrors.Options{})
	target.awaitText("kraftgo cluster upgrade finalize", target.status)
	if got := target.describe(mirroredSchedule); len(got.Partitions) > 0 {
		t.Errorf("below the level of schedule topics, the copy is %+v; want none", got)
	}
	if result := target.tryCutOver("t"); !strings.Contains(fmt.Sprint(result.Refusals), "the timers for topic t are not copied") {
		t.Errorf("the cut-over of the target has the result %+v, want a refusal", result)
	}
	target.check(mirrors.Alter(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers(), Exclude: mirroredSchedule}, nil))
	if result := target.cutOver(); !strings.Contains(fmt.Sprint(result.NotCarried), "its timers for t stay at the source") {
		t.Errorf("the cut-over lists %v, want the excluded schedule topic", result.NotCarried)
	}
}
