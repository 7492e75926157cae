package moves

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// Assignment says which replicas a partition is to have.
type Assignment struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"` // the first is the preferred leader
}

func (a Assignment) at() operate.TopicPartition {
	return operate.TopicPartition{Topic: a.Topic, Partition: a.Partition}
}

// DefaultAtATime is how many large partitions are moved at a time unless the caller says otherwise.
const DefaultAtATime = 2

// Options say how moves are carried out.
type Options struct {
	// Wait makes the operation begin a few moves at a time, and return when all are complete.
	// Without Wait it begins all moves at once and returns.
	Wait bool
	// AtATime is how many large partitions are moved at a time if Wait is set. Small partitions are
	// moved beside them. A value below 1 stands for DefaultAtATime.
	AtATime int
	// BytesPerSecond limits how much is copied from each broker, and how much to each broker. A
	// value below 1 stands for no limit.
	BytesPerSecond int64
	// IsPlanned says that a planner has chosen the replicas. Otherwise the balancer of a kraftgo cluster
	// may take the topics as assigned by hand, and leave them alone from then on.
	IsPlanned bool

	isRepair bool // see admincall.IsRepair
}

// atATimeOrDefault returns atATime, or DefaultAtATime if atATime is below 1.
func atATimeOrDefault(atATime int) int {
	if atATime < 1 {
		return DefaultAtATime
	}
	return atATime
}

const (
	// checkInterval is the time between two checks of the moves that are under way.
	checkInterval = 500 * time.Millisecond
	// progressInterval is the time between two MoveProgress events.
	progressInterval = 2 * time.Second
	// maxOutage is how long the run repeats requests that the cluster does not answer. The cluster
	// may be electing a new controller, and answers after that.
	maxOutage = time.Minute
	// maxMismatchTime is how long the run accepts that a partition looks as if another request had
	// changed its move. After that, the run ends with an error. A partition sometimes looks so for
	// a moment without such a change. The reason is that its state comes from two responses, and
	// one of them may come from a broker that does not know the latest state yet.
	maxMismatchTime = 5 * time.Second
	// restartTime is how long a partition can be without a leader before its move counts as stuck.
	// This gives a broker the time to restart.
	restartTime = 10 * time.Second
)

// MoveReplicas gives partitions the replicas that the list says. It calls report for each step, one
// call after the other. If report is nil, steps are not reported. If ctx ends while MoveReplicas
// waits for moves, the error is an [InterruptedError], and the moves that are under way go on.
func MoveReplicas(ctx context.Context, c *operate.Client, list []Assignment, o Options, report func(Event)) error {
	_, err := moveReplicas(ctx, c, list, o, report)
	return err
}

// moveReplicas does the work of MoveReplicas. The result begun says that a move was begun, or may
// have been.
func moveReplicas(ctx context.Context, c *operate.Client, list []Assignment, o Options, report func(Event)) (begun bool, err error) {
	if report == nil {
		report = func(Event) {}
	}
	if len(list) == 0 {
		report(NothingToMove{})
		return false, nil
	}
	run := &moveRun{client: c, options: o, atATime: atATimeOrDefault(o.AtATime), report: report, waiting: list, total: len(list),
		mismatched: map[operate.TopicPartition]time.Time{}, leaderless: map[operate.TopicPartition]time.Time{}}
	move := run.beginAll
	if o.Wait {
		move = run.completeAll
	}
	if o.BytesPerSecond < 1 {
		err = move(ctx)
	} else {
		err = throttleWhile(ctx, c, list, o, report, move)
	}
	return run.begun, err
}

// begin sends the request that begins the moves in list. The result refusal names moves that the
// cluster refused. If err is not nil, it is not known whether moves were begun.
func (r *moveRun) begin(ctx context.Context, list []Assignment) (refusal, err error) {
	var request kadm.AlterPartitionAssignmentsReq
	for _, a := range list {
		request.Assign(a.Topic, a.Partition, a.Replicas)
	}
	changed, refusal, err := alterAssignments(ctx, r.client, request, r.options)
	r.begun = r.begun || changed
	return refusal, err
}

// beginAll begins all moves at once, and does not wait for them.
func (r *moveRun) beginAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	refusal, err := r.begin(ctx, r.waiting)
	if err := cmp.Or(err, refusal); err != nil {
		return err
	}
	r.report(MovesBegun{Partitions: len(r.waiting)})
	return nil
}

// Cancel cancels the reassignments of the given partitions that are under way, or all if
// partitions is nil. The partitions go back to the replicas that they had. The result attempted is
// the number of reassignments that Cancel has tried to cancel. If the cluster refused to
// cancel some of them, Cancel also returns an error.
func Cancel(ctx context.Context, c *operate.Client, partitions kadm.TopicsSet) (attempted int, err error) {
	reassignments, err := c.Reassignments(ctx)
	if err != nil {
		return 0, err
	}
	var request kadm.AlterPartitionAssignmentsReq
	for at := range reassignments {
		if _, wanted := partitions[at.Topic][at.Partition]; wanted || partitions == nil {
			request.CancelAssign(at.Topic, at.Partition)
			attempted++
		}
	}
	if attempted == 0 {
		return 0, nil
	}
	_, refusal, err := alterAssignments(ctx, c, request, Options{IsPlanned: true})
	return attempted, cmp.Or(err, refusal)
}

// alterAssignments begins or cancels reassignments. The result changed says that the cluster
// accepted at least one, or may have. The result refusal names some that the cluster refused. If
// err is not nil, it is not known which were accepted.
func alterAssignments(ctx context.Context, c *operate.Client, wanted kadm.AlterPartitionAssignmentsReq, o Options) (changed bool, refusal, err error) {
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.TimeoutMillis = int32(operate.RequestTimeout.Milliseconds())
	if o.isRepair {
		admincall.IsRepair.Set(&request.UnknownTags)
	}
	if o.IsPlanned {
		admincall.IsPlanned.Set(&request.UnknownTags)
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: name}
		for _, p := range slices.Sorted(maps.Keys(wanted[name])) {
			topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p, Replicas: wanted[name][p]})
		}
		request.Topics = append(request.Topics, topic)
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return true, nil, operate.WrapError("reassign", err)
	}
	text := func(s *string) string { return *cmp.Or(s, new("")) }
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return true, nil, operate.WrapAnswer("reassign", err, text(response.ErrorMessage))
	}
	var refusals []error
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				refusals = append(refusals, operate.WrapAnswer("reassign "+operate.TopicPartition{Topic: t.Topic, Partition: p.Partition}.String(), err, text(p.ErrorMessage)))
			} else {
				changed = true
			}
		}
	}
	return changed, operate.JoinErrors(refusals), nil
}

// MoveStatus is how far a partition's reassignment is.
type MoveStatus struct {
	Topic      string  `json:"topic"`
	Partition  int32   `json:"partition"`
	Replicas   []int32 `json:"replicas"` // all that the partition has during the reassignment
	Adding     []int32 `json:"adding"`
	Removing   []int32 `json:"removing"`
	InSync     []int32 `json:"inSync"`
	Copied     int64   `json:"copied"` // bytes that the new replicas have now
	TotalBytes int64   `json:"bytes"`  // bytes that the new replicas will have when the move is complete
}

// UnderWay returns the reassignments that are under way, sorted by partition.
func UnderWay(ctx context.Context, c *operate.Client) ([]MoveStatus, error) {
	l, err := layoutWithoutDisks(ctx, c)
	if err != nil {
		return nil, err
	}
	return l.MovesUnderWay(), nil
}

// MovesUnderWay returns the reassignments that were under way when the layout was requested, sorted
// by partition.
func (l *Layout) MovesUnderWay() []MoveStatus {
	out := []MoveStatus{}
	for at, r := range l.Reassignments {
		s := MoveStatus{Topic: at.Topic, Partition: at.Partition, Replicas: r.Replicas, Adding: r.Adding, Removing: r.Removing, InSync: l.Partitions[at].InSync}
		s.Copied, s.TotalBytes = copied(l.Sizes, at, r)
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b MoveStatus) int {
		return operate.TopicPartition{Topic: a.Topic, Partition: a.Partition}.Compare(operate.TopicPartition{Topic: b.Topic, Partition: b.Partition})
	})
	return out
}

// copied returns how many bytes the new replicas of a partition have (copied), and how many they
// have when the reassignment is complete (bytes).
func copied(s operate.ReplicaSizes, at operate.TopicPartition, r operate.Reassignment) (copied, bytes int64) {
	for _, id := range r.Adding {
		copied += s[at][id]
		bytes += s.Largest(at)
	}
	return copied, bytes
}

// InterruptedError is the error of an operation whose context ended while it waited for moves.
type InterruptedError struct{ Moved, Total int } // partitions

// Error implements error.
func (e *InterruptedError) Error() string {
	return fmt.Sprintf("interrupted: %d of %s moved. What is under way goes on, and 'kraftgo reassign status' shows it; run the same command again to move the rest",
		e.Moved, plural.Count(e.Total, "partition"))
}

// sizeOrMax returns the size of a partition's largest replica, or math.MaxInt64 if none is known.
func sizeOrMax(s operate.ReplicaSizes, p operate.TopicPartition) int64 {
	if len(s[p]) == 0 {
		return math.MaxInt64
	}
	return s.Largest(p)
}
