package topiccmd

import (
	"bufio"
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
)

// internalLosses says what is lost when an internal topic is deleted.
var internalLosses = map[string]string{
	"__consumer_offsets":  "the committed offsets of all groups are lost with it",
	"__transaction_state": "the state of all transactions is lost with it",
}

// confirmInternal asks the user to confirm that internal topics are to be deleted. It returns an
// error if the user does not. If --yes is set, or if the command runs in a script, it returns nil
// without a question.
func confirmInternal(c *cli.Context, s *connection.Session, topics []string) error {
	if c.Bool("yes") || !terminal.IsTypedByHand(c) {
		return nil
	}
	m, err := s.Admin.Metadata(s.Ctx, topics...)
	if err != nil {
		return operate.WrapError("look up the topics", err)
	}
	in := bufio.NewReader(c.App.Reader)
	for _, name := range topics {
		if !m.Topics[name].IsInternal {
			continue
		}
		loss := internalLosses[name]
		if loss == "" {
			loss = "the data that brokers keep in this topic is lost"
		}
		question := fmt.Sprintf("%s is a topic that brokers keep for themselves: %s. Type its name to delete it: ", name, loss)
		if !s.Ask(c, in, question, name) {
			return fmt.Errorf("topic %s is kept, and nothing was deleted", name)
		}
	}
	// The requests of a session have to end within connection.RequestTimeout. Renew starts this time
	// again, since the user may have taken longer than that to answer.
	s.Renew(context.WithoutCancel(c.Context))
	return nil
}
