package lifecycle

import (
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// repairInterval is the time between two runs of the loop in repairPartitions.
	repairInterval = 100 * time.Millisecond
	// surveyTimeout limits each call of a survey. In a survey, the controller requests from
	// brokers the state of their replicas of partitions that have no leader.
	surveyTimeout = 2 * time.Second
	// surveyPause is the least time between two surveys, and the time until the next attempt after
	// a failure.
	surveyPause = time.Second
	// maxReplicasPerRequest is how many replicas one request of a survey has. The response may have
	// some 600 bytes of text for each.
	maxReplicasPerRequest = 1000
	// maxSurveySilence is how long an election waits for a live broker that does not report its
	// replica. There is no such limit for the replicas that were the last ones in sync
	// (LastKnownELR): the election waits for these until they are reported.
	maxSurveySilence = 30 * time.Second
	// maxLeadersPerChange is how many preferred leaders one change of the metadata elects at most
	// when leadership moves back to them, as in Kafka (MAX_ELECTIONS_PER_IMBALANCE).
	maxLeadersPerChange = 1000
)

// repairState is what [Supervisor.repairPartitions] keeps from one run of its loop to the next.
type repairState struct {
	checkedIndex  wire.Index // index at the last search for partitions without a leader
	retryAt       time.Time  // when to search again; zero: only after a change of the metadata
	lastSurvey    time.Time  // when the last survey began
	lastLogged    time.Time  // when partitions that stay without a leader were last logged
	silentBrokers silentBrokers
	balancedIndex wire.Index // index at which no leadership had to move to a preferred leader
	lastBalance   time.Time
	balanceFailed bool               // the attempt at lastBalance has failed
	elections     *background.Worker // gets the results of these attempts
}

// repairPartitions finds leaders for partitions that lost theirs, and moves leadership back to
// preferred leaders. It does so until ctx ends.
func (l *Supervisor) repairPartitions(ctx context.Context) {
	h := repairState{lastBalance: l.opts.Now(), elections: l.opts.Duties.Start(ctx, background.Elections, "")}
	tick := time.NewTicker(repairInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now, index := l.opts.Now(), l.opts.Quorum.Image().Index()
		if index != h.checkedIndex || !h.retryAt.IsZero() && !now.Before(h.retryAt) {
			h.checkedIndex, h.retryAt = index, time.Time{}
			l.findLeaders(ctx, &h, now)
		}
		l.balanceLeaders(ctx, &h, now)
	}
}

// allowsUncleanElection returns a function that reports whether a topic allows unclean elections.
func (l *Supervisor) allowsUncleanElection(m *metadata.Image) func(topic string) bool {
	return func(topic string) bool {
		return l.opts.Settings.TopicText(m, topic, "unclean.leader.election.enable") == "true"
	}
}

// findLeaders elects leaders for partitions that have none. It makes a survey first if the metadata
// alone does not show which replica may lead.
func (l *Supervisor) findLeaders(ctx context.Context, h *repairState, now time.Time) {
	m := l.opts.Quorum.Image()
	if len(control.SettlePartitions(m)) > 0 {
		if err := l.opts.Controller.Change(ctx, control.SettlePartitions); err != nil && ctx.Err() == nil {
			l.opts.Log.Warn("could not repair the leaders and ISRs of partitions", "error", err)
			h.retryAt = now.Add(surveyPause)
		}
		m = l.opts.Quorum.Image()
	}
	leaderless := control.FindLeaderless(m, l.allowsUncleanElection(m))
	if len(leaderless) == 0 {
		return
	}
	if next := h.lastSurvey.Add(surveyPause); now.Before(next) {
		h.retryAt = next
		return
	}
	h.lastSurvey = now
	survey, complete := l.surveyReplicas(ctx, m, leaderless)
	if givenUp := h.silentBrokers.giveUp(now, m, leaderless, survey); len(givenUp) > 0 {
		l.opts.Log.Error("live brokers do not report their replicas; electing leaders without them", "brokers", givenUp, "silent", maxSurveySilence)
	}
	var records []metadata.Record
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		records = control.ElectLeaderless(m, l.allowsUncleanElection(m), survey)
		return records
	})
	if err != nil && ctx.Err() == nil {
		l.opts.Log.Warn("could not elect leaders", "partitions", len(leaderless), "error", err)
	}
	if err != nil || !complete {
		h.retryAt = now.Add(surveyPause)
	}
	if err != nil {
		return
	}
	for _, r := range records {
		l.logElected(r)
	}
	remaining := control.CountDamaged(l.opts.Quorum.Image(), leaderless, survey)
	if remaining > 0 && complete && now.Sub(h.lastLogged) > time.Minute {
		h.lastLogged = now
		l.opts.Log.Error("partitions have no leader, because the replicas that were in sync last are corrupt, and other replicas may lack acknowledged records; 'kraftgo topic elect --all --unclean' makes the most complete intact replica of each partition the leader, or else a corrupt one with only the records before the corruption. To keep those after the corruption too, first stop the nodes with the corrupt replicas, and run 'kraftgo storage repair' there", "partitions", remaining)
	}
}

// silentBrokers has the live brokers that do not report their replicas, and the time at which each
// of them became silent. Their heartbeats reach the controller, but perhaps the controller's
// requests do not reach them.
type silentBrokers map[incarnation]time.Time

// incarnation is one registration of a broker.
type incarnation struct {
	broker wire.BrokerID
	epoch  wire.BrokerEpoch
}

// giveUp returns the brokers that have not answered for maxSurveySilence. It marks their replicas
// in the survey as unresponsive, so that leaders are elected without them.
func (h *silentBrokers) giveUp(now time.Time, m *metadata.Image, leaderless []control.Leaderless, s control.SurveyResults) (givenUp []wire.BrokerID) {
	remaining := silentBrokers{}
	for _, q := range leaderless {
		for _, id := range q.LiveReplicas {
			b := incarnation{id, m.Broker(id).Epoch}
			key := control.SurveyKey{Partition: q.Partition, Broker: id, Epoch: b.epoch}
			if _, ok := s[key]; ok {
				continue
			}
			since, known := (*h)[b]
			if !known {
				since = now
			}
			if remaining[b] = since; now.Sub(since) < maxSurveySilence {
				continue
			}
			s[key] = control.ReplicaState{Unresponsive: true}
			if !slices.Contains(givenUp, id) {
				givenUp = append(givenUp, id)
			}
		}
	}
	*h = remaining
	return givenUp
}

// logElected logs an elected leader that may lack records. It ignores other records.
func (l *Supervisor) logElected(r metadata.Record) {
	c, ok := r.(*metadata.PartitionChange)
	if !ok {
		return
	}
	name := c.Topic.String()
	if t := l.opts.Quorum.Image().TopicByID(c.Topic); t != nil {
		name = t.Name
	}
	l.opts.Log.Warn("elected a replica that may lack records", "topic", name, "partition", c.Partition, "leader", c.Leader)
}

// surveyReplicas requests from all live brokers, at the same time, the state of their replicas of
// the listed partitions. The result complete is true if every broker responded for all of its
// replicas.
func (l *Supervisor) surveyReplicas(ctx context.Context, m *metadata.Image, list []control.Leaderless) (s control.SurveyResults, complete bool) {
	requests := map[wire.BrokerID][]wire.TopicIDPartition{}
	for _, q := range list {
		for _, id := range q.LiveReplicas {
			requests[id] = append(requests[id], q.Partition)
		}
	}
	s, complete = control.SurveyResults{}, true
	for _, r := range l.askBrokers(ctx, m, requests) {
		r.addTo(s)
		if r.err != nil {
			l.opts.Log.Info("a broker did not report its replicas", "broker", r.broker.Broker, "error", r.err)
		}
		// A broker reports a replica as unresponsive if the replica's disk is missing. The disk may
		// come back, so another survey must follow.
		lacksDisk := slices.ContainsFunc(r.states, func(s control.ReplicaState) bool { return s.Unresponsive })
		complete = complete && r.err == nil && !lacksDisk
	}
	return s, complete
}

// balanceLeaders moves leadership back to preferred leaders. It does so only once in every
// leader.imbalance.check.interval.seconds, and only if the metadata has changed. After a failure
// it tries again sooner.
func (l *Supervisor) balanceLeaders(ctx context.Context, h *repairState, now time.Time) {
	m := l.opts.Quorum.Image()
	if m.Index() == h.balancedIndex {
		return
	}
	s := &l.settings.In(l.opts.Settings, m).Controller
	pause := s.ImbalanceCheckInterval
	if h.balanceFailed {
		pause = min(pause, background.RetryPause)
	}
	if now.Sub(h.lastBalance) < pause {
		return
	}
	h.lastBalance = now
	h.balanceFailed = false
	if !s.AutoRebalance {
		h.elections.Forget("")
		return
	}
	h.elections.Expect(0)
	defer h.elections.Rest()
	for more := true; more; {
		moved := 0
		err := l.opts.Controller.Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
			records, more = control.BalanceLeaders(m, s.ImbalancePercent, maxLeadersPerChange)
			moved = len(records)
			return records
		})
		h.elections.Report("", err)
		if err != nil {
			h.balanceFailed = true
			if ctx.Err() == nil {
				l.opts.Log.Warn("could not elect preferred leaders", "error", err)
			}
			return
		}
		if moved > 0 {
			l.opts.Log.Info("elected preferred leaders", "partitions", moved)
		}
	}
	// Until the metadata changes, another check would find nothing. If leaders moved here, the
	// metadata has changed since m was read, so one more check follows.
	h.balancedIndex = m.Index()
}

// ElectLeaders serves a client's request to elect leaders. If unclean is false, it elects the
// preferred leaders. If unclean is true, it elects a live replica for each partition that has no
// leader, even if the replica lacks records. A nil list stands for all partitions.
func (l *Supervisor) ElectLeaders(ctx context.Context, unclean bool, list []wire.TopicPartition) (results []control.ElectionResult, err error) {
	var survey control.SurveyResults
	if unclean {
		m := l.opts.Quorum.Image()
		survey, _ = l.surveyReplicas(ctx, m, control.FindElectablePartitions(m, list))
	}
	var records []metadata.Record
	err = l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		if unclean {
			records, results = control.ElectUnclean(m, list, survey)
		} else {
			records, results = control.ElectPreferred(m, list)
		}
		return records
	})
	if err == nil && !unclean {
		err = l.awaitElections(ctx, results)
	}
	if err != nil {
		return nil, err
	}
	if unclean {
		for _, r := range records {
			l.logElected(r)
		}
	}
	return results, nil
}
