package calls

import (
	"context"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// JudgeCuts asks the controller whether followers on a broker may cut their logs. The verdicts are
// in the order of the list.
func (c *Client) JudgeCuts(ctx context.Context, broker wire.BrokerID, list []replica.Cut) ([]replica.Verdict, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	request := lifecycle.CutsRequest{Broker: broker}
	for _, cut := range list {
		request.Cuts = append(request.Cuts, control.Cut{
			Partition: cut.Partition, LeaderEpoch: cut.LeaderEpoch, LastEpoch: cut.End.LastEpoch, Committed: cut.Committed, WasKept: cut.WasKept,
		})
	}
	verdicts, err := callControllerJSON[lifecycle.CutsRequest, []control.Verdict](ctx, c, callJudgeCuts, request)
	if err != nil {
		return nil, err
	}
	if len(verdicts) != len(list) {
		return nil, fmt.Errorf("the response has %d verdicts, want %d", len(verdicts), len(list))
	}
	out := make([]replica.Verdict, len(list))
	for i, v := range verdicts {
		out[i] = replica.Verdict{IsAllowed: v == control.CutAllowed, IsForbidden: v == control.CutForbidden}
	}
	return out, nil
}
