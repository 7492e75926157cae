package clustercmd

import (
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/check"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
)

const clusterCheckHelp = `Example:

  kraftgo cluster check
  kraftgo cluster check --command-config producer.properties
  kraftgo cluster check --data /var/lib/kraftgo

The command looks for settings that do not fit together, also in the file of --command-config. It has each node measure its disks,
clock, limits, and the network to other nodes. That takes about a second for each node, and writes at most 16 MiB to each of its
disks. Apache Kafka's brokers cannot measure.

--data measures the disk and the limits of this machine instead, and asks no broker. Use it before a node runs on this machine, or
for the log directory of Apache Kafka.

The exit code is 2 if a finding is critical or a warning. Notices do not count.`

func checkCommand() *cli.Command {
	return &cli.Command{
		Name: "check", Usage: "find what makes the cluster slow or unsafe: disks, clocks, network, limits, settings", UsageText: "kraftgo cluster check [--data DIR] [flags]",
		Description: clusterCheckHelp,
		Flags: connection.Flags(output.FormatFlag(),
			&cli.StringFlag{Name: "data", Usage: "measure the disk of this `DIR`ectory, a data or log directory, and ask no broker"}),
		Action: clusterCheck,
	}
}

// checkReport is what 'cluster check' prints.
type checkReport struct {
	Findings []problemReport `json:"findings"` // the worst first
	Nodes    []nodeReport    `json:"nodes"`
}

// nodeReport has the measurements of a node.
type nodeReport struct {
	Broker *int32 `json:"broker,omitempty"` // missing: this machine
	// ClockMs is how far the node's clock is ahead of that of this machine; missing: not known.
	ClockMs *float64 `json:"clock_ms,omitempty"`
	measure.Report
}

func newCheckReport(found check.Checkup) checkReport {
	out := checkReport{Findings: []problemReport{}, Nodes: []nodeReport{}}
	for _, p := range found.Findings {
		out.Findings = append(out.Findings, newProblemReport(p))
	}
	for _, n := range found.Nodes {
		r := nodeReport{Report: n.Report}
		if n.Broker != operate.NoBroker {
			r.Broker = &n.Broker
		}
		if n.ClockUncertainty > 0 {
			ms := float64(n.ClockOffset.Microseconds()) / 1000
			r.ClockMs = &ms
		}
		out.Nodes = append(out.Nodes, r)
	}
	return out
}

func clusterCheck(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	if c.IsSet("data") {
		return checkMachine(c)
	}
	properties, err := props.Read(c, c.String("command-config"))
	if err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		s.StopNotice()    // a line for each broker shows the progress
		s.Ctx = c.Context // each step has a timeout of its own, and there may be many nodes
		found, err := check.Run(s.Ctx, s.Cluster, properties, func(broker int32) {
			fmt.Fprintf(c.App.ErrWriter, "measuring broker %d\n", broker)
		})
		if err != nil {
			return err
		}
		rights.GrantNames(c).NameUserIn(found.Findings)
		return printCheck(c, found)
	})
}

// printCheck prints a report. It returns an error if a finding is more serious than a note.
func printCheck(c *cli.Context, found check.Checkup) error {
	report := newCheckReport(found)
	err := output.PrintData(c, report, func(t *output.Table) {
		for _, p := range report.Findings {
			p.addTo(t, string(p.Severity))
		}
		if len(report.Findings) == 0 {
			t.AddRow("nothing was found")
		}
		addMeasurements(t, report.Nodes)
	})
	serious := 0
	for _, p := range found.Findings {
		if p.Severity != operate.Note {
			serious++
		}
	}
	if err == nil && serious > 0 {
		return exit.Refuse("findings that need attention: %d", serious)
	}
	return err
}

// addMeasurements adds tables with what the nodes have measured.
func addMeasurements(t *output.Table, nodes []nodeReport) {
	if len(nodes) == 0 {
		return
	}
	micros := func(n int64) string { return operate.FormatDuration(time.Duration(n) * time.Microsecond) }
	rate := func(n float64) string { return operate.FormatBytes(int64(n)) + "/s" }
	id := func(n nodeReport) string {
		if n.Broker == nil {
			return ""
		}
		return fmt.Sprint(*n.Broker)
	}
	t.StartTable()
	t.AddRow("BROKER", "DIRECTORY", "SYNC", "SLOW SYNC", "WRITES", "FREE")
	peers := 0
	for _, n := range nodes {
		for _, d := range n.Directories {
			if d.Syncs == 0 {
				t.AddRow(id(n), d.Path, "", "", "", operate.FormatBytes(d.FreeBytes))
				continue
			}
			t.AddRow(id(n), d.Path, micros(d.MedianSyncMicros), micros(d.SlowSyncMicros), rate(d.BytesPerSecond), operate.FormatBytes(d.FreeBytes))
		}
		peers += len(n.Peers)
	}
	t.StartTable()
	t.AddRow("BROKER", "CLOCK", "OPEN FILES", "LIMIT", "MEMORY", "SWAPPED")
	for _, n := range nodes {
		clock := ""
		if n.ClockMs != nil {
			clock = fmt.Sprintf("%+.3g ms", *n.ClockMs)
		}
		memory, swapped := "unknown", "unknown"
		if n.Host.MaxMemoryBytes > 0 { // both come from /proc
			memory, swapped = operate.FormatBytes(n.Host.MaxMemoryBytes), operate.FormatBytes(n.Host.SwappedBytes)
		}
		t.AddRow(id(n), clock, countOrUnknown(n.Host.OpenFiles), countOrUnknown(n.Host.MaxOpenFiles), memory, swapped)
	}
	if peers == 0 {
		return
	}
	t.StartTable()
	t.AddRow("FROM", "TO", "ROUND TRIP", "TRANSFER")
	for _, n := range nodes {
		for _, p := range n.Peers {
			if p.Error != "" {
				t.AddRow(id(n), p.Broker, "", "")
				continue
			}
			t.AddRow(id(n), p.Broker, micros(p.RoundTripMicros), rate(p.BytesPerSecond))
		}
	}
}

func countOrUnknown(count int64) any {
	if count == 0 {
		return "unknown"
	}
	return count
}
