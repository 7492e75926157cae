//go:build linux || darwin

package servecmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// RecoverCommand returns 'kraftgo cluster recover'.
func RecoverCommand() *cli.Command {
	return &cli.Command{
		Name: "recover", Usage: "rebuild the metadata quorum from one stopped node, when a majority of voters is permanently lost",
		UsageText: "kraftgo cluster recover --data DIR [--yes | --follow RECOVERY [--yes] | --undo]",
		Description: cmdline.Example("  kraftgo cluster recover --data ./n3\n  kraftgo cluster recover --data ./n3 --yes\n  kraftgo cluster recover --data ./n2 --follow RECOVERY") +
			"\n\nThe node must be stopped. Without --yes, --follow and --undo, the command only says what it would do, and what may be lost.\nIf several nodes are left, recover the one whose metadata has the highest index; of those with the same index, a voter.\n\nThen run the command with --follow for each of the others. It acts at once: the node gives up its own metadata, and keeps its\npartitions. The command first looks for a running node with the metadata of the recovery. If none answers, it changes nothing, unless --yes is given.\nEven with --yes, it changes nothing if it finds that the former quorum still works.\n\n--undo puts back the metadata that was given up, unless the node has fetched metadata of the recovery since.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "data", Usage: "the data `DIR`ectory of a stopped node"},
			&cli.BoolFlag{Name: "yes", Usage: "recover the cluster; only if the other voters never come back with their old metadata. With --follow: even if no node of the recovery answers"},
			&cli.StringFlag{Name: "follow", Usage: "rejoin a cluster that was recovered from another node, and give up this node's own metadata; `RECOVERY` is the name that was printed then"},
			&cli.BoolFlag{Name: "undo", Usage: "undo a --follow"},
		},
		Action: clusterRecover,
	}
}

func clusterRecover(c *cli.Context) error {
	err := recoverNode(c)
	if ownerErr := chownRootFiles(c.String("data")); err == nil {
		err = ownerErr
	}
	return err
}

func recoverNode(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	dir := c.String("data")
	switch {
	case dir == "":
		return errors.New("which node's data directory? Give --data DIR")
	case c.Bool("undo") && (c.IsSet("follow") || c.Bool("yes")):
		return errors.New("--undo takes neither --follow nor --yes")
	case c.Bool("undo"):
		if err := datadir.Undo(dir); err != nil {
			return err
		}
		fmt.Fprintf(c.App.ErrWriter, "The node has its metadata back, and follows no recovery any more.\nNext:\n  kraftgo start --data %s\n", escape.Word(dir))
		return nil
	case c.IsSet("follow"):
		return followRecovery(c, dir)
	}
	r, err := datadir.OpenRecovery(dir, calls.Inquire)
	if err != nil {
		return err
	}
	defer r.Close()
	report, err := r.Report(c.Context)
	if err != nil {
		return err
	}
	printRecoveryReport(c, report)
	if !c.Bool("yes") {
		return errors.New("nothing was done. Say --yes if the other voters are gone for good and this is the node to go on from")
	}
	name, kept, err := r.Run()
	if err != nil {
		return err
	}
	fmt.Fprintf(c.App.Writer, "recovered %s\n", name)
	fmt.Fprintf(c.App.ErrWriter, "\nBroker %d is the only voter now. What was there before is kept in %s.\nNext:\n  kraftgo start --data %s\n"+
		"On every other node that is left, before it starts:\n  kraftgo cluster recover --data DIR --follow %s\n"+
		"For every broker that is gone; what only it held is lost, and the rest gets leaders:\n  kraftgo node remove BROKER --force\n",
		report.Broker, kept, escape.Word(dir), escape.Word(name))
	return nil
}

// printRecoveryReport prints from which metadata a recovery would begin, and what may be lost.
func printRecoveryReport(c *cli.Context, r datadir.RecoveryReport) {
	w := c.App.ErrWriter
	role := "not known to have been a voter"
	if r.Voter {
		role = "a voter"
	}
	fmt.Fprintf(w, "Broker %d of cluster %s, %s, has metadata up to index %d of term %d, last written %s: %s with %s.\n",
		r.Broker, r.Cluster, role, r.Index, r.Term, r.Written.UTC().Format(time.DateTime+" MST"), plural.Count(r.Topics, "topic"), plural.Count(r.Partitions, "partition"))
	if r.Recovery != "" {
		fmt.Fprintf(w, "This metadata comes from recovery %s.\n", r.Recovery)
	}
	if r.Damage != nil {
		fmt.Fprintf(w, "A part of the metadata could not be read: %s\n", r.Damage)
	}
	for _, p := range r.Others {
		name, vote := fmt.Sprintf("broker %d", p.Broker), ""
		if p.Broker < 0 {
			name = "a voter that is no broker any more"
		}
		if p.Voter {
			vote = ", a voter,"
		}
		fmt.Fprintf(w, "  %s%s at %s %s\n", name, vote, p.Address, p.State)
	}
	fmt.Fprintf(w, `
A recovery makes this broker the only voter, and the cluster goes on with its metadata. Changes of the metadata (topics, settings, users)
that the others acknowledged after index %d are lost. A topic that was deleted after that index is back, empty or not.
A partition is led by the replica that has the most records, once all brokers that had a replica are back or removed.
The recovered cluster refuses a node that still has its old metadata. Such a node must never serve beside this one: run this command with
--follow on it first.
`, r.Index)
	if r.IsOld {
		fmt.Fprintln(w, "The metadata is of an older release. The next start with this one migrates the cluster, which cannot be undone: see 'kraftgo manual upgrading'.")
	}
	if r.HasBackup {
		fmt.Fprintln(w, control.BackupAdvice)
	}
}

// followRecovery makes a node take part in a recovered cluster, and give up its own metadata.
func followRecovery(c *cli.Context, dir string) error {
	kept, err := datadir.Follow(c.Context, dir, c.String("follow"), c.Bool("yes"), calls.Inquire)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.App.ErrWriter, "The node follows recovery %s. What it had is kept in %s.\nNext:\n  kraftgo start --data %s\n", c.String("follow"), kept, escape.Word(dir))
	return nil
}
