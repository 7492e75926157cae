package recordcmd

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// newConsumer returns a client, and the function that closes it. If the coordinator of its group does
// not let it in, that is printed: the library only tries again. The group is "" if there is none.
func (r *consumeRun) newConsumer(c *cli.Context, group string, options []kgo.Opt) (_ *kgo.Client, closeClient func(), _ error) {
	life, abandon := context.WithCancel(context.WithoutCancel(c.Context))
	client, err := kgo.NewClient(append(options, kgo.WithContext(life))...)
	if err != nil {
		abandon()
		return nil, nil, err
	}
	ctx, stopWatching := context.WithCancel(life)
	var watching sync.WaitGroup
	var wasRefused bool
	if group != "" {
		watching.Go(func() { wasRefused = r.explainJoin(ctx, c, client, group) })
	}
	return client, func() {
		defer abandon()
		stopWatching()
		watching.Wait()
		if wasRefused && !r.assigned.Load() {
			abandon() // it has no group to leave, and would go on joining for its whole session timeout
		}
		client.CloseAllowingRebalance()
	}, nil
}

// explainJoin waits for explainAfter. If the run has got nothing from its group by then, and the
// coordinator tells why, it prints that and returns true.
func (r *consumeRun) explainJoin(ctx context.Context, c *cli.Context, client *kgo.Client, group string) bool {
	if !backoff.Sleep(ctx, explainAfter) {
		return false
	}
	if r.assigned.Load() {
		return false
	}
	problems, _ := health.JoinProblems(ctx, operate.NewClient(client), group) // the client reports outages itself
	if len(problems) == 0 {
		return false
	}
	fmt.Fprintf(c.App.ErrWriter, "kraftgo: nothing has come from group %s yet: %s. Still waiting\n", escape.Name(group), joinTexts(problems))
	return true
}
