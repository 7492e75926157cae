package sim

import (
	"time"

	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// following is the state of a replica that follows a leader.
type following struct {
	nextLoop    int  // number of the next loop of fetches; assign and restartReplication increase it
	presentLoop int  // number of the loop that runs; 0: none
	reporting   bool // a report of the synced offset was sent, and has no response yet
	reportAgain bool // the synced offset must be reported after the present report
}

// leading is the state of a replica that leads.
type leading struct {
	proposal       *replication.Proposal // the proposed ISR that the controller has not decided yet, or nil
	proposing      bool                  // a proposal was sent to the controller, and has no response yet
	waitingFetches []*fetch              // fetches of followers that wait for new records
}

// fetch is a follower's fetch request at the leader.
type fetch struct {
	from     wire.BrokerID
	epoch    wire.BrokerEpoch
	q        replica.FollowerFetch
	reply    func(fetchResponse)
	answered bool // the fetch had to wait, and now has its response
}

// fetchResponse is a leader's response to a fetch.
type fetchResponse struct {
	replication.Response
	batches     []byte         // the records; Response.RecordBytes is their size
	lateRecords *storage.Slice // if not nil, the leader reads the records from its log later, and sends them then
}

const (
	fetchWait    = 300 * time.Millisecond // how long a leader waits for records before it sends an empty response
	fetchTimeout = 600 * time.Millisecond // how long a broker waits for a response
	fetchPause   = 50 * time.Millisecond  // before a follower fetches again after a failure
)

// startFetching begins a new loop of fetches, which replaces the present loop.
func (h *localReplica) startFetching() {
	h.presentLoop = h.nextLoop
	h.fetchOnce(h.nextLoop)
}

// fetchOnce sends one fetch of the loop with this number, and schedules the next fetch.
func (h *localReplica) fetchOnce(loop int) {
	p := h.process
	if loop != h.presentLoop || p.replicas[h.facts.id] != h {
		return
	}
	leader, _ := h.partition.Leader()
	if leader == wire.NoBroker || p.epoch == 0 {
		h.presentLoop = 0
		return
	}
	fetchIn := func(d time.Duration) { p.schedule(d, func() { h.fetchOnce(loop) }) }
	if h.partition.AwaitsSync() {
		fetchIn(fetchPause)
		return
	}
	q, ok := h.partition.NextFetch(leader)
	if !ok {
		return
	}
	if p.broker.world.broker(leader).process == nil { // the leader's process has ended
		fetchIn(fetchPause)
		return
	}
	to, epoch := p.broker.world.broker(leader).process, p.epoch
	p.broker.world.network.sendRequest(p, request{from: p.broker.id, to: leader, timeout: fetchTimeout, mayArriveAgain: true, onTimeout: func() { fetchIn(fetchPause) }, serve: func(reply func(func())) {
		f := &fetch{from: p.broker.id, epoch: epoch, q: q}
		f.reply = func(a fetchResponse) {
			to.sendResponse(a, func(a fetchResponse) {
				reply(func() {
					if p.replicas[h.facts.id] == h && h.handleFetchResponse(q, a) {
						fetchIn(p.broker.world.randomAround(time.Millisecond))
					} else {
						fetchIn(fetchPause)
					}
				})
			})
		}
		to.serveFetch(h.facts.id, f)
	}})
}

// sendResponse calls send with a response. If the response is late, it first waits and then reads
// the records from the log. If the log does not have them any more by then, it sends nothing, as
// when the connection breaks.
func (p *process) sendResponse(a fetchResponse, send func(fetchResponse)) {
	if a.lateRecords == nil {
		send(a)
		return
	}
	w := p.broker.world
	w.schedule(w.randomAround(fetchTimeout/2), func() {
		defer a.lateRecords.Release()
		if p.broker.process != p {
			return
		}
		a.batches = make([]byte, a.lateRecords.Len())
		if _, err := a.lateRecords.ReadInto(a.batches); err == nil {
			send(a)
		}
	})
}

// handleFetchResponse handles the leader's response to a fetch, and changes the log as the response
// requires. It returns whether to send the next fetch at once.
func (h *localReplica) handleFetchResponse(q replica.FollowerFetch, a fetchResponse) bool {
	h.touch()
	w := h.process.broker.world
	before := h.log.End()
	action, err := h.partition.HandleResponse(q, a.Response, a.batches)
	// No node here returns from an older copy of its disk, so the controller allows every cut.
	if cut, ok := h.partition.TakeCut(); ok {
		h.partition.NoteVerdict(cut, replica.Verdict{IsAllowed: true})
	}
	switch {
	case err != nil:
		w.log("b%d %s does not follow: %v", h.process.broker.id, h.facts.name, err)
		if action == replication.Fail && h.process.broker.diskFaults.noErrors() && a.lateRecords == nil { // late records may come from a log that was truncated since
			w.fail("broken follower: %v", err)
		}
		return false
	case action == replication.Truncate, action == replication.ClearLog:
		w.result.Truncations++
		w.log("b%d %s cut from %d to %d", h.process.broker.id, h.facts.name, before, h.log.End())
	case h.log.End() != before:
		w.log("b%d %s copied to %d, watermark %d", h.process.broker.id, h.facts.name, h.log.End(), h.partition.HighWatermark())
	}
	return action != replication.Retry && action != replication.Wait
}

// serveFetch handles a follower's fetch, as cluster/serve/api does. If the response would have no records
// and no news for the follower, it is sent later, at the latest after fetchWait.
func (p *process) serveFetch(id logKey, f *fetch) {
	h := p.replicas[id]
	if h == nil {
		f.reply(fetchResponse{Response: replication.Response{Code: wire.ErrUnknownTopicID, HighWatermark: -1, LogStart: -1}})
		return
	}
	h.touch()
	a := h.buildResponse(f)
	switch {
	case a.Code == wire.ErrOffsetOutOfRange:
		a.LogStart = h.log.Start()
	case a.Code != wire.ErrNone, a.Diverges:
	default:
		if code := h.partition.FollowerFetchedFrom(f.from, f.epoch, f.q.Epoch, f.q.Offset, f.q.Start); code != wire.ErrNone {
			a = fetchResponse{Response: replication.Response{Code: code, HighWatermark: -1, LogStart: -1}}
		}
	}
	if a.Code != wire.ErrNone || a.Diverges || a.RecordBytes > 0 || a.LogStart > f.q.Start {
		f.reply(a)
		return
	}
	h.waitingFetches = append(h.waitingFetches, f)
	p.schedule(fetchWait, func() { h.respond(f) })
}

// maxReadBytes is how many bytes a broker reads from a log at once, unless a single batch is
// larger. It is so low that a follower or consumer needs many reads.
const maxReadBytes = 400

// buildResponse returns the response to a follower's fetch.
func (h *localReplica) buildResponse(f *fetch) (a fetchResponse) {
	a.HighWatermark, a.LogStart = -1, -1
	if a.Code = h.partition.CheckLeads(f.q.Epoch); a.Code != wire.ErrNone {
		return a
	}
	high := h.partition.HighWatermark()
	switch c := logcopy.Compare(f.q.Position, h.log.EpochEndOffset); {
	case c.Unknown:
		a.Code = wire.ErrOffsetOutOfRange
		return a
	case c.Diverges:
		a.Diverges, a.DivergingEpoch, a.DivergingEnd = true, c.Epoch, c.End
		a.HighWatermark, a.LogStart = high, h.log.Start()
		return a
	}
	slice, code, err := h.log.Read(f.q.Offset, maxReadBytes, h.log.End(), true)
	if err != nil {
		code = wire.ErrKafkaStorageError
	}
	if a.Code = code; code != wire.ErrNone {
		return a
	}
	a.HighWatermark, a.LogStart, a.RecordBytes = high, h.log.Start(), slice.Len()
	if w := h.process.broker.world; slice.Len() > 0 && !w.faultsOver && (w.lateSender == h.process.broker.id || w.chance(w.options.lateShare)) {
		a.lateRecords = &slice
		return a
	}
	a.batches, a.Code = readSlice(slice)
	return a
}

// readBatches returns batches from the offset `from` on, all of them below upTo. It returns up to
// maxReadBytes, or one batch if this batch is larger.
func (h *localReplica) readBatches(from, upTo wire.Offset) ([]byte, wire.ErrorCode) {
	slice, code, err := h.log.Read(from, maxReadBytes, upTo, true)
	if err != nil {
		return nil, wire.ErrKafkaStorageError
	}
	if code != wire.ErrNone || slice.Len() == 0 {
		return nil, code
	}
	return readSlice(slice)
}

// readSlice returns the bytes of a slice of the log, and releases the slice.
func readSlice(slice storage.Slice) ([]byte, wire.ErrorCode) {
	defer slice.Release()
	b := make([]byte, slice.Len())
	if _, err := slice.ReadInto(b); err != nil {
		return nil, wire.ErrKafkaStorageError
	}
	return b, wire.ErrNone
}

// respond sends the response to a waiting fetch, if this was not done yet.
func (h *localReplica) respond(f *fetch) {
	if f.answered {
		return
	}
	f.answered = true
	f.reply(h.buildResponse(f))
}

// respondToWaiting responds to those waiting fetches for which the log has new records or a new
// start, and to all of them if this replica no longer leads.
func (h *localReplica) respondToWaiting() {
	remaining := h.waitingFetches[:0]
	for _, f := range h.waitingFetches {
		if !f.answered && (h.log.End() > f.q.Offset || h.log.Start() > f.q.Start || h.partition.CheckLeads(wire.NoLeaderEpoch) != wire.ErrNone) {
			h.respond(f)
		}
		if !f.answered {
			remaining = append(remaining, f)
		}
	}
	clear(h.waitingFetches[len(remaining):])
	h.waitingFetches = remaining
}

// restartReplication is called when the broker has registered and has a new broker epoch. Leaders
// do not count fetches and reports with the old epoch any more, so all replicas fetch and report
// again.
func (p *process) restartReplication() {
	for _, h := range p.sortedReplicas() {
		h.nextLoop++
		h.startFetching()
		h.reportSynced()
	}
}

// reportSynced reports the synced offset to the leader. The report is repeated if no response
// comes, or if the leader asks for it.
func (h *localReplica) reportSynced() {
	h.reportAgain = true
	if !h.reporting {
		h.sendReport()
	}
}

// sendReport sends one report of the synced offset, if there is something to report. It is called
// again after each response and after a timeout.
func (h *localReplica) sendReport() {
	p := h.process
	h.reporting = false
	to, r, ok := h.partition.NextReport()
	if !h.reportAgain || !ok || p.replicas[h.facts.id] != h {
		return
	}
	h.reporting, h.reportAgain = true, false
	epoch := p.epoch
	leader := p.broker.world.broker(to).process
	retry := func() {
		h.reportAgain = true
		h.sendReport()
	}
	if leader == nil {
		p.schedule(fetchPause, retry)
		return
	}
	p.broker.world.network.sendRequest(p, request{from: p.broker.id, to: to, timeout: fetchTimeout, onTimeout: retry, serve: func(reply func(func())) {
		if l := leader.replicas[r.Partition]; l != nil {
			l.touch()
			// FollowerSynced returns true if the report came too early, and must be repeated.
			if l.partition.FollowerSynced(p.broker.id, epoch, r.LeaderEpoch, r.Durable) {
				reply(func() { p.schedule(fetchPause, retry) })
				return
			}
		}
		reply(h.sendReport)
	}})
}

// propose sends a proposed ISR to the controller, and repeats the request until the controller
// responds or the proposal is outdated.
func (h *localReplica) propose(proposal replication.Proposal) {
	h.proposal = &proposal
	if !h.proposing {
		h.sendProposal()
	}
}

// sendProposal sends the present proposal to the controller, unless there is none or it is
// outdated.
func (h *localReplica) sendProposal() {
	p := h.process
	w := p.broker.world
	h.proposing = false
	if h.proposal == nil || p.replicas[h.facts.id] != h || h.partition.Outdated(*h.proposal) {
		return
	}
	h.proposing = true
	proposal := *h.proposal
	q := control.AlterISR{Topic: h.facts.id.Topic, Partition: h.facts.id.Partition, LeaderEpoch: proposal.LeaderEpoch, PartitionEpoch: proposal.PartitionEpoch, Synced: proposal.Synced}
	if proposal.Transfer.IsPending {
		q.TransferTo = &proposal.Transfer.To
	}
	for _, m := range proposal.ISR {
		q.ISR = append(q.ISR, control.ISRMember{Broker: m.Broker, Epoch: m.Epoch})
	}
	epoch := p.epoch
	retry := func() { p.schedule(w.randomAround(20*time.Millisecond), h.sendProposal) }
	w.network.sendRequest(p, request{from: p.broker.id, to: controllerID, timeout: fetchTimeout, onTimeout: retry, serve: func(reply func(func())) {
		a, index, ok := w.controller.alterISR(p.broker.id, epoch, q)
		reply(func() {
			if !ok {
				retry()
				return
			}
			p.await(index, func() { h.handleAlteration(proposal, a) })
		})
	}})
}

// handleAlteration handles the controller's response to a proposal, once the process has the
// metadata that the response refers to.
func (h *localReplica) handleAlteration(proposal replication.Proposal, a control.AlteredISR) {
	h.touch()
	if h.proposal != nil && h.proposal.PartitionEpoch == proposal.PartitionEpoch && h.proposal.LeaderEpoch == proposal.LeaderEpoch {
		h.proposal = nil
	}
	h.partition.HandleAlteration(proposal, a.Code != wire.ErrNone, a.LeaderEpoch, a.PartitionEpoch, a.ISR)
	h.sendProposal()
}
