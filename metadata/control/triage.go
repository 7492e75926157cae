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

// TriageResult says what the controller is to do.
type TriageResult struct {
	Slow    []SlowBroker
	Returns []wire.BrokerID // brokers that are set aside, and are to return
	Cured   []wire.BrokerID // brokers whose last return is so long ago that it is to be forgotten
	// Sound has the brokers that keep up, and are not set aside.
	Sound []wire.BrokerID
	// IsAlert says that a broker may be turning slow, so that the next vitals are wanted soon.
	IsAlert bool
	// WantsSyncs says that idle disks are to be measured too, for a comparison.
	WantsSyncs bool
}

// Triage decides which brokers are set aside for being slow, and when they return. It has no clock,
// and only remembers its earlier inputs. Each term of a controller begins with the zero value.
type Triage struct {
	brokers map[wire.BrokerID]*patient
}

// patient is what a Triage remembers of a broker. A zero time stands for "not so".
type patient struct {
	slowSince    time.Time
	hasInherited bool

	asideSince   time.Time
	note         SlowNote
	keepsUpSince time.Time
	returnedAt   time.Time // or when it was first seen
}

// Judge is called with each round of vitals. They must be those of live brokers only.
func (t *Triage) Judge(now time.Time, m *metadata.Image, all AllVitals, isEnabled bool) (r TriageResult) {
	t.follow(now, m)
	var recovering []wire.BrokerID
	asideCount := 0
	for _, id := range slices.Sorted(maps.Keys(t.brokers)) {
		p, b := t.brokers[id], m.Broker(id)
		if p.asideSince.IsZero() {
			t.examine(now, id, all, &r)
			if now.Sub(p.returnedAt) >= relapseWindow && returnsOf(m, id) > 0 {
				r.Cured = append(r.Cured, id)
			}
			continue
		}
		keepsUp := p.noteRecovery(now, b, all)
		switch {
		case !isEnabled, keepsUp && now.Sub(p.keepsUpSince) >= p.probation(b):
			r.Returns = append(r.Returns, id)
		case b.Live():
			asideCount++
			r.WantsSyncs = r.WantsSyncs || p.note.Cause == SlowDisk
			if keepsUp {
				recovering = append(recovering, id)
			}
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
		case 2*(len(r.Sound)+len(r.Returns)+len(recovering)) <= len(all):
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
func (t *Triage) follow(now time.Time, m *metadata.Image) {
	next := map[wire.BrokerID]*patient{}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		p := t.brokers[b.Broker]
		if p == nil {
			p = &patient{returnedAt: now}
		}
		switch note, isAside := SlowNoteOf(m, b.Broker); {
		case isAside && t.brokers == nil: // an earlier controller has written the note, at an unknown time
			p = &patient{asideSince: now.Add(-inheritWindow), note: note}
		case isAside && p.asideSince.IsZero():
			p = &patient{asideSince: now, note: note}
		case !isAside && !p.asideSince.IsZero():
			p = &patient{returnedAt: now}
		}
		next[b.Broker] = p
		return true
	})
	t.brokers = next
}

// examine adds a broker that is not set aside to r.Slow or r.Sound, unless it is between the two.
func (t *Triage) examine(now time.Time, id wire.BrokerID, all AllVitals, r *TriageResult) {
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
func (t *Triage) wasJustRelieved(now time.Time, all AllVitals, cause SlowCause) bool {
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

// noteRecovery reports whether a broker that is set aside is seen to keep up. Silence does not
// show that.
func (p *patient) noteRecovery(now time.Time, b *metadata.BrokerInfo, all AllVitals) bool {
	// A sole broker has no link to measure.
	_, hasAnswered := all[b.Broker]
	isMeasured := all.delayOf(b.Broker, p.note.Cause).isKnown() || len(all) == 1
	if !hasAnswered || !isMeasured || !all.keepsUp(b.Broker) {
		p.keepsUpSince = time.Time{}
		return false
	}
	if p.keepsUpSince.IsZero() {
		p.keepsUpSince = now
	}
	return true
}

func (p *patient) probation(b *metadata.BrokerInfo) time.Duration {
	if b.Epoch != p.note.Epoch {
		return restartProbation
	}
	return p.note.Probation()
}
