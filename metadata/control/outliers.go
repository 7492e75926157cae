package control

import (
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// AsideSetting is the broker setting that lets the controller set slow brokers aside.
const AsideSetting = "cluster.slow.aside.enable"

const (
	// A broker returns when it has kept up for firstProbation. Each relapse doubles that time, up to
	// some twenty minutes, since a broker may be slow only under the load that it has given up.
	firstProbation = 20 * time.Second
	maxRelapses    = 6
	relapseWindow  = time.Hour
	// restartProbation holds instead after a restart, which is how an operator ends a repair.
	restartProbation = 5 * time.Second
	// keptUpStep is how much of a broker's probation a change of the controller can cost.
	keptUpStep = 10 * time.Second
	// A broker that becomes slow within inheritWindow after another one was set aside, and in the same
	// way, has most likely got the trouble with the leaderships.
	inheritWindow = 30 * time.Second
)

// Exemption is why a slow broker is not set aside.
type Exemption string

// The exemptions.
const (
	ExemptBusy      Exemption = "busy"      // it has much more work than the others
	ExemptOff       Exemption = "off"       // AsideSetting is false
	ExemptNeeded    Exemption = "needed"    // too few other brokers are sound
	ExemptInherited Exemption = "inherited" // see inheritWindow
)

// SlowBroker is a broker that is slow, and not set aside so far.
type SlowBroker struct {
	Broker wire.BrokerID
	Slowness
	For       time.Duration // since it was found slow
	Exemption Exemption     // "": it is to be set aside
}

// OutlierResult says what the controller is to do.
type OutlierResult struct {
	Slow    []SlowBroker
	Returns []wire.BrokerID // brokers that are set aside, and are to return
	// Rejoins has the brokers that are to rejoin the ISRs, and still wait to lead.
	Rejoins []wire.BrokerID
	// KeptUp has the times that are to be noted: see [NoteKeptUp].
	KeptUp map[wire.BrokerID]time.Duration
	Cured  []wire.BrokerID // brokers whose last return is so long ago that it is to be forgotten
	// Sound has the brokers that keep up, and are not set aside as slow ones.
	Sound []wire.BrokerID
	// IsAlert says that a broker may be turning slow, so that the next vitals are wanted soon.
	IsAlert bool
	// WantsSyncs says that idle disks are to be measured too, for a comparison.
	WantsSyncs bool
}

// OutlierDetector decides which brokers are set aside for being slow, and when they return. It has no clock,
// and only remembers its earlier inputs. Each term of a controller begins with the zero value.
type OutlierDetector struct {
	brokers map[wire.BrokerID]*brokerHistory
}

// brokerHistory is what a Triage remembers of a broker. A zero time stands for "not so".
type brokerHistory struct {
	slowSince    time.Time
	hasInherited bool

	asideSince time.Time
	note       SlowNote
	reason     DemotionReason // FarSlower, OnProbation or ""
	keptUp     time.Duration  // since it was last slow
	passedAt   time.Time      // the time of the last round, if that found it not slow
	returnedAt time.Time      // or when it was first seen
}

// Judge is called with each round of vitals. They must be those of live brokers only.
func (t *OutlierDetector) Judge(now time.Time, m *metadata.Image, all AllLatencies, isEnabled bool) (r OutlierResult) {
	t.follow(now, m)
	r.KeptUp = map[wire.BrokerID]time.Duration{}
	var recovering []wire.BrokerID // demoted brokers that can make room for a slow one
	asideCount := 0
	healthyAside := 0 // of the brokers that are not in r.Sound
	for _, id := range slices.Sorted(maps.Keys(t.brokers)) {
		p, b := t.brokers[id], m.Broker(id)
		if p.reason != FarSlower {
			t.examine(now, id, all, &r)
		}
		if p.reason == "" {
			if now.Sub(p.returnedAt) >= relapseWindow && returnsOf(m, id) > 0 {
				r.Cured = append(r.Cured, id)
			}
			continue
		}
		passes := p.noteRecovery(now, id, all)
		isHealthy := passes && all.keepsUp(id)
		if isHealthy && p.reason == FarSlower {
			healthyAside++
		}
		if !isEnabled || passes && p.keptUp >= p.probation(b) {
			r.Returns = append(r.Returns, id)
			continue
		}
		if passes && p.reason == FarSlower && p.keptUp >= p.note.RejoinWait() {
			r.Rejoins = append(r.Rejoins, id)
		}
		if p.isNoteOutdated() {
			r.KeptUp[id] = p.keptUp
		}
		// A broker that relapses during its probation takes its place in the count again below.
		_, isSlow := all.slowness(id)
		if !b.Live() || isSlow && p.reason == OnProbation {
			continue
		}
		asideCount++
		r.WantsSyncs = r.WantsSyncs || p.note.Cause == SlowDisk
		if isHealthy || p.reason == OnProbation {
			recovering = append(recovering, id)
		}
	}
	for i := range r.Slow {
		s := &r.Slow[i]
		room := len(all)/3 - asideCount
		switch {
		case all.isBusiest(s.Broker, s.Cause):
			s.Exemption = ExemptBusy
		case !isEnabled:
			s.Exemption = ExemptOff
		case t.brokers[s.Broker].hasInherited:
			s.Exemption = ExemptInherited
		case 2*(len(r.Sound)+healthyAside) <= len(all):
			s.Exemption = ExemptNeeded
		case room > 0:
			asideCount++
		case room == 0 && len(recovering) > 0: // a broker that is only on probation makes room
			r.Returns, recovering = append(r.Returns, recovering[0]), recovering[1:]
		default:
			s.Exemption = ExemptNeeded
		}
	}
	if len(all) > 1 {
		r.IsAlert = slices.ContainsFunc(slowCauses, all.hasOutlier)
		r.WantsSyncs = r.WantsSyncs || all.hasOutlier(SlowDisk)
	}
	return r
}

// follow adopts the brokers and their notes.
func (t *OutlierDetector) follow(now time.Time, m *metadata.Image) {
	next := map[wire.BrokerID]*brokerHistory{}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		p := t.brokers[b.Broker]
		if p == nil {
			p = &brokerHistory{returnedAt: now}
		}
		note, reason := demotionOf(m, b.Broker)
		switch {
		case reason != "" && t.brokers == nil: // an earlier controller has written the note, at an unknown time
			p = &brokerHistory{asideSince: now.Add(-inheritWindow), keptUp: note.keptUp()}
		case reason != "" && p.reason == "", reason == FarSlower && p.reason == OnProbation:
			p = &brokerHistory{asideSince: now}
		case reason == "" && p.reason != "":
			p = &brokerHistory{returnedAt: now}
		}
		p.note, p.reason = note, reason
		next[b.Broker] = p
		return true
	})
	t.brokers = next
}

// examine adds a broker that is not set aside as a slow one to r.Slow or r.Sound, unless it is between the two.
func (t *OutlierDetector) examine(now time.Time, id wire.BrokerID, all AllLatencies, r *OutlierResult) {
	p := t.brokers[id]
	if _, hasAnswered := all[id]; !hasAnswered {
		return
	}
	if all.keepsUp(id) {
		p.slowSince, p.hasInherited = time.Time{}, false
		r.Sound = append(r.Sound, id)
		return
	}
	slowness, isSlow := all.slowness(id)
	if !isSlow {
		return
	}
	if p.slowSince.IsZero() {
		p.slowSince, p.hasInherited = now, t.wasJustRelieved(now, all, slowness.Cause)
	}
	r.Slow = append(r.Slow, SlowBroker{Broker: id, Slowness: slowness, For: now.Sub(p.slowSince)})
}

// wasJustRelieved reports whether a broker was just set aside for a cause, and is rid of it since.
func (t *OutlierDetector) wasJustRelieved(now time.Time, all AllLatencies, cause SlowCause) bool {
	for id, p := range t.brokers {
		if p.asideSince.IsZero() || now.Sub(p.asideSince) >= inheritWindow || p.note.Cause != cause {
			continue
		}
		if _, isSlow := all.slowness(id); !isSlow && all.delayOf(id, cause).isKnown() {
			return true
		}
	}
	return false
}

// noteRecovery reports whether a demoted broker is seen not to be slow, and counts that time. Only what
// would demote a broker restarts the count. Silence proves nothing, so it only stops it.
func (p *brokerHistory) noteRecovery(now time.Time, id wire.BrokerID, all AllLatencies) (passes bool) {
	slowness, isSlow := all.slowness(id)
	if isSlow && !all.isBusiest(id, slowness.Cause) {
		p.keptUp = 0
	}
	if isSlow || !all.canJudge(id, p.note.Cause) {
		p.passedAt = time.Time{}
		return false
	}
	if !p.passedAt.IsZero() {
		p.keptUp += now.Sub(p.passedAt)
	}
	p.passedAt = now
	return true
}

func (p *brokerHistory) isNoteOutdated() bool {
	noted := p.note.keptUp()
	return p.keptUp < noted || p.keptUp >= noted+keptUpStep
}

func (p *brokerHistory) probation(b *metadata.BrokerInfo) time.Duration {
	if b.Epoch != p.note.Epoch {
		return restartProbation
	}
	return p.note.Probation()
}
