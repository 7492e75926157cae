package moves

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// EnableBalancer turns the balancer on or off for all brokers. Moves that are under way go on.
func EnableBalancer(ctx context.Context, c *operate.Client, on bool) error {
	return c.ChangeSettings(ctx, operate.Resource{Type: kmsg.ConfigResourceTypeBroker}, []operate.SettingChange{{Name: "cluster.balance.enable", Value: new(strconv.FormatBool(on))}})
}
