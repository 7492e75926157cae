//go:build explore

package replication

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestExplore visits every state that three brokers can reach within the bounds of a run, in the
// order of the number of steps. Leaders, followers and the controller are the real ones. Logs,
// network and disks are simple models. Disks lose unsynced records. Most messages arrive at once.
// The bounds limit how many messages are late, lost or repeated. After every step, the rules in
// explore_check_test.go must be true.
//
// Without the variable KRAFTGO_EXPLORE, the test makes only the runs with few states, which are
// those whose field wide is false. With the value "full", it makes all runs. With the name of a
// run, it makes only this run. KRAFTGO_EXPLORE_STATES limits the number of states of each run.
func TestExplore(t *testing.T) {
	which := os.Getenv("KRAFTGO_EXPLORE")
	for _, c := range exploreRuns() {
		if c.wide && which != "full" && which != c.name || which != "" && which != "full" && which != c.name {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			if !c.wide { // each wide run needs all the memory
				t.Parallel()
			}
			e := &explorer{bounds: c.bounds, controller: newToyController(c.durability, c.minInSync), seen: map[stateHash]parent{}, maxStates: maxStates()}
			began := time.Now()
			fault := e.run(newWorld(e.controller, &e.bounds))
			how := "complete"
			if fault != "" || len(e.seen) >= e.maxStates {
				how = "stopped"
			}
			t.Logf("%s: %d states, %d steps, depth %d, %s", how, len(e.seen), e.steps, e.depth, time.Since(began).Round(time.Millisecond))
			if fault != "" {
				t.Fatalf("broken: %s\nafter these steps:\n%s", fault, e.trace())
			}
		})
	}
}

// maxStates returns how many states a run may visit.
func maxStates() int {
	if n, err := strconv.Atoi(os.Getenv("KRAFTGO_EXPLORE_STATES")); err == nil {
		return n
	}
	return 1 << 40
}

type exploreRun struct {
	name string
	wide bool // the run has so many states that it is made only on request
	bounds
}

// exploreRuns returns all runs. Each run explores a few kinds of events, and leaves out most
// others, since the number of states grows fast with each kind. The run is named after what it
// explores: "late" explores late messages, and "later" does the same with wider bounds.
//
// With durability=replicated, the rules hold only while fewer machines than min.insync.replicas
// lose power (KIP-966). With durability=fsync, they hold even if all machines lose power.
func exploreRuns() []exploreRun {
	const third = 1 << 2 // the third broker, as a bit mask
	return []exploreRun{
		{"power", false, bounds{durability: Fsync, minInSync: 1, records: 2, leaderEpoch: 1, partitionEpoch: 2, losses: 1}},
		{"page-cache", false, bounds{durability: Replicated, minInSync: 2, records: 1, leaderEpoch: 1, partitionEpoch: 3, losses: 1, delays: 1}},
		{"copies", false, bounds{durability: Replicated, minInSync: 1, outsideISR: third, records: 1, leaderEpoch: 0, partitionEpoch: 3, fences: 1, delays: 1, copies: 1}},
		{"late", false, bounds{durability: Replicated, minInSync: 1, outsideISR: third, records: 2, leaderEpoch: 1, partitionEpoch: 1, fences: 1, onlyLeaders: true, delays: 1}},
		{"stream", false, bounds{durability: Replicated, minInSync: 1, outsideISR: third, records: 2, runs: 2, streamer: 1, neverSyncs: true}},
		{"stream-cut", false, bounds{durability: Replicated, minInSync: 1, outsideISR: third, records: 2, leaderEpoch: 1, partitionEpoch: 1, fences: 1, onlyLeaders: true, runs: 2, neverSyncs: true}},
		{"stream-power", true, bounds{durability: Fsync, minInSync: 1, outsideISR: third, records: 1, leaderEpoch: 1, partitionEpoch: 2, losses: 1, runs: 2, streamer: 1}},
		{"later", true, bounds{durability: Replicated, minInSync: 1, outsideISR: third, records: 2, leaderEpoch: 1, partitionEpoch: 3, fences: 1, delays: 1}},
		{"leaders", true, bounds{durability: Replicated, minInSync: 1, records: 2, leaderEpoch: 2, partitionEpoch: 2, fences: 2, onlyLeaders: true}},
		{"fences", true, bounds{durability: Replicated, minInSync: 1, records: 2, leaderEpoch: 2, partitionEpoch: 2, fences: 2}},
		{"power-two", true, bounds{durability: Fsync, minInSync: 2, outsideISR: third, records: 1, leaderEpoch: 2, partitionEpoch: 3, losses: 1, delays: 1}},
		{"joining", true, bounds{durability: Replicated, minInSync: 1, outsideISR: third, records: 1, leaderEpoch: 1, partitionEpoch: 2, fences: 1, delays: 1, lags: 1}},
		{"eligible", true, bounds{durability: Replicated, minInSync: 2, outsideISR: third, records: 1, leaderEpoch: 3, partitionEpoch: 4, fences: 2, onlyLeaders: true, delays: 1}},
		{"three-records", true, bounds{durability: Fsync, minInSync: 1, records: 3, leaderEpoch: 2, partitionEpoch: 2, losses: 1}},
	}
}

type stateHash [16]byte

// parent is how a state was first reached: the state before it, and the step.
type parent struct {
	from stateHash
	step step
}

// step is something that happens to one broker. For a loss of power, detail is the number of
// records that are left in its log; otherwise it is 0.
type step struct {
	event  string
	broker int8 // index of the broker
	detail int8
}

const powerLoss = "loses power, keeps"

// explorer visits the states of one run.
type explorer struct {
	bounds
	controller *toyController
	seen       map[stateHash]parent // all states so far
	steps      int                  // number of steps so far, including those to states that were seen before
	depth      int                  // number of steps from the first state to the present ones
	maxStates  int                  // maximum number of states
	traceEnd   stateHash            // state whose steps trace returns
	buffer     []byte
}

// run visits every state, in the order of the number of steps from the first one. It stops at the
// first fault and returns it. It returns "" if there is none.
func (e *explorer) run(first *world) (fault string) {
	e.traceEnd = e.hash(first)
	e.seen[e.traceEnd] = parent{}
	frontier := []*world{first}
	for ; len(frontier) > 0; e.depth++ {
		var next []*world
		for _, w := range frontier {
			from := e.hash(w)
			e.expand(w, func(s step, n *world) {
				e.steps++
				n.normalise()
				h := e.hash(n)
				if _, ok := e.seen[h]; ok {
					return
				}
				e.seen[h] = parent{from, s}
				n.check(&e.bounds)
				if n.fault != "" && fault == "" {
					fault, e.traceEnd = n.fault, h
				}
				next = append(next, n)
			})
			if fault != "" || len(e.seen) >= e.maxStates {
				return fault
			}
		}
		frontier = next
	}
	return ""
}

// trace returns the steps that led to the state with the fault.
func (e *explorer) trace() string {
	var steps []string
	for h := e.traceEnd; e.seen[h].step.event != ""; h = e.seen[h].from {
		s := e.seen[h].step
		line := fmt.Sprintf("  broker %d: %s", s.broker+1, s.event)
		if s.event == powerLoss {
			line += fmt.Sprintf(" %d records", s.detail)
		}
		steps = append(steps, line)
	}
	slices.Reverse(steps)
	return strings.Join(steps, "\n")
}

// expand calls emit with every step that is possible in the state w, and the state after this step.
func (e *explorer) expand(w *world, emit func(step, *world)) {
	// The function try emits the step if act returns true, and if the bounds allow the state after
	// it. The function "always" is for an act that is possible in any case.
	try := func(what string, i, detail int, act func(n *world) bool) {
		n := w.clone()
		if act(n) && n.metadata.leaderEpoch <= e.leaderEpoch && n.metadata.partitionEpoch <= e.partitionEpoch {
			emit(step{what, int8(i), int8(detail)}, n)
		}
	}
	always := func(what string, i int, act func(n *world)) {
		try(what, i, 0, func(n *world) bool { act(n); return true })
	}
	c := e.controller
	for i := range w.brokers {
		b := &w.brokers[i]
		e.expandMessages(w, i, try)
		e.expandStream(w, i, try)
		if !w.metadata.fenced[i] && w.fences < e.fences && (!e.onlyLeaders || w.metadata.leader == int8(i)) {
			always("fenced", i, func(n *world) { n.fences++; n.metadata = c.fence(n.metadata, i) })
		}
		if !b.running {
			always("starts", i, func(n *world) { n.start(c, i) })
			continue
		}
		if w.metadata.fenced[i] && w.metadata.brokerEpochs[i] == b.brokerEpoch {
			always("unfenced", i, func(n *world) { n.metadata = c.unfence(n.metadata, i) })
		}
		if b.metadataEpoch < w.metadata.partitionEpoch {
			always("learns", i, func(n *world) { n.learn(c, i) })
		}
		if b.log.durable < b.log.end() && !e.neverSyncs {
			always("syncs", i, func(n *world) { n.sync(i) })
		}
		if w.kills < e.kills {
			always("killed", i, func(n *world) { n.kills++; n.crash(i, b.log.end(), false) })
		}
		if w.losses < e.losses {
			for kept := b.log.durable; kept <= b.log.end(); kept++ {
				try(powerLoss, i, int(kept), func(n *world) bool { n.losses++; n.crash(i, kept, true); return true })
			}
		}
		if b.leader != nil {
			e.expandLeader(w, i, try, always)
		}
		if b.follower != nil {
			e.expandFollower(w, i, try)
		}
	}
	try("leaders balanced", 0, 0, func(n *world) bool {
		n.metadata = c.balance(n.metadata)
		return n.metadata != w.metadata
	})
}

func (e *explorer) expandLeader(w *world, i int, try func(string, int, int, func(*world) bool), always func(string, int, func(*world))) {
	b := &w.brokers[i]
	if w.records < e.records && b.leader.EnoughInSync() {
		always("appends", i, func(n *world) { n.produce(i) })
	}
	try("proposes an ISR and gets it", i, 0, func(n *world) bool {
		return n.propose(i) && n.arriveProposal(e.controller, i) && n.arriveResult(e.controller, i)
	})
	if w.delays < e.delays {
		try("proposes an ISR", i, 0, func(n *world) bool { n.delays++; return n.propose(i) })
	}
	if b.result != nil {
		always("handles the result", i, func(n *world) { n.handleResult(e.controller, i) })
	}
	if w.lags < e.lags {
		always("waits long", i, func(n *world) { n.lags++; n.wait(i) })
	}
}

func (e *explorer) expandFollower(w *world, i int, try func(string, int, int, func(*world) bool)) {
	b := &w.brokers[i]
	try("fetches", i, 0, func(n *world) bool { return n.fetch(i, n.nextFetch(i)) })
	if w.delays < e.delays {
		try("sends a fetch", i, 0, func(n *world) bool { n.delays++; n.brokers[i].fetch = n.nextFetch(i); return true })
		try("fetches, and the response is late", i, 0, func(n *world) bool { n.delays++; return n.fetchLate(i, n.nextFetch(i)) })
	}
	if e.durability == Fsync && b.follower.Validated() {
		try("reports", i, 0, func(n *world) bool { n.sendReport(i); return n.arriveReport(i) })
		if w.delays < e.delays {
			try("sends a report", i, 0, func(n *world) bool { n.delays++; n.sendReport(i); return true })
		}
	}
}

// expandMessages tries the arrival of each late message of a broker. These are the messages that
// the broker has sent, and the response to its fetch.
func (e *explorer) expandMessages(w *world, i int, try func(string, int, int, func(*world) bool)) {
	b := &w.brokers[i]
	// The parameter pending says whether there is such a message. The function act makes it arrive,
	// and the function repeat adds a copy of it, which arrives later.
	arrives := func(what string, pending bool, act func(*world) bool, repeat func(*toyBroker)) {
		if !pending {
			return
		}
		try(what, i, 0, act)
		if w.copies < e.copies {
			try(what+", and a copy is under way", i, 0, func(n *world) bool {
				n.copies++
				ok := act(n)
				repeat(&n.brokers[i])
				return ok
			})
		}
	}
	fetch, report, proposal, response := b.fetch, b.report, b.proposal, b.response
	arrives("its fetch arrives", fetch != nil, func(n *world) bool { return n.arriveFetch(i) }, func(b *toyBroker) { b.fetch = fetch })
	arrives("its report arrives", report != nil, func(n *world) bool { return n.arriveReport(i) }, func(b *toyBroker) { b.report = report })
	arrives("its proposal arrives", proposal != nil, func(n *world) bool { return n.arriveProposal(e.controller, i) }, func(b *toyBroker) { b.proposal = proposal })
	arrives("it handles a late response", response != nil, func(n *world) bool { return n.arriveResponse(i) }, func(b *toyBroker) { b.response = response })
}

// hash returns a hash of everything in a state on which later steps can depend.
func (e *explorer) hash(w *world) stateHash {
	x := encoder{e.buffer[:0]}
	t := &w.metadata
	for i := range toyBrokers {
		x.put(int64(t.brokerEpochs[i]))
		x.flag(t.fenced[i])
	}
	x.put(int64(t.leader), int64(t.leaderEpoch), int64(t.partitionEpoch), int64(t.isr), int64(t.elr), int64(t.lastKnownELR))
	for i := range w.brokers {
		x.broker(&w.brokers[i])
	}
	x.records(w.committed)
	x.put(int64(w.committedEpoch), int64(w.records), int64(w.kills), int64(w.losses), int64(w.fences), int64(w.lags), int64(w.delays), int64(w.copies), int64(w.runs))
	for _, writer := range w.writers {
		x.put(int64(writer))
	}
	e.buffer = x.b
	sum := sha256.Sum256(x.b)
	return stateHash(sum[:16])
}

// encoder appends numbers to b, as varints.
type encoder struct{ b []byte }

func (x *encoder) put(list ...int64) {
	for _, v := range list {
		x.b = binary.AppendVarint(x.b, v)
	}
}

func (x *encoder) flag(v bool) {
	if v {
		x.put(1)
	} else {
		x.put(0)
	}
}

func (x *encoder) records(list []toyRecord) {
	x.put(int64(len(list)))
	for _, r := range list {
		x.put(int64(r.epoch), int64(r.value))
	}
}

func (x *encoder) broker(b *toyBroker) {
	x.flag(b.running)
	x.flag(b.lostPower)
	x.put(int64(b.brokerEpoch), int64(b.metadataEpoch), int64(b.watermark), int64(b.log.durable))
	x.records(b.log.records)
	x.put(int64(len(b.log.epochs)))
	for _, e := range b.log.epochs {
		x.put(int64(e.epoch), int64(e.start))
	}
	x.flag(b.leader != nil)
	if b.leader != nil {
		x.leader(b.leader)
	}
	x.flag(b.follower != nil)
	if f := b.follower; f != nil {
		x.put(int64(f.epoch), int64(b.leaderID))
		x.flag(f.validated)
		x.flag(f.mustRefetch)
		x.flag(f.beganEmpty)
	}
	x.messages(b)
	x.stream(&b.stream)
}

func (x *encoder) leader(l *Leader) {
	x.put(int64(l.assigned.Epoch), int64(l.assigned.PartitionEpoch), int64(maskOf(l.assigned.InSync)), int64(l.epochStart))
	x.put(int64(l.ownMarks.End), int64(l.ownMarks.Durable), int64(maskOf(l.proposed)), int64(l.nextProposalAt), int64(l.highWatermark))
	x.flag(l.proposed != nil)
	for _, id := range l.assigned.Replicas {
		if f := l.followers[id]; f != nil {
			x.put(int64(f.brokerEpoch), int64(f.marks.End), int64(f.marks.Durable), int64(f.lastCaughtUp), int64(f.pendingEnd), int64(f.pendingAt))
			x.flag(f.fetched)
			x.flag(f.hasCaughtUp)
		}
	}
}

func (x *encoder) proposal(p *Proposal) {
	x.put(int64(p.LeaderEpoch), int64(p.PartitionEpoch), int64(len(p.ISR)))
	for _, m := range p.ISR {
		x.put(int64(m.Broker), int64(m.Epoch))
	}
}

func (x *encoder) fetch(q *toyFetch) {
	x.put(int64(q.to), int64(q.brokerEpoch), int64(q.epoch), int64(q.at.Offset), int64(q.at.LastEpoch))
}

func (x *encoder) response(a *toyResponse) {
	x.put(int64(a.epoch), int64(a.fetchedFrom.Offset), int64(a.fetchedFrom.LastEpoch), int64(a.response.Code), int64(a.response.HighWatermark))
	x.flag(a.response.Diverges)
	x.put(int64(a.response.DivergingEpoch), int64(a.response.DivergingEnd))
	x.records(a.records)
}

func (x *encoder) messages(b *toyBroker) {
	x.flag(b.fetch != nil)
	if q := b.fetch; q != nil {
		x.fetch(q)
	}
	x.flag(b.response != nil)
	if a := b.response; a != nil {
		x.response(a)
	}
	x.flag(b.report != nil)
	if r := b.report; r != nil {
		x.put(int64(r.to), int64(r.brokerEpoch), int64(r.epoch), int64(r.offset))
	}
	x.flag(b.proposal != nil)
	if a := b.proposal; a != nil {
		x.put(int64(a.brokerEpoch))
		x.proposal(&a.proposal)
	}
	x.flag(b.result != nil)
	if a := b.result; a != nil {
		x.proposal(&a.proposal)
		x.put(int64(a.partitionEpoch), int64(a.response.Code), int64(a.response.LeaderEpoch), int64(a.response.PartitionEpoch), int64(maskOf(a.response.ISR)))
	}
}
