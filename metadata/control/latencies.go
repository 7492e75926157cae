package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// FeltMs is the least delay, in milliseconds, that clients feel.
const FeltMs = 50

// Lanes is over how many connections links are measured, and vitals are collected. After a few lost
// packets in a row, TCP holds a connection up for seconds.
const Lanes = 3

// Delay sums up the waits of one kind in a broker's last six seconds. Each second has one value,
// in milliseconds. The zero value says that nothing was measured.
type Delay struct {
	Seconds int   `json:"Seconds"` // how many of the seconds have a value
	Last    int64 `json:"Last"`
	// Lasting was reached in five seconds, the last one among them.
	Lasting int64 `json:"Lasting"`
	// Repeated was reached in two seconds. A broker's Lasting is compared with the Repeated of the
	// others, so that trouble which they share does not single it out.
	Repeated int64 `json:"Repeated"`
}

// LastingSeconds is how many values [Delay.Lasting] needs.
const LastingSeconds = 5

// isKnown reports whether enough was measured to say that the delay is short.
func (d Delay) isKnown() bool { return d.Seconds >= 3 }

// Latencies is what a broker has measured of itself.
type Latencies struct {
	Process Delay `json:"Process"` // how late its timers run
	Disk    Delay `json:"Disk"`    // how long the syncs or stalls of its slowest log directory take
	// Link is how much longer than the distance explains its calls to Neighbor take. Each broker
	// calls the one with the next id, so each has two measured links.
	Link     Delay         `json:"Link"`
	Neighbor wire.BrokerID `json:"Neighbor"`

	WrittenBytes int64 `json:"WrittenBytes"` // to that log directory, in a second
	CPUMs        int64 `json:"CPUMs"`        // in a second

	// HasCaughtUp says that the broker is demoted as slow, and that each of its followers has the
	// committed records.
	HasCaughtUp bool `json:"HasCaughtUp,omitempty"`

	Fullness Fullness `json:"Fullness,omitempty"` // of the fullest log directory
	// Directories refines Fullness. It is nil if that is Roomy.
	Directories *FullDirectories `json:"Directories,omitempty"`

	Bucket BucketAccess `json:"Bucket,omitempty"`
}

// SlowCause is the part of a node that is slow.
type SlowCause string

// The causes. Their values are stored in the metadata.
const (
	SlowProcess SlowCause = "process"
	SlowDisk    SlowCause = "disk"
	SlowLink    SlowCause = "link"
)

// slowCauses begins with the process, since a process that stands still also measures slow syncs
// and calls.
var slowCauses = []SlowCause{SlowProcess, SlowDisk, SlowLink}

// Slowness says in what a broker is far slower than most others.
type Slowness struct {
	Cause    SlowCause `json:"cause"`
	DelayMs  int64     `json:"delayMs"`
	OthersMs int64     `json:"othersMs"`
}

// AllLatencies has the vitals of the brokers that have answered.
type AllLatencies map[wire.BrokerID]Latencies

// delayOf returns a broker's own delay.
func (all AllLatencies) delayOf(id wire.BrokerID, cause SlowCause) Delay {
	own := all[id]
	switch cause {
	case SlowProcess:
		return own.Process
	case SlowDisk:
		return own.Disk
	}
	// One slow link could be the fault of either end, so the better of the two counts.
	var in Delay
	for _, v := range all {
		if v.Neighbor == id && v.Link.Seconds > in.Seconds {
			in = v.Link
		}
	}
	out := own.Link
	return Delay{min(in.Seconds, out.Seconds), min(in.Last, out.Last), min(in.Lasting, out.Lasting), min(in.Repeated, out.Repeated)}
}

// delayOfOthers returns a delay that most other brokers do not exceed. It returns 0 and false if too
// few of them have measured theirs.
func (all AllLatencies) delayOfOthers(id wire.BrokerID, cause SlowCause) (ms int64, isKnown bool) {
	var known []int64
	count := 0
	for other, v := range all {
		if other == id || cause == SlowLink && v.Neighbor == id {
			continue
		}
		count++
		d := v.Link
		if cause != SlowLink {
			d = all.delayOf(other, cause)
		}
		if d.isKnown() {
			known = append(known, d.Repeated)
		}
	}
	if len(known) <= count/2 {
		return 0, false
	}
	slices.Sort(known)
	return known[count/2], true
}

func isFarSlower(ms, othersMs int64) bool { return ms >= 3*othersMs+FeltMs }

// slowness reports whether a broker has been far slower than most others for seconds.
func (all AllLatencies) slowness(id wire.BrokerID) (Slowness, bool) {
	for _, cause := range slowCauses {
		own := all.delayOf(id, cause)
		if others, isKnown := all.delayOfOthers(id, cause); isKnown && isFarSlower(own.Lasting, others) {
			return Slowness{cause, own.Repeated, others}, true
		}
	}
	return Slowness{}, false
}

// keepsUp reports whether nothing shows that a broker is slower than the others. Two short pauses
// are enough to fail this, so it only chooses the brokers on which the cluster relies.
func (all AllLatencies) keepsUp(id wire.BrokerID) bool {
	return !slices.ContainsFunc(slowCauses, func(cause SlowCause) bool { return all.showsDelay(id, cause) })
}

func (all AllLatencies) showsDelay(id wire.BrokerID, cause SlowCause) bool {
	others, _ := all.delayOfOthers(id, cause)
	return all.delayOf(id, cause).Repeated >= 2*others+FeltMs*4/5
}

// canJudge reports whether enough was measured that slowness would show, if a broker had this cause.
func (all AllLatencies) canJudge(id wire.BrokerID, cause SlowCause) bool {
	if _, hasAnswered := all[id]; !hasAnswered {
		return false
	}
	own := all.delayOf(id, cause)
	if all.showsDelay(id, cause) {
		_, areOthersKnown := all.delayOfOthers(id, cause)
		return areOthersKnown && own.Seconds >= LastingSeconds
	}
	return own.isKnown() || len(all) == 1 // a sole broker has no link to measure
}

// Any machine bears this much work in a second.
const (
	lightBytes = 4 << 20
	lightCPUMs = 250
)

// isBusiest reports whether a broker's work explains its delay: no other broker does nearly as much
// and keeps up. That is so for one that catches up, or has the busiest partition.
func (all AllLatencies) isBusiest(id wire.BrokerID, cause SlowCause) bool {
	// Traffic costs CPU time, so that stands for the work of a link too.
	work, light := func(v Latencies) int64 { return v.CPUMs }, int64(lightCPUMs)
	if cause == SlowDisk {
		work, light = func(v Latencies) int64 { return v.WrittenBytes }, lightBytes
	}
	own := work(all[id])
	for other, v := range all {
		if other != id && work(v) >= own*2/3 && all.keepsUp(other) {
			return false
		}
	}
	return own > light
}

// hasOutlier reports whether some broker's last second was far slower than the others are known to be.
func (all AllLatencies) hasOutlier(cause SlowCause) bool {
	for id := range all {
		if others, _ := all.delayOfOthers(id, cause); isFarSlower(all.delayOf(id, cause).Last, others) {
			return true
		}
	}
	return false
}
