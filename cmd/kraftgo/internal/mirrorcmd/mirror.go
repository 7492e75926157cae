package mirrorcmd

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const mirrorCreateHelp = `Example:

  kraftgo mirror create old --from kafka-1:9092 --from-config old.properties --dry-run
  kraftgo mirror create old --from kafka-1:9092 --from-config old.properties --acls --quotas
  kraftgo mirror create shop --from kafka-1:9092 --topics 'orders|payments\..*' --rate 50MB

Run it against the target cluster. Its brokers copy the topics with their offsets, and follow new topics,
settings and the offsets of groups. The topics can be read here, and refuse writes until 'kraftgo mirror cutover'.

The command reads the files that the properties name, and sends their contents. The cluster stores the credentials encrypted,
and never shows them. With --dry-run, the exit code is 2 if their user lacks a permission at the source.`

const mirrorAlterHelp = `Example:

  kraftgo mirror alter old --rate 100MB
  kraftgo mirror alter old --from-config new-password.properties
  kraftgo mirror alter old --acls=false --rate 0

Only what the flags name changes. --from-config replaces all credentials, and the addresses if the file has some. Other
addresses need the credentials again.`

// Command returns 'kraftgo mirror'.
func Command() *cli.Command {
	return &cli.Command{
		Name:        "mirror",
		Usage:       "copy another cluster with its offsets, and switch over to this one",
		Description: cmdline.Example("  kraftgo mirror create old --from kafka-1:9092\n  kraftgo mirror status old --watch\n  kraftgo mirror cutover old"),
		Subcommands: []*cli.Command{
			{
				Name: "create", Usage: "start replicating topics and groups from another cluster", UsageText: "kraftgo mirror create NAME --from HOST:PORT [flags]",
				Description: mirrorCreateHelp,
				Flags: mirrorFlags(
					&cli.BoolFlag{Name: "reverse", Usage: "continue the topics that exist here, which the source has taken over from this cluster in a cutover"},
					&cli.BoolFlag{Name: "dry-run", Usage: "only list what would be copied, the disk space that it needs, and the missing permissions"}),
				Action: mirrorCreate,
			},
			{
				Name: "alter", Usage: "change what a mirror copies, its throttle or its credentials", UsageText: "kraftgo mirror alter NAME [flags]",
				Description: mirrorAlterHelp, Flags: mirrorFlags(), Action: mirrorAlter,
			},
			mirrorListCommand(), mirrorStatusCommand(),
			mirrorChangeCommand("pause", "pause replication", "", mirrors.Pause, "is paused"),
			mirrorChangeCommand("resume", "resume replication", "It also ends a cutover that was interrupted, and checks stopped partitions again unless they have diverged.",
				mirrors.Resume, "is resumed"),
			mirrorVerifyCommand(), cutoverCommand(), failoverCommand(),
			mirrorChangeCommand("delete", "delete a mirror, and keep its topics",
				"It is refused while topics of the mirror are not writable: cut over, fail over, or pause the mirror and delete them.",
				mirrors.Delete, "is deleted; its topics stay"),
		},
	}
}

// mirrorFlags returns the flags that 'mirror create' and 'mirror alter' share, and the command's own.
func mirrorFlags(own ...cli.Flag) []cli.Flag {
	return connection.Flags(append(append([]cli.Flag{
		&cli.StringFlag{Name: "from", Usage: "brokers of the source, `HOST:PORT`, or a comma-separated list", DefaultText: "bootstrap.servers of --from-config"},
		&cli.StringFlag{Name: "from-config", Usage: "read Kafka's client properties for the source from `FILE`"},
		&cli.StringFlag{Name: "from-profile", Usage: "take the addresses and properties of the source from the profile `NAME`"},
		&cli.StringFlag{Name: "topics", Usage: "copy the topics whose whole name matches `REGEX`", DefaultText: "all"},
		&cli.StringFlag{Name: "groups", Usage: "copy the offsets of the groups whose whole name matches `REGEX`", DefaultText: "all"},
		&cli.StringFlag{Name: "exclude", Usage: "leave out the topics whose whole name matches `REGEX`"},
		&cli.StringFlag{Name: "exclude-groups", Usage: "leave out the groups whose whole name matches `REGEX`"},
		&cli.BoolFlag{Name: "acls", Usage: "copy ACLs too"},
		&cli.BoolFlag{Name: "quotas", Usage: "copy quotas too"},
		&cli.StringFlag{Name: "registry", Usage: "copy all schemas of the registry at `URL` too, with their ids; its credentials are in --from-config"},
		&cli.BoolFlag{Name: "follow-deletes", Usage: "delete records here that the source has trimmed, and follow a shortened retention"},
		&cli.StringFlag{Name: "rate", Usage: "each broker fetches at most this many `BYTES` per second", DefaultText: "0, no limit"},
	}, own...), output.FormatFlag())...)
}

// mirrorArguments checks --format, and returns the name of the mirror and the topics after it.
func mirrorArguments(c *cli.Context, takesTopics bool) (name string, topics []string, err error) {
	most := 1
	if takesTopics {
		most = -1
	}
	names, err := cmdline.ReadNames(c, "mirror", 1, most)
	if err != nil {
		return "", nil, err
	}
	return names[0], names[1:], output.CheckFormat(c)
}

// readMirrorSource returns the addresses and the login that the flags give for the source. Each is nil if
// they give none. It puts the login for the registry of o into that login, and takes it out of the URL.
func readMirrorSource(c *cli.Context, o *mirrors.Options) (servers []string, login map[string]string, err error) {
	origin, written := "--from-config "+c.String("from-config"), map[string]string(nil)
	switch {
	case c.IsSet("from-config") && c.IsSet("from-profile"):
		return nil, nil, errors.New("--from-config and --from-profile: give only one of them")
	case c.IsSet("from-config"):
		if written, err = props.ReadClientFile(c, c.String("from-config")); err != nil {
			return nil, nil, fmt.Errorf("--from-config: %w", err)
		}
	case c.IsSet("from-profile"):
		origin = "--from-profile " + c.String("from-profile")
		profiles, err := connection.OpenProfiles(environ.Of(c))
		if err == nil {
			written, err = profiles.Read(c, c.String("from-profile"))
		}
		if err != nil {
			return nil, nil, fmt.Errorf("--from-profile: %w", err)
		}
	}
	list, flag := c.String("from"), "--from"
	if c.IsSet("from-config") || c.IsSet("from-profile") {
		var inFile string
		if inFile, login, err = portableLogin(c, written, o); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", origin, err)
		}
		if !c.IsSet("from") {
			list, flag = inFile, origin+": bootstrap.servers"
		}
	} else if c.IsSet("registry") && o.Registry != "" {
		own := map[string]string{}
		if o.Registry, err = clientlogin.PortableRegistry(own, o.Registry, nil); err != nil {
			return nil, nil, fmt.Errorf("--registry: %w", err)
		}
		if len(own) > 0 && c.Command.Name != "create" {
			return nil, nil, errors.New("--registry: a login in the URL would replace the whole stored login. Give both with --from-config")
		} else if len(own) > 0 {
			login = own
		}
	}
	if list != "" || c.IsSet("from") {
		servers, err = connection.ServerListOf(flag, list)
	}
	return servers, login, err
}

// portableLogin returns bootstrap.servers of client properties, and their login in the form for brokers.
func portableLogin(c *cli.Context, written map[string]string, o *mirrors.Options) (servers string, login map[string]string, err error) {
	properties, err := props.Resolve(c, written)
	if err == nil {
		err = props.Check(properties)
	}
	if err != nil {
		return "", nil, err
	}
	login, notes, err := clientlogin.Portable(properties)
	for _, note := range notes {
		fmt.Fprintln(c.App.ErrWriter, "kraftgo:", escape.Line(note))
	}
	if err == nil && o.Registry != "" {
		o.Registry, err = clientlogin.PortableRegistry(login, o.Registry, properties)
	}
	return properties["bootstrap.servers"], login, err
}

// listOfNames matches an expression that is a list with commas. Without brackets, braces and alternatives,
// each of its commas stands for itself.
var listOfNames = regexp.MustCompile(`^[\w.*\\-]+(, ?[\w.][\w.*\\-]*)+$`)

// applyMirrorFlags changes the options whose flags are given, except for the servers.
func applyMirrorFlags(c *cli.Context, o *mirrors.Options) (err error) {
	for flag, option := range map[string]*string{"topics": &o.Topics, "groups": &o.Groups, "exclude": &o.Exclude, "exclude-groups": &o.ExcludeGroups} {
		if !c.IsSet(flag) {
			continue
		}
		*option = c.String(flag)
		if _, err := regexp.Compile(*option); err != nil {
			return fmt.Errorf("--%s: %w; want a regular expression, such as 'orders|shop-.*'", flag, err)
		}
		if (flag == "topics" || flag == "exclude") && listOfNames.MatchString(*option) {
			return fmt.Errorf("--%s matches no topic, since no name has a comma; it is a regular expression, such as %s",
				flag, escape.Word(strings.NewReplacer(",", "|", " ", "").Replace(*option)))
		}
	}
	for flag, option := range map[string]*bool{"acls": &o.ACLs, "quotas": &o.Quotas, "follow-deletes": &o.FollowDeletes} {
		if c.IsSet(flag) {
			*option = c.Bool(flag)
		}
	}
	if c.IsSet("registry") {
		o.Registry = strings.TrimSpace(c.String("registry"))
	}
	if c.String("rate") == "0" {
		o.BytesPerSecond = 0
	} else if c.IsSet("rate") {
		if o.BytesPerSecond, err = syntax.ParseBytes(c.String("rate")); err != nil {
			return fmt.Errorf("--rate: %w, or 0 for no limit", err)
		}
	}
	return nil
}

func mirrorCreate(c *cli.Context) error {
	name, _, err := mirrorArguments(c, false)
	if err != nil {
		return err
	}
	o := mirrors.Options{Reverse: c.Bool("reverse")}
	if err := applyMirrorFlags(c, &o); err != nil {
		return err
	}
	var login map[string]string
	if o.Servers, login, err = readMirrorSource(c, &o); err != nil {
		return err
	}
	if o.Servers == nil {
		return errors.New("from which cluster? Give --from HOST:PORT")
	}
	if login == nil {
		login = map[string]string{}
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		s.StopNotice() // the controller is asking the source
		plan, err := mirrors.Create(s.Ctx, s.Cluster, name, o, login, c.Bool("dry-run"))
		if errors.Is(err, mirrors.ErrNoMirrors) {
			return fmt.Errorf("%w. That is -b, here %s; --from names the source", err, strings.Join(s.Servers, ","))
		} else if err != nil {
			return err
		}
		if err := output.PrintData(c, plan, func(t *output.Table) { addMirrorPlan(t, plan, o) }); err != nil {
			return err
		}
		switch {
		case !c.Bool("dry-run"):
			output.PrintNote(c, "created mirror %s; 'kraftgo mirror status %s' shows how far it is", escape.Name(name), escape.Argument(name, "--watch"))
		case len(plan.MissingRights) > 0:
			return exit.Refuse("nothing was created, and the login lacks %s at the source; grant what is listed above", plural.Count(len(plan.MissingRights), "right"))
		default:
			output.PrintNote(c, "nothing was created; the same command without --dry-run creates the mirror")
		}
		return nil
	})
}

func addMirrorPlan(t *output.Table, plan mirrors.Plan, o mirrors.Options) {
	size := func(bytes int64) string {
		if bytes < 0 {
			return ""
		}
		return operate.FormatBytes(bytes)
	}
	if len(plan.Topics) > 0 {
		t.AddRow("TOPIC", "PARTITIONS", "REPLICAS", "BYTES")
		for _, topic := range plan.Topics {
			t.AddRow(topic.Topic, topic.Partitions, topic.Replicas, size(topic.Bytes))
		}
		t.StartTable()
	}
	parts := []string{plural.Count(len(plan.Topics), "topic"), plural.Count(len(plan.Groups), "group")}
	if o.ACLs {
		parts = append(parts, plural.Count(plan.ACLs, "ACL"))
	}
	if o.Quotas {
		parts = append(parts, plural.Count(plan.Quotas, "quota"))
	}
	if plan.Schemas != nil {
		parts = append(parts, plural.Count(plan.Schemas.Subjects, "subject"))
	}
	room := "the source does not report their size"
	if plan.Bytes >= 0 {
		room = "all replicas need " + size(plan.Bytes) + " here"
	}
	t.AddLine("from cluster %s: %s; %s", plan.SourceCluster, strings.Join(parts, ", "), room)
	if len(plan.Topics) == 0 && o.Topics != "" {
		t.AddLine("no topic is copied now: --topics is a regular expression for whole names, such as 'orders|pay.*'")
	}
	for _, right := range plan.MissingRights {
		t.AddLine("missing permission at the source: %s", right)
	}
	addOmissions(t, plan.NotCarried, plan.MissingUsers)
	addRiskyDefaults(t, plan.RiskyDefaults)
}

func addRiskyDefaults(t *output.Table, defaults []mirrors.Default) {
	for _, d := range defaults {
		t.AddLine("warning: %s", d)
	}
}

// addOmissions lists what a mirror leaves to the operator.
func addOmissions(t *output.Table, notCarried []mirrors.Omitted, missingUsers []string) {
	for _, o := range notCarried {
		t.AddLine("not copied: %s", o)
	}
	for _, user := range missingUsers {
		if err := syntax.CheckUserName(user); err != nil { // Kafka takes any name
			t.AddLine("missing user: %s; %v", escape.Name(user), err)
			continue
		}
		t.AddLine("missing user: %s; passwords cannot be copied, and 'kraftgo user add %s' sets one", escape.Name(user), escape.Argument(user))
	}
}

func mirrorAlter(c *cli.Context) error {
	name, _, err := mirrorArguments(c, false)
	if err != nil {
		return err
	}
	var given mirrors.Options
	if err := applyMirrorFlags(c, &given); err != nil { // before a request is sent
		return err
	}
	servers, login, err := readMirrorSource(c, &given)
	if err != nil {
		return err
	}
	isGiven := servers != nil || login != nil
	for _, flag := range []string{"topics", "groups", "exclude", "exclude-groups", "acls", "quotas", "follow-deletes", "rate", "registry"} {
		isGiven = isGiven || c.IsSet(flag)
	}
	if !isGiven {
		return errors.New("what is to change? Give a flag such as --topics, --rate or --from-config")
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		m, err := mirrors.Get(s.Ctx, s.Cluster, name)
		if err == nil {
			err = applyMirrorFlags(c, &m.Options)
		}
		if c.IsSet("registry") {
			m.Registry = given.Registry
		} else if err == nil && login != nil && m.Registry != "" {
			_, login, err = readMirrorSource(c, &m.Options) // with the login for the registry that the mirror has
		}
		if err != nil {
			return err
		}
		if s.StopNotice(); servers != nil {
			m.Servers = servers
		}
		if err := mirrors.Alter(s.Ctx, s.Cluster, name, m.Options, login); err != nil {
			return err
		}
		return output.PrintResult(c, struct {
			Name string `json:"name"`
			mirrors.Options
		}{name, m.Options}, "mirror %s copies %s", escape.Name(name), escape.Line(m.Options.Summary()))
	})
}

// warnOfLateRecords prints what only the status of a mirror has shown, which has been deleted.
func warnOfLateRecords(c *cli.Context, m mirrors.Mirror) {
	for _, t := range m.TopicStates {
		if t.LateRecords > 0 {
			fmt.Fprintf(c.App.ErrWriter, "kraftgo: the source has %s of %s that this cluster lacks; 'kraftgo topic copy' brings them from the offsets %s on\n",
				plural.Count(t.LateRecords, "record"), escape.Name(t.Topic), formatEnds(t.Ends))
		}
	}
}

// mirrorChangeCommand returns a command that calls change with the name of a mirror.
func mirrorChangeCommand(word, usage, details string, change func(context.Context, *operate.Client, string) error, done string) *cli.Command {
	return &cli.Command{
		Name: word, Usage: usage, UsageText: "kraftgo mirror " + word + " NAME [flags]",
		Description: strings.TrimSpace(cmdline.Example("  kraftgo mirror "+word+" old") + "\n\n" + details),
		Flags:       connection.Flags(output.FormatFlag()),
		Action: func(c *cli.Context) error {
			name, _, err := mirrorArguments(c, false)
			if err != nil {
				return err
			}
			return connection.WithChange(c, func(s *connection.Session) error {
				var before mirrors.Mirror
				if word == "delete" {
					before, _ = mirrors.Get(s.Ctx, s.Cluster, name) // the change has the error
				}
				if err := change(s.Ctx, s.Cluster, name); err != nil {
					return err
				}
				warnOfLateRecords(c, before)
				for _, d := range before.RiskyDefaults {
					output.PrintNote(c, "warning: %s", d)
				}
				return output.PrintResult(c, map[string]string{"name": name, "action": word}, "mirror %s %s", escape.Name(name), done)
			})
		},
	}
}
