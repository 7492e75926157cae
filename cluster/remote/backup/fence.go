package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/coordinator/transactions"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// A log that comes from the bucket lacks what was written after its point. A transaction that is
// still open may have lost records there, even if the log has none of it. So its coordinator must
// abort it before the log serves, or its commit would succeed.

// coordinatorPatience is how long a log without open transactions waits for the coordinators. Most
// topics have no transactions, and must not stay offline with __transaction_state.
const coordinatorPatience = 30 * time.Second

// fence sends a fence to all coordinators, also after one has failed.
func (n *Node) fence(ctx context.Context, f transactions.Fence) (commits []transactions.Commit, failure error) {
	m := n.Controller.Image()
	topic := m.Topic(control.TransactionTopic)
	if topic == nil {
		return nil, nil
	}
	shards := map[wire.BrokerID][]wire.Partition{}
	for i, p := range topic.Partitions {
		shards[p.Leader] = append(shards[p.Leader], wire.Partition(i))
	}
	for id := range shards {
		f.Shards = shards[id]
		coordinator := m.Broker(id)
		if coordinator == nil {
			failure = fmt.Errorf("open transactions must be aborted first, and %s:%d has no leader", topic.Name, f.Shards[0])
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, requestLimit)
		a, err := n.call(bounded, coordinator, request{Step: stepFence, Fence: f})
		cancel()
		if err != nil {
			failure = cmp.Or(failure, fmt.Errorf("open transactions must be aborted first, and their coordinator on broker %d fails: %w", id, err))
		}
		commits = append(commits, a.Commits...)
	}
	return commits, failure
}

// fenceFormerWriters aborts the transactions that have written to the topic which a restore replaces.
func (c *topicControl) fenceFormerWriters(ctx context.Context) error {
	switch {
	case c.note.Name != c.note.From: // a copy has no writers
		return nil
	case c.note.IsDeleted && !c.note.IsIncomplete && !c.note.IsStale && len(c.losses) == 0:
		// The bucket shows each open transaction, so findCommits needs only their coordinators.
		return nil
	}
	_, err := c.fence(ctx, transactions.Fence{Topic: c.note.Name})
	return err
}

func (r *regainer) isMirrored() bool { return r.wait.Partition.Settings().Mirror != "" }

// settleTransactions fences the writers of the partition, and then ends the transactions that are
// open in its log. It is the last step of each try, so a crash cannot leave one open.
func (r *regainer) settleTransactions(ctx context.Context, n *Node) error {
	if r.isMirrored() {
		return nil
	}
	name := r.wait.Partition.Name
	f := transactions.Fence{Topic: name.Topic, Partitions: []wire.Partition{name.Partition}}
	open := r.log.OpenTransactions()
	for _, p := range open {
		f.Producers = append(f.Producers, p.ID)
	}
	commits, err := n.fence(ctx, f)
	if err != nil && r.wait.UnansweredSince.IsZero() {
		r.wait.UnansweredSince = time.Now()
	}
	if err != nil && len(open) == 0 && time.Since(r.wait.UnansweredSince) > coordinatorPatience {
		r.logger.Warn("the partition serves without an answer of all coordinators; a transaction that began after the point may commit without its lost records", "error", err)
		return nil
	}
	if err != nil {
		return err
	}
	committed, err := r.matchCommits(ctx, n.Controller.Image(), open, commits)
	if err != nil {
		return err
	}
	return r.wait.Write(func(log *storage.Log) error {
		if err := r.endTransactions(log, committed); err != nil {
			return err
		}
		return log.Sync()
	})
}

// matchCommits returns the producers whose open transaction is the one that they have committed. It
// could also be an earlier one, whose abort marker is lost.
func (r *regainer) matchCommits(ctx context.Context, m *metadata.Image, open []storage.Producer, commits []transactions.Commit) (committed []wire.ProducerID, _ error) {
	var doubtful []backupstatus.Transaction
	startedAt := map[wire.ProducerID]wire.Timestamp{}
	for _, p := range open {
		i := slices.IndexFunc(commits, func(c transactions.Commit) bool { return c.Producer == p.ID && c.Epoch == p.Epoch })
		switch {
		case i < 0:
		case r.log.EpochAt(max(p.TransactionStart, r.log.Start())).IsMirrored():
			// The producer is one of another cluster, with the same id.
		case commits[i].HasOwnEpoch:
			committed = append(committed, p.ID)
		case commits[i].IsPending && r.log.End() > r.row.End.Offset:
			// The end of the log is the replica's own. The pending marker counts, as after any election.
			committed = append(committed, p.ID)
		default:
			doubtful = append(doubtful, describeTransaction(r.row.Partition.Partition, p))
			startedAt[p.ID] = commits[i].StartedAt
		}
	}
	if doubtful == nil {
		return committed, nil
	}
	begun, err := r.readBegun(ctx, m, doubtful)
	if err != nil && !bucket.IsLost(err) { // without the proof, they are aborted
		return nil, err
	}
	for _, t := range begun {
		if t.StartedAt == startedAt[t.Producer] {
			committed = append(committed, t.Producer)
		}
	}
	return committed, nil
}

// readBegun returns the last transactions that some producers had begun in the partition at the
// newest exact point. If the log reaches that point, it has the markers of all earlier ones.
func (r *regainer) readBegun(ctx context.Context, m *metadata.Image, open []backupstatus.Transaction) (begun []ongoing, _ error) {
	if r.point == nil || r.point.LastExact.Number == 0 || r.leavesRecords {
		return nil, nil
	}
	b := r.bucket.Retrying(bucket.Briefly)
	exact, err := b.Point(ctx, r.point.LastExact)
	if err != nil {
		return nil, err
	}
	rows, err := b.Table(ctx, exact)
	isReached := func(row bucket.Row) bool {
		return row.Partition == r.wait.Partition.ID && row.End.Offset <= r.log.End()
	}
	if !slices.ContainsFunc(rows, isReached) {
		return nil, err
	}
	d := newDecisions(r.wait.Partition.Name.Topic, false, open)
	states := &replay{isWanted: d.isWanted, visit: d.visit, partitions: map[wire.Partition]*replayedLog{}}
	if err := states.read(ctx, b, exact, m.Topic(control.TransactionTopic).ID, false); err != nil {
		return nil, err
	}
	_, begun = d.result()
	return begun, nil
}

// endTransactions appends a marker for each open transaction. Their own markers may be lost, so they
// would hang, or be committed with the producer's next one.
func (r *regainer) endTransactions(log *storage.Log, committed []wire.ProducerID) error {
	now, _ := storage.AgreedTime(log)
	var builder batch.Builder
	for _, p := range log.OpenTransactions() {
		marker := batch.Marker{Commit: slices.Contains(committed, p.ID), ProducerID: p.ID, ProducerEpoch: p.Epoch, CoordinatorEpoch: max(p.CoordinatorEpoch, 0)}
		h, err := batch.BuildMarker(&builder, marker, wire.Timestamp(now.UnixMilli()), r.wait.Epoch)
		if err != nil {
			return err
		}
		h.SetBaseOffset(log.End())
		if err := (storage.Receiver{Log: log}).Apply(logcopy.Decision{Kind: logcopy.Continue}, h, nil); err != nil {
			return fmt.Errorf("end the transaction of producer %d: %w", p.ID, err)
		}
		if !marker.Commit {
			r.logger.Warn("aborted a transaction whose end the bucket does not have", "producer", p.ID, "first_offset", p.TransactionStart)
		}
	}
	return nil
}
