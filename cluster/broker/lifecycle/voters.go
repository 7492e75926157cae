package lifecycle

import (
	"context"
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// quorumStepTimeout limits one change of the quorum's members.
const quorumStepTimeout = 5 * time.Second

// quorumView returns the input for decisions about the quorum, and the quorum's status. The last
// result is false if this node does not lead the quorum.
func (l *Supervisor) quorumView() (control.QuorumView, quorum.Status, bool) {
	status, err := l.opts.Quorum.Status()
	if err != nil || !status.SelfLeads {
		return control.QuorumView{}, status, false
	}
	image := l.opts.Quorum.Image()
	view := control.QuorumView{Target: l.settings.In(l.opts.Settings, l.opts.Quorum.Image()).Controller.Voters, Self: l.opts.Self, LastIndex: status.LastIndex, Unresponsive: map[wire.UUID]bool{}}
	view.Conditions = control.AllConditions(image)
	view.Successors = control.Takeovers(image)
	view.MatchIndex = map[wire.UUID]wire.Index{}
	for _, m := range status.Members {
		view.MatchIndex[m.ID] = l.opts.Quorum.MatchIndex(m.ID)
		view.Members = append(view.Members, control.QuorumMember{Directory: m.ID, Address: m.Address, Votes: m.Votes})
		// A member also counts as unresponsive for some time after a handover to it has failed.
		view.Unresponsive[m.ID] = !l.opts.Quorum.CanTakeOver(m.ID)
	}
	l.mu.Lock()
	if l.sessions != nil {
		view.Nodes = l.sessions.quorumNodes(l.opts.Now(), image)
	}
	l.mu.Unlock()
	return view, status, true
}

// takeQuorumStep makes the next change of the quorum's members, if one is due. It reports whether it
// has tried to stage a member, which can take effect even after an error.
func (l *Supervisor) takeQuorumStep(ctx context.Context, stagedAt wire.Index) (stages bool) {
	view, status, leads := l.quorumView()
	if !leads {
		return false
	}
	view.StagedAt = stagedAt
	step := control.NextQuorumStep(view)
	if step != nil && l.applyQuorumStep(ctx, step, status.Members) == nil {
		l.wakeLoops() // the next step may be due now
	}
	return step != nil && step.Kind == control.StageVoter
}

// applyQuorumStep makes a change of the quorum's members. The parameter members has all members
// that the quorum had when the change was decided. If the quorum has other members by now, the
// change fails.
func (l *Supervisor) applyQuorumStep(ctx context.Context, step *control.QuorumStep, members []quorum.Member) error {
	kind := map[control.QuorumStepKind]quorum.ChangeKind{
		control.StageVoter: quorum.Stage, control.PromoteVoter: quorum.Promote, control.DemoteVoter: quorum.Demote, control.RemoveMember: quorum.Remove,
	}[step.Kind]
	if step.Kind == control.HandOver {
		return l.handOver(step)
	}
	bounded, cancel := context.WithTimeout(ctx, quorumStepTimeout)
	defer cancel()
	err := l.opts.Quorum.ChangeMembers(bounded, quorum.Change{Kind: kind, ID: step.Directory, Address: step.Address}, members)
	if err != nil {
		if ctx.Err() == nil {
			l.opts.Log.Warn("could not change the quorum", "step", kind.String(), "directory", step.Directory, "reason", step.Why, "error", err)
		}
		return err
	}
	l.opts.Log.Info("changed the quorum", "step", kind.String(), "directory", step.Directory, "address", step.Address, "reason", step.Why)
	return nil
}

// handOver transfers the leadership of the quorum to another voter. The other brokers send their
// requests to that voter as soon as it can decide changes.
func (l *Supervisor) handOver(step *control.QuorumStep) error {
	err := l.opts.Quorum.TransferTo(quorum.Member{ID: step.Directory, Address: step.Address})
	if errors.Is(err, quorum.ErrNotLeader) { // leadership has moved already
		return err
	}
	if err != nil {
		l.opts.Log.Warn("could not transfer the leadership of the quorum", "directory", step.Directory, "reason", step.Why, "error", err)
		return err
	}
	l.opts.Log.Info("transferred the leadership of the quorum", "directory", step.Directory, "address", step.Address, "reason", step.Why)
	return nil
}

// PrepareUnregister must be called before a broker is unregistered. If the broker is this
// controller itself, PrepareUnregister hands over the leadership of the quorum, so that the next
// controller unregisters the broker. If the handover fails, this controller has to unregister
// itself.
func (l *Supervisor) PrepareUnregister(id wire.BrokerID) {
	b := l.opts.Quorum.Image().Broker(id)
	if b != nil && b.Directory == l.opts.Self && l.CheckUnregister(id) == nil {
		l.StepDown(control.StepDown{Why: "an operator is about to remove the leader"})
	}
}

// RefuseAddVoter serves a client's request to add a voter. It always returns an error: the
// controller chooses the voters by itself. On the controller, the error is a [*control.Refusal]
// with the reason.
func (l *Supervisor) RefuseAddVoter(cluster *string, key control.VoterKey) error {
	view, _, leads := l.quorumView()
	if !leads {
		return quorum.ErrNotLeader
	}
	return control.RefuseAddVoter(l.opts.Quorum.Image(), view, cluster, key)
}

// CheckUnregister returns a refusal if the quorum would lose its majority without the broker that
// is to be unregistered. It returns nil if the majority remains, or if this node does not lead the
// quorum.
func (l *Supervisor) CheckUnregister(id wire.BrokerID) *control.Refusal {
	view, _, leads := l.quorumView()
	if !leads {
		return nil
	}
	return control.CheckUnregister(view, id)
}

// RemoveVoter removes a voter at a client's request. If the voter cannot be removed, the error is a
// [*control.Refusal] with the reason. To remove itself, this node hands over the leadership of the
// quorum, and returns [quorum.ErrNotLeader]: the next controller serves the request.
func (l *Supervisor) RemoveVoter(ctx context.Context, cluster *string, key control.VoterKey) error {
	view, status, leads := l.quorumView()
	if !leads {
		return quorum.ErrNotLeader
	}
	step, refusal := control.PlanRemoveVoter(l.opts.Quorum.Image(), view, cluster, key)
	if refusal != nil {
		return refusal
	}
	err := l.applyQuorumStep(ctx, step, status.Members)
	l.wakeLoops() // another broker can become a voter now
	if step.Kind == control.HandOver && err == nil {
		return quorum.ErrNotLeader // the next controller removes this one
	}
	return err
}
