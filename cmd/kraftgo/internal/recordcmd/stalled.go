package recordcmd

import (
	"context"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/transactions"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
)

const (
	// explainAfter is a time without any acknowledgement or assignment. After this time, a command asks
	// the cluster for the reason.
	explainAfter = 5 * time.Second
	// explainTimeout is how long all requests for the reason may take together.
	explainTimeout = 3 * time.Second
)

// explainStall asks the cluster why it acknowledges no records that are sent to a topic, or to one
// partition of it. The parameter partition may be records.AnyPartition. allInSync says that the producer
// waits for all replicas in sync, and inTransaction that it writes in a transaction. The result is
// "" if the cluster knows no reason.
func explainStall(ctx context.Context, c *cli.Context, topic string, partition int32, allInSync, inTransaction bool) string {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	s, err := connection.OpenWithin(ctx, c, explainTimeout)
	if err != nil {
		return err.Error()
	}
	defer s.Close()
	var partitions []int32 // nil stands for all partitions
	if partition != records.AnyPartition {
		partitions = []int32{partition}
	}
	problems, err := health.WriteProblems(s.Ctx, s.Cluster, topic, partitions, allInSync)
	if err == nil && len(problems) == 0 && inTransaction {
		problems, _ = transactions.CoordinatorProblems(s.Ctx, s.Cluster) // an error means that no transaction was ever begun
	}
	if err != nil {
		return err.Error()
	}
	return joinTexts(problems)
}

func joinTexts(problems []operate.Problem) string {
	texts := make([]string, len(problems))
	for i, p := range problems {
		texts[i] = p.Text
	}
	return strings.Join(texts, "; ")
}
