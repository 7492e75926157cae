package moves

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// ReplicaCopy names a replica that [CopyAgain] replaces by a copy of another one.
type ReplicaCopy struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`
	// Source is the broker whose replica is copied. NoBroker stands for the leader or, if Broker
	// leads, for the first other replica in sync.
	Source int32 `json:"source"`
}

// CopyAgain deletes a replica, and has its broker copy the partition again. It returns the copy with
// its Source when the new replica is in sync, and the replicas have their old order. The source
// leads the partition meanwhile. The parameter report may be nil.
//
// CopyAgain refuses if the other replicas in sync are fewer than min.insync.replicas, if the
// partition is being moved, if another replica is not in sync, or if the broker is down or cordoned.
// If it fails later, or ctx ends, it assigns the former replicas again. If that fails too, the
// partition may lack the replica. The error has the command that brings it back in any case.
func CopyAgain(ctx context.Context, c *operate.Client, wanted ReplicaCopy, report func(Event)) (ReplicaCopy, error) {
	if report == nil {
		report = func(Event) {}
	}
	run := copyRun{client: c, at: operate.TopicPartition{Topic: wanted.Topic, Partition: wanted.Partition}, broker: wanted.Broker, source: wanted.Source, report: report}
	if err := run.prepare(ctx); err != nil {
		return wanted, err
	}
	wanted.Source = run.source
	restore := fmt.Sprintf(`echo '{"version":1,"partitions":[{"topic":%q,"partition":%d,"replicas":[%s]}]}' | kraftgo reassign apply - --watch`,
		wanted.Topic, wanted.Partition, operate.FormatIDs(run.before.Replicas))
	report(CopyStarted{Broker: run.broker, Source: run.source, Restore: restore})
	err := run.execute(ctx)
	if err == nil {
		return wanted, nil
	}
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	// A removal that is still pending would otherwise be completed later, and cost a replica.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), operate.RequestTimeout)
	defer cancel()
	if MoveReplicas(ctx, c, []Assignment{{wanted.Topic, wanted.Partition, run.before.Replicas}}, Options{}, func(Event) {}) == nil {
		return wanted, operate.Refuse("copy %s to broker %d again: %w. The former replicas are assigned again, and 'kraftgo reassign status' shows what is left to copy. This command waits for that: %s", run.at, run.broker, err, restore)
	}
	return wanted, operate.Refuse("copy %s to broker %d again: %w. The partition may lack this replica now; this command brings it back: %s", run.at, run.broker, err, restore)
}

// copyRun is the state of one call of CopyAgain.
type copyRun struct {
	client         *operate.Client
	at             operate.TopicPartition
	broker, source int32
	report         func(Event)
	before         operate.Partition
}

// prepare checks that the replica can be spared, and chooses the source.
func (r *copyRun) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	s, err := r.client.Survey(ctx)
	if err != nil {
		return err
	}
	minInSync, known := r.client.MinInSync(ctx, []string{r.at.Topic})[r.at.Topic]
	if !known {
		if _, err := r.client.DescribeTopics(ctx, r.at.Topic); err != nil { // for the reason
			return err
		}
		return operate.Refuse("no broker reported the %s of topic %s; try again", operate.MinInSyncSetting, r.at.Topic)
	}
	states, err := r.client.PartitionStates(ctx)
	if err != nil {
		return err
	}
	if err := r.check(&s, states, minInSync); err != nil {
		return err
	}
	// Without an answer to this request, execute could not find out when the replica is deleted.
	_, err = r.isStored(ctx)
	return err
}

// check is the part of prepare that sends no request.
func (r *copyRun) check(s *operate.Survey, states operate.PartitionStates, minInSync int) error {
	p, exists := states.Partitions[r.at]
	_, isMoving := states.Reassignments[r.at]
	others := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
		return id == r.broker || !slices.Contains(p.InSync, id) || !s.Answers(id)
	})
	switch {
	case !exists:
		return operate.Refuse("partition %s does not exist", r.at)
	case isMoving:
		return operate.Refuse("partition %s is being moved: wait until 'kraftgo reassign status' does not list it", r.at)
	case !slices.Contains(p.Replicas, r.broker):
		return operate.Refuse("broker %d has no replica of %s: these are on the brokers %s", r.broker, r.at, operate.FormatIDs(p.Replicas))
	case !s.Answers(r.broker):
		return operate.Refuse("broker %d is down, or does not answer: start it first", r.broker)
	case s.Broker(r.broker).Cordoned:
		return operate.Refuse("broker %d is cordoned, and would not get the replica back: 'kraftgo node uncordon %d' allows that", r.broker, r.broker)
	case len(p.Replicas) == 1:
		return operate.Refuse("%s has only this replica, so there is none to copy from", r.at)
	case len(others) == 0:
		return operate.Refuse("no other replica of %s is in sync, so there is none to copy from: 'kraftgo cluster health' says what they lack", r.at)
	case len(others) < minInSync:
		return operate.Refuse("without broker %d, %s has %s in sync, and its %s is %d. Wait until more are in sync, add a replica with 'kraftgo reassign apply', "+
			"or accept fewer copies meanwhile: 'kraftgo config set topic %s %s=%d'",
			r.broker, r.at, plural.Count(len(others), "replica"), operate.MinInSyncSetting, minInSync, escape.Argument(r.at.Topic), escape.Word(operate.MinInSyncSetting), len(others))
	case len(others) < len(p.Replicas)-1: // a reassignment ends only when all replicas that stay are in sync
		return operate.Refuse("the replica of %s on broker %s is down or not in sync, and the copy would wait for it: 'kraftgo cluster health' names the next step",
			r.at, operate.FormatIDs(operate.Without(p.Replicas, append(others, r.broker))))
	case r.source == operate.NoBroker && slices.Contains(others, p.Leader):
		r.source = p.Leader
	case r.source == operate.NoBroker:
		r.source = others[0]
	case !slices.Contains(others, r.source):
		return operate.Refuse("%s cannot be copied from broker %d: the other replicas in sync are on the brokers %s", r.at, r.source, operate.FormatIDs(others))
	}
	r.before = p
	return nil
}

// execute makes the changes. The source is the preferred leader until the copy is complete, since a
// new replica copies from the leader, and the cluster may elect preferred leaders at any time.
func (r *copyRun) execute(ctx context.Context) error {
	remaining := append([]int32{r.source}, operate.Without(r.before.Replicas, []int32{r.source, r.broker})...)
	all := append(slices.Clone(remaining), r.broker)
	if r.before.Leader != r.source {
		if err := r.assign(ctx, all, nil); err != nil {
			return err
		}
		if err := r.electPreferred(ctx); err != nil {
			return err
		}
	}
	if err := r.assign(ctx, remaining, nil); err != nil {
		return err
	}
	if err := r.awaitDropped(ctx); err != nil {
		return err
	}
	r.report(ReplicaDropped{r.broker})
	if err := r.assign(ctx, all, r.report); err != nil {
		return err
	}
	if err := r.assign(ctx, r.before.Replicas, nil); err != nil {
		return err
	}
	if r.before.Leader == r.before.Replicas[0] && r.before.Leader != r.source {
		_ = r.electPreferred(ctx) // the copy is complete, whichever replica leads
	}
	return nil
}

// assign gives the partition the replicas, and waits until new ones are in sync. It passes the
// progress on to report, unless that is nil.
func (r *copyRun) assign(ctx context.Context, replicas []int32, report func(Event)) error {
	elsewhere := false
	// Only the removal is exempt from the topic policy, which lets the topic grow again afterwards.
	options := Options{Wait: true, isRepair: len(replicas) < len(r.before.Replicas)}
	err := MoveReplicas(ctx, r.client, []Assignment{{r.at.Topic, r.at.Partition, replicas}}, options, func(e Event) {
		switch e := e.(type) {
		case MoveProgress:
			if report != nil {
				report(e)
			}
		case MovesDone:
			elsewhere = e.Elsewhere > 0
		}
	})
	if err == nil && elsewhere {
		return operate.Refuse("a broker was lost, and the cluster has chosen another one")
	}
	return err
}

func (r *copyRun) electPreferred(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	set := kadm.TopicsSet{}
	set.Add(r.at.Topic, r.at.Partition)
	result, err := ElectLeaders(ctx, r.client, set, false)
	if err != nil {
		return err
	}
	return result.Err
}

// awaitDropped waits until the broker has deleted its replica. A broker that got the replica back
// before it has seen the removal would keep the old log.
func (r *copyRun) awaitDropped(ctx context.Context) error {
	for deadline := time.Now().Add(maxOutage); ; {
		isStored, err := r.isStored(ctx)
		switch {
		case err == nil && !isStored:
			return nil
		case time.Now().Before(deadline):
		case err != nil:
			return err
		default:
			return operate.Refuse("the broker has not deleted its replica within %s", maxOutage)
		}
		if !backoff.Sleep(ctx, operate.RetryPause) {
			return ctx.Err()
		}
	}
}

// isStored reports whether a log directory of the broker has the partition.
func (r *copyRun) isStored(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, operate.SlowResponseTimeout)
	defer cancel()
	doing := fmt.Sprintf("describe the log directories of broker %d", r.broker)
	request := kmsg.NewPtrDescribeLogDirsRequest()
	request.Topics = []kmsg.DescribeLogDirsRequestTopic{{Topic: r.at.Topic, Partitions: []int32{r.at.Partition}}}
	response, err := operate.RequestTo[*kmsg.DescribeLogDirsResponse](ctx, r.client, r.broker, request)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return false, operate.WrapError(doing, err)
	}
	isStored := false
	for _, dir := range response.Dirs {
		if dir.ErrorCode != 0 {
			return false, operate.Refuse("broker %d cannot use its log directory %s, which may have the replica: 'kraftgo cluster health' names the next step", r.broker, dir.Dir)
		}
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				isStored = isStored || operate.TopicPartition{Topic: t.Topic, Partition: p.Partition} == r.at
			}
		}
	}
	return isStored, nil
}
