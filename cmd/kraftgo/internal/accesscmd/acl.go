package accesscmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const aclWordsHelp = `

WHO is the name of a user, or '*' for every user. WHAT is one operation or several with commas (read, write, create, delete,
alter, describe, describe-configs, alter-configs, idempotent-write, cluster-action, create-tokens, describe-tokens,
two-phase-commit, all). For a topic, the list may also have produce, and consume with --group.
The resource is topic NAME, group NAME, transactional-id NAME, delegation-token ID, user NAME, or cluster. A name that ends with
an asterisk stands for all names with that prefix, and '*' for every one.
WHO may also be Group:NAME, a group of users in OAuth tokens ('kraftgo manual security').`

// grantFlags returns the flags of grant and revoke. Both commands have the same arguments and
// flags.
func grantFlags() []cli.Flag {
	return connection.Flags(
		&cli.BoolFlag{Name: "deny", Usage: "a DENY ACL, which takes precedence over all ALLOW ACLs"},
		&cli.StringFlag{Name: "host", Usage: "only for clients at this `ADDRESS`, or in this network (10.0.0.0/8)"},
		&cli.StringFlag{Name: "group", Usage: "with consume: the `GROUP` to consume as; may end with an asterisk too"},
		&cli.BoolFlag{Name: "create", Usage: "with produce: also allow creating the topic"},
		&cli.BoolFlag{Name: "literal", Usage: "the name really ends with an asterisk"})
}

// ACLCommand returns 'kraftgo acl'.
func ACLCommand() *cli.Command {
	return &cli.Command{
		Name:  "acl",
		Usage: "manage permissions (ACLs)",
		Subcommands: []*cli.Command{
			{
				Name: "grant", Usage: "add ACLs that allow or deny a user an operation", UsageText: "kraftgo acl grant WHO WHAT RESOURCE [NAME] [flags]",
				Description: cmdline.Example("  kraftgo acl grant alice produce topic orders\n  kraftgo acl grant billing consume topic 'orders-*' --group billing\n  kraftgo acl grant bob describe,alter-configs cluster\n  kraftgo acl grant '*' write topic audit --deny --host 10.0.0.0/8") + aclWordsHelp,
				Flags:       append(grantFlags(), &cli.BoolFlag{Name: "force", Usage: "add a DENY even if it does not match what it seems to name"}),
				Action:      aclGrant,
			},
			{
				Name: "revoke", Usage: "remove the ACLs that 'kraftgo acl grant' adds with the same arguments", UsageText: "kraftgo acl revoke WHO WHAT RESOURCE [NAME] [flags]",
				Description: cmdline.Example("  kraftgo acl revoke alice produce topic orders") + aclWordsHelp,
				Flags:       append(grantFlags(), &cli.BoolFlag{Name: "force", Usage: "revoke your own permission even if no other user with a password may manage users"}),
				Action:      aclRevoke,
			},
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list ACLs: all, those of a user, or those that cover a resource", UsageText: "kraftgo acl list [RESOURCE [NAME]] [flags]",
				Description: cmdline.Example("  kraftgo acl list\n  kraftgo acl list topic orders\n  kraftgo acl list --user alice"),
				Flags:       connection.Flags(output.FormatFlag(), &cli.StringFlag{Name: "user", Usage: "only ACLs of this `USER`; '*' for those that apply to every user"}),
				Action:      aclList,
			},
			{
				Name: "can", Usage: "check whether a user has a permission, and show which ACL decides", UsageText: "kraftgo acl can USER OPERATION RESOURCE [NAME] [flags]",
				Description: cmdline.Example("  kraftgo acl can alice read topic orders\n  kraftgo acl can alice write topic orders --host 10.0.0.7 && echo yes\n  kraftgo acl can alice read topic orders --member-of billing --member-of staff") + "\n\nThe exit code is 0 for yes and 1 for no.",
				Flags: connection.Flags(output.FormatFlag(), &cli.StringFlag{Name: "host", Usage: "the `ADDRESS` of the client; by default an address that no ACL names"},
					cmdline.RepeatedFlag("member-of", "the user's OAuth token names this `GROUP`")),
				Action: aclCan,
			},
		},
	}
}

// readACLs returns the ACLs that the command line of grant or revoke stands for.
func readACLs(c *cli.Context) ([]access.ACL, error) {
	words, err := aclArguments(c)
	if err != nil {
		return nil, err
	}
	return syntax.ACLWords{
		Words: words, Deny: c.Bool("deny"), Create: c.Bool("create"), Literal: c.Bool("literal"), Host: c.String("host"), Group: c.String("group"),
	}.ACLs()
}

// aclArguments returns the arguments of a command: a user, operations, a type of resource and,
// except for the cluster, the resource's name.
func aclArguments(c *cli.Context) ([]string, error) {
	words := c.Args().Slice()
	switch {
	case len(words) < 3:
		return nil, fmt.Errorf("who may do what, and where? Usage: %s", c.Command.UsageText)
	case len(words) > 4:
		return nil, fmt.Errorf("%q is left over: a name with an asterisk needs quotes. Usage: %s", words[4], c.Command.UsageText)
	case words[0] == "":
		return nil, errors.New("the name of the user is empty")
	}
	return words, nil
}

func aclGrant(c *cli.Context) error {
	list, err := readACLs(c)
	if err == nil && !c.Bool("force") {
		err = syntax.CheckDenies(list...)
	}
	if err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		if err := access.AddACLs(s.Ctx, s.Cluster, list...); err != nil {
			return err
		}
		for _, a := range list {
			fmt.Fprintln(c.App.Writer, a)
		}
		output.PrintWarnings(c, syntax.ACLWarnings(access.ReadACLSettings(s.Ctx, s.Cluster), list...))
		return nil
	})
}

func aclRevoke(c *cli.Context) error {
	list, err := readACLs(c)
	if err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		for _, a := range list {
			if user, ok := syntax.AdministratorOf(a); ok {
				if err := checkLockout(c, s, user, "the rule '"+a.String()+"'"); err != nil {
					return err
				}
			}
		}
		removed, err := access.RemoveACLs(s.Ctx, s.Cluster, list...)
		for _, a := range removed {
			fmt.Fprintf(c.App.Writer, "removed: %s\n", a)
		}
		if err != nil {
			return err
		}
		if len(removed) == 0 {
			return exit.Refuse("nothing was removed: there is no rule '%s'. 'kraftgo acl list' shows those that there are", list[0])
		}
		for _, a := range list {
			if !slices.Contains(removed, a) {
				fmt.Fprintf(c.App.ErrWriter, "there was no rule '%s'\n", a)
			}
		}
		return nil
	})
}

func aclList(c *cli.Context) error {
	words := c.Args().Slice()
	if len(words) > 2 {
		return fmt.Errorf("%q is left over. Usage: %s", words[2], c.Command.UsageText)
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	var filter access.ACLFilter
	if len(words) > 0 {
		resourceType, err := syntax.ResourceTypeOf(words[0])
		if err != nil {
			return err
		}
		filter.Type = resourceType
	}
	if len(words) == 2 {
		resource, err := syntax.ResourceOf(words)
		if err != nil {
			return err
		}
		filter.Name = resource.Name
	}
	if user := c.String("user"); user != "" {
		filter.Principal = syntax.PrincipalOf(user)
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		list, err := access.ACLs(s.Ctx, s.Cluster, filter)
		if err != nil {
			return err
		}
		return output.PrintData(c, list, func(t *output.Table) {
			t.AddRow("PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "PATTERN", "NAME", "HOST")
			for _, a := range list {
				permission, pattern, name := "allow", "literal", a.Name
				if a.Deny {
					permission = "deny"
				}
				if a.Prefix {
					pattern, name = "prefix", a.Name+"*"
				}
				t.AddRow(a.Principal, permission, access.CommandWord(a.Operation), access.CommandWord(a.Type), pattern, name, a.Host)
			}
		})
	})
}

func aclCan(c *cli.Context) error {
	words, err := aclArguments(c)
	if err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	q, err := syntax.ParseAccessQuestion(words, c.String("host"), cmdline.RepeatedValues(c, "member-of")...)
	if err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		access, err := access.Check(s.Ctx, s.Cluster, q.Caller, q.Operation, q.Resource)
		if err != nil {
			return err
		}
		answer := "no"
		if access.Allowed {
			answer = "yes"
		}
		if c.String("format") == "json" {
			err = output.PrintData(c, access, nil)
		} else {
			fmt.Fprintf(c.App.Writer, "%s: %s\n", answer, escape.Line(access.Reason))
			if note := cmp.Or(access.Doubt, access.Caveat); note != "" {
				fmt.Fprintf(c.App.ErrWriter, "note: %s\n", escape.Line(note))
			}
		}
		if err == nil && !access.Allowed {
			err = exit.Logged(errors.New(answer))
		}
		return err
	})
}
