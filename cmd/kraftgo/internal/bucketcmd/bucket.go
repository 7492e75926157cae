package bucketcmd

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// KeyFlag returns the flag that names the file with the key of a backup.
func KeyFlag() cli.Flag {
	return &cli.StringFlag{Name: "bucket-key-file", Usage: "a `FILE` with the backup's encryption key (cluster.bucket.key.file)"}
}

// PointFlags returns the flags that choose a point of a backup.
func PointFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "at", Usage: "use the newest restore point at or before `TIME`, such as -2h or '2026-12-27 10:00'"},
		&cli.StringFlag{Name: "point", Usage: "use the restore point with this `NUMBER`, even if it is inconsistent, or with this name (see 'kraftgo bucket mark')"},
	}
}

// Command returns 'kraftgo bucket'.
func Command() *cli.Command {
	return &cli.Command{
		Name: "bucket", Usage: "show and verify the backup of a cluster, and manage its restore points",
		Subcommands: []*cli.Command{
			{
				Name: "status", Usage: "show the status of a cluster's backup; exit code 0 if the backup works, 2 if not", UsageText: "kraftgo bucket status [flags]",
				Description: cmdline.Example("  kraftgo bucket status"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      bucketStatus,
			},
			{
				Name: "points", Usage: "list the restore points of a backup", UsageText: "kraftgo bucket points ADDRESS --bucket-key-file FILE [flags]",
				Description: cmdline.Example("  kraftgo bucket points s3://backups/prod --bucket-key-file key") + "\n\nThe command needs no cluster.",
				Flags:       []cli.Flag{KeyFlag(), output.FormatFlag(), connection.VerboseFlag()},
				Action:      exit.EndOnSignal(bucketPoints),
			},
			{
				Name: "verify", Usage: "read all data that a restore point needs; exit code 0 if it is intact, 2 if not", UsageText: "kraftgo bucket verify ADDRESS --bucket-key-file FILE [flags]",
				Description: cmdline.Example("  kraftgo bucket verify s3://backups/prod --bucket-key-file key") + "\n\nThe command needs no cluster. Give it the copy of the key that you would have after the loss of all nodes.",
				Flags:       append(PointFlags(), KeyFlag(), output.FormatFlag(), connection.VerboseFlag()),
				Action:      exit.EndOnSignal(bucketVerify),
			},
			{
				Name: "mark", Usage: "create a consistent restore point now, and keep it under a name (a mark)", UsageText: "kraftgo bucket mark NAME [flags]",
				Description: cmdline.Example("  kraftgo bucket mark before-migration") + "\n\nAll later restore points are kept too, until the mark is removed.",
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      bucketMark,
			},
			{
				Name: "unmark", Usage: "remove a mark, so that its restore point can expire", UsageText: "kraftgo bucket unmark NAME [flags]",
				Description: cmdline.Example("  kraftgo bucket unmark before-migration"),
				Flags:       connection.Flags(),
				Action:      bucketUnmark,
			},
			{
				Name: "adopt", Usage: "continue a backup that has restore points which the cluster no longer knows", UsageText: "kraftgo bucket adopt [flags]",
				Description: cmdline.Example("  kraftgo bucket adopt") + "\n\nIt is for a cluster that was recovered, or started from a stale snapshot of its disks. Any other cluster that writes to the bucket stops doing so.",
				Flags:       connection.Flags(&cli.BoolFlag{Name: "force", Usage: "take the backup back from a cluster that has taken it over, whose records are then deleted after one backup retention window"}),
				Action:      bucketAdopt,
			},
		},
	}
}

// shownStatus is the output of 'bucket status'.
type shownStatus struct {
	backupstatus.Status
	Restores []backupstatus.TopicRestore `json:"restores,omitempty"`
}

func bucketStatus(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		status, err := health.BackupStatus(s.Ctx, s.Cluster)
		if err != nil {
			return err
		}
		out := shownStatus{Status: status}
		if status.IsOn {
			_, out.Restores, _ = backups.Topics(s.Ctx, s.Cluster, "") // that needs a controller, and another right
		}
		err = output.PrintData(c, out, func(t *output.Table) {
			addPoint := func(label string, p *backupstatus.Point) {
				if p != nil {
					t.AddRow(label, fmt.Sprintf("%d, of %s (%s ago)", p.Number, p.Time.Format(time.RFC3339), status.Now.Sub(p.Time).Round(time.Second)))
				}
			}
			if status.Address != "" {
				t.AddRow("bucket", status.Address)
			}
			addPoint("newest consistent point", status.NewestExact)
			if status.Newest != nil && !status.Newest.IsExact {
				addPoint("newest inconsistent point", status.Newest)
				t.AddRow("why it is inconsistent", strings.Join(status.WhyLoose, "; "))
			}
			addPoint("oldest point", status.Oldest)
			if status.Checked.Number != 0 {
				addPoint("last successful check", &status.Checked)
			}
			if status.SweepProblem != "" {
				t.AddRow("deletions fail", status.SweepProblem)
			}
			if status.SweepHeld != "" {
				t.AddRow("not deleted", status.SweepHeld)
			}
			for _, m := range status.Marks {
				addPoint("mark "+m.Name, &m.Point)
			}
			if status.TieredPartitions > 0 {
				t.AddRow("tiered partitions", status.TieredPartitions)
			}
			if status.TieringProblem != "" {
				t.AddRow("tiering is behind", status.TieringProblem)
			}
			if status.Damage != nil {
				t.AddRow("corruption", status.Damage.String())
			}
			for _, r := range out.Restores {
				if r.State == backupstatus.Running || status.Now.Sub(r.BeganAt) < 24*time.Hour {
					t.AddRow("topic "+r.Topic, describeRestore(&r))
				}
			}
		})
		switch {
		case err != nil:
			return err
		case !status.IsOn:
			return exit.Refuse("this cluster has no backup: start its nodes with --bucket and --bucket-key-file")
		case status.Trouble() != "":
			return exit.Refuse("%s", status.Trouble())
		case status.NewestExact == nil:
			return exit.Refuse("the backup has no consistent point yet")
		}
		return nil
	})
}

func bucketMark(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "mark", 1, 1)
	if err = errors.Join(err, output.CheckFormat(c)); err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		m, err := backups.MarkPoint(s.Ctx, s.Cluster, names[0])
		if err != nil {
			return err
		}
		return output.PrintResult(c, m, "marked the consistent point %d of %s as %s", m.Number, m.Time.Format(time.RFC3339), m.Name)
	})
}

func bucketUnmark(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "mark", 1, 1)
	if err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		if err := backups.UnmarkPoint(s.Ctx, s.Cluster, names[0]); err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "removed mark %s\n", names[0])
		return nil
	})
}

func bucketAdopt(c *cli.Context) error {
	if c.NArg() > 0 {
		return errors.New("this command takes no argument: it is about the bucket that the nodes were started with")
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		var other *backupstatus.Point
		var err error
		if c.Bool("force") {
			other, err = backups.TakeBucketBack(s.Ctx, s.Cluster)
		} else {
			err = backups.AdoptBucket(s.Ctx, s.Cluster)
		}
		if err != nil {
			return err
		}
		fmt.Fprintln(c.App.Writer, "the backup goes on after the newest point of the bucket")
		if other != nil {
			fmt.Fprintf(c.App.Writer, "that is point %d of %s, which can be restored for one retention window\n", other.Number, other.Time.Format(time.RFC3339))
		}
		return nil
	})
}

// listedPoint is a point in the output of 'bucket points'.
type listedPoint struct {
	backupstatus.Point
	Mark string `json:"mark,omitempty"`
}

func openBucket(c *cli.Context) (*bucket.Bucket, error) {
	addresses, err := cmdline.ReadNames(c, "bucket", 1, 1)
	if err = errors.Join(err, output.CheckFormat(c)); err != nil {
		return nil, err
	}
	if c.String("bucket-key-file") == "" {
		return nil, errors.New("which key? Give --bucket-key-file FILE")
	}
	return bucket.Open(addresses[0], c.String("bucket-key-file"))
}

func bucketPoints(c *cli.Context) error {
	b, err := openBucket(c)
	if err != nil {
		return err
	}
	names, marks, err := b.Retrying(bucket.Briefly).KeptPoints(c.Context)
	if err != nil {
		return exit.Refuse("%w", err)
	}
	markOf := map[bucket.PointName]string{}
	for _, m := range marks {
		markOf[m.Point] = m.Mark
	}
	points := make([]listedPoint, len(names))
	for i, n := range names {
		points[i] = listedPoint{backupstatus.Point{Number: n.Number, Time: n.At(), IsExact: n.IsExact}, markOf[n]}
	}
	return output.PrintData(c, points, func(t *output.Table) {
		t.AddRow("POINT", "TIME", "KIND", "MARK")
		for _, n := range names {
			t.AddRow(n.Number, n.At().Format(time.RFC3339), n.Kind(), markOf[n])
		}
	})
}

// ReadPointTime returns the value of --at, or the zero time.
func ReadPointTime(c *cli.Context) (time.Time, error) {
	if c.IsSet("point") && c.String("point") == "" {
		return time.Time{}, errors.New("--point is empty: want a number or a mark that 'kraftgo bucket points' shows")
	}
	if !c.IsSet("at") {
		return time.Time{}, nil
	}
	if c.IsSet("point") {
		return time.Time{}, errors.New("give either --at or --point")
	}
	at, err := syntax.ParsePosition(c.String("at"), time.Now())
	if err != nil || at.Kind != operate.AtTime {
		return time.Time{}, fmt.Errorf("--at %s: want a time, such as -2h, '2026-12-27 10:00' or 2026-12-27T10:00:00Z", c.String("at"))
	}
	cmdline.NoteLocalTime(c, "at", c.String("at"))
	t := time.UnixMilli(at.Value).UTC()
	if time.Until(t) > time.Minute { // a wrong year or zone would choose the newest point
		return time.Time{}, fmt.Errorf("--at %s is in the future: give an earlier time, or none for the newest point", c.String("at"))
	}
	if t.Nanosecond() == 0 {
		t = t.Add(time.Second - time.Millisecond) // a time as 'bucket points' shows it includes that point
	}
	return t, nil
}
