package operate

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

// RackTraffic returns what some brokers have sent to other racks, and how many of them have reported it.
func (c *Client) RackTraffic(ctx context.Context, brokers []*Broker) (sum measure.RackTraffic, reported int) {
	var mu sync.Mutex // guards the results
	var calls sync.WaitGroup
	for _, b := range brokers {
		if b.Rack == "" || b.Unreachable {
			continue
		}
		calls.Go(func() {
			var t measure.RackTraffic
			r, err := c.DescribeBrokerFully(ctx, b.ID, []string{measure.RackTrafficSetting})
			if err != nil || json.Unmarshal([]byte(ValuesOf(r)[measure.RackTrafficSetting]), &t) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			sum.Replication += t.Replication
			sum.Bucket += t.Bucket
			sum.Consumers += t.Consumers
			reported++
		})
	}
	calls.Wait()
	return sum, reported
}
