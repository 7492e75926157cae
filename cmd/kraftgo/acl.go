package main

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/metadata/config"
)

const aclWordsHelp = `

WHO is the name of a user, or '*' for every user. WHAT is one operation or several with commas (read, write, create, delete,
alter, describe, describe-configs, alter-configs, idempotent-write, cluster-action, create-tokens, describe-tokens,
two-phase-commit, all), or produce, or consume with --group.
The resource is topic NAME, group NAME, transactional-id NAME, delegation-token ID, user NAME, or cluster. A name that ends with
an asterisk stands for all names that begin so, and '*' for every one.`

// grantFlags returns the flags of grant and revoke. Both commands have the same arguments and
// flags.
func grantFlags() []cli.Flag {
	return connectionFlags(
		&cli.BoolFlag{Name: "deny", Usage: "a rule that denies, and wins over all that allow"},
		&cli.StringFlag{Name: "host", Usage: "only for clients at this `ADDRESS`, or in this network (10.0.0.0/8)"},
		&cli.StringFlag{Name: "group", Usage: "with consume: the `GROUP` to consume as; may end with an asterisk too"},
		&cli.BoolFlag{Name: "create", Usage: "with produce: also create the topic"},
		&cli.BoolFlag{Name: "literal", Usage: "the name really ends with an asterisk"})
}

func aclCommand() *cli.Command {
	return &cli.Command{
		Name:  "acl",
		Usage: "manage what clients may do (ACLs)",
		Subcommands: []*cli.Command{
			{
				Name: "grant", Usage: "allow a user something, or deny it", UsageText: "kraftgo acl grant WHO WHAT RESOURCE [NAME] [flags]",
				Description: example("  kraftgo acl grant alice produce topic orders\n  kraftgo acl grant billing consume topic 'orders-*' --group billing\n  kraftgo acl grant bob describe,alter-configs cluster\n  kraftgo acl grant '*' write topic audit --deny --host 10.0.0.0/8") + aclWordsHelp,
				Flags:       grantFlags(),
				Action:      aclGrant,
			},
			{
				Name: "revoke", Usage: "remove what 'kraftgo acl grant' with the same words made", UsageText: "kraftgo acl revoke WHO WHAT RESOURCE [NAME] [flags]",
				Description: example("  kraftgo acl revoke alice produce topic orders") + aclWordsHelp,
				Flags:       append(grantFlags(), &cli.BoolFlag{Name: "force", Usage: "revoke your own right even if no other user with a password may manage users"}),
				Action:      aclRevoke,
			},
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list rules: all, those of a user, or those that cover a resource", UsageText: "kraftgo acl list [RESOURCE [NAME]] [flags]",
				Description: example("  kraftgo acl list\n  kraftgo acl list topic orders\n  kraftgo acl list --user alice"),
				Flags:       connectionFlags(formatFlag(), &cli.StringFlag{Name: "user", Usage: "only rules with this `USER`; '*' for those about every user"}),
				Action:      aclList,
			},
			{
				Name: "can", Usage: "say whether a user may do something, and which rule decides", UsageText: "kraftgo acl can USER OPERATION RESOURCE [NAME] [flags]",
				Description: example("  kraftgo acl can alice read topic orders\n  kraftgo acl can alice write topic orders --host 10.0.0.7 && echo yes") + "\n\nThe exit code is 0 for yes and 1 for no.",
				Flags:       connectionFlags(formatFlag(), &cli.StringFlag{Name: "host", Usage: "the `ADDRESS` of the client; by default an address that no rule names"}),
				Action:      aclCan,
			},
		},
	}
}

// operationsOn has the operations that Kafka checks for each type of resource, besides ALL.
var operationsOn = map[auth.ResourceType][]auth.Operation{
	auth.Topic:           {auth.Read, auth.Write, auth.Create, auth.Describe, auth.Delete, auth.Alter, auth.DescribeConfigs, auth.AlterConfigs},
	auth.Group:           {auth.Read, auth.Describe, auth.Delete, auth.DescribeConfigs, auth.AlterConfigs},
	auth.Cluster:         {auth.Create, auth.ClusterAction, auth.DescribeConfigs, auth.AlterConfigs, auth.IdempotentWrite, auth.Alter, auth.Describe},
	auth.TransactionalID: {auth.Describe, auth.Write, auth.TwoPhaseCommit},
	auth.DelegationToken: {auth.Describe},
	auth.UserResource:    {auth.CreateTokens, auth.DescribeTokens},
}

// principalWithType matches a principal that is given with its type, such as User:alice.
var principalWithType = regexp.MustCompile(`^[A-Z][A-Za-z]*:.`)

// principalOf returns the principal that an argument stands for: the argument itself if it has a
// type, or else the user of that name.
func principalOf(word string) string {
	if principalWithType.MatchString(word) {
		return word
	}
	return auth.User(word).String()
}

// resourceTypeOf returns the type of resource that an argument names.
func resourceTypeOf(word string) (auth.ResourceType, error) {
	if kind, ok := auth.ParseResourceType(word); ok && operationsOn[kind] != nil {
		return kind, nil
	}
	var known []string
	for _, k := range []auth.ResourceType{auth.Topic, auth.Group, auth.Cluster, auth.TransactionalID, auth.DelegationToken, auth.UserResource} {
		known = append(known, operate.CommandWord(k))
	}
	if meant := config.NearestOf(known, word, 2); meant != "" {
		return 0, fmt.Errorf("no resource %q; did you mean %s?", word, meant)
	}
	return 0, fmt.Errorf("no resource %q; want %s", word, strings.Join(known, ", "))
}

// resourceOf returns the resource that arguments name. The arguments are the type and the name of
// the resource, or only the type for the cluster.
func resourceOf(words []string) (auth.Resource, error) {
	kind, err := resourceTypeOf(words[0])
	if err != nil {
		return auth.Resource{}, err
	}
	if kind == auth.Cluster {
		if len(words) > 1 {
			return auth.Resource{}, fmt.Errorf("%q is left over: there is one cluster, without a name", words[1])
		}
		return auth.ClusterResource, nil
	}
	if len(words) < 2 || words[1] == "" {
		return auth.Resource{}, fmt.Errorf("which %[1]s? Give its name after the word %[1]s", operate.CommandWord(kind))
	}
	name := words[1]
	if kind == auth.UserResource && name != "*" {
		// For the tokens of a user, brokers compare the name in an ACL with the whole principal,
		// such as User:bob.
		name = principalOf(name)
	}
	return auth.Resource{Type: kind, Name: name}, nil
}

// These words stand for the operations that a producer or a consumer needs. With a topic, grant and
// revoke accept them in place of operations.
const (
	produceWord = "produce"
	consumeWord = "consume"
)

// operationsOf parses operations with commas between them, for a type of resource. The parameter
// shorthands has the words that the command accepts in place of operations. It is only used for
// errors, which list these words too.
func operationsOf(text string, resourceType auth.ResourceType, shorthands ...string) ([]auth.Operation, error) {
	var out []auth.Operation
	for word := range strings.SplitSeq(text, ",") {
		op, ok := auth.ParseOperation(strings.TrimSpace(word))
		if ok && (op == auth.OpAll || slices.Contains(operationsOn[resourceType], op)) {
			if !slices.Contains(out, op) {
				out = append(out, op)
			}
			continue
		}
		if slices.Contains(shorthands, word) {
			return nil, fmt.Errorf("%s stands alone, without commas: use the command once more for the other operations", word)
		}
		known := append([]string{"all"}, shorthands...)
		for _, op := range operationsOn[resourceType] {
			known = append(known, operate.CommandWord(op))
		}
		if meant := config.NearestOf(known, word, 2); meant != "" {
			return nil, fmt.Errorf("no operation %q; did you mean %s?", word, meant)
		}
		return nil, fmt.Errorf("there is no %q on a %s; want %s", word, operate.CommandWord(resourceType), strings.Join(known, ", "))
	}
	return out, nil
}

// aclWords has the arguments and flags of grant and revoke.
type aclWords struct {
	// words has a user, operations, a type of resource and, except for the cluster, the resource's
	// name.
	words                 []string
	deny, create, literal bool
	host, group           string
}

// acls returns the ACLs that the arguments and flags stand for.
func (w aclWords) acls() ([]operate.ACL, error) {
	resource, err := resourceOf(w.words[2:])
	if err != nil {
		return nil, err
	}
	shorthand := strings.ToLower(w.words[1])
	switch {
	case w.create && shorthand != produceWord:
		return nil, errors.New("--create goes with produce; otherwise name the operation create")
	case w.group != "" && shorthand != consumeWord:
		return nil, errors.New("--group goes with consume; rules for a group alone end with: group NAME")
	case (shorthand == produceWord || shorthand == consumeWord) && resource.Type != auth.Topic:
		return nil, fmt.Errorf("%s goes with a topic: %s topic NAME", shorthand, shorthand)
	}
	template := operate.ACL{Principal: principalOf(w.words[0]), Deny: w.deny, Host: operate.AnyHost}
	if w.host != "" && w.host != operate.AnyHost {
		if template.Host, err = parseHost(w.host, true); err != nil {
			return nil, err
		}
	}
	var out []operate.ACL
	add := func(target auth.Resource, operations ...auth.Operation) {
		a := template
		a.Type, a.Name = target.Type, target.Name
		if prefix, ok := strings.CutSuffix(target.Name, "*"); ok && prefix != "" && !w.literal {
			a.Name, a.Prefix = prefix, true
		}
		for _, a.Operation = range operations {
			out = append(out, a)
		}
	}
	switch shorthand {
	case produceWord:
		add(resource, auth.Write, auth.Describe)
		if w.create {
			add(resource, auth.Create)
		}
	case consumeWord:
		if w.group == "" {
			return nil, errors.New("consume as which group? Give --group NAME, or --group '*' for every one")
		}
		add(resource, auth.Read, auth.Describe)
		add(auth.Resource{Type: auth.Group, Name: w.group}, auth.Read)
	default:
		var shorthands []string
		if resource.Type == auth.Topic {
			shorthands = []string{produceWord, consumeWord}
		}
		operations, err := operationsOf(shorthand, resource.Type, shorthands...)
		if err != nil {
			return nil, err
		}
		add(resource, operations...)
	}
	return out, nil
}

// parseHost returns an address in the form in which brokers compare it. If mayBeNetwork is true,
// the text may also be a network, which is returned unchanged.
func parseHost(text string, mayBeNetwork bool) (string, error) {
	if address, err := netip.ParseAddr(text); err == nil {
		return address.String(), nil
	}
	if _, err := netip.ParsePrefix(text); err == nil && mayBeNetwork {
		return text, nil
	}
	if mayBeNetwork {
		return "", fmt.Errorf("--host %s: want an IP address or a network such as 10.0.0.0/8; brokers know no names of hosts", text)
	}
	return "", fmt.Errorf("--host %s: want an IP address", text)
}

// readACLs returns the ACLs that the command line of grant or revoke stands for.
func readACLs(c *cli.Context) ([]operate.ACL, error) {
	words, err := aclArguments(c)
	if err != nil {
		return nil, err
	}
	return aclWords{
		words: words, deny: c.Bool("deny"), create: c.Bool("create"), literal: c.Bool("literal"), host: c.String("host"), group: c.String("group"),
	}.acls()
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
	if err != nil {
		return err
	}
	return withChange(c, func(s *session) error {
		if err := s.cluster.AddACLs(s.ctx, list...); err != nil {
			return err
		}
		for _, a := range list {
			fmt.Fprintln(c.App.Writer, a)
		}
		return nil
	})
}

func aclRevoke(c *cli.Context) error {
	list, err := readACLs(c)
	if err != nil {
		return err
	}
	return withChange(c, func(s *session) error {
		for _, a := range list {
			user, isUser := strings.CutPrefix(a.Principal, "User:")
			if isUser && !a.Deny && a.Type == auth.Cluster && (a.Operation == auth.Alter || a.Operation == auth.OpAll) {
				if err := s.checkLockout(c, user, "the rule '"+a.String()+"'"); err != nil {
					return err
				}
			}
		}
		removed, err := s.cluster.RemoveACLs(s.ctx, list...)
		for _, a := range removed {
			fmt.Fprintf(c.App.Writer, "removed: %s\n", a)
		}
		if err != nil {
			return err
		}
		if len(removed) == 0 {
			return refuse("nothing was removed: there is no rule '%s'. 'kraftgo acl list' shows those that there are", list[0])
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
	if err := checkFormat(c); err != nil {
		return err
	}
	var filter operate.ACLFilter
	if len(words) > 0 {
		resourceType, err := resourceTypeOf(words[0])
		if err != nil {
			return err
		}
		filter.Type = resourceType
	}
	if len(words) == 2 {
		resource, err := resourceOf(words)
		if err != nil {
			return err
		}
		filter.Name = resource.Name
	}
	if user := c.String("user"); user != "" {
		filter.Principal = principalOf(user)
	}
	return withSession(c, func(s *session) error {
		list, err := s.cluster.ACLs(s.ctx, filter)
		if err != nil {
			return err
		}
		return printData(c, list, func(t *table) {
			t.addRow("PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "PATTERN", "NAME", "HOST")
			for _, a := range list {
				permission, pattern, name := "allow", "literal", a.Name
				if a.Deny {
					permission = "deny"
				}
				if a.Prefix {
					pattern, name = "prefix", a.Name+"*"
				}
				t.addRow(a.Principal, permission, operate.CommandWord(a.Operation), operate.CommandWord(a.Type), pattern, name, a.Host)
			}
		})
	})
}

func aclCan(c *cli.Context) error {
	words, err := aclArguments(c)
	if err != nil {
		return err
	}
	if err := checkFormat(c); err != nil {
		return err
	}
	resource, err := resourceOf(words[2:])
	if err != nil {
		return err
	}
	operations, err := operationsOf(words[1], resource.Type)
	if err != nil {
		return err
	}
	if len(operations) != 1 || operations[0] == auth.OpAll {
		return fmt.Errorf("%q: ask for one operation at a time", words[1])
	}
	if resource.Type == auth.Topic && strings.HasSuffix(resource.Name, "*") {
		return fmt.Errorf("%q: ask for one topic at a time", resource.Name)
	}
	caller := auth.Caller{}
	caller.Principal, _ = auth.ParsePrincipal(principalOf(words[0]))
	if host := c.String("host"); host != "" {
		if caller.Host, err = parseHost(host, false); err != nil {
			return err
		}
	}
	return withSession(c, func(s *session) error {
		access, err := s.cluster.CheckAccess(s.ctx, caller, operations[0], resource)
		if err != nil {
			return err
		}
		answer := "no"
		if access.Allowed {
			answer = "yes"
		}
		if c.String("format") == "json" {
			err = printData(c, access, nil)
		} else {
			fmt.Fprintf(c.App.Writer, "%s: %s\n", answer, escape.Line(access.Reason))
			if access.Doubt != "" {
				fmt.Fprintf(c.App.ErrWriter, "note: %s\n", access.Doubt)
			}
		}
		if err == nil && !access.Allowed {
			err = loggedError{errors.New(answer)}
		}
		return err
	})
}
