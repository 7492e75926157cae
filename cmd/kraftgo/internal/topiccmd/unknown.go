package topiccmd

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// warnOfUnknownSettings names the topics whose settings the user may not see.
func warnOfUnknownSettings(c *cli.Context, topics []operate.TopicDescription) {
	names := rights.GrantNames(c)
	for _, d := range topics {
		if d.Configs != nil {
			continue
		}
		names.Names = map[string][]string{"TOPIC": {d.Topic}}
		commands, _ := names.Commands("describe-configs topic TOPIC")
		output.PrintNote(c, "warning: the settings of topic %s are unknown, since this user may not describe them. A super user allows it with: %s", d.Topic, commands[0])
	}
}

// warnOfUnknownDisks keeps a user from taking partitions without a report for empty and intact.
func warnOfUnknownDisks(c *cli.Context, sizes map[operate.TopicPartition]operate.PartitionSize) {
	unknown := 0
	for _, size := range sizes {
		if size.Bytes == nil {
			unknown++
		}
	}
	if unknown > 0 {
		output.PrintNote(c, "warning: the bytes and the disks of %s are unknown: this user may not describe the cluster, or no leader has reported them", plural.Count(unknown, "partition"))
	}
}
