package groupcmd

import (
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// deleteOffsets is 'kraftgo group delete' with --topic.
func deleteOffsets(c *cli.Context, names []string) error {
	choices, err := cmdline.ReadTopicChoices(c)
	if err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		var errs []error
		for _, group := range names {
			for _, choice := range choices {
				if err := groups.DeleteOffsets(s.Ctx, s.Cluster, group, choice.Topic, choice.Partitions...); err != nil {
					errs = append(errs, err)
					continue
				}
				where := choice.Topic
				if choice.Partitions != nil {
					where += ":" + operate.FormatIDs(choice.Partitions)
				}
				fmt.Fprintf(c.App.Writer, "deleted the offsets of group %s in %s\n", escape.Name(group), escape.Line(where))
			}
		}
		return errors.Join(errs...)
	})
}
