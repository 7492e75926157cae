package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
)

// readiness answers the checks of the admin listener.
type readiness struct {
	self       wire.BrokerID
	metadata   *feed.LocalCopy
	quorum     *quorum.Quorum
	cluster    clusterView
	calls      *calls.Client
	agent      *lifecycle.Agent
	partitions *partitions
	handlers   *api.Broker
}

// checkRestart returns an error while a rolling restart must wait, and nil when the next broker may
// be stopped. It checks the partitions of the whole cluster, and not only those of this broker. So
// an operator may ask any broker that serves.
func (r *readiness) checkRestart() error {
	if err := cmp.Or(r.checkServing(), r.checkLogs(r.partitions.manager.All())); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), quorumCheckTimeout)
	defer cancel()
	c, err := r.askController(ctx, r.metadata.WaitPublished)
	if err != nil {
		return err
	}
	slow := slowBrokersOf(c.image)
	if err := cmp.Or(checkReached(c.image, c.image.Live()...), r.checkRecall(ctx, c.image, slow...), checkReplicas(c.image, slow...)); err != nil {
		return err
	}
	return r.checkVoters(ctx, c)
}

// checkServing returns an error while clients cannot use this broker. It does not check the other
// brokers.
func (r *readiness) checkServing() error {
	if err := r.partitions.storage.Err(); err != nil {
		return err
	}
	self := r.self
	if !r.agent.Alive() {
		return fmt.Errorf("broker %d has no session with the controller", self)
	}
	if b := r.metadata.Image().Broker(self); b == nil || b.Fenced {
		return fmt.Errorf("broker %d is fenced", self)
	}
	// A node with a full disk must stay reachable, for consumers and for the deletion that makes room.
	all := slices.Clone(r.partitions.manager.All())
	return r.checkLogs(slices.DeleteFunc(all, r.handlers.Faults.OnlyLackedRoom))
}

func (r *readiness) checkLogs(list []*replica.Partition) error {
	if count, first := r.handlers.Faults.CountStorageFaults(list); count > 0 {
		return fmt.Errorf("%s on broker %d cannot be written or read; the first is %w", plural.Count(count, "partition"), r.self, first)
	}
	return nil
}

// newSyncedCheck returns a check that is checkServing, but also fails until checkSynced has passed
// once. A supervisor that waits for it stops the next node only when this one has caught up, and
// still sends clients to a broker that falls behind later.
func (r *readiness) newSyncedCheck() func() error {
	var hasCaughtUp atomic.Bool
	return func() error {
		if err := r.checkServing(); err != nil || hasCaughtUp.Load() {
			return err
		}
		if err := r.checkSynced(); err != nil {
			return err
		}
		hasCaughtUp.Store(true)
		return nil
	}
}

// checkSynced returns an error until this broker can be called, has its replicas and those of its
// predecessor in sync, and can use its vote if it is to have one.
func (r *readiness) checkSynced() error {
	ctx, cancel := context.WithTimeout(context.Background(), quorumCheckTimeout)
	defer cancel()
	c, err := r.askController(ctx, r.metadata.WaitPublished)
	if err != nil {
		return err
	}
	self := c.image.Broker(r.self)
	if self == nil || self.Fenced {
		return fmt.Errorf("broker %d is fenced", r.self)
	}
	if err := checkReached(c.image, self); err != nil {
		return err
	}
	conditions := control.ConditionsOf(c.image, self)
	if conditions.For(condition.Readiness) == condition.No {
		return fmt.Errorf("broker %d is %s", r.self, conditions.Against(condition.Readiness))
	}
	if why := control.PendingTakeover(c.image, r.self, c.voters); why != "" {
		return errors.New(why)
	}
	if conditions.Has(condition.Slow) && countBehind(c.image, r.self, condition.Slow) > 0 {
		if err := r.checkRecall(ctx, c.image, r.self); err != nil {
			return err
		}
	}
	if count := countBehind(c.image, r.self, 0); count > 0 {
		return fmt.Errorf("%s on broker %d %s not caught up since its start", plural.Count(count, "replica"), r.self, plural.Pick(count, "has", "have"))
	}
	return r.checkOwnVote(ctx, c, self)
}

// countBehind returns how many replicas of a broker could be in sync, and are not. It leaves out those
// that a condition excuses, except for the ignored conditions. A full disk, for example, cannot catch
// up, and must not hold up a rollout that may bring a shorter retention.
func countBehind(m *metadata.Image, id wire.BrokerID, ignored condition.Set) (count int) {
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if p.Leader == wire.NoBroker || !slices.Contains(p.Replicas, id) || slices.Contains(p.ISR, id) || slices.Contains(p.Adding, id) {
				continue
			}
			conditions := control.ReplicaConditions(m, t, wire.Partition(i), id) &^ ignored
			if conditions.For(condition.Readiness) != condition.LastResort {
				count++
			}
		}
		return true
	})
	return count
}

// storageFaults returns how many partitions on this broker have a log that cannot be written or
// read. It also returns the error of the first of them.
func (p *partitions) storageFaults(b *api.Broker) (count int, first error) {
	if b == nil || p.manager == nil {
		return 0, nil
	}
	return b.Faults.CountStorageFaults(p.manager.All())
}

// checkReplicas returns an error if, according to the metadata, partitions lack replicas in sync,
// or brokers are fenced or shutting down. It checks the whole cluster, and not only the partitions
// that this broker leads: a broker that has just started leads none yet.
// The replicas of the excused brokers need not be in sync.
func checkReplicas(m *metadata.Image, excused ...wire.BrokerID) error {
	var away []wire.BrokerID
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		if !b.Live() {
			away = append(away, b.Broker)
		}
		return true
	})
	leaderless, lacking := 0, 0
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			switch p := &t.Partitions[i]; {
			case p.Leader == wire.NoBroker:
				leaderless++
			case len(p.ISR) == len(p.Replicas), onlyWaitsForRoom(m, t, wire.Partition(i)):
			case slices.ContainsFunc(p.Replicas, func(b wire.BrokerID) bool {
				return !slices.Contains(excused, b) && !slices.Contains(p.ISR, b) && !slices.Contains(p.Adding, b)
			}):
				lacking++
			}
		}
		return true
	})
	switch {
	case leaderless+lacking > 0:
		return fmt.Errorf("%s %s no leader, %d %s replicas in sync; brokers that are away: %v",
			plural.Count(leaderless, "partition"), plural.Pick(leaderless, "has", "have"), lacking, plural.Pick(lacking, "lacks", "lack"), away)
	case len(away) > 0:
		// All partitions have their replicas in sync. But a broker that is down may be a voter. If
		// the rolling restart stopped another voter, the metadata quorum could be lost.
		return fmt.Errorf("brokers %v are fenced or shutting down; if one of them will not come back, remove it with 'kraftgo node remove'", away)
	}
	return nil
}
