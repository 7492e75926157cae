package cmdline

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
)

// PartitionerHelp is the sentence about the values of [PartitionerFlag], for a command's description.
const PartitionerHelp = "'kraftgo produce --help' says which clients use each HASH."

// PartitionerFlag returns --partitioner for a command that writes records.
func PartitionerFlag() cli.Flag {
	return &cli.StringFlag{Name: "partitioner", Usage: "choose the partition of each key by `HASH`: " + records.PartitionerNames}
}

// ReadPartitioner returns the value of [PartitionerFlag], or nil if it is not set.
func ReadPartitioner(c *cli.Context) (records.Partitioner, error) {
	return records.ParsePartitioner(c.String("partitioner"))
}
