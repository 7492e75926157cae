package operate

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeStreamsGroup sets the state, coordinator and members of a group of the type [StreamsGroup]. A
// member's assignment has the partitions that its active tasks read.
func (c *Client) describeStreamsGroup(ctx context.Context, out *GroupDescription) error {
	doing := "describe group " + out.Group
	coordinator := c.admin.FindGroupCoordinators(ctx, out.Group)[out.Group]
	if coordinator.Err != nil {
		return WrapError(doing, coordinator.Err)
	}
	request := kmsg.NewPtrStreamsGroupDescribeRequest()
	request.Groups = []string{out.Group}
	response, err := requestTo[*kmsg.StreamsGroupDescribeResponse](ctx, c, coordinator.NodeID, request)
	if err == nil && len(response.Groups) != 1 {
		err = kerr.GroupIDNotFound
	}
	if err != nil {
		return WrapError(doing, err)
	}
	g := response.Groups[0]
	sources := map[string][]string{} // by subtopology
	if g.Topology != nil {
		for _, s := range g.Topology.Subtopologies {
			sources[s.SubtopologyID] = s.SourceTopics
			for _, t := range s.RepartitionSourceTopics {
				sources[s.SubtopologyID] = append(sources[s.SubtopologyID], t.Topic)
			}
		}
	}
	out.State, out.Coordinator = g.State, coordinator.NodeID
	for _, m := range g.Members {
		assignment := kadm.TopicsSet{}
		for _, tasks := range m.Assignment.ActiveTasks {
			for _, topic := range sources[tasks.SubtopologyID] {
				assignment.Add(topic, tasks.Partitions...)
			}
		}
		out.Members = append(out.Members, newGroupMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, assignment))
	}
	return wrapCode(doing, g.ErrorCode, g.ErrorMessage)
}
