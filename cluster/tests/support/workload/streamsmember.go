package workload

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsGroup has members of KIP-1071. Its topology reads CompactedTopic, and has state.
const streamsGroup = "workload-streams"

var streamsTopology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
	SubtopologyID: "0", SourceTopics: []string{CompactedTopic},
	StateChangelogTopics: []kmsg.TopicInfo{{Topic: streamsGroup + "-changelog", ReplicationFactor: 3}},
}}}

// streamsHeartbeat sends a heartbeat of KIP-1071. Like the Java client, the member reports its tasks only after a
// change or an error. Its copies of the state catch up after a few heartbeats.
func (m *groupMember) streamsHeartbeat(ctx context.Context) error {
	if m.id == "" {
		m.id = fmt.Sprint("m", m.random.Uint32())
	}
	request, numbers := kmsg.NewPtrStreamsGroupHeartbeatRequest(), slices.Sorted(maps.Keys(m.owned))
	request.Group, request.MemberID, request.MemberEpoch = m.group, m.id, m.epoch
	if m.epoch == 0 {
		request.RebalanceTimeoutMillis, request.ProcessID, request.Topology = int32(memberSession.Milliseconds()), &m.id, streamsTopology
		m.standbys, m.warmups = nil, nil
	}
	if m.epoch == 0 || m.mustReport {
		request.ActiveTasks, request.StandbyTasks, request.WarmupTasks = tasksOf(numbers), tasksOf(m.standbys), tasksOf(m.warmups)
	}
	const end = 1_000_000
	request.TaskOffsets, request.TaskEndOffsets = []kmsg.TaskOffset{}, []kmsg.TaskOffset{}
	for _, number := range slices.Concat(m.standbys, m.warmups) {
		request.TaskOffsets = append(request.TaskOffsets, kmsg.TaskOffset{SubtopologyID: "0", Partition: number, Offset: pick(m.random, []int64{0, 0, end})})
		request.TaskEndOffsets = append(request.TaskEndOffsets, kmsg.TaskOffset{SubtopologyID: "0", Partition: number, Offset: end})
	}
	m.mustReport = true
	sent := m.ledger.now()
	response, err := m.send(ctx, m.seed, request)
	if err != nil {
		return err
	}
	a := response.(*kmsg.StreamsGroupHeartbeatResponse)
	if err := kerr.ErrorForCode(a.ErrorCode); err != nil {
		return err
	}
	if m.epoch, m.mustReport = a.MemberEpoch, false; a.ActiveTasks != nil {
		standbys, warmups := numbersOf(a.StandbyTasks), numbersOf(a.WarmupTasks)
		if m.mustReport = !slices.Equal(standbys, m.standbys) || !slices.Equal(warmups, m.warmups); len(warmups) > len(m.warmups) {
			m.count("tasks warmed up")
		}
		numbers, m.standbys, m.warmups = numbersOf(a.ActiveTasks), standbys, warmups
	}
	m.own(numbers, sent)
	return nil
}

func tasksOf(numbers []int32) []kmsg.TaskIDs {
	if len(numbers) == 0 {
		return []kmsg.TaskIDs{}
	}
	return []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: numbers}}
}

func numbersOf(tasks []kmsg.TaskIDs) (numbers []int32) {
	for _, t := range tasks {
		numbers = append(numbers, t.Partitions...)
	}
	return numbers
}
