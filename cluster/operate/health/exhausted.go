package health

import (
	"context"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// JoinProblems returns why the coordinator of a group takes no new group or member. The result is
// empty if it reports no reason.
func JoinProblems(ctx context.Context, c *operate.Client, group string) ([]operate.Problem, error) {
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	found := c.Admin.FindGroupCoordinators(ctx, group)[group]
	if found.Err != nil {
		return nil, operate.WrapError("find the coordinator of group "+group, found.Err)
	}
	reports := resourceReports(ctx, c, &s, func(id int32) bool { return id == found.NodeID })
	return reports.reachedBounds(bounds.Groups, bounds.Members), nil
}

// resourceReports returns what some brokers tell of their disks and their memory.
func resourceReports(ctx context.Context, c *operate.Client, s *operate.Survey, isChosen func(broker int32) bool) brokerReports {
	var mu sync.Mutex // guards reports
	reports := brokerReports{}
	isAsked := func(b *operate.Broker) bool { return s.Answers(b.ID) && isChosen(b.ID) }
	operate.RequestEachBroker(ctx, s.Brokers, isAsked, func(ctx context.Context, b *operate.Broker) {
		if r, err := c.DescribeBrokerFully(ctx, b.ID, []string{measure.RoomSetting, bounds.StatusSetting}); err == nil {
			mu.Lock()
			defer mu.Unlock()
			reports[b.ID] = operate.ValuesOf(r)
		}
	})
	return reports
}

func (r brokerReports) fullDisks() []operate.Problem {
	var h Health
	eachBroker((*Health).assessRoom)(&h, decodeReports[[]measure.Room](r, measure.RoomSetting, "", newGaps()))
	return h.Problems
}

// reachedBounds returns a problem for each broker that refuses one of the kinds.
func (r brokerReports) reachedBounds(kinds ...bounds.Kind) (out []operate.Problem) {
	for id, statuses := range decodeReports[[]bounds.Status](r, bounds.StatusSetting, "", newGaps()) {
		for _, s := range statuses {
			if s.IsRefusing && slices.ContainsFunc(kinds, func(k bounds.Kind) bool { return k.String() == s.Kind }) {
				out = append(out, memoryProblem(id, s))
			}
		}
	}
	sortByText(out)
	return out
}
