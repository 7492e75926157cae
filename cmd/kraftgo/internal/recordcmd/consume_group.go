package recordcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// readGroupFlags checks --group, and reads --group-protocol.
func (r *consumeRun) readGroupFlags(c *cli.Context) error {
	r.commits = r.group != ""
	r.groupProtocol = groups.GroupType(c.String("group-protocol"))
	switch {
	case c.IsSet("group") && r.group == "":
		return errors.New("--group is empty")
	case !c.IsSet("group-protocol"):
	case r.group == "":
		return errors.New("--group-protocol needs --group")
	case r.groupProtocol != groups.ClassicGroup && r.groupProtocol != groups.ConsumerGroup:
		return fmt.Errorf("--group-protocol %q: want classic or consumer", r.groupProtocol)
	}
	return nil
}

// checkGroupProtocol refuses a protocol that the cluster does not have. The client would silently
// use the classic one.
func (r *consumeRun) checkGroupProtocol(s *connection.Session) error {
	if r.group != "" && groups.IsShareGroup(s.Ctx, s.Cluster, r.group) {
		return exit.Refuse("group %s is a share group: use --share in place of --group, or another name", escape.Name(r.group))
	}
	if r.groupProtocol != groups.ConsumerGroup || !r.insistsOnProtocol {
		return nil
	}
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Group, q.MemberID, q.MemberEpoch = r.group, rand.Text(), -1 // the leave of an unknown member changes nothing
	a, err := q.RequestWith(s.Ctx, s.Client)
	switch {
	case err != nil:
		return operate.WrapError("use --group-protocol consumer", err)
	case a.ErrorCode == kerr.UnsupportedVersion.Code:
		return exit.Refuse("the cluster does not offer --group-protocol consumer. %s", *cmp.Or(a.ErrorMessage, new("Leave the flag out")))
	}
	return nil
}

// groupOptions returns the options of a client that is a member of the group. Records are marked
// once they are printed, and only marked records are committed. A rebalance waits until fetched
// records are printed and marked.
func (r *consumeRun) groupOptions(c *cli.Context) []kgo.Opt {
	commit := func(ctx context.Context, client *kgo.Client, _ map[string][]int32) {
		if err := client.CommitMarkedOffsets(ctx); err != nil {
			fmt.Fprintln(c.App.ErrWriter, "kraftgo: commit before a rebalance:", err)
		}
	}
	out := []kgo.Opt{
		kgo.ConsumerGroup(r.group), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { r.assigned.Store(true) }),
	}
	if r.commits {
		out = append(out, kgo.AutoCommitMarks(), kgo.AutoCommitInterval(time.Second), kgo.OnPartitionsRevoked(commit))
	} else {
		out = append(out, kgo.DisableAutoCommit())
	}
	if r.groupProtocol == groups.ConsumerGroup {
		out = append(out, kgo.ServerSideBalancer())
	}
	return out
}
