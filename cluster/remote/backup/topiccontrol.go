package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// maxListed bounds the lists in the outcome of a restore.
const maxListed = 100

// topicControl is what the controller has found out about the restore of a topic. The next one finds the same.
type topicControl struct {
	*topicJob
	outcome   backupstatus.Outcome
	isDecided bool
	commits   []backupstatus.Transaction
	positions []groupPositions // that are still to be restored
	hasGroups bool             // positions was read
	losses    []partitionLoss
}

// control makes the steps of the controller while this node is that, until ctx ends.
func (j *topicJob) control(ctx context.Context) {
	c := &topicControl{topicJob: j, outcome: j.note.Outcome, hasGroups: !j.note.HasGroups}
	for pause := time.Duration(0); backoff.Sleep(ctx, pause); {
		if pause = restorePoll; !j.Controller.IsActive() {
			continue
		}
		err, problem := c.step(ctx), ""
		if err != nil && endsRestore(err) {
			err = c.fail(ctx, j.explain(err))
		}
		if err != nil {
			pause, problem = time.Second, err.Error()
		}
		j.mu.Lock()
		j.progress.Problem = problem
		j.mu.Unlock()
	}
}

// step makes as many steps as it can. Its error says what holds the restore up.
func (c *topicControl) step(ctx context.Context) error {
	m := c.Controller.Image()
	answers, err := c.askHolders(ctx, m)
	var sum bucket.Progress
	isRead, isDone, open := true, true, map[backupstatus.Transaction]bool{}
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		f := answers[id].Fill
		if f.HasEnded {
			return c.fail(ctx, fmt.Sprintf("broker %d: %s", id, f.Problem))
		} else if f.Problem != "" && err == nil {
			err = fmt.Errorf("broker %d: %s", id, f.Problem)
		}
		sum.Done, sum.Total, isRead, isDone = sum.Done+f.Done, sum.Total+f.Total, isRead && f.IsRead, isDone && f.IsDone
		for _, t := range f.Open {
			open[t] = true
		}
	}
	c.mu.Lock()
	c.progress.Progress = sum
	c.mu.Unlock()
	for i, brokers := range c.note.Assignment {
		if !slices.ContainsFunc(brokers, func(id wire.BrokerID) bool { return m.Broker(id) != nil }) {
			return c.fail(ctx, fmt.Sprintf("the brokers %v of partition %d have left the cluster. Begin the restore again", brokers, i))
		}
		if err == nil && !slices.ContainsFunc(brokers, func(id wire.BrokerID) bool { return answers[id] != nil }) {
			err = fmt.Errorf("the brokers %v of partition %d are down. If they stay so, cancel the restore and begin it again", brokers, i)
		}
	}
	if err != nil || !isRead {
		return err
	}
	if err := c.noteLosses(answers); err != nil {
		return c.fail(ctx, err.Error()+". Begin the restore again")
	}
	if !c.isDecided {
		if err := c.decide(ctx, open); err != nil {
			return err
		}
	}
	if !isDone {
		return nil
	}
	if err := c.restoreGroups(ctx); err != nil {
		return err
	}
	return c.create(ctx, answers)
}

// noteLosses adds to the outcome what the replicas lack, if they agree on that.
func (c *topicControl) noteLosses(answers map[wire.BrokerID]*response) error {
	byBroker := map[wire.BrokerID][]partitionLoss{}
	for id, a := range answers {
		byBroker[id] = a.Fill.Losses
	}
	losses, err := agreeOnLosses(byBroker, func(l partitionLoss) []wire.BrokerID { return c.note.Assignment[l.Partition] })
	if err != nil {
		return err
	}
	var gaps []backupstatus.Gap
	for _, l := range losses {
		gaps = append(gaps, l.Gaps...)
	}
	c.losses = losses
	c.outcome.Missing = gaps[:min(len(gaps), maxListed)]
	c.outcome.MissingCount = len(gaps)
	return nil
}

// askHolders returns the answers of the live brokers that get replicas.
func (c *topicControl) askHolders(ctx context.Context, m *metadata.Image) (answers map[wire.BrokerID]*response, failure error) {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	var all sync.WaitGroup
	var mu sync.Mutex
	answers = map[wire.BrokerID]*response{}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.note.Assignment...)))) {
		if b := m.Broker(id); b != nil && b.Live() {
			all.Go(func() {
				a, err := c.call(ctx, b, request{Step: stepFill, Topic: c.note.ID, IsDecided: c.isDecided, Commits: c.commits})
				mu.Lock()
				defer mu.Unlock()
				if answers[id] = &a; err != nil {
					failure = fmt.Errorf("broker %d: %w", id, err)
				}
			})
		}
	}
	all.Wait()
	return answers, failure
}

// decide finds those of the open transactions that were committed, and lack only their markers. The others are aborted.
func (c *topicControl) decide(ctx context.Context, open map[backupstatus.Transaction]bool) error {
	if err := c.fenceFormerWriters(ctx); err != nil {
		return err
	}
	if len(open) > 0 {
		commits, err := c.findCommits(ctx, slices.Collect(maps.Keys(open)))
		if err != nil {
			return err
		}
		c.commits = commits
	}
	aborted := slices.Collect(maps.Keys(open))
	for _, l := range c.losses {
		aborted = append(aborted, l.Aborted...)
	}
	slices.SortFunc(aborted, func(a, b backupstatus.Transaction) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
	aborted = slices.DeleteFunc(aborted, func(t backupstatus.Transaction) bool { return slices.Contains(c.commits, t) })
	c.isDecided, c.outcome.Aborted, c.outcome.AbortedCount = true, aborted[:min(len(aborted), maxListed)], len(aborted)
	return nil
}

// changeRunning makes a change unless the restore has ended.
func (c *topicControl) changeRunning(ctx context.Context, plan func(*metadata.Image) []metadata.Record) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return c.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		if _, err := readRestore(m, c.note.ID.String()); err != nil {
			return nil
		}
		if id, err := control.ReservedID(m, c.note.Name); err != nil || id != c.note.ID {
			return nil
		}
		return plan(m)
	})
}

func (c *topicControl) fail(ctx context.Context, why string) error {
	c.Log.Error("the restore of a topic has failed", "topic", c.note.Name, "error", why)
	return c.changeRunning(ctx, func(m *metadata.Image) []metadata.Record { return c.note.fail(m, why) })
}

// create makes the topic exist.
func (c *topicControl) create(ctx context.Context, answers map[wire.BrokerID]*response) error {
	return c.changeRunning(ctx, func(m *metadata.Image) []metadata.Record {
		// A broker that has started again since its answer has deleted its logs.
		records, refusal := control.CreateRestoredTopic(m, &c.note.RestoredTopic, func(b *metadata.BrokerInfo) bool {
			return answers[b.Broker] != nil && answers[b.Broker].Epoch == b.Epoch
		})
		if refusal != nil {
			return c.note.fail(m, refusal.Message)
		}
		if records == nil {
			return nil
		}
		done := *c.note
		done.Outcome = c.outcome
		return append(records, done.end(m, "")...)
	})
}

func (s *Service) describeRestore(r *topicRestore) backupstatus.TopicRestore {
	out := backupstatus.TopicRestore{
		ID: r.ID.String(), Topic: r.Name, From: r.From, Point: describePoint(r.Point), BeganAt: r.BeganAt, State: r.State, Problem: r.Failure,
		IsIncomplete: r.IsIncomplete, Changed: r.Changed, PausedTarget: r.PausedTarget, Schedules: r.Schedules, Outcome: r.Outcome,
	}
	if j := s.job(r.ID); j != nil && r.State == backupstatus.Running {
		j.mu.Lock()
		defer j.mu.Unlock()
		out.DoneBytes, out.TotalBytes, out.Problem = j.progress.Done, j.progress.Total, j.progress.Problem
	}
	return out
}
