package main

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/security/quota"
)

// quotaKind is a kind of quota, with the flag that sets it.
type quotaKind struct {
	flag   string
	key    string // of the quota in Kafka's protocol
	usage  string // of the flag
	parse  func(string) (float64, error)
	format func(float64) string
}

var quotaKinds = []quotaKind{
	{"produce", quota.ProduceBytes, "`BYTES` a second that are written, such as 10MB", parseRate, formatRate},
	{"fetch", quota.FetchBytes, "`BYTES` a second that are read", parseRate, formatRate},
	{"requests", quota.RequestPercentage, "share of a broker's time, in `PERCENT` of one processor: 50%", parsePercent, formatPercent},
	{"topic-changes", quota.ControllerMutation, "`PARTITIONS` a second that are created or deleted", parseCount, formatCount},
	{"connections", quota.ConnectionRate, "new `CONNECTIONS` a second, for an address", parseCount, formatCount},
}

// entityFlags returns the flags that say which clients a quota is for, followed by those in the
// parameter more.
func entityFlags(more ...cli.Flag) []cli.Flag {
	return connectionFlags(append([]cli.Flag{
		&cli.StringFlag{Name: "user", Usage: "for this `USER`"},
		&cli.BoolFlag{Name: "default-user", Usage: "for each user without a quota of its own"},
		&cli.StringFlag{Name: "client-id", Usage: "for clients with this `ID`; with a user: for the two together"},
		&cli.BoolFlag{Name: "default-client-id", Usage: "for each client id without a quota of its own"},
		&cli.StringFlag{Name: "address", Usage: "for clients at this IP `ADDRESS`"},
		&cli.BoolFlag{Name: "default-address", Usage: "for each address without a quota of its own"},
	}, more...)...)
}

func quotaCommand() *cli.Command {
	var valueFlags, removeFlags []cli.Flag
	for _, k := range quotaKinds {
		valueFlags = append(valueFlags, &cli.StringFlag{Name: k.flag, Usage: k.usage})
		removeFlags = append(removeFlags, &cli.BoolFlag{Name: k.flag, Usage: "remove this quota; without such flags all are removed"})
	}
	return &cli.Command{
		Name:  "quota",
		Usage: "manage how much clients may use",
		Subcommands: []*cli.Command{
			{
				Name: "set", Usage: "limit what clients use", UsageText: "kraftgo quota set [flags]",
				Description: example("  kraftgo quota set --user alice --produce 10MB --fetch 20MB --requests 50%\n  kraftgo quota set --default-user --fetch 5MB\n  kraftgo quota set --address 10.0.0.7 --connections 10") +
					"\n\nEach broker counts by itself; --topic-changes holds for the whole cluster.\nQuotas that are not named stay as they are.",
				Flags:  entityFlags(valueFlags...),
				Action: quotaSet,
			},
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list quotas", UsageText: "kraftgo quota list [flags]",
				Description: example("  kraftgo quota list"),
				Flags:       connectionFlags(formatFlag()),
				Action:      quotaList,
			},
			{
				Name: "remove", Usage: "remove quotas", UsageText: "kraftgo quota remove [flags]",
				Description: example("  kraftgo quota remove --user alice\n  kraftgo quota remove --user alice --fetch"),
				Flags:       entityFlags(removeFlags...),
				Action:      quotaRemove,
			},
			{
				Name: "resolve", Usage: "show which quotas hold for a client, and why", UsageText: "kraftgo quota resolve [flags]",
				Description: example("  kraftgo quota resolve --user alice --client-id app") +
					"\n\nIf several quotas of one kind match the client, the first of these holds: user with client id, user with default client id, user,\ndefault user with client id, default user with default client id, default user, client id, default client id.",
				Flags: connectionFlags(formatFlag(),
					&cli.StringFlag{Name: "user", Value: auth.Anonymous.Name, Usage: "the `USER`; clients that do not log in are ANONYMOUS"},
					&cli.StringFlag{Name: "client-id", Usage: "the client's `ID`"},
					&cli.StringFlag{Name: "address", Usage: "its IP `ADDRESS`, for the quota of connections"}),
				Action: quotaResolve,
			},
		},
	}
}

// entityOf returns the clients that the flags of entityFlags name.
func entityOf(c *cli.Context) (operate.QuotaEntity, error) {
	if c.Args().Present() {
		return nil, fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	out := operate.QuotaEntity{}
	for part, flag := range map[string]string{operate.QuotaUser: "user", operate.QuotaClientID: "client-id", operate.QuotaAddress: "address"} {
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
	_, hasAddress := out[operate.QuotaAddress]
	switch {
	case len(out) == 0:
		return nil, errors.New("for whom? Give --user, --client-id or both, or --address. For all without a quota of their own, give --default-user, --default-client-id or --default-address")
	case hasAddress && len(out) > 1:
		return nil, errors.New("--address goes with neither a user nor a client id")
	}
	return out, nil
}

// checkQuotaFlag returns an error if brokers do not have this kind of quota for the clients.
func checkQuotaFlag(k quotaKind, entity operate.QuotaEntity) error {
	_, hasAddress := entity[operate.QuotaAddress]
	if hasAddress != (k.key == quota.ConnectionRate) {
		return fmt.Errorf("--%s does not go with these clients: an address has only the quota --connections, and users and client ids have only the others", k.flag)
	}
	return nil
}

func quotaSet(c *cli.Context) error {
	entity, err := entityOf(c)
	if err != nil {
		return err
	}
	values := map[string]float64{}
	var limits []string // for the output
	for _, k := range quotaKinds {
		if !c.IsSet(k.flag) {
			continue
		}
		if err := checkQuotaFlag(k, entity); err != nil {
			return err
		}
		value, err := k.parse(c.String(k.flag))
		if err != nil {
			return fmt.Errorf("--%s: %w", k.flag, err)
		}
		values[k.key] = value
		limits = append(limits, k.flag+" "+k.format(value))
	}
	if len(values) == 0 {
		return errors.New("no limit is given: want --produce, --fetch, --requests or --topic-changes; for an address --connections")
	}
	return withChange(c, func(s *session) error {
		if err := s.cluster.SetQuotas(s.ctx, entity, values); err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "%s: %s\n", entity, strings.Join(limits, ", "))
		return nil
	})
}

func quotaRemove(c *cli.Context) error {
	entity, err := entityOf(c)
	if err != nil {
		return err
	}
	var keys []string
	for _, k := range quotaKinds {
		if c.Bool(k.flag) {
			if err := checkQuotaFlag(k, entity); err != nil {
				return err
			}
			keys = append(keys, k.key)
		}
	}
	return withChange(c, func(s *session) error {
		removed, err := s.cluster.RemoveQuotas(s.ctx, entity, keys...)
		if err != nil {
			return err
		}
		if len(removed.Values) == 0 {
			return refuse("nothing was removed: there is no such quota of %s. 'kraftgo quota list' shows those that there are", entity)
		}
		for _, k := range quotaKinds {
			if value, ok := removed.Values[k.key]; ok {
				fmt.Fprintf(c.App.Writer, "removed: %s, %s %s\n", entity, k.flag, k.format(value))
			}
		}
		return nil
	})
}

func quotaList(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over: 'kraftgo quota resolve' takes a client", c.Args().First())
	}
	if err := checkFormat(c); err != nil {
		return err
	}
	return withSession(c, func(s *session) error {
		list, err := s.cluster.Quotas(s.ctx)
		if err != nil {
			return err
		}
		return printData(c, list, func(t *table) {
			head := []any{"CLIENTS"}
			for _, k := range quotaKinds {
				head = append(head, strings.ToUpper(k.flag))
			}
			t.addRow(head...)
			for _, q := range list {
				row := []any{q.Entity}
				for _, k := range quotaKinds {
					cell := ""
					if value, ok := q.Values[k.key]; ok {
						cell = k.format(value)
					}
					row = append(row, cell)
				}
				t.addRow(row...)
			}
		})
	})
}

func quotaResolve(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	if err := checkFormat(c); err != nil {
		return err
	}
	client := operate.QuotaClient{User: c.String("user"), ClientID: c.String("client-id"), Address: c.String("address")}
	return withSession(c, func(s *session) error {
		all, err := s.cluster.Quotas(s.ctx)
		if err != nil {
			return err
		}
		list, err := operate.ResolveQuotas(all, client)
		if err != nil {
			return err
		}
		if len(list) == 0 && c.String("format") == "table" {
			fmt.Fprintln(c.App.ErrWriter, "no quota holds for this client")
			return nil
		}
		return printData(c, list, func(t *table) {
			t.addRow("QUOTA", "LIMIT", "SET ON", "SHARED BY ALL CLIENTS OF", "COMES BEFORE")
			for _, q := range list {
				over := make([]string, len(q.Over))
				for i, e := range q.Over {
					over[i] = e.String()
				}
				for _, k := range quotaKinds {
					if k.key == q.Key {
						t.addRow(k.flag, k.format(q.Value), q.SetOn, q.SharedBy, strings.Join(over, ", "))
					}
				}
			}
		})
	})
}

// parseRate parses a number of bytes a second, with or without a unit.
func parseRate(text string) (float64, error) {
	n, err := parseBytes(text)
	return float64(n), err
}

// formatRate returns a number of bytes a second in a form that parseRate accepts, without rounding.
func formatRate(value float64) string {
	for _, unit := range []struct {
		name string
		size float64
	}{{"GB", 1e9}, {"MB", 1e6}, {"KB", 1e3}} {
		if value >= unit.size && math.Mod(value, unit.size/10) == 0 {
			return formatCount(value/unit.size) + unit.name
		}
	}
	return formatCount(value)
}

func parsePercent(text string) (float64, error) { return parseCount(strings.TrimSuffix(text, "%")) }

func formatPercent(value float64) string { return formatCount(value) + "%" }

func parseCount(text string) (float64, error) {
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || !(n > 0) || math.IsInf(n, 0) {
		return 0, fmt.Errorf("%q: want a number above 0", text)
	}
	return n, nil
}

func formatCount(value float64) string { return strconv.FormatFloat(value, 'f', -1, 64) }
