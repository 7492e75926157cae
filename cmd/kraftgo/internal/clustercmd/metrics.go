package clustercmd

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/admin/dashboards"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
)

// MetricsCommand returns 'kraftgo metrics'.
func MetricsCommand() *cli.Command {
	return &cli.Command{
		Name:  "metrics",
		Usage: "print a dashboard, alerts and a scrape configuration for Prometheus and Grafana",
		Subcommands: []*cli.Command{
			{
				Name: "scrape", Usage: "print a Prometheus configuration that scrapes the brokers of a cluster", UsageText: "kraftgo metrics scrape [--job NAME] [flags]",
				Description: cmdline.Example("  kraftgo metrics scrape -b 127.0.0.1:9092 > prometheus.yml") +
					"\n\nThe comments in the configuration say what is left to do, for example if Prometheus cannot reach a broker. If no broker answers,\nthe command prints a template, and the exit code is 2.",
				Flags: connection.Flags(
					&cli.StringFlag{Name: "job", Value: "kraftgo", Usage: "the `NAME` of the job; give each cluster its own, beginning with kraftgo"}),
				Action: metricsScrape,
			},
			{
				Name: "alerts", Usage: "print alerts for Prometheus", UsageText: "kraftgo metrics alerts [--jobs REGEXP]",
				Description: cmdline.Example("  kraftgo metrics alerts > kraftgo-alerts.yml") + "\n\nEach alert names the broker or topic, and the command to run next.",
				Flags: []cli.Flag{
					&cli.StringFlag{Name: "jobs", Value: "kraftgo.*", Usage: "a `REGEXP` for the names of the jobs that scrape kraftgo"}},
				Action: metricsAlerts,
			},
			{
				Name: "dashboard", Usage: "print a dashboard for Grafana", UsageText: "kraftgo metrics dashboard",
				Description: cmdline.Example("  kraftgo metrics dashboard > kraftgo.json") + "\n\nIn Grafana choose Dashboards, New, Import. Data source and cluster are chosen at the top of the dashboard.",
				Action: func(c *cli.Context) error {
					if err := cmdline.CheckNoArguments(c); err != nil {
						return err
					}
					return dashboards.WriteDashboard(c.App.Writer)
				},
			},
		},
	}
}

func metricsAlerts(c *cli.Context) error {
	if err := cmdline.CheckNoArguments(c); err != nil {
		return err
	}
	if err := checkJobs(c.String("jobs")); err != nil {
		return err
	}
	return dashboards.WriteAlerts(c.App.Writer, c.String("jobs"))
}
