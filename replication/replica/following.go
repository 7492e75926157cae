package replica

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/mutant" // mistakes that only test builds make, on purpose
)

// Follow makes the partition follow a leader in a leader epoch. The parameter inSync says that the
// metadata has this replica in the ISR. The parameter eligible says that this replica may be
// elected though it is not in the ISR (KIP-966). If at least one of the two is true, the cluster
// relies on the records of this replica.
func (p *Partition) Follow(leader wire.BrokerID, epoch wire.LeaderEpoch, inSync, eligible bool) {
	p.mu.Lock()
	follows := p.mu.follower != nil && p.mu.follower.Epoch() == epoch && p.mu.leaderID == leader
	if !follows || inSync != p.mu.inSync {
		p.mu.copy = copyProgress{}
	}
	p.mu.inSync, p.mu.reliedOn = inSync, inSync || eligible
	p.mu.Unlock()
	if follows {
		p.clearSuspect()
		if !inSync {
			p.env.ReportSynced(p)
		}
		return
	}
	if mutant.TruncateToWatermark.On() {
		_, _ = p.log.Truncate(p.HighWatermark())
	}
	// A suspect log may lack acknowledged records. It is emptied at the start of an epoch, unless
	// the replica is in sync or may be elected. In these two cases, the replica has already fetched
	// its records again since its broker registered it as suspect, and the cluster relies on these
	// records. The log may still be marked as suspect, for instance because clearSuspect could not
	// remove the mark on a full disk.
	p.changeRole(replication.NewFollower(epoch, !inSync && !eligible && p.log.Suspect() != ""), leader, wire.ErrNotLeaderOrFollower, false)
}

// InSync reports whether the metadata has this follower in the ISR.
func (p *Partition) InSync() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.inSync
}

// clearSuspect removes the suspect mark of the log if this replica leads, or if its log was fetched
// again and is in sync. Such a log has all records that a member of the ISR must have. If the mark
// cannot be removed, as on a full disk, the next call tries again. If the broker restarts before
// that, the log is fetched once more, or waits for an operator if no other replica has the records.
func (p *Partition) clearSuspect() {
	if p.log.Suspect() == "" {
		return
	}
	p.mu.Lock()
	complete := p.mu.leader != nil || p.mu.follower != nil && p.mu.inSync && p.mu.follower.Validated()
	p.mu.Unlock()
	if complete {
		_ = p.log.ClearSuspect() // after an error, the next call tries again
	}
}

// FollowerFetch is what a follower requests from its leader for one partition.
type FollowerFetch struct {
	Epoch wire.LeaderEpoch
	logcopy.Position
	Start wire.Offset // start of the follower's log
	// CleanedTo and RemovedBelow say how far the follower's log is compacted (see package logcopy).
	CleanedTo, RemovedBelow wire.Offset
}

// ErrDamagedLate means that damage was found after the start of the broker, in a replica that may
// be elected. The log refuses appends, and must not be emptied while the controller relies on it.
// Only a new registration of the broker tells the controller, so the broker must start again.
var ErrDamagedLate = errors.New("a replica that may be elected is corrupt; at its next start the broker reports that to the controller, and fetches the replica again")

// DamageError returns an error that wraps [ErrDamagedLate], and describes the damage in a log.
func DamageError(log *storage.Log) error {
	return fmt.Errorf("%w: %s: %s", ErrDamagedLate, log.Dir(), log.Suspect())
}

// NextFetch returns the next fetch from a leader. The result ok is false if the partition does not
// follow this leader. If damage was found in the log after it was opened, the fetch begins the
// replacement of the whole log, unless the cluster relies on this replica: see [ErrDamagedLate].
func (p *Partition) NextFetch(leader wire.BrokerID) (request FollowerFetch, ok bool) {
	at := storage.Receiver{Log: p.log}.Position()
	damaged := p.log.Suspect() != "" && p.log.Intact() < at.Offset
	if damaged && p.env.OnDamaged != nil && p.log.DamagedLate() && p.isReliedOn() {
		p.env.OnDamaged(DamageError(p.log))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.follower == nil || p.mu.leaderID != leader {
		return request, false
	}
	if damaged && !p.mu.reliedOn {
		p.mu.follower.RequireRefetch()
	}
	request = FollowerFetch{Epoch: p.mu.follower.Epoch(), Position: p.mu.follower.FetchPosition(at), Start: p.log.Start()}
	c := p.log.Compacted()
	request.CleanedTo, request.RemovedBelow = c.CleanedTo, c.RemovedBelow
	return request, true
}

// errBadRecords means that a leader has sent damaged records.
var errBadRecords = errors.New("corrupt records from the leader")

// HandleResponse carries out the action that a leader's response to a fetch requires, and returns
// its kind. The parameter records has the batches as received. The caller leaves the fields
// RecordBytes, FirstBatchStart and FirstBatchLast of the response empty. After an error, the caller
// may fetch again.
func (p *Partition) HandleResponse(request FollowerFetch, response replication.Response, records []byte) (replication.ActionKind, error) {
	defer p.noteChange()
	records, err := usableBatches(records, request.Epoch, response.Source)
	if err == nil {
		err = storage.CheckPlaces(records, request.Offset, response.Source)
	}
	if err != nil {
		return replication.Fail, fmt.Errorf("%s: %w: %w", p.Name, errBadRecords, err)
	}
	if len(records) == 0 || p.tiering.mayCopy(records) && p.mayCopy(records) {
		return p.applyResponse(request, response, records)
	}
	// The log start and the watermark still count, since deletions need them.
	kind, err := p.applyResponse(request, response, nil)
	if kind == replication.Append {
		kind = replication.Retry
	}
	return kind, err
}

// applyResponse is HandleResponse for records that are checked.
func (p *Partition) applyResponse(request FollowerFetch, response replication.Response, records []byte) (replication.ActionKind, error) {
	response.IsTiered = p.Settings().IsTiered
	seed, err := seedOf(&response)
	if err != nil {
		return replication.Fail, fmt.Errorf("%s: %w", p.Name, err)
	}
	response.RecordBytes, response.FirstBatchStart, response.FirstBatchLast = len(records), -1, -1
	if len(records) > 0 {
		response.FirstBatchStart, response.FirstBatchLast = batch.Header(records).BaseOffset(), batch.Header(records).LastOffset()
	}
	p.roleLock.RLock()
	defer p.roleLock.RUnlock()
	p.responseLock.Lock()
	defer p.responseLock.Unlock()
	validatedBefore, action := p.decide(request, response)
	if !validatedBefore {
		defer p.endFirstResponse()
	}
	if action.Kind == replication.Truncate || action.Kind == replication.ClearLog {
		if !p.mayCut(request, response) {
			return replication.Retry, nil
		}
		// A sync right after the cut would store the old watermark, and vouch for other records.
		p.watermark.Store(int64(min(p.HighWatermark(), action.Offset)))
	}
	receiver := storage.Receiver{Log: p.log}
	switch action.Kind {
	case replication.Append, replication.AppendFrom:
		if action.Kind == replication.AppendFrom {
			p.watermark.Store(int64(action.Offset))
		}
		if err := p.appendFromLeader(records, action, response.Source); err != nil {
			if action.MissesStart {
				p.requireRefetch() // no later response would say so again
			}
			return replication.Fail, err
		}
		// From now on the log agrees with the leader's, so the leader may count what is synced.
		if !validatedBefore {
			p.clearSuspect()
			p.env.ReportSynced(p)
		}
	case replication.Truncate:
		if mutant.WatermarkBeforeTruncate.On() {
			p.watermark.Store(int64(min(response.HighWatermark, p.log.End())))
		}
		if err := receiver.Apply(action.Decision(), nil, nil); err != nil {
			if storage.IsDamage(err) && !p.isReliedOn() {
				p.requireRefetch() // damage hides the place of the cut
			}
			return replication.Fail, err
		}
		p.lowerWatermark()
	case replication.ClearLog:
		if seed != nil {
			err = receiver.BeginWith(seed)
		} else {
			err = receiver.Apply(action.Decision(), nil, nil)
		}
		if err != nil {
			p.requireRefetch()
			return replication.Fail, err
		}
		p.watermark.Store(int64(action.Offset))
	case replication.Fail:
		if len(records) > 0 {
			return action.Kind, fmt.Errorf("%s: %w: a batch at offset %d answers a fetch from %d", p.Name, errBadRecords, response.FirstBatchStart, request.Offset)
		}
		return action.Kind, fmt.Errorf("%s: the leader's response (%+v) does not fit the fetch (%+v)", p.Name, response, request)
	}
	return action.Kind, nil
}

// isReliedOn reports whether this follower may be elected.
func (p *Partition) isReliedOn() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.reliedOn
}

// requireRefetch makes the follower empty its log, after an attempt to cut it has failed. It fetches
// nothing itself.
func (p *Partition) requireRefetch() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.follower != nil {
		p.mu.follower.RequireRefetch()
	}
}

// decide returns the action that a response requires. The result validatedBefore says that the log
// was already known to agree with the leader's before this response.
func (p *Partition) decide(request FollowerFetch, response replication.Response) (validatedBefore bool, _ replication.Action) {
	log := storage.Receiver{Log: p.log}.State()
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.mu.follower
	if f == nil {
		return false, replication.Action{Kind: replication.Ignore}
	}
	validatedBefore, log.IsReliedOn = f.Validated(), p.mu.reliedOn
	p.mu.isInFirstResponse = !validatedBefore
	action := f.HandleResponse(request.Epoch, request.Position, response, log)
	p.noteResponseLocked(action)
	return validatedBefore, action
}

// endFirstResponse is called when a response was carried out that may have validated the log.
func (p *Partition) endFirstResponse() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.isInFirstResponse = false
}

// appendFromLeader appends the leader's records, and adopts its log start and high watermark.
func (p *Partition) appendFromLeader(records []byte, action replication.Action, source *logcopy.Description) error {
	if err := (storage.Receiver{Log: p.log}).Apply(action.Decision(), records, source); err != nil {
		if errors.Is(err, storage.ErrCorrupt) {
			err = fmt.Errorf("%w: %w", errBadRecords, err)
		}
		return fmt.Errorf("%s: append as follower: %w", p.Name, err)
	}
	if action.MissesStart {
		if err := (storage.Receiver{Log: p.log}).MarkMissing(action.LogStart); err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
	}
	end := p.log.End()
	// Set the log start before the high watermark. The first batch can still contain deleted
	// records, which are below the log start. Clients must not be able to read these.
	if action.LogStart > p.log.Start() && action.LogStart <= end {
		if code, err := (storage.Deleter{Log: p.log, Reason: storage.DeletedAtLeader}).SetLogStart(action.LogStart); err != nil || code != wire.ErrNone {
			return fmt.Errorf("%s: log start %d of the leader: %s, %w", p.Name, action.LogStart, code, err)
		}
	}
	if action.HighWatermark >= 0 {
		p.isBehindLeader.Store(end < action.HighWatermark)
		p.adoptWatermark(max(min(action.HighWatermark, end), p.log.LocalStart()))
	}
	p.traffic.ReplicationIn.Add(int64(len(records)))
	if len(records) > 0 && p.env.OnReplicated != nil {
		p.env.OnReplicated(p, len(records))
	}
	return nil
}

// adoptWatermark sets the high watermark of this follower to the leader's. If the high watermark
// has changed, adoptWatermark completes the waiting fetches of consumers that read from this
// follower.
func (p *Partition) adoptWatermark(to wire.Offset) {
	if wire.Offset(p.watermark.Swap(int64(to))) == to {
		return
	}
	p.mu.Lock()
	woken := wakeups{partition: p}
	for f := range p.mu.watermarkWaits {
		woken.fetches = append(woken.fetches, f)
	}
	p.mu.Unlock()
	woken.run() // not runBrief: the caller holds locks, and must not complete fetches itself
}

// usableBatches checks the batches that the leader of an epoch has sent, and returns those that can
// be from this epoch or an earlier one. It leaves out an incomplete batch at the end, and
// everything from the first batch of a newer epoch on.
//
// A leader sends records directly from the files of its log. While it sends a response, another
// leader may be elected, and the old one may truncate its log and fetch from the new leader. Then
// the rest of the response may have the new leader's records. The response does not report that the
// logs diverge there, since it was made before the truncation (KAFKA-18723). If the very first
// batch has a newer epoch than the description of the leader's log, its epoch is damaged.
func usableBatches(records []byte, epoch wire.LeaderEpoch, source *logcopy.Description) ([]byte, error) {
	rest := records
	for len(rest) > 0 {
		h, remaining, err := batch.Next(rest)
		if err == batch.ErrShort {
			break
		}
		if err == nil {
			err = h.CheckCRC()
		}
		if err != nil {
			return nil, err
		}
		if h.LeaderEpoch() > epoch && !mutant.NewerEpochs.On() {
			if source != nil && len(rest) == len(records) {
				return nil, source.CheckBatch(h.BaseOffset(), h.NextOffset(), h.LeaderEpoch())
			}
			break
		}
		rest = remaining
	}
	return records[:len(records)-len(rest)], nil
}

// lowerWatermark keeps the high watermark within the log after a truncation.
func (p *Partition) lowerWatermark() {
	if end := int64(p.log.End()); p.watermark.Load() > end {
		p.watermark.Store(end)
	}
}

// Report is what a follower reports to its leader: that all records below the offset Durable are
// synced in its log.
type Report struct {
	Partition   wire.TopicIDPartition
	LeaderEpoch wire.LeaderEpoch
	Durable     wire.Offset
}

// NextReport returns what this follower has to report now, and the leader that must get the report.
// It sends nothing. The result ok is false if there is nothing to report: the partition does not
// follow, its log is not known to agree with the leader's, or the durability is not fsync, so that
// the leader needs no reports.
func (p *Partition) NextReport() (to wire.BrokerID, r Report, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.mu.follower
	if f == nil || !f.Validated() || p.Settings().Durability != replication.Fsync {
		return 0, r, false
	}
	return p.mu.leaderID, Report{p.ID, f.Epoch(), p.log.Durable()}, true
}

// Leader returns the leader that the partition follows, and the leader epoch. It returns NoBroker
// if the partition does not follow.
func (p *Partition) Leader() (wire.BrokerID, wire.LeaderEpoch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.follower == nil {
		return wire.NoBroker, wire.NoLeaderEpoch
	}
	return p.mu.leaderID, p.mu.follower.Epoch()
}

// IsCatchingUp reports whether the replica follows a leader, and lacked committed records at the last response.
func (p *Partition) IsCatchingUp() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.mu.follower
	return f != nil && (!f.Validated() || p.isBehindLeader.Load())
}
