package replica

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// Alteration is an ISR that the leader of a partition requests from the controller.
type Alteration struct {
	Partition wire.TopicIDPartition
	replication.Proposal
}

// AlterationResult is the controller's response to one Alteration. Code is the reason of a refusal.
// The other fields describe the partition after an accepted change.
type AlterationResult struct {
	Code           wire.ErrorCode
	LeaderEpoch    wire.LeaderEpoch
	PartitionEpoch wire.PartitionEpoch
	ISR            []wire.BrokerID
}

// alterer sends the controller the ISRs that partitions propose. It sends one request at a time.
// Proposals that are made while a request is under way go into the next one. A proposal is sent
// again until it is settled or outdated, since it may have come into force though the response was
// lost.
type alterer struct {
	request func(context.Context, []Alteration) ([]AlterationResult, error)
	log     *slog.Logger
	wake    chan struct{}

	mu      sync.Mutex                          // taken before Partition.mu
	waiting map[*Partition]replication.Proposal // the proposals that the next request will have
}

func newAlterer(alter func(context.Context, []Alteration) ([]AlterationResult, error), log *slog.Logger) *alterer {
	return &alterer{request: alter, log: log, wake: make(chan struct{}, 1), waiting: map[*Partition]replication.Proposal{}}
}

// propose implements [Env.ProposeISR]. Proposals are made under the partition's lock, but propose
// is called without it, so an older proposal may arrive after a newer one. The older one must not
// replace the newer one. Otherwise the newer one would never be settled, and until it is settled,
// the partition makes no further proposal.
func (a *alterer) propose(p *Partition, proposal replication.Proposal) {
	a.mu.Lock()
	if !p.Outdated(proposal) {
		a.waiting[p] = proposal
	}
	a.mu.Unlock()
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// maxAlterationsPerRequest limits the size of a request.
const maxAlterationsPerRequest = 2000

// takeBatch removes the proposals for the next request from the map a.waiting, and returns them. It
// drops those that are outdated.
func (a *alterer) takeBatch() (partitions []*Partition, list []Alteration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for p, proposal := range a.waiting {
		delete(a.waiting, p)
		if p.Outdated(proposal) {
			continue
		}
		partitions = append(partitions, p)
		list = append(list, Alteration{p.ID, proposal})
		if len(list) == maxAlterationsPerRequest {
			break
		}
	}
	return partitions, list
}

// run sends proposals until ctx ends.
func (a *alterer) run(ctx context.Context) {
	pause := time.Duration(0)
	for {
		partitions, list := a.takeBatch()
		if len(list) == 0 {
			select {
			case <-a.wake:
				continue
			case <-ctx.Done():
				return
			}
		}
		results, err := a.request(ctx, list)
		if err == nil && len(results) != len(list) {
			err = fmt.Errorf("the response has %d results, want %d", len(results), len(list))
		} else if err == nil {
			if partitions, list, err = a.handleResults(partitions, list, results); len(list) == 0 {
				pause = 0
				continue
			}
		}
		if ctx.Err() != nil {
			return
		}
		pause = backoff.Next(pause, 20*time.Millisecond, time.Second)
		a.log.Info("could not change in-sync replicas; retrying", "partitions", len(list), "error", err)
		a.putBack(partitions, list)
		if !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

// handleResults handles the results of a request, and returns the proposals that must be sent
// again. These are the proposals that a former controller has refused. Its error code shows that
// its metadata is older than that of the partition leader. Such a refusal settles nothing: the
// present controller may have accepted the same proposal before, in a request whose response was
// lost.
func (a *alterer) handleResults(partitions []*Partition, list []Alteration, results []AlterationResult) (retryPartitions []*Partition, retryList []Alteration, refusal error) {
	for i, p := range partitions {
		switch results[i].Code {
		case wire.ErrNotController, wire.ErrUnknownTopicID, wire.ErrUnknownTopicOrPartition:
			retryPartitions, retryList = append(retryPartitions, p), append(retryList, list[i])
			refusal = fmt.Errorf("the controller responded with %s", results[i].Code)
		default:
			a.settle(p, list[i], results[i])
		}
	}
	return retryPartitions, retryList, refusal
}

// putBack makes proposals that were not settled wait for the next request, unless the partition has
// made a newer one.
func (a *alterer) putBack(partitions []*Partition, list []Alteration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i, p := range partitions {
		if _, newer := a.waiting[p]; !newer {
			a.waiting[p] = list[i].Proposal
		}
	}
}

func (a *alterer) settle(p *Partition, proposed Alteration, result AlterationResult) {
	// NEW_LEADER_ELECTED is no refusal. The proposed ISR is in force, and another broker leads the
	// partition now.
	if result.Code != wire.ErrNone && result.Code != wire.ErrNewLeaderElected {
		a.log.Info("controller refused to change in-sync replicas", "partition", p.Name, "code", result.Code.String(), "proposed", proposed.ISR)
		p.HandleAlteration(proposed.Proposal, true, 0, 0, nil)
		return
	}
	a.log.Debug("in-sync replicas changed", "partition", p.Name, "isr", result.ISR, "epoch", result.PartitionEpoch)
	p.HandleAlteration(proposed.Proposal, false, result.LeaderEpoch, result.PartitionEpoch, result.ISR)
}
