//go:build explore

package replication

import (
	"maps"
	"math/bits"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant" // mistakes that only test builds make, on purpose
)

// The code in this file takes the place of replication/replica and of the request handlers of a
// broker. The steps of [TestExplore] are methods of world. Their parameter i is the index of the
// broker.

// bounds has the settings of a run of the explorer, and how many events of each kind it may have.
type bounds struct {
	durability     Durability
	minInSync      int
	outsideISR     uint8               // the replicas outside the first ISR, as a bit mask
	records        int                 // records that leaders append
	leaderEpoch    wire.LeaderEpoch    // the highest; the first is 0
	partitionEpoch wire.PartitionEpoch // the highest; the first is 0
	kills          int                 // crashes of processes: no record is lost
	losses         int                 // losses of power of machines: records that are not synced may be lost
	fences         int                 // how often the controller fences a broker, running or not
	onlyLeaders    bool                // only leaders are fenced
	lags           int                 // how often a leader waits for longer than LagMax
	delays         int                 // messages that are late or lost
	copies         int                 // late messages that arrive twice
	runs           int                 // runs that a follower begins in streams
	streamer       int                 // the index of that follower
	neverSyncs     bool                // for fewer states, where no sync counts and no power is lost
}

// world is a state of the explored cluster: the metadata, the brokers, the late messages between
// them, and the acknowledged records.
type world struct {
	metadata toyMetadata
	brokers  [toyBrokers]toyBroker

	committed      []toyRecord      // the acknowledged records: all that were ever below a leader's high watermark
	committedEpoch wire.LeaderEpoch // epoch of the leader that acknowledged the last of them
	writers        [8]int8          // by leader epoch: the id of the broker that appended in it, or 0

	// These are the numbers of events so far. The fields of bounds with the same names limit them.
	records, kills, losses, fences, lags, delays, copies, runs int

	fault string // the first rule that was broken
}

// toyBroker is a broker with its replica. The fields from fetch on are late messages: those that
// the broker has sent, and the responses to them. Each may arrive at any time, also after messages
// that were sent later. There is one field for each kind of message: if a second late message of a
// kind is sent before the first has arrived, the first is lost. Most messages arrive at once and
// are never stored here.
type toyBroker struct {
	running       bool                // the process runs
	lostPower     bool                // the machine went down since the broker last registered
	brokerEpoch   wire.BrokerEpoch    // broker epoch of the last registration
	metadataEpoch wire.PartitionEpoch // partition epoch of the metadata that the broker has
	log           toyLog
	// watermark is the high watermark that consumers see.
	watermark wire.Offset
	leader    *Leader   // nil: the broker does not lead
	follower  *Follower // nil: the broker does not follow
	leaderID  int8      // index of the broker that this one follows

	stream toyStream

	fetch    *toyFetch
	response *toyResponse
	report   *toyReport
	proposal *toyProposal
	result   *toyResult
}

// toyFetch is a follower's fetch.
type toyFetch struct {
	to          int8             // index of the leader
	brokerEpoch wire.BrokerEpoch // of the follower
	epoch       wire.LeaderEpoch
	at          logcopy.Position
}

// toyResponse is the response to a toyFetch.
type toyResponse struct {
	epoch       wire.LeaderEpoch
	fetchedFrom logcopy.Position
	response    Response
	records     []toyRecord
}

// toyReport is a follower's report that its log is synced below an offset.
type toyReport struct {
	to          int8             // index of the leader
	brokerEpoch wire.BrokerEpoch // of the follower
	epoch       wire.LeaderEpoch
	offset      wire.Offset
}

// toyProposal is a proposed ISR on its way to the controller.
type toyProposal struct {
	brokerEpoch wire.BrokerEpoch // of the leader
	proposal    Proposal
}

// toyResult is the controller's response to a toyProposal, on its way to the leader.
type toyResult struct {
	proposal       Proposal
	response       control.AlteredISR
	partitionEpoch wire.PartitionEpoch // partition epoch after the change; the leader gets this metadata before the result
}

const (
	toyLagMax = time.Second     // LagMax of the leaders
	longWait  = 2 * time.Second // the time that passes in world.wait; more than LagMax
)

func newWorld(c *toyController, b *bounds) *world {
	w := &world{metadata: c.first(), committedEpoch: wire.NoLeaderEpoch}
	w.metadata.isr &^= b.outsideISR
	for i := range w.brokers {
		w.brokers[i] = toyBroker{running: true, brokerEpoch: w.metadata.brokerEpochs[i], metadataEpoch: -1}
	}
	for i := range w.brokers {
		w.learn(c, i)
	}
	return w
}

// clone returns a copy. The copy and w share only data that never changes.
func (w *world) clone() *world {
	n := *w
	for i := range n.brokers {
		b := &n.brokers[i]
		if b.leader != nil {
			l := *b.leader
			l.followers = maps.Clone(l.followers)
			for id, f := range l.followers {
				own := *f
				l.followers[id] = &own
			}
			l.eligible = n.eligible
			b.leader = &l
		}
		if b.follower != nil {
			f := *b.follower
			b.follower = &f
		}
	}
	return &n
}

// eligible reports whether a broker may be in an ISR. It always uses the newest metadata, though a
// real leader may have older metadata. The only difference is that the real leader would make more
// proposals that the controller refuses.
func (w *world) eligible(id wire.BrokerID, epoch wire.BrokerEpoch) bool {
	return !w.metadata.fenced[id-1] && (epoch == NoBrokerEpoch || w.metadata.brokerEpochs[id-1] == epoch)
}

func (w *world) fail(rule string) {
	if w.fault == "" {
		w.fault = rule
	}
}

// updateWatermark shows consumers the high watermark of a leader after a step that may have moved
// it. It also checks the rules for newly acknowledged records.
func (w *world) updateWatermark(i int) {
	b := &w.brokers[i]
	b.watermark = b.leader.HighWatermark()
	below := b.log.records[:b.watermark]
	n := min(len(below), len(w.committed))
	if !slices.Equal(below[:n], w.committed[:n]) {
		w.fail("I2: a leader acknowledges another record at an offset where a record was acknowledged before")
	}
	if len(below) > len(w.committed) {
		if b.leader.Epoch() < w.committedEpoch {
			w.fail("I14: a leader acknowledges records after a leader of a later epoch has acknowledged some")
		}
		w.committed, w.committedEpoch = below, b.leader.Epoch()
	}
}

// updateOwnMarks passes the marks of the leader's log to its state.
func (w *world) updateOwnMarks(i int) {
	b := &w.brokers[i]
	b.leader.SetOwnMarks(0, b.log.marks())
	w.updateWatermark(i)
}

// learn gives a broker the newest metadata, and changes its role if the metadata says so.
func (w *world) learn(c *toyController, i int) {
	b, t := &w.brokers[i], w.metadata
	b.metadataEpoch = t.partitionEpoch
	switch {
	case t.leader == int8(i) && b.leader != nil && b.leader.Epoch() == t.leaderEpoch:
		b.leader.UpdateAssignment(0, t.assignment(c.minInSync))
		w.updateOwnMarks(i)
	case t.leader == int8(i):
		if t.leaderEpoch > b.log.latestEpoch() {
			b.log.assignEpoch(t.leaderEpoch, b.log.end())
		}
		b.follower, b.response = nil, nil
		b.leader = NewLeader(LeaderConfig{
			ID: brokerID(i), Assigned: t.assignment(c.minInSync), OwnMarks: b.log.marks(), HighWatermark: b.watermark, Durability: c.durability,
			LagMax: toyLagMax, Eligible: w.eligible,
		})
		b.proposal, b.result = nil, nil
		w.updateWatermark(i)
		if !beginsWith(b.log.records, w.committed) {
			w.fail("I11: a new leader lacks an acknowledged record")
		}
	case t.leader < 0:
		b.leader, b.follower, b.response = nil, nil, nil
	case b.follower == nil || b.follower.Epoch() != t.leaderEpoch || b.leaderID != t.leader:
		if mutant.TruncateToWatermark.On() {
			b.log.truncate(b.watermark)
		}
		b.leader, b.leaderID, b.response = nil, t.leader, nil
		b.follower = NewFollower(t.leaderEpoch, false)
	}
}

// produce makes a leader append a record that a producer has sent with acks=all.
func (w *world) produce(i int) {
	b := &w.brokers[i]
	w.records++
	epoch := b.leader.Epoch()
	if writer := &w.writers[epoch]; *writer == 0 {
		*writer = int8(i + 1)
	} else if *writer != int8(i+1) {
		w.fail("I14: two brokers append in one epoch")
	}
	b.log.appendRecords(toyRecord{epoch, int8(w.records)})
	w.updateOwnMarks(i)
}

func (w *world) sync(i int) {
	b := &w.brokers[i]
	b.log.durable = b.log.end()
	if b.leader != nil {
		w.updateOwnMarks(i)
	}
}

// nextFetch returns a follower's next fetch.
func (w *world) nextFetch(i int) *toyFetch {
	b := &w.brokers[i]
	return &toyFetch{b.leaderID, b.brokerEpoch, b.follower.Epoch(), b.follower.FetchPosition(b.log.position())}
}

// serve handles the fetch q of the follower with the index i, as the fetch handler does. The
// response is nil if the follower does not wait for it any more. The result ok is false if the
// fetch has no effect.
func (w *world) serve(i int, q *toyFetch) (_ *toyResponse, ok bool) {
	a := w.read(q)
	if a == nil || a.agrees() && !w.countFetch(i, q, q.at.Offset) {
		return nil, false // a real broker responds with an error, and the follower fetches again
	}
	if f := &w.brokers[i]; !f.running || f.brokerEpoch != q.brokerEpoch || f.follower == nil || f.follower.Epoch() != q.epoch {
		return nil, true
	}
	return a, true
}

// read returns the response to a fetch, or nil if its broker does not lead in that epoch.
func (w *world) read(q *toyFetch) *toyResponse {
	b := &w.brokers[q.to]
	if !b.running || b.leader == nil || b.leader.CheckEpoch(q.epoch) != wire.ErrNone {
		return nil
	}
	a := &toyResponse{epoch: q.epoch, fetchedFrom: q.at, response: Response{HighWatermark: b.watermark}}
	c := logcopy.Compare(q.at, b.log.endOf)
	switch {
	case c.Unknown, q.at.Offset > b.log.end():
		a.response = Response{Code: wire.ErrOffsetOutOfRange, HighWatermark: -1}
	case c.Diverges:
		a.response.Diverges, a.response.DivergingEpoch, a.response.DivergingEnd = true, c.Epoch, c.End
	default:
		a.records = b.log.records[q.at.Offset:]
		a.response.RecordBytes, a.response.FirstBatchStart = len(a.records), q.at.Offset
	}
	return a
}

func (a *toyResponse) agrees() bool { return a.response.Code == wire.ErrNone && !a.response.Diverges }

// countFetch makes the leader count that a follower's log ends at an offset, unless it refuses the fetch.
func (w *world) countFetch(i int, q *toyFetch, offset wire.Offset) (ok bool) {
	if _, code := w.brokers[q.to].leader.FollowerFetched(0, brokerID(i), q.brokerEpoch, offset); code != wire.ErrNone {
		return false
	}
	w.updateOwnMarks(int(q.to))
	return true
}

// fetch serves a follower's fetch at once, and handles the response at once.
func (w *world) fetch(i int, q *toyFetch) bool {
	a, ok := w.serve(i, q)
	if a != nil {
		w.handleResponse(i, a)
	}
	return ok
}

// fetchLate serves a follower's fetch at once, and delays the response.
func (w *world) fetchLate(i int, q *toyFetch) bool {
	a, ok := w.serve(i, q)
	if a != nil {
		w.brokers[i].response = a
	}
	return ok
}

// handleResponse makes a follower handle a response, and carries out the action.
func (w *world) handleResponse(i int, a *toyResponse) ActionKind {
	b := &w.brokers[i]
	action := b.follower.HandleResponse(a.epoch, a.fetchedFrom, a.response, followerLog(0, b.log.position(), b.log.endOf))
	switch action.Kind {
	case Append:
		if !b.log.appendRecords(a.records...) {
			w.fail("a follower cannot append the records that its leader sent")
		}
		b.watermark = max(min(action.HighWatermark, b.log.end()), 0)
	case Truncate:
		if mutant.WatermarkBeforeTruncate.On() {
			b.watermark = min(a.response.HighWatermark, b.log.end())
			w.checkVisible(i)
		}
		w.truncate(i, action.Offset)
	case ClearLog:
		w.truncate(i, 0)
	case Fail:
		w.fail("a response does not fit the log of the follower")
	}
	return action.Kind
}

// The next five methods make a late message arrive.

func (w *world) arriveFetch(i int) bool {
	q := w.brokers[i].fetch
	w.brokers[i].fetch = nil
	return w.fetch(i, q)
}

func (w *world) arriveResponse(i int) bool {
	a := w.brokers[i].response
	if w.brokers[i].response = nil; a != nil {
		w.handleResponse(i, a)
	}
	return a != nil
}

func (w *world) arriveReport(i int) bool {
	r := w.brokers[i].report
	w.brokers[i].report = nil
	return w.handleReport(i, r)
}

func (w *world) arriveProposal(c *toyController, i int) bool {
	q := w.brokers[i].proposal
	w.brokers[i].proposal = nil
	w.decide(c, i, q)
	return true
}

func (w *world) arriveResult(c *toyController, i int) bool {
	if w.brokers[i].result == nil {
		return false
	}
	w.handleResult(c, i)
	return true
}

func (w *world) truncate(i int, to wire.Offset) {
	b := &w.brokers[i]
	if to < commonEnd(b.log.records, w.committed) {
		w.fail("I15: a truncation removes an acknowledged record")
	}
	b.log.truncate(to)
	b.watermark = min(b.watermark, b.log.end())
}

// sendReport sends a follower's report of what it has synced.
func (w *world) sendReport(i int) {
	b := &w.brokers[i]
	b.report = &toyReport{b.leaderID, b.brokerEpoch, b.follower.Epoch(), b.log.durable}
}

// handleReport makes the leader handle a report.
func (w *world) handleReport(i int, r *toyReport) (ok bool) {
	b := &w.brokers[r.to]
	if !b.running || b.leader == nil {
		return false
	}
	b.leader.FollowerSynced(0, brokerID(i), r.brokerEpoch, r.epoch, r.offset)
	w.updateOwnMarks(int(r.to))
	return true
}

// propose makes a leader propose an ISR. It returns false if the leader has nothing to propose.
func (w *world) propose(i int) (ok bool) {
	b := &w.brokers[i]
	p := b.leader.Propose(0)
	if p == nil {
		return false
	}
	b.proposal, b.result = &toyProposal{b.brokerEpoch, *p}, nil
	return true
}

// decide makes the controller handle a proposal of the broker with the index i.
func (w *world) decide(c *toyController, i int, q *toyProposal) {
	b := &w.brokers[i]
	before := w.metadata
	after, result := c.alter(before, i, q.brokerEpoch, q.proposal)
	w.metadata = after
	for _, m := range q.proposal.ISR {
		if k := int(m.Broker - 1); after.isr&^before.isr&(1<<k) != 0 {
			w.checkJoining(i, k)
		}
	}
	if b.running && b.brokerEpoch == q.brokerEpoch && b.leader != nil && b.leader.Epoch() == q.proposal.LeaderEpoch {
		b.result = &toyResult{q.proposal, result, after.partitionEpoch}
	}
}

// handleResult makes the leader handle the toyResult that has arrived. The leader first gets the
// metadata with the change.
func (w *world) handleResult(c *toyController, i int) {
	b := &w.brokers[i]
	a := b.result
	b.result = nil
	if b.metadataEpoch < a.partitionEpoch {
		w.learn(c, i)
	}
	if b.leader == nil {
		return
	}
	if a.response.Code != wire.ErrNone {
		b.leader.ProposalRefused(0, a.proposal)
	} else {
		changed := b.leader.Assigned()
		changed.Epoch, changed.PartitionEpoch, changed.InSync = a.response.LeaderEpoch, a.response.PartitionEpoch, idsOf(maskOf(a.response.ISR))
		b.leader.UpdateAssignment(0, changed)
	}
	w.updateOwnMarks(i)
}

// crash ends a broker's process. The parameter kept is the end of the log after the crash. The
// parameter lostPower says that the machine of the broker went down, so that unsynced records may
// be lost.
func (w *world) crash(i int, kept wire.Offset, lostPower bool) {
	b := &w.brokers[i]
	b.running, b.leader, b.follower, b.response, b.result, b.metadataEpoch = false, nil, nil, nil, nil, -1
	w.breakStreams(i)
	b.log.recover(kept)
	b.watermark = min(b.watermark, b.log.end())
	b.lostPower = lostPower
}

// start registers a broker again, with a new broker epoch.
func (w *world) start(c *toyController, i int) {
	b := &w.brokers[i]
	w.metadata = c.register(w.metadata, i, b.lostPower)
	b.running, b.lostPower, b.brokerEpoch = true, false, w.metadata.brokerEpochs[i]
}

// wait lets more time than LagMax pass for a leader. Then followers that have not caught up count
// as lagging. All leaders are called with the time 0, so wait does not change the present time. It
// moves the times that the leader has stored into the past instead.
func (w *world) wait(i int) {
	l := w.brokers[i].leader
	for _, f := range l.followers {
		f.lastCaughtUp -= longWait
		f.pendingAt -= longWait
	}
	l.nextProposalAt = 0
	w.updateOwnMarks(i)
}

// normalise makes states equal that differ only in ways that have no effect. It limits how far
// times lie in the past, and drops messages that can have no effect any more.
func (w *world) normalise() {
	for i := range w.brokers {
		b := &w.brokers[i]
		if q := b.fetch; q != nil && !w.mayLead(int(q.to), q.epoch) {
			b.fetch = nil
		}
		if r := b.report; r != nil && !w.mayLead(int(r.to), r.epoch) {
			b.report = nil
		}
		if q := b.proposal; q != nil && q.proposal.PartitionEpoch < w.metadata.partitionEpoch {
			b.proposal = nil
		}
		l := b.leader
		if l == nil {
			continue
		}
		for _, f := range l.followers {
			f.lastCaughtUp, f.pendingAt = max(f.lastCaughtUp, -longWait), max(f.pendingAt, -longWait)
		}
	}
}

// mayLead reports whether a broker leads in a leader epoch, or may still learn that it does.
func (w *world) mayLead(i int, epoch wire.LeaderEpoch) bool {
	b := &w.brokers[i]
	if mutant.UnfencedFetch.On() {
		return b.running
	}
	return b.leader != nil && b.leader.Epoch() == epoch || w.metadata.leader == int8(i) && w.metadata.leaderEpoch == epoch
}

// beginsWith reports whether the first log begins with all records of the second one.
func beginsWith(log, other []toyRecord) bool {
	return len(log) >= len(other) && slices.Equal(log[:len(other)], other)
}

// commonEnd returns the offset up to which two logs have the same records.
func commonEnd(a, b []toyRecord) wire.Offset {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return wire.Offset(n)
}

func count(mask uint8) int { return bits.OnesCount8(mask) }
