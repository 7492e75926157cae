package moves

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// maxDrainRounds is how many rounds of moves a drain makes. Each round moves the replicas that the
// broker holds when the round begins. Another one is needed if the broker was given new replicas
// meanwhile.
const maxDrainRounds = 5

// Drain moves all replicas off a broker. It cordons the broker first, and the broker stays cordoned
// until [Uncordon] is called. The replicas of a broker that is down or was removed are
// copied from the other replicas in sync.
//
// Drain calls report for each step, one call after the other. If report is nil, steps are not
// reported.
//
// If all other brokers have a replica of a partition already, the replica on this broker cannot
// move. Drain then moves this broker's other replicas, and returns an error that names the topics
// of the replicas that stay.
//
// Without Options.Wait, Drain returns when the moves are under way. If it fails before any move
// was begun, it restores the cordon setting that the broker had before. If the broker stays
// cordoned after a failure, the error is a [CordonRemainsError].
func Drain(ctx context.Context, c *operate.Client, broker int32, o Options, report func(Event)) error {
	const unregister = false
	return newDrain(c, broker, o, report).run(ctx, unregister)
}

// Decommission drains a broker like [Drain], and unregisters it when it holds no replicas
// any more. If that broker runs kraftgo, it then shuts down. Without Options.Wait, Decommission
// begins the moves and returns. When the moves are complete, another call unregisters the broker.
func Decommission(ctx context.Context, c *operate.Client, broker int32, o Options, report func(Event)) error {
	const unregister = true
	return newDrain(c, broker, o, report).run(ctx, unregister)
}

// CordonRemainsError is the error of a drain that failed and left its broker cordoned.
type CordonRemainsError struct {
	Broker int32
	Err    error // why the drain failed
}

// Error implements error. The text of Err may come from a broker, and end with a full stop. Error
// removes the full stop, since more text follows.
func (e *CordonRemainsError) Error() string {
	return fmt.Sprintf("%s. The broker stays cordoned: 'kraftgo node uncordon %d' ends that", strings.TrimSuffix(e.Err.Error(), "."), e.Broker)
}

// Unwrap returns why the drain failed.
func (e *CordonRemainsError) Unwrap() error { return e.Err }

// IncompleteDrainError is the reason of the error of a drain without Options.Wait that has begun to move some
// replicas, and cannot move the others.
type IncompleteDrainError struct {
	Moving, Staying int   // replicas
	Err             error // why some stay
}

// Error implements error.
func (e *IncompleteDrainError) Error() string {
	return fmt.Sprintf("%s %s moving, and %d %s: %v", plural.Count(e.Moving, "partition"), plural.Pick(e.Moving, "is", "are"), e.Staying, plural.Pick(e.Staying, "stays", "stay"), e.Err)
}

// Unwrap returns why some replicas stay.
func (e *IncompleteDrainError) Unwrap() error { return e.Err }

// incompleteErr returns nil if all replicas can move.
func (p drainPlan) incompleteErr() error {
	if p.stuckErr == nil {
		return nil
	}
	return operate.Refuse("%w", &IncompleteDrainError{Moving: p.replicas - p.staying, Staying: p.staying, Err: p.stuckErr})
}

// PlanDrain returns the moves that [Drain] would begin now, and how many replicas would stay on the broker. It
// changes nothing, and refuses what Drain refuses.
func PlanDrain(ctx context.Context, c *operate.Client, broker int32) (_ Plan, staying int, _ error) {
	_, plan, err := checkDrain(ctx, c, broker)
	return plan.Plan, plan.staying, err
}

// checkDrain returns why a drain cannot begin, or else its first round.
func checkDrain(ctx context.Context, c *operate.Client, broker int32) (_ *Layout, plan drainPlan, _ error) {
	layout, err := ReadLayout(ctx, c)
	if err != nil {
		return nil, plan, err
	}
	if err := c.CheckNothingHidden(ctx, layout.Brokers, broker); err != nil {
		return nil, plan, err
	}
	if !layout.isRegistered(broker) && layout.replicasOfUnlisted()[broker] == 0 {
		return nil, plan, operate.RefuseUnregistered(broker)
	}
	// A drain that can move nothing is refused before it cordons the broker. Otherwise the cordon
	// might remain after the failure, and could keep topics from being created.
	plan = layout.planDrain(broker)
	if plan.stuckErr != nil && len(plan.assignments) == 0 {
		return nil, plan, plan.stuckErr
	}
	return layout, plan, nil
}

// drain moves all replicas off one broker.
type drain struct {
	client  *operate.Client
	broker  int32
	options Options
	report  func(Event)
	begun   bool // a move was begun, or may have been
}

func newDrain(c *operate.Client, broker int32, o Options, report func(Event)) *drain {
	if report == nil {
		report = func(Event) {}
	}
	return &drain{client: c, broker: broker, options: o, report: report}
}

// run drains the broker, and then unregisters it if unregister is true.
func (d *drain) run(ctx context.Context, unregister bool) error {
	setup, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	layout, _, err := checkDrain(setup, d.client, d.broker)
	if err != nil {
		return err
	}
	if !layout.isRegistered(d.broker) {
		// The broker was unregistered before, and has replicas still. It cannot be cordoned or
		// unregistered.
		d.report(DrainStarted{Broker: d.broker})
		const unregister = false
		return d.moveAll(ctx, unregister)
	}
	configBroker, err := operate.ChooseConfigBroker(layout.Brokers, d.broker)
	if err != nil {
		return err
	}
	before, describeErr := describeCordon(setup, d.client, configBroker, d.broker)
	err = setCordon(setup, d.client, layout.Brokers, d.broker, allLogDirs)
	if errors.Is(err, kerr.InvalidRequest) || errors.Is(err, kerr.InvalidConfig) { // the cluster cannot cordon brokers
		d.report(DrainStarted{Broker: d.broker, NotCordoned: true})
		return d.moveAll(ctx, unregister)
	}
	if err != nil {
		return err
	}
	d.report(DrainStarted{Broker: d.broker})
	if err = d.moveAll(ctx, unregister); err == nil {
		return nil
	}
	if !d.begun && !before.all && describeErr == nil && d.restoreCordon(ctx, configBroker, before) == nil {
		return err
	}
	return operate.Refuse("%w", &CordonRemainsError{Broker: d.broker, Err: err})
}

// restoreCordon sets the broker's cordon setting back to its value from before the drain. It does
// so even if ctx has ended, since that may be why the drain failed.
func (d *drain) restoreCordon(ctx context.Context, configBroker int32, before cordon) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), operate.RequestTimeout)
	defer cancel()
	return alterBrokerConfig(ctx, d.client, configBroker, d.broker, config.CordonedLogDirs, before.value)
}

// moveAll moves all replicas off the broker, and then unregisters it if unregister is true. Without
// options.Wait it returns when the moves have begun.
func (d *drain) moveAll(ctx context.Context, unregister bool) error {
	for range maxDrainRounds {
		holdsNothing, err := d.moveRound(ctx)
		switch {
		case err != nil:
			return err
		case holdsNothing && unregister:
			return d.unregister(ctx)
		case holdsNothing:
			d.report(BrokerDrained{d.broker})
			return nil
		case !d.options.Wait:
			return nil
		}
	}
	return operate.Refuse("broker %d is given new replicas again and again: see 'kraftgo node describe %d'", d.broker, d.broker)
}

// moveRound moves the replicas that the broker holds now to other brokers. holdsNothing says that
// there were none.
func (d *drain) moveRound(ctx context.Context) (holdsNothing bool, err error) {
	planning, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	layout, err := ReadLayout(planning, d.client)
	if err != nil {
		return false, err
	}
	plan := layout.planDrain(d.broker)
	switch {
	case plan.replicas == 0:
		return true, nil
	case plan.stuckErr != nil && len(plan.assignments) == 0:
		return false, plan.stuckErr
	}
	d.report(DrainPlanned{Broker: d.broker, Replicas: plan.replicas, Plan: plan.Plan})
	begun, err := moveReplicas(ctx, d.client, plan.assignments, d.options, d.report)
	d.begun = d.begun || begun
	if err == nil && !d.options.Wait {
		err = plan.incompleteErr() // with Wait, the next round returns why replicas stay
	}
	return false, err
}

// movesOffBroker returns the moves of a drain's plan and the moves off the broker that are under
// way already, so that the drain waits for all of them.
func (l *Layout) movesOffBroker(plan Plan, broker int32) []Assignment {
	out := plan.Assignments()
	planned := map[operate.TopicPartition]bool{}
	for _, a := range out {
		planned[a.at()] = true
	}
	for at, r := range l.Reassignments {
		if slices.Contains(r.Removing, broker) && !planned[at] {
			out = append(out, Assignment{at.Topic, at.Partition, r.Target()})
		}
	}
	return out
}

func (d *drain) unregister(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	if err := d.client.UnregisterBroker(ctx, fmt.Sprintf("unregister broker %d", d.broker), d.broker); err != nil {
		return err
	}
	d.report(BrokerDecommissioned{d.broker})
	return nil
}
