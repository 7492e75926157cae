package operate

import (
	"context"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/measure"
)

// JoinProblems returns why the coordinator of a group takes no new group or member. The result is
// empty if it reports no reason.
func (c *Client) JoinProblems(ctx context.Context, group string) ([]Problem, error) {
	s, err := c.listBrokers(ctx)
	if err != nil {
		return nil, err
	}
	found := c.admin.FindGroupCoordinators(ctx, group)[group]
	if found.Err != nil {
		return nil, WrapError("find the coordinator of group "+group, found.Err)
	}
	reports := c.resourceReports(ctx, &s, func(id int32) bool { return id == found.NodeID })
	return reports.reachedBounds(bounds.Groups, bounds.Members), nil
}

// resourceReports returns what some brokers tell of their disks and their memory.
func (c *Client) resourceReports(ctx context.Context, s *Survey, isChosen func(broker int32) bool) brokerReports {
	var mu sync.Mutex // guards reports
	reports := brokerReports{}
	isAsked := func(b *Broker) bool { return s.answers(b.ID) && isChosen(b.ID) }
	requestEachBroker(ctx, s.Brokers, isAsked, func(ctx context.Context, b *Broker) {
		if r, err := c.describeBrokerFully(ctx, b.ID, []string{measure.RoomSetting, bounds.StatusSetting}); err == nil {
			mu.Lock()
			defer mu.Unlock()
			reports[b.ID] = valuesOf(r)
		}
	})
	return reports
}

func (r brokerReports) fullDisks() []Problem {
	var h Health
	eachBroker((*Health).assessRoom)(&h, decodeReports[[]measure.Room](r, measure.RoomSetting, "", newGaps()))
	return h.Problems
}

// reachedBounds returns a problem for each broker that refuses one of the kinds.
func (r brokerReports) reachedBounds(kinds ...bounds.Kind) (out []Problem) {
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
