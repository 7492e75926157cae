package clustercmd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// ClientCommand returns 'kraftgo client'.
func ClientCommand() *cli.Command {
	return &cli.Command{
		Name: "client", Usage: "list the connected clients, with their libraries, errors and latency",
		Subcommands: []*cli.Command{
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list the clients, those with errors first", UsageText: "kraftgo client list [flags]",
				Description: cmdline.Example("  kraftgo client list\n  kraftgo client list --errors\n  kraftgo client list --topic orders --format json") +
					"\n\nA line stands for all connections with one client id, user, address and library. A client that has left is listed for ten minutes.",
				Flags: connection.Flags(output.FormatFlag(),
					&cli.BoolFlag{Name: "errors", Usage: "only clients with errors"},
					&cli.StringFlag{Name: "topic", Usage: "only clients that write or read `TOPIC`"},
					&cli.StringFlag{Name: "group", Usage: "only clients of `GROUP`"}),
				Action: clientList,
			},
			{
				Name: "describe", Usage: "show the errors, topics, groups and metrics of the clients with an id", UsageText: "kraftgo client describe CLIENT_ID [flags]",
				Description: cmdline.Example("  kraftgo client describe billing\n  kraftgo client describe billing --format json"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      clientDescribe,
			},
		},
	}
}

// withClients calls do with the clients of a query, after notes about what is missing.
func withClients(c *cli.Context, q clientreport.Query, do func(operate.ClientList) error) error {
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		list, err := s.Cluster.Clients(s.Ctx, q)
		if err != nil {
			return err
		}
		if len(list.Silent) > 0 {
			output.PrintNote(c, "note: the clients of these brokers are missing, since they have not reported: %s", operate.FormatIDs(list.Silent))
		}
		if list.Omitted > 0 {
			output.PrintNote(c, "note: the brokers had no memory for %s", plural.Count(list.Omitted, "client"))
		}
		return do(list)
	})
}

func clientList(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over: 'kraftgo client describe' takes a client id", c.Args().First())
	}
	return withClients(c, clientreport.Query{}, func(list operate.ClientList) error {
		list.Clients = slices.DeleteFunc(list.Clients, func(x clientreport.Client) bool {
			return c.Bool("errors") && x.LastError() == "" || c.IsSet("topic") && !slices.Contains(x.Topics(), c.String("topic")) ||
				c.IsSet("group") && !slices.Contains(x.Groups, c.String("group"))
		})
		return output.PrintData(c, list, func(t *output.Table) {
			t.AddRow("CLIENT ID", "USER", "ADDRESS", "LIBRARY", "VERSION", "CONNECTIONS", "IN/S", "OUT/S", "LATENCY", "THROTTLED", "RETRIES", "ERRORS", "LAST ERROR", "TOPICS", "GROUPS")
			for _, x := range list.Clients {
				errors, retries := x.Counts()
				latency := ""
				if ms, ok := x.Latency(); ok {
					latency = fmt.Sprintf("%.1fms", ms)
				}
				t.AddRow(x.ClientID, x.User, x.Address, x.Library, x.Version, x.Connections, operate.FormatBytes(int64(x.BytesInRate)), operate.FormatBytes(int64(x.BytesOutRate)),
					latency, fmt.Sprintf("%d%%", x.ThrottledPercent()), retries, errors, x.LastError(), operate.FormatNames(x.Topics()), operate.FormatNames(x.Groups))
			}
		})
	})
}

func clientDescribe(c *cli.Context) error {
	if c.Args().Len() != 1 {
		return fmt.Errorf("want one client id. Usage: %s", c.Command.UsageText)
	}
	id := c.Args().First()
	return withClients(c, clientreport.Query{ClientID: &id}, func(list operate.ClientList) error {
		if len(list.Clients) == 0 {
			return exit.Refuse("no client with the id %s is connected; 'kraftgo client list' shows those that are", escape.Name(id))
		}
		return output.PrintData(c, list, func(t *output.Table) {
			for i := range list.Clients {
				if i > 0 {
					t.StartTable()
				}
				describeClient(t, &list.Clients[i])
			}
		})
	})
}

func describeClient(t *output.Table, x *clientreport.Client) {
	for _, row := range [][2]any{
		{"client id", x.ClientID}, {"user", x.User}, {"address", x.Address}, {"library", x.Library}, {"version", x.Version}, {"connections", x.Connections},
		{"requests/s", x.RequestRate}, {"in/s", operate.FormatBytes(int64(x.BytesInRate))}, {"out/s", operate.FormatBytes(int64(x.BytesOutRate))},
		{"throttled", fmt.Sprintf("%d%%", x.ThrottledPercent())}, {"failed records", x.FailedRecords}, {"retried records", x.RetriedRecords},
		{"writes", strings.Join(x.Writes, ", ")}, {"reads", strings.Join(x.Reads, ", ")}, {"groups", strings.Join(x.Groups, ", ")},
	} {
		t.AddRow(row[:]...)
	}
	if x.HasMoreNames {
		t.AddLine("It uses more topics or groups than these.")
	}
	if len(x.Codes) > 0 {
		t.StartTable()
		t.AddRow("ERROR CODE", "KIND", "COUNT", "LAST")
	}
	for _, code := range x.Codes {
		t.AddRow(code.Name, code.Kind(), code.Count, (time.Duration(code.AgeMs/1000)*time.Second).String()+" ago")
	}
	if t.StartTable(); len(x.Instances) == 0 {
		t.AddLine("It has pushed no metrics. Only the libraries in 'kraftgo manual monitoring' are asked, and only while client.metrics.enable is true or a subscription exists.")
		return
	}
	t.AddRow("METRIC", "VALUE FOR "+strings.ToUpper(plural.Count(len(x.Instances), "instance")))
	for _, name := range x.MetricNames() {
		value, _ := x.Metric(name)
		t.AddRow(name, strings.TrimSuffix(strconv.FormatFloat(value, 'f', 2, 64), ".00"))
	}
}
