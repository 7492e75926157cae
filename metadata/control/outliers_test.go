package control

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

func steady(ms int64) Delay { return Delay{Seconds: 6, Last: ms, Lasting: ms, Repeated: ms} }

// vitalsWith returns the vitals of sound brokers after a change, which gets them by their ids.
func vitalsWith(count int, change func(v []Latencies)) AllLatencies {
	list := make([]Latencies, count+1)
	for id := range list {
		list[id] = Latencies{Process: steady(1), Disk: steady(2), Link: steady(0), Neighbor: wire.BrokerID(id%count + 1)}
	}
	change(list)
	all := AllLatencies{}
	for id := 1; id <= count; id++ {
		all[wire.BrokerID(id)] = list[id]
	}
	return all
}

func describeSlow(r OutlierResult) (text string) {
	for _, s := range r.Slow {
		text += fmt.Sprintf("%d %s %s;", s.Broker, s.Cause, s.Exemption)
	}
	return text
}

func TestWhichBrokersAreSlow(t *testing.T) {
	slow := steady(200)
	for name, c := range map[string]struct {
		count  int
		change func(v []Latencies)
		want   string
	}{
		"a slow disk":                 {3, func(v []Latencies) { v[2].Disk = slow }, "2 disk ;"},
		"a delay that is not felt":    {3, func(v []Latencies) { v[2].Disk = steady(40) }, ""},
		"a delay that has not lasted": {3, func(v []Latencies) { v[2].Disk = Delay{Seconds: 6, Last: 900, Repeated: 900} }, ""},
		"two slow disks of three":     {3, func(v []Latencies) { v[1].Disk, v[2].Disk = slow, slow }, ""},
		"the slowest of slow disks":   {3, func(v []Latencies) { v[1].Disk, v[2].Disk, v[3].Disk = slow, slow, steady(400) }, ""},
		"far slower than slow disks":  {3, func(v []Latencies) { v[1].Disk, v[2].Disk, v[3].Disk = slow, slow, steady(2000) }, "3 disk ;"},
		"an idle disk proves nothing": {3, func(v []Latencies) { v[1].Disk, v[2].Disk = Delay{}, slow }, ""},
		"it catches up":               {3, func(v []Latencies) { v[2].Disk, v[2].WrittenBytes = slow, 100<<20 }, "2 disk busy;"},
		"another writes as much":      {3, func(v []Latencies) { v[2].Disk, v[2].WrittenBytes, v[1].WrittenBytes = slow, 100<<20, 90<<20 }, "2 disk ;"},
		"a process that stands still": {3, func(v []Latencies) { v[2].Process, v[2].Disk, v[1].Link, v[2].Link = slow, slow, slow, slow }, "2 process ;"},
		"the busiest process":         {3, func(v []Latencies) { v[2].Process, v[2].CPUMs, v[1].CPUMs = slow, 2000, 900 }, "2 process busy;"},
		"both links of a broker":      {3, func(v []Latencies) { v[3].Link, v[1].Link = slow, slow }, "1 link ;"},
		"one link":                    {3, func(v []Latencies) { v[1].Link = slow }, ""},
		"all links":                   {3, func(v []Latencies) { v[1].Link, v[2].Link, v[3].Link = slow, slow, slow }, ""},
		"two causes":                  {3, func(v []Latencies) { v[1].Disk, v[2].Process = slow, slow }, "1 disk needed;2 process needed;"},
		"a sole broker":               {1, func(v []Latencies) { v[1].Disk = slow }, ""},
		"one of two":                  {2, func(v []Latencies) { v[1].Disk = slow }, "1 disk needed;"},
		"two of five":                 {5, func(v []Latencies) { v[1].Disk, v[2].Disk = slow, slow }, "1 disk ;2 disk needed;"},
		"two of six":                  {6, func(v []Latencies) { v[1].Disk, v[2].Disk = slow, slow }, "1 disk ;2 disk ;"},
	} {
		m := newStateWithTopic(t, max(c.count, 3), partitionWithISR(1, 2, 3)).image()
		if got := describeSlow(new(OutlierDetector).Judge(time.Unix(1, 0), m, vitalsWith(c.count, c.change), true)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// ward carries out the results of a Triage for three brokers, one round in a second.
type ward struct {
	*testState
	triage OutlierDetector
	now    time.Time
}

func newWard(t *testing.T) *ward {
	return &ward{testState: newStateWithTopic(t, 3, partitionWithISR(1, 2, 3)), now: time.Unix(1, 0)}
}

func (w *ward) wantConditions(want condition.Set) {
	w.t.Helper()
	if got := AllConditions(w.image())[1]; got != want {
		w.t.Fatal("broker 1 has the conditions:", got, "want:", want)
	}
}

// relapse makes broker 1 slow once more after some demotions that have ended.
func (w *ward) relapse(earlier int) {
	w.t.Helper()
	for i := range earlier {
		w.run(1, withSlowDisk(1), 1)
		w.run(20<<i+2, allSound)
	}
	w.run(1, withSlowDisk(1), 1)
}

// run checks which brokers are set aside after some seconds.
func (w *ward) run(seconds int, all AllLatencies, want ...wire.BrokerID) {
	w.t.Helper()
	for range seconds {
		w.now = w.now.Add(time.Second)
		r := w.triage.Judge(w.now, w.image(), all, true)
		for id, keptUp := range r.KeptUp {
			w.commit(NoteKeptUp(w.image(), id, keptUp)...)
		}
		for _, id := range r.Rejoins {
			w.commit(BeginProbation(w.image(), id)...)
		}
		for _, id := range r.Returns {
			w.commit(ReturnSlow(w.image(), id)...)
		}
		for _, id := range r.Cured {
			w.commit(ForgetReturns(w.image(), id)...)
		}
		for _, s := range r.Slow {
			if s.Exemption == "" {
				w.commit(SetAsideSlow(w.image(), s)...)
			}
		}
	}
	if got := SpareReplicas(w.image(), w.image().Topic("t"), 0); !slices.Equal(got, want) {
		w.t.Fatal("set aside:", got, "want:", want)
	}
}

var allSound = vitalsWith(3, func([]Latencies) {})

func withSlowDisk(id int) AllLatencies {
	return vitalsWith(3, func(v []Latencies) { v[id].Disk = steady(200) })
}

func TestEachRelapseDoublesTheProbation(t *testing.T) {
	w := newWard(t)
	for _, probation := range []int{20, 40, 80} {
		w.triage = OutlierDetector{} // of another controller
		w.run(100, withSlowDisk(1), 1)
		w.run(20, allSound, 1)
		if probation > 20 {
			w.run(probation-20, allSound)
			w.wantConditions(condition.Probation)
		}
		w.run(2, allSound)
		w.wantConditions(0)
	}
	w.run(3600, allSound)
	w.run(1, withSlowDisk(1), 1)
	w.run(21, allSound)
}

func TestOnlyWhatWouldDemoteRestartsTheWait(t *testing.T) {
	for name, c := range map[string]struct {
		all      AllLatencies // for ten seconds, after ten in which the broker has kept up
		wantLeft int          // seconds
	}{
		"two short pauses":        {vitalsWith(3, func(v []Latencies) { v[1].Process.Repeated = 150 }), 1},
		"two slow syncs":          {vitalsWith(3, func(v []Latencies) { v[1].Disk.Repeated = 900 }), 1},
		"a delay below the limit": {vitalsWith(3, func(v []Latencies) { v[1].Disk = steady(50) }), 1},
		"silence":                 {AllLatencies{2: allSound[2], 3: allSound[3]}, 12},
		"too few slow values":     {vitalsWith(3, func(v []Latencies) { v[1].Disk = Delay{Seconds: 4, Last: 900, Repeated: 900} }), 12},
		"it catches up":           {vitalsWith(3, func(v []Latencies) { v[1].Disk, v[1].WrittenBytes = steady(200), 100<<20 }), 12},
		"slowness":                {withSlowDisk(1), 21},
		"another slowness":        {vitalsWith(3, func(v []Latencies) { v[1].Process = steady(200) }), 21},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWard(t)
			w.relapse(0)
			w.run(10, allSound, 1)
			w.run(10, c.all, 1)
			w.run(c.wantLeft-1, allSound, 1)
			w.run(1, allSound)
			w.wantConditions(0)
		})
	}
}

func TestABrokerRejoinsTheISRBeforeItLeads(t *testing.T) {
	w := newWard(t)
	w.relapse(3)
	w.run(20, allSound, 1)
	w.run(1, allSound)
	w.run(139, allSound)
	w.wantConditions(condition.Probation)
	w.run(1, allSound)
	w.wantConditions(0)
}

func TestAFlappingFollowerDelaysProducersEverMoreRarely(t *testing.T) {
	w := newWard(t)
	w.relapse(1)
	for _, wait := range []int{20, 40, 80} {
		w.run(wait, allSound, 1)
		w.run(2, allSound)
		w.wantConditions(condition.Probation)
		w.run(1, withSlowDisk(1), 1)
		w.wantConditions(condition.Slow)
	}
}

func TestAProbationOutlastsItsControllers(t *testing.T) {
	w := newWard(t)
	w.relapse(2)
	runTerm := func(want ...wire.BrokerID) {
		w.triage = OutlierDetector{}
		w.run(11, allSound, want...)
	}
	runTerm(1)
	w.run(1, withSlowDisk(1), 1) // the next controller must know of this too
	runTerm(1)
	for range 6 {
		runTerm()
		w.wantConditions(condition.Probation)
	}
	runTerm()
	w.wantConditions(0)
}

func TestAProbationEndsForASlowBrokerOrByTheSetting(t *testing.T) {
	w := newWard(t)
	w.relapse(2)
	w.run(40, allSound)
	w.wantConditions(condition.Probation)
	if r := w.triage.Judge(w.now, w.image(), allSound, false); !slices.Equal(r.Returns, ids(1)) {
		t.Errorf("with demotions turned off, %v return, want broker 1", r.Returns)
	}
	w.run(1, withSlowDisk(2), 2)
	w.wantConditions(0)
}

func TestABrokerReturnsOnlyOnEvidence(t *testing.T) {
	w := newWard(t)
	w.run(1, withSlowDisk(1), 1)
	w.run(100, AllLatencies{2: allSound[2], 3: allSound[3]}, 1)
	w.run(100, vitalsWith(3, func(v []Latencies) { v[1].Disk = Delay{} }), 1)
	w.commit(&metadata.RegisterBroker{Broker: 1, Directory: wire.UUID{1}, Generation: 2}, &metadata.BrokerState{Broker: 1})
	w.run(100, withSlowDisk(1), 1)
	w.run(6, allSound) // soon, after its restart
}

func TestTroubleIsNotPassedOn(t *testing.T) {
	w := newWard(t)
	w.run(1, withSlowDisk(1), 1)
	w.run(6, allSound, 1)
	w.run(600, withSlowDisk(2))
}

func TestABrokerOnProbationMakesRoomForASickOne(t *testing.T) {
	w := newWard(t)
	w.run(60, withSlowDisk(1), 1)
	w.run(1, withSlowDisk(2), 2)
}

func TestASlowReplicaIsNotSparedIfAMoveNeedsIt(t *testing.T) {
	for name, c := range map[string]struct {
		p    metadata.PartitionInfo
		want bool
	}{
		"it is added":            {metadata.PartitionInfo{Replicas: ids(1, 2, 3), Adding: ids(1), ISR: ids(2, 3)}, true},
		"it is removed":          {metadata.PartitionInfo{Replicas: ids(1, 2, 3, 4), Adding: ids(4), Removing: ids(1), ISR: ids(2, 3)}, false},
		"another is replaced":    {metadata.PartitionInfo{Replicas: ids(1, 2, 3, 4), Adding: ids(4), Removing: ids(2), ISR: ids(2, 3)}, false},
		"it is one of two":       {metadata.PartitionInfo{Replicas: ids(1, 2, 3), Adding: ids(3), Removing: ids(2), ISR: ids(1, 2)}, true},
		"the replicas get fewer": {metadata.PartitionInfo{Replicas: ids(1, 2, 3, 4), Removing: ids(4), ISR: ids(2, 3, 4)}, true},
	} {
		if got := isAwaitedByMove(&c.p, 1); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
