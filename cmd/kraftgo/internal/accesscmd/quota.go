package accesscmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// entityFlags returns the flags that say which clients a quota is for, followed by those in the
// parameter more.
func entityFlags(more ...cli.Flag) []cli.Flag {
	return connection.Flags(append([]cli.Flag{
		&cli.StringFlag{Name: "user", Usage: "for this `USER`"},
		&cli.BoolFlag{Name: "default-user", Usage: "for each user without a quota of its own"},
		&cli.StringFlag{Name: "client-id", Usage: "for clients with this `ID`; with a user: for the two together"},
		&cli.BoolFlag{Name: "default-client-id", Usage: "for each client id without a quota of its own"},
		&cli.StringFlag{Name: "address", Usage: "for clients at this IP `ADDRESS`"},
		&cli.BoolFlag{Name: "default-address", Usage: "for each address without a quota of its own"},
	}, more...)...)
}

// QuotaCommand returns 'kraftgo quota'.
func QuotaCommand() *cli.Command {
	var valueFlags, removeFlags []cli.Flag
	for _, k := range syntax.QuotaKinds {
		valueFlags = append(valueFlags, &cli.StringFlag{Name: k.Flag, Usage: k.Usage})
		removeFlags = append(removeFlags, &cli.BoolFlag{Name: k.Flag, Usage: "remove this quota; without such flags all are removed"})
	}
	return &cli.Command{
		Name:  "quota",
		Usage: "manage client quotas",
		Subcommands: []*cli.Command{
			{
				Name: "set", Usage: "set client quotas", UsageText: "kraftgo quota set [flags]",
				Description: cmdline.Example("  kraftgo quota set --user alice --produce 10MB --fetch 20MB --requests 50%\n  kraftgo quota set --default-user --fetch 5MB\n  kraftgo quota set --address 10.0.0.7 --connections 10") +
					"\n\nQuotas apply per broker; --topic-changes applies to the whole cluster.\nQuotas that are not named stay as they are.",
				Flags:  entityFlags(valueFlags...),
				Action: quotaSet,
			},
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list quotas", UsageText: "kraftgo quota list [flags]",
				Description: cmdline.Example("  kraftgo quota list"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      quotaList,
			},
			{
				Name: "remove", Usage: "remove quotas", UsageText: "kraftgo quota remove [flags]",
				Description: cmdline.Example("  kraftgo quota remove --user alice\n  kraftgo quota remove --user alice --fetch"),
				Flags:       entityFlags(removeFlags...),
				Action:      quotaRemove,
			},
			{
				Name: "resolve", Usage: "show which quotas apply to a client, and why", UsageText: "kraftgo quota resolve [flags]",
				Description: cmdline.Example("  kraftgo quota resolve --user alice --client-id app") +
					"\n\nIf several quotas of one kind match the client, the first of these applies: user with client id, user with default client id, user,\ndefault user with client id, default user with default client id, default user, client id, default client id.",
				Flags: connection.Flags(output.FormatFlag(),
					&cli.StringFlag{Name: "user", Value: auth.Anonymous.Name, Usage: "the `USER`; clients that do not authenticate are ANONYMOUS"},
					&cli.StringFlag{Name: "client-id", Usage: "the client's `ID`"},
					&cli.StringFlag{Name: "address", Usage: "its IP `ADDRESS`, for the connection rate quota"}),
				Action: quotaResolve,
			},
		},
	}
}

// entityOf returns the clients that the flags of entityFlags name.
func entityOf(c *cli.Context) (access.QuotaEntity, error) {
	if c.Args().Present() {
		return nil, fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	out := access.QuotaEntity{}
	for part, flag := range map[string]string{access.QuotaUser: "user", access.QuotaClientID: "client-id", access.QuotaAddress: "address"} {
		name, isDefault := c.String(flag), c.Bool("default-"+flag)
		switch {
		case c.IsSet(flag) && isDefault:
			return nil, fmt.Errorf("--%s and --default-%s: give one", flag, flag)
		case c.IsSet(flag) && name == "":
			return nil, fmt.Errorf("--%s is empty; --default-%s stands for all without a quota of their own", flag, flag)
		case isDefault:
			out[part] = nil
		case name != "":
			out[part] = &name
		}
	}
	_, hasAddress := out[access.QuotaAddress]
	switch {
	case len(out) == 0:
		return nil, errors.New("for whom? Give --user, --client-id or both, or --address. For all without a quota of their own, give --default-user, --default-client-id or --default-address")
	case hasAddress && len(out) > 1:
		return nil, errors.New("--address goes with neither a user nor a client id")
	}
	return out, nil
}

func quotaSet(c *cli.Context) error {
	entity, err := entityOf(c)
	if err != nil {
		return err
	}
	values := map[string]float64{}
	var limits []string // for the output
	for _, k := range syntax.QuotaKinds {
		if !c.IsSet(k.Flag) {
			continue
		}
		if err := syntax.CheckQuotaFlag(k, entity); err != nil {
			return err
		}
		value, err := k.Parse(c.String(k.Flag))
		if err != nil {
			return fmt.Errorf("--%s: %w", k.Flag, err)
		}
		values[k.Key] = value
		limits = append(limits, k.Flag+" "+k.Format(value))
	}
	if len(values) == 0 {
		return errors.New("no limit is given: want --produce, --fetch, --requests or --topic-changes; for an address --connections")
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		if err := access.SetQuotas(s.Ctx, s.Cluster, entity, values); err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "%s: %s\n", entity, strings.Join(limits, ", "))
		output.PrintWarnings(c, syntax.QuotaWarnings(entity))
		return nil
	})
}

func quotaRemove(c *cli.Context) error {
	entity, err := entityOf(c)
	if err != nil {
		return err
	}
	var keys []string
	for _, k := range syntax.QuotaKinds {
		if c.Bool(k.Flag) {
			if err := syntax.CheckQuotaFlag(k, entity); err != nil {
				return err
			}
			keys = append(keys, k.Key)
		}
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		removed, err := access.RemoveQuotas(s.Ctx, s.Cluster, entity, keys...)
		if err != nil {
			return err
		}
		if len(removed.Values) == 0 {
			return exit.Refuse("nothing was removed: there is no such quota of %s. 'kraftgo quota list' shows those that there are", entity)
		}
		for _, k := range syntax.QuotaKinds {
			if value, ok := removed.Values[k.Key]; ok {
				fmt.Fprintf(c.App.Writer, "removed: %s, %s %s\n", entity, k.Flag, k.Format(value))
			}
		}
		return nil
	})
}

func quotaList(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over: 'kraftgo quota resolve' takes a client", c.Args().First())
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		list, err := access.ListQuotas(s.Ctx, s.Cluster)
		if err != nil {
			return err
		}
		return output.PrintData(c, list, func(t *output.Table) {
			head := []any{"CLIENTS"}
			for _, k := range syntax.QuotaKinds {
				head = append(head, strings.ToUpper(k.Flag))
			}
			t.AddRow(head...)
			for _, q := range list {
				row := []any{q.Entity}
				for _, k := range syntax.QuotaKinds {
					cell := ""
					if value, ok := q.Values[k.Key]; ok {
						cell = k.Format(value)
					}
					row = append(row, cell)
				}
				t.AddRow(row...)
			}
		})
	})
}

func quotaResolve(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	client := access.QuotaClient{User: c.String("user"), ClientID: c.String("client-id"), Address: c.String("address")}
	return connection.WithSession(c, func(s *connection.Session) error {
		all, err := access.ListQuotas(s.Ctx, s.Cluster)
		if err != nil {
			return err
		}
		list, err := access.ResolveQuotas(all, client)
		if err != nil {
			return err
		}
		if len(list) == 0 && c.String("format") == "table" {
			fmt.Fprintln(c.App.ErrWriter, "no quota holds for this client")
			return nil
		}
		return output.PrintData(c, list, func(t *output.Table) {
			t.AddRow("QUOTA", "LIMIT", "SET ON", "SHARED BY ALL CLIENTS OF", "COMES BEFORE")
			for _, q := range list {
				over := make([]string, len(q.Over))
				for i, e := range q.Over {
					over[i] = e.String()
				}
				for _, k := range syntax.QuotaKinds {
					if k.Key == q.Key {
						t.AddRow(k.Flag, k.Format(q.Value), q.SetOn, q.SharedBy, strings.Join(over, ", "))
					}
				}
			}
		})
	})
}
