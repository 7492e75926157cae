package recordcmd

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/analysis"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// placeInTarget returns what hashes the keys for a target that exists, or nil if records are to keep their
// partitions. They can do that only with hasSameCount of partitions.
func placeInTarget(ctx context.Context, c *cli.Context, from, to *kgo.Client, source, target string, hasSameCount bool) *analysis.KeyPlacer {
	ofSource := &analysis.KeyPlacer{Ctx: ctx, Client: from, Topic: source}
	// The copy outlasts ctx, and sends what it has read.
	ofTarget := &analysis.KeyPlacer{Ctx: context.WithoutCancel(ctx), Client: to, Topic: target, Preferred: ofSource.Hash()}
	if !hasSameCount {
		ofTarget.Note = func(text string) { output.PrintNote(c, "note: %s", text) }
		return ofTarget
	}
	targetKeys, isConclusive := ofTarget.Evidence()
	sourceKeys, _ := ofSource.Evidence()
	switch {
	case targetKeys == 0: // the target has no hash to follow
		return nil
	case sourceKeys > 0 && ofTarget.Hash() == ofSource.Hash():
		return nil
	case sourceKeys == 0 && !isConclusive: // an earlier copy of keys without a hash may fit one by chance
		return nil
	}
	output.PrintNote(c, "note: keys are hashed with %s, like those in %s", ofTarget.Hash(), target)
	return ofTarget
}
