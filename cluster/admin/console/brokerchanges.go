package console

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
)

// movesChange returns the change that begins the moves of a plan.
func (v *visit) movesChange(plan moves.Plan, command string) *change {
	if len(plan.Moves) == 0 {
		return &change{summary: "No partition has to move.", notes: plan.Problems}
	}
	t := newTable("", "Topic", "#Partition", "Replicas now", "Afterwards", "#To copy", "Reason")
	var shrinking []string
	for _, m := range plan.Moves {
		if len(m.To) < len(m.From) {
			shrinking = append(shrinking, m.Topic)
		}
		t.add(text(m.Topic), plainNumber(m.Partition), text(operate.FormatIDs(m.From)), text(operate.FormatIDs(m.To)), size(m.Bytes), text(m.Why))
	}
	if slices.Sort(shrinking); len(shrinking) > 0 {
		plan.Problems = append(plan.Problems, "These topics will have a lower replication factor: "+operate.FormatNames(slices.Compact(shrinking)))
	}
	return &change{
		summary: fmt.Sprintf("The replicas of %s will change, with %s to copy. All reassignments start at once; the command can do a few at a time, with --watch.", counted(len(plan.Moves), "partition"), operate.FormatBytes(plan.Bytes())),
		notes:   plan.Problems, preview: t, button: "Start reassignments", Done: "The reassignments have started.", next: "/brokers", Command: command,
		apply: func(ctx context.Context) error {
			return moves.MoveReplicas(ctx, v.cluster, plan.Assignments(), moves.Options{IsPlanned: true}, nil)
		},
		// Sizes and rates decide which moves are planned, and traffic changes them.
		stillHolds: func(ctx context.Context) (bool, error) {
			now, err := v.cluster.PartitionStates(ctx)
			return !slices.ContainsFunc(plan.Moves, func(m moves.Move) bool { return moves.IsOutdated(now, m) }), err
		},
	}
}

func planBalance(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	plan, err := moves.PlanMoves(ctx, v.cluster, moves.Goals{Spread: true, Racks: true})
	c := v.movesChange(plan, v.command("reassign plan", nil, "--spread --racks --out plan.json")+" &&\n"+v.command("reassign apply", []string{"plan.json"}))
	if b, _ := v.cluster.Balancer(ctx); b != nil { // nil after an error
		leftAlone := slices.DeleteFunc(b.LeftAlone, func(topic string) bool {
			return !slices.ContainsFunc(plan.Moves, func(m moves.Move) bool { return m.Topic == topic })
		})
		if len(leftAlone) > 0 {
			c.notes = append(c.notes, "The plan moves topics that were assigned by hand or have balance=never: "+operate.FormatNames(leftAlone))
		}
	}
	return c, err
}

func (v *visit) brokerParam() (int32, error) {
	id, err := parseNumber("broker", v.param("broker"), 0, 1<<31-1)
	return int32(id), err
}

func planDrain(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	id, err := v.brokerParam()
	if err != nil {
		return nil, err
	}
	plan, staying, err := moves.PlanDrain(ctx, v.cluster, id)
	if err != nil {
		return nil, err
	}
	c := v.movesChange(plan, "")
	if staying > 0 {
		c.summary += " The broker will not be empty: it keeps " + counted(staying, "partition") + "."
	}
	c.summary = "The broker will be cordoned, and gets no new replicas until it is uncordoned. " + c.summary + " The drain plans again with the sizes of that moment, and so may choose other brokers."
	c.button, c.confirm, c.next, c.Command = "Drain", itoa(id), "/brokers", v.command("node drain", []string{itoa(id)})
	c.Done = fmt.Sprintf("Broker %d is cordoned, and its replicas are moving.", id)
	replicasAfter := map[operate.TopicPartition]int{}
	for _, m := range plan.Moves {
		replicasAfter[operate.TopicPartition{Topic: m.Topic, Partition: m.Partition}] = len(m.To)
	}
	c.stillHolds, c.basis = nil, []any{replicasAfter, staying}
	c.apply = func(ctx context.Context) error {
		err := moves.Drain(ctx, v.cluster, id, moves.Options{}, nil)
		if incomplete, ok := errors.AsType[*moves.IncompleteDrainError](err); ok {
			c.Done = fmt.Sprintf("Broker %d is cordoned. %v.", id, incomplete)
			return nil
		}
		return err
	}
	return c, nil
}

func planUncordon(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	id, err := v.brokerParam()
	if err == nil {
		_, err = v.cluster.Broker(ctx, id)
	}
	return &change{
		summary: "The broker will get new replicas again.", button: "Uncordon", Done: fmt.Sprintf("Broker %d is not cordoned any more.", id), next: "/brokers",
		Command: v.command("node uncordon", []string{itoa(id)}), apply: func(ctx context.Context) error { return moves.Uncordon(ctx, v.cluster, id) },
	}, err
}

func planElect(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	m, err := v.metadata(ctx)
	t, partitions := newTable("", "Topic", "#Partition", "#Leader now", "#Preferred"), kadm.TopicsSet{}
	for _, topic := range m.Topics.Sorted() {
		for _, p := range topic.Partitions.Sorted() {
			if len(p.Replicas) > 0 && p.Leader != p.Replicas[0] && slices.Contains(p.ISR, p.Replicas[0]) {
				t.add(text(p.Topic), plainNumber(p.Partition), plainNumber(p.Leader), plainNumber(p.Replicas[0]))
				partitions.Add(p.Topic, p.Partition)
			}
		}
	}
	if len(t.Rows) == 0 {
		return &change{summary: "Each partition is led by its preferred replica, or that replica is not in sync."}, err
	}
	c := &change{summary: "The preferred replica will lead " + counted(len(t.Rows), "partition") + " again.", preview: t, button: "Elect", next: "/brokers", Command: v.command("topic elect", nil, "--all")}
	c.apply = func(ctx context.Context) error {
		result, err := moves.ElectLeaders(ctx, v.cluster, partitions, false)
		if c.Done = "Elected " + counted(result.Elected, "leader") + "."; err != nil {
			return err
		}
		return result.Err
	}
	return c, err
}

func planCancelMoves(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	underWay, err := moves.UnderWay(ctx, v.cluster)
	if len(underWay) == 0 {
		return &change{summary: "No partition is being reassigned."}, err
	}
	t, partitions := newTable("", "Topic", "#Partition", "Adding", "#Copied"), kadm.TopicsSet{}
	changesOf := func(m moves.MoveStatus) string { return fmt.Sprint(m.Adding, m.Removing) }
	reviewed := map[operate.TopicPartition]string{}
	for _, m := range underWay {
		t.add(text(m.Topic), plainNumber(m.Partition), text(operate.FormatIDs(m.Adding)), size(m.Copied))
		partitions.Add(m.Topic, m.Partition)
		reviewed[operate.TopicPartition{Topic: m.Topic, Partition: m.Partition}] = changesOf(m)
	}
	c := &change{
		summary: "These partitions will keep the replicas that they had, unless their reassignments are complete by then.", preview: t,
		button: "Cancel reassignments", next: "/brokers", Command: v.command("reassign cancel", nil, "--all"),
	}
	// Some moves of a large reassignment end during every review, which must not keep the user from cancelling the rest.
	c.stillHolds = func(ctx context.Context) (bool, error) {
		now, err := moves.UnderWay(ctx, v.cluster)
		return len(now) > 0 && !slices.ContainsFunc(now, func(m moves.MoveStatus) bool {
			before, ok := reviewed[operate.TopicPartition{Topic: m.Topic, Partition: m.Partition}]
			return ok && before != changesOf(m)
		}), err
	}
	c.apply = func(ctx context.Context) error {
		n, err := moves.Cancel(ctx, v.cluster, partitions)
		c.Done = "Cancelled " + counted(n, "reassignment") + "."
		if ended := len(underWay) - n; ended > 0 {
			c.Done += " " + counted(ended, "other") + " had ended since the review."
		}
		return err
	}
	return c, err
}
