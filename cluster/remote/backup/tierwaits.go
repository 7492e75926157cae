package backup

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// tierWaitPoll is the time between two questions to a leader that awaits its tier.
	tierWaitPoll = 250 * time.Millisecond
	// tierWaitIdle is the longest time in which a new controller does not look for such leaders.
	tierWaitIdle = 5 * time.Second
	// regainers is how many partitions a broker compares with the bucket at a time. Each takes buffers.
	regainers = 2
)

// election names a partition in one leader epoch.
type election struct {
	Partition wire.TopicIDPartition `json:"partition"`
	Epoch     wire.LeaderEpoch      `json:"epoch"`
}

// endTierWaits lets partitions serve whose leaders have their tiers, while this node is the controller. It does not
// depend on points, which may fail for reasons that do not keep a leader from reading.
func (s *Service) endTierWaits(ctx context.Context) {
	for backoff.Sleep(ctx, tierWaitPoll) {
		m := s.Controller.Image()
		if s.Controller.IsActive() && s.askWaitingLeaders(ctx, m) {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, tierWaitIdle)
		_ = s.Await(bounded, m.Index()+1) // after an error the loop looks again
		cancel()
	}
}

// askWaitingLeaders ends the waits that are over, and reports whether there was any wait.
func (s *Service) askWaitingLeaders(ctx context.Context, m *metadata.Image) bool {
	leaders := map[wire.BrokerID]bool{}
	var untiered []election
	eachPartition(m, func(id wire.TopicIDPartition, p *metadata.PartitionInfo) {
		switch {
		case !p.AwaitsTier || p.Leader == wire.NoBroker:
		case control.IsTiered(m, m.TopicByID(id.Topic).Name):
			leaders[p.Leader] = true
		default: // the operator has given the tier up
			untiered = append(untiered, election{id, p.LeaderEpoch})
		}
	})
	s.endWaits(ctx, untiered)
	var calls sync.WaitGroup
	for id := range leaders {
		calls.Go(func() {
			bounded, cancel := context.WithTimeout(ctx, callLimit)
			defer cancel()
			// After an error the partitions wait, and their replicas report that.
			if a, err := s.call(bounded, m.Broker(id), request{Step: stepRegain}); err == nil {
				s.endWaits(ctx, a.Regained)
			}
		})
	}
	calls.Wait()
	return len(leaders)+len(untiered) > 0
}

func (s *Service) endWaits(ctx context.Context, list []election) {
	if len(list) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	// After an error, this controller or the next one asks again.
	_ = s.Controller.Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
		for _, e := range list {
			records = append(records, control.EndTierWait(m, e.Partition, e.Epoch)...)
		}
		return records
	})
}

// tierWaits returns the waits of this broker that are done, and the others.
func (l *leader) tierWaits() (done []election, open []*replica.TierWait) {
	for _, p := range l.partitions.All() {
		switch w := p.TierWait(); {
		case w == nil:
		case w.IsDone():
			done = append(done, election{p.ID, w.Epoch})
		default:
			open = append(open, w)
		}
	}
	return done, open
}

// serveRegain answers the controller at once, and lets the work go on in the background.
func (l *leader) serveRegain() response {
	select {
	case l.mustRegain <- struct{}{}:
	default:
	}
	done, _ := l.tierWaits()
	return response{Regained: done}
}

// regainTiers works for the leaders of this broker that await their tiers, until ctx ends.
func (l *leader) regainTiers(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.mustRegain:
		}
		_, open := l.tierWaits()
		if len(open) > 0 && l.regainAll(ctx, open) != nil {
			backoff.Sleep(ctx, min(restoreRetryPause, l.interval))
		}
	}
}

// regainAll makes one try for each wait, which gets its own result.
func (l *leader) regainAll(ctx context.Context, waits []*replica.TierWait) error {
	offers, readErr := l.readOffers(ctx)
	var group errgroup.Group
	group.SetLimit(regainers)
	for _, w := range waits {
		group.Go(func() error {
			err := readErr
			if err == nil {
				err = l.regain(ctx, w, offers)
			}
			w.Report(err)
			return err
		})
	}
	return group.Wait()
}

func (l *leader) regain(ctx context.Context, w *replica.TierWait, offers offers) error {
	p := w.Partition
	o, err := offers.of(p.ID)
	if err != nil {
		return err
	}
	r := &regainer{offer: o, bucket: offers.bucket, wait: w, log: p.Log(), room: l.Disk.Room(p.ID), logger: l.Log.With("partition", p.Name)}
	if err := l.takeOffer(ctx, r); err != nil {
		return err
	}
	return r.settleTransactions(ctx, &l.Node)
}

func (l *leader) takeOffer(ctx context.Context, r *regainer) error {
	p, o := r.wait.Partition, r.offer
	if o.point == nil {
		return nil
	}
	if o.row.End.LastEpoch >= r.wait.Epoch {
		// A mirror that a recovery has forgotten leaves epochs that no record of this leader could follow.
		l.noteUntaken(p, o.point.Name.Number)
		return nil
	}
	if err := r.run(ctx); err != nil {
		return err
	}
	parkedAfter, hasParked := o.pointOfParked()
	switch {
	case r.leavesRecords:
		l.noteUntaken(p, o.point.Name.Number)
	case hasParked && r.log.Start() == r.log.End():
		// The beginning of that chain may be this history's, but no record is left to prove it.
		l.noteUntaken(p, parkedAfter)
	}
	return nil
}
