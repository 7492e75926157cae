package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	restorePoll = 200 * time.Millisecond
	// reportInterval is the time between two lines in the log about the progress of a restore.
	reportInterval = 10 * time.Second
	// restoreRetryPause is the wait after the bucket has not answered.
	restoreRetryPause = 5 * time.Second
)

// IsRestoring reports whether a cluster is being restored.
func IsRestoring(m *metadata.Image) bool { return m.Config(notes)[restoreKey] != "" }

// Restore is a node's part in the restore of its cluster.
type Restore struct {
	Node
	Start   Start
	DataDir string

	losses     []partitionLoss // is set before isFilled
	warnedAt   atomic.Int64    // of the last failed transfer in the log, in Unix milliseconds
	isFilled   atomic.Bool
	reportedAt time.Time // when the controller last logged for whom it waits
}

// Serve serves a call of the controller.
func (r *Restore) Serve(_ context.Context, body []byte) ([]byte, error) {
	return serve(body, func(q request) (response, error) {
		if q.Step != stepFilled || !r.isFilled.Load() {
			return response{}, errors.New("this broker is being restored")
		}
		return response{Epoch: r.Epoch(), Fill: fillState{Losses: r.losses}}, nil
	})
}

// Run fills the replicas of this broker, and returns when all brokers have filled theirs.
func (r *Restore) Run(ctx context.Context) error {
	note, err := clusterRestoreNote.Read(r.Controller.Image(), "")
	if err != nil {
		// The node has nothing to serve yet. If it did, clients would write to logs that lack their records.
		return fmt.Errorf("the restore cannot go on: %w. Start the kraftgo that has begun it, or empty the directories of all nodes, and restore again", err)
	}
	if note.Address == "" {
		return nil
	}
	if err := r.Start.CheckProtection(note.Protection); err != nil {
		return err
	}
	if note.IsTakeOver {
		if err := checkTakesOver(&r.Node, note.Address); err != nil {
			return err
		}
	}
	b, err := openSource(&r.Node, note.Address)
	if err != nil {
		return err
	}
	b = b.Retrying(r.retryTransfer)
	var p *bucket.Point
	var content *Content
	if err := r.persist(ctx, b, note.Point, func() (err error) {
		if p, err = b.Point(ctx, note.Point); err == nil {
			content, err = ReadContent(ctx, b, p)
		}
		return err
	}); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var controlling sync.WaitGroup
	defer controlling.Wait()
	defer cancel()
	r.reportedAt = time.Now().Add(-2 * reportInterval)
	controlling.Go(func() { r.control(ctx, p, content) })
	isPlaced := func(m *metadata.Image) bool {
		note, err := clusterRestoreNote.Read(m, "")
		// Metadata from before this start could show a restore that has ended since, whose logs must stay.
		own := m.Broker(r.Settings.Broker)
		isCurrent := own != nil && own.Epoch == r.Epoch()
		return err == nil && (!IsRestoring(m) || note.IsPlaced && isCurrent)
	}
	if err := r.await(ctx, isPlaced, fmt.Sprintf("the restore waits until the cluster has %d nodes; let the others join with --bucket-key-file", note.Nodes)); err != nil {
		return err
	}
	if IsRestoring(r.Controller.Image()) {
		if err := r.persist(ctx, b, note.Point, func() error { return r.fill(ctx, b, p, &note) }); err != nil {
			return err
		}
	}
	r.isFilled.Store(true)
	if err := r.await(ctx, func(m *metadata.Image) bool { return !IsRestoring(m) }, "this node has its records, and waits for the restore on the others"); err != nil {
		return err
	}
	r.Log.Warn("the cluster is restored, with the users and ACLs of its point, also those that were revoked since. Mirrors are paused. So are retention, the expiry of offsets and schedule topics, "+
		"until 'kraftgo config unset brokers cluster.restore.paused'", "point", p.Name.Number, "time", p.Name.At())
	return nil
}

// retryTransfer is a [bucket.Retry] that never gives up, since the node has nothing else to do.
func (r *Restore) retryTransfer(err error, n int) bool {
	now := time.Now().UnixMilli()
	if now-r.warnedAt.Load() >= restoreRetryPause.Milliseconds() {
		r.warnedAt.Store(now)
		r.Log.Warn("could not read the bucket; the restore tries again", "error", err, "tries", n)
	}
	return true
}

// damageAdvice is for an error about lost records.
const damageAdvice = "'kraftgo bucket verify' lists what is lost, and names the newest intact point. A restore with --skip-damage has all other records"

// endsRestore tells the errors that end a restore from those that may pass.
func endsRestore(err error) bool { return bucket.IsLost(err) || errors.As(err, new(diskError)) }

// persist calls try until it succeeds, or fails for a reason that does not pass.
func (r *Restore) persist(ctx context.Context, b *bucket.Bucket, point bucket.PointName, try func() error) error {
	for {
		err := try()
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case errors.Is(err, bucket.ErrUnknownKey):
			return fmt.Errorf("the restore cannot go on: %w. Start this node again, with all keys of the backup in --bucket-key-file", err)
		case !endsRestore(err):
		case bucket.IsLost(err):
			return fmt.Errorf("the restore has failed: %w. If the object is missing and the original cluster runs, that may have deleted this point as too old. "+
				"Empty the directories of all nodes, and restore again. %s. %s", err, b.AdviseIntact(ctx, point, err), damageAdvice)
		default:
			return fmt.Errorf("the restore has failed: %w. It goes on at the next start", err)
		}
		r.Log.Warn("could not read the bucket; the restore tries again", "error", err)
		if !backoff.Sleep(ctx, restoreRetryPause) {
			return ctx.Err()
		}
	}
}

// await waits until the metadata is as wanted, and logs a text meanwhile.
func (r *Restore) await(ctx context.Context, isDone func(*metadata.Image) bool, text string) error {
	for logAt := time.Now().Add(time.Second); !isDone(r.Controller.Image()); {
		if time.Now().After(logAt) {
			r.Log.Info(text)
			logAt = time.Now().Add(3 * reportInterval)
		}
		if !backoff.Sleep(ctx, restorePoll) {
			return ctx.Err()
		}
	}
	return nil
}

// control makes the steps of the controller while this node is that, until ctx ends.
func (r *Restore) control(ctx context.Context, p *bucket.Point, content *Content) {
	for ok := true; ok; ok = backoff.Sleep(ctx, restorePoll) {
		if !r.Controller.IsActive() {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, time.Minute)
		filled := r.askHolders(bounded)
		err := r.Controller.Change(bounded, func(m *metadata.Image) []metadata.Record {
			note, err := clusterRestoreNote.Read(m, "")
			brokers := 0
			m.Brokers(func(*metadata.BrokerInfo) bool { brokers++; return true })
			switch {
			case err != nil, note.Address == "":
			case !note.IsPlaced && brokers >= note.Nodes:
				note.IsPlaced = true
				return append(control.PlaceRestored(m, content.Records), setNote(m, restoreKey, note)...)
			// A broker that has started again since its answer may be filling a damaged log anew.
			case note.IsPlaced && !slices.ContainsFunc(holders(m), func(b *metadata.BrokerInfo) bool { return filled[b.Broker] != b.Epoch }):
				records := slices.Concat(control.EndRestore(m), removeNotes(m, restoreKey), setNote(m, restoredKey, time.Now().UnixMilli()),
					control.SkipSchemaIDs(m, time.Since(p.Name.At())))
				if note.IsTakeOver {
					records = append(records, content.Heritage.takeOverRecords(m, note, p)...)
				}
				return records
			}
			return nil
		})
		if cancel(); err != nil && ctx.Err() == nil {
			r.Log.Info("could not make the next step of the restore; trying again", "error", err)
		}
	}
}

// holders returns the brokers that have replicas.
func holders(m *metadata.Image) (out []*metadata.BrokerInfo) {
	seen := map[wire.BrokerID]bool{}
	eachPartition(m, func(_ wire.TopicIDPartition, p *metadata.PartitionInfo) {
		for _, id := range p.Replicas {
			if !seen[id] {
				seen[id], out = true, append(out, m.Broker(id))
			}
		}
	})
	return out
}

// askHolders returns the epochs of the brokers that have filled their replicas, up to the first one that has not.
// It returns none while the replicas of a partition differ.
func (r *Restore) askHolders(ctx context.Context) map[wire.BrokerID]wire.BrokerEpoch {
	filled := map[wire.BrokerID]wire.BrokerEpoch{}
	losses := map[wire.BrokerID][]partitionLoss{}
	m := r.Controller.Image()
	for _, b := range holders(m) {
		bounded, cancel := context.WithTimeout(ctx, callLimit)
		a, err := r.call(bounded, b, request{Step: stepFilled})
		if cancel(); err != nil {
			if time.Since(r.reportedAt) > 3*reportInterval {
				r.reportedAt = time.Now()
				r.Log.Info("the restore waits for a broker. If its directory is lost, empty those of all nodes, and begin again", "broker", b.Broker, "address", b.Internal, "state", err)
			}
			break
		}
		filled[b.Broker] = a.Epoch
		losses[b.Broker] = a.Fill.Losses
	}
	_, err := agreeOnLosses(losses, func(l partitionLoss) []wire.BrokerID { return m.Topic(l.Topic).Partitions[l.Partition].Replicas })
	if err != nil {
		if time.Since(r.reportedAt) > 3*reportInterval {
			r.reportedAt = time.Now()
			r.Log.Error("the restore cannot end. Restart both brokers, which then read the bucket again", "error", err)
		}
		return nil
	}
	return filled
}
