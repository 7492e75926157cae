package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// quorumCheckTimeout bounds the calls for one check of readiness.
const quorumCheckTimeout = 2 * time.Second

// controllerReport is what the controller says about the quorum.
type controllerReport struct {
	calls.QuorumReport
	voters []wire.UUID
	image  *metadata.Image // this node's metadata, at least as new as the controller's was
}

// askController returns the controller's report. A node's own raft log and metadata may be old.
// The function await waits until this node has the metadata up to an index.
func (r *readiness) askController(ctx context.Context, await func(context.Context, wire.Index) error) (report controllerReport, err error) {
	controller := r.metadata.Image().Broker(r.cluster.ControllerID())
	if controller == nil {
		return report, fmt.Errorf("broker %d knows no controller", r.self)
	}
	if report.QuorumReport, err = r.cluster.QuorumOf(ctx, controller); err != nil {
		return report, fmt.Errorf("broker %d cannot call the controller: %w", r.self, err)
	}
	if report.Leader != controller.Directory {
		return report, fmt.Errorf("broker %d is not the controller any more", controller.Broker)
	}
	if await(ctx, report.Index) != nil {
		return report, fmt.Errorf("the metadata of broker %d is behind the controller's", r.self)
	}
	for _, member := range report.Members {
		if member.Votes {
			report.voters = append(report.voters, member.ID)
		}
	}
	report.image = r.metadata.Image()
	return report, nil
}

// checkVoters returns an error unless the quorum has all its voters, and each of them could take part
// in a decision now.
func (r *readiness) checkVoters(ctx context.Context, c controllerReport) error {
	if why := control.MissingVoter(c.image, c.voters, c.MaxVoters); why != "" {
		return errors.New(why)
	}
	errs := make([]error, len(c.voters))
	var running sync.WaitGroup
	for i, directory := range c.voters {
		running.Go(func() { errs[i] = r.checkVoter(ctx, c, c.image.BrokerByDirectory(directory)) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// checkOwnVote returns an error while this broker may be about to get a vote, or cannot use its vote.
func (r *readiness) checkOwnVote(ctx context.Context, c controllerReport, self *metadata.BrokerInfo) error {
	if slices.Contains(c.voters, self.Directory) {
		return r.checkVoter(ctx, c, self)
	}
	if why := control.MissingVoter(c.image, c.voters, c.MaxVoters); why != "" && !control.Cordoned(c.image, self) {
		return errors.New(why)
	}
	return nil
}

// checkVoter asks a voter whether it hears the controller, and has its log. A voter that was down has
// new metadata soon after its start, since it also fetches that from other brokers. But the raft leader
// sends it the log with pauses of up to ten seconds.
func (r *readiness) checkVoter(ctx context.Context, c controllerReport, b *metadata.BrokerInfo) error {
	if b.Directory == c.Leader || mutant.ReachingIsEnough.On() {
		return nil
	}
	report, err := r.cluster.QuorumOf(ctx, b)
	switch {
	case err != nil:
		return fmt.Errorf("broker %d cannot call a voter: %w", r.self, err)
	case report.Leader != c.Leader:
		return fmt.Errorf("broker %d is a voter, and the controller's calls do not arrive at its address %s", b.Broker, b.Internal)
	case report.LogEnd < c.Index:
		return fmt.Errorf("broker %d is a voter, and its raft log is still behind: it ends at index %d, and the metadata at index %d", b.Broker, report.LogEnd, c.Index)
	}
	return nil
}

// checkReached returns an error if the controller has noted that one of the brokers cannot be called.
func checkReached(m *metadata.Image, brokers ...*metadata.BrokerInfo) error {
	for _, b := range brokers {
		if u := control.UnreachedNote(m, b); len(u.Callers) > 0 {
			return fmt.Errorf("brokers %v cannot call broker %d at its internal address %s: %s", u.Callers, b.Broker, b.Internal, u.Reason)
		}
	}
	return nil
}
