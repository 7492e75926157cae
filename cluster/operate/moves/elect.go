package moves

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// ElectionResult counts the partitions for which leaders were to be elected.
type ElectionResult struct {
	Elected   int   // that got a new leader
	NotNeeded int   // whose leader did not have to change
	Err       error // names partitions whose election failed, and why; nil: there are none
}

// ElectLeaders makes the preferred replica of each partition the leader again, if that replica is
// in sync. It does so for the given partitions, or for all if partitions is nil. With unclean, it
// instead elects leaders for those of the partitions that have none. The new leader is the live
// replica with the most complete log. Records that are only on other replicas are lost.
func ElectLeaders(ctx context.Context, c *operate.Client, partitions kadm.TopicsSet, unclean bool) (ElectionResult, error) {
	if partitions != nil && len(partitions) == 0 {
		return ElectionResult{}, nil // a request without partitions is for all partitions
	}
	request := kmsg.NewPtrElectLeadersRequest()
	request.TimeoutMillis = int32(operate.RequestTimeout.Milliseconds())
	doing := "elect preferred leaders"
	if unclean {
		request.ElectionType, doing = 1, "elect leaders uncleanly"
	}
	for _, t := range partitions.IntoList() {
		topic := kmsg.NewElectLeadersRequestTopic()
		topic.Topic, topic.Partitions = t.Topic, t.Partitions
		request.Topics = append(request.Topics, topic)
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return ElectionResult{}, operate.WrapError(doing, err)
	}
	return newElectionResult(response), nil
}

func newElectionResult(response *kmsg.ElectLeadersResponse) ElectionResult {
	var out ElectionResult
	var failed []error
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err := operate.WrapCode("elect a leader of "+operate.TopicPartition{Topic: t.Topic, Partition: p.Partition}.String(), p.ErrorCode, p.ErrorMessage)
			switch {
			case err == nil:
				out.Elected++
			case errors.Is(err, kerr.ElectionNotNeeded):
				out.NotNeeded++
			default:
				failed = append(failed, err)
			}
		}
	}
	out.Err = operate.JoinErrors(failed)
	return out
}
