package rights

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// neededRight is an ACL that a command needs.
type neededRight struct {
	grant string // the arguments of 'kraftgo acl grant' after the user
	// isNeeded reports whether a command line needs the right. nil: every command line does.
	isNeeded func(c *cli.Context) bool
}

func withFlag(name string) func(*cli.Context) bool {
	return func(c *cli.Context) bool { return c.IsSet(name) }
}

// withArgument is for commands whose first argument is one of the words.
func withArgument(words ...string) func(*cli.Context) bool {
	return func(c *cli.Context) bool { return slices.Contains(words, c.Args().First()) }
}

func withTopic(c *cli.Context) bool    { return c.Args().Present() }
func withoutTopic(c *cli.Context) bool { return !c.Args().Present() }

func withDeadLetterTopic(c *cli.Context) bool { return len(namedDeadLetterTopics(c)) > 0 }

// namedDeadLetterTopics returns the dead letter topics that the arguments of 'kraftgo config set' name.
func namedDeadLetterTopics(c *cli.Context) (topics []string) {
	for _, word := range c.Args().Slice() {
		if topic, ok := strings.CutPrefix(word, "errors.deadletterqueue.topic.name="); ok && topic != "" {
			topics = append(topics, topic)
		}
	}
	return topics
}

func withScheduleTopic(c *cli.Context) bool { return operate.MayBeSchedule(c.Args().First()) }

func withScheduleTarget(c *cli.Context) bool { return len(namedScheduleTargets(c)) > 0 }

// namedScheduleTargets returns the target that the flags of 'kraftgo topic create' name.
func namedScheduleTargets(c *cli.Context) (topics []string) {
	for _, word := range cmdline.RepeatedValues(c, "config") {
		if topic, ok := strings.CutPrefix(word, config.ScheduleTarget+"="); ok && topic != "" {
			topics = append(topics, topic)
		}
	}
	return topics
}

// benchTopicRights is what 'kraftgo bench' needs for a topic of its own.
var benchTopicRights = neededRight{"create,describe,write,read,delete topic kraftgo-bench-*", withoutTopic}

// movingRights is what a move of replicas needs. Its throttle is a setting of brokers and topics.
var movingRights = []neededRight{{grant: "alter,alter-configs cluster"}, {grant: "describe topic *"}, {"alter-configs topic *", withFlag("throttle")}}

// settingRights returns the rights of a 'kraftgo config' command, which needs the operations on the
// resource that its arguments name.
func settingRights(operations string) []neededRight {
	return []neededRight{
		{"describe," + operations + " topic TOPIC", withArgument("topic")},
		{operations + " group GROUP", withArgument("group")},
		{operations + " cluster", withArgument("broker", "brokers")},
	}
}

// Needed has the rights that commands need, by the names of the commands. Brokers answer only
// that a right is missing, and some name another resource than the one that lacks the ACL: a
// producer that may write to no topic is told that it lacks a right on the cluster.
var Needed = map[string][]neededRight{
	"produce":            {{grant: "produce topic TOPIC"}, {"write topic TARGET", withScheduleTopic}, {"write transactional-id ID", withFlag("transactional-id")}},
	"consume":            {{grant: "read topic TOPIC"}, {"read group GROUP", withFlag("group")}, {"read group GROUP", withFlag("share")}},
	"bench produce":      {benchTopicRights, {"produce topic TOPIC", withTopic}},
	"bench consume":      {benchTopicRights, {"read topic TOPIC", withTopic}},
	"bench latency":      {benchTopicRights, {"read,write topic TOPIC", withTopic}},
	"topic create":       {{grant: "create,describe topic TOPIC"}, {"alter topic TARGET", withScheduleTarget}},
	"topic timers":       {{grant: "read topic TOPIC"}, {"produce topic TOPIC", withFlag("cancel")}, {"write topic TARGET", withFlag("cancel")}},
	"topic describe":     {{grant: "describe,describe-configs topic TOPIC"}},
	"topic analyze":      {{grant: "read topic TOPIC"}},
	"topic alter":        {{grant: "alter,alter-configs topic TOPIC"}, {"alter cluster", withFlag("replicas")}},
	"topic trim":         {{grant: "delete topic TOPIC"}},
	"topic delete":       {{grant: "delete topic TOPIC"}},
	"topic undelete":     {{"alter cluster", withTopic}, {grant: "describe cluster"}},
	"topic restore":      {{grant: "alter cluster"}},
	"bucket mark":        {{grant: "alter cluster"}},
	"bucket unmark":      {{grant: "alter cluster"}},
	"topic elect":        {{grant: "describe topic TOPIC"}, {grant: "alter cluster"}},
	"topic copy":         {{grant: "read,describe-configs topic SOURCE"}, {grant: "create,write topic TARGET"}, {"read group GROUP", withFlag("group")}},
	"topic compare":      {{grant: "read,describe-configs topic TOPIC"}, {"alter cluster", withFlag("copy-again")}},
	"group describe":     {{grant: "describe group GROUP"}, {grant: "describe topic TOPIC"}},
	"group export":       {{grant: "describe group GROUP"}, {grant: "describe topic TOPIC"}},
	"group reset":        {{grant: "read group GROUP"}, {grant: "read topic TOPIC"}},
	"group skip":         {{grant: "read group GROUP"}, {grant: "read topic TOPIC"}},
	"group delete":       {{grant: "delete group GROUP"}, {"read topic TOPIC", withFlag("topic")}},
	"group dead-letters": {{grant: "describe,describe-configs group GROUP"}, {grant: "read topic LETTERS"}, {grant: "read topic ORIGIN"}},
	"group resend":       {{grant: "describe,describe-configs group GROUP"}, {grant: "read topic LETTERS"}, {grant: "read topic ORIGIN"}, {grant: "write topic TARGET"}, {grant: "read group SENT"}},
	"txn describe":       {{grant: "describe transactional-id ID"}},
	"client list":        {{grant: "describe cluster"}},
	"client describe":    {{grant: "describe cluster"}},
	"mirror list":        {{grant: "describe cluster"}},
	"mirror status":      {{grant: "describe cluster"}},
	"mirror create":      {{grant: "alter cluster"}},
	"mirror alter":       {{grant: "alter cluster"}},
	"mirror pause":       {{grant: "alter cluster"}},
	"mirror resume":      {{grant: "alter cluster"}},
	"mirror verify":      {{grant: "alter cluster"}},
	"mirror cutover":     {{grant: "alter cluster"}},
	"mirror failover":    {{grant: "alter cluster"}},
	"mirror delete":      {{grant: "alter cluster"}},
	"config get":         settingRights("describe-configs"),
	"config diff":        settingRights("describe-configs"),
	"config set":         append(settingRights("alter-configs"), neededRight{"write topic LETTERS", withDeadLetterTopic}),
	"config unset":       settingRights("alter-configs"),

	"export": {{grant: "describe,describe-configs cluster"}, {grant: "describe,describe-configs topic *"}, {grant: "describe-configs group *"}},
	"apply":  {{grant: "create,alter,alter-configs topic NAME"}, {"delete topic NAME", withFlag("prune")}, {grant: "alter-configs group NAME"}, {grant: "alter,alter-configs cluster"}},

	"group kick":             {{grant: "read group GROUP"}},
	"txn abort":              {{"write transactional-id ID", withTopic}, {"read topic TOPIC", withFlag("topic")}, {"alter cluster", withFlag("topic")}},
	"cluster quorum":         {{grant: "describe cluster"}},
	"cluster balance status": {{grant: "describe cluster"}},
	"cluster balance pause":  {{grant: "alter-configs cluster"}},
	"cluster balance resume": {{grant: "alter-configs cluster"}},
	"metrics scrape":         {{grant: "describe-configs cluster"}},
	"node cordon":            {{grant: "alter-configs cluster"}},
	"node uncordon":          {{grant: "alter-configs cluster"}},
	"node drain":             movingRights,
	"node decommission":      movingRights,
	"node remove":            {{grant: "alter cluster"}, {grant: "describe topic *"}},
	"reassign plan":          {{grant: "describe cluster"}, {grant: "describe topic *"}},
	"reassign status":        {{grant: "describe cluster"}, {grant: "describe topic *"}},
	"reassign apply":         movingRights,
	"reassign cancel":        movingRights,
	"reassign unthrottle":    {{grant: "describe,alter-configs cluster"}, {grant: "describe,alter-configs topic *"}},
}

// ExplainMissing makes the commands in Needed say which rights they need, when a broker
// has refused a request for lack of one. The parameter prefix has the names of the commands above
// those in list, each followed by a space.
func ExplainMissing(list []*cli.Command, prefix string) {
	for _, command := range list {
		ExplainMissing(command.Subcommands, prefix+command.Name+" ")
		rights, action := Needed[prefix+command.Name], command.Action
		if action == nil {
			continue
		}
		command.Action = func(c *cli.Context) error {
			err := action(c)
			if !IsMissing(err) {
				return err
			}
			names := grantNamesOf(c, prefix+command.Name)
			if errors.As(err, new(*operate.AdvisedError)) {
				return exit.Reworded(err, names.NameUser(err.Error()))
			}
			var grants []string
			for _, r := range rights {
				if r.isNeeded == nil || r.isNeeded(c) {
					grants = append(grants, r.grant)
				}
			}
			if len(grants) == 0 {
				return err
			}
			end := "."
			if strings.HasSuffix(strings.TrimRight(err.Error(), "]"), ".") {
				end = ""
			}
			if c.App.Metadata[connection.UsesOAuth] == true { // no grant helps then, and Kafka's error codes cannot say so
				end += " " + auth.UnknownGroupsRule + "."
			}
			commands, isComplete := names.Commands(grants...)
			how := "as follows"
			if !isComplete {
				how += ", with names in place of the words in capitals"
			}
			return fmt.Errorf("%w%s A super user allows this command %s: %s", err, end, how, strings.Join(commands, "; "))
		}
	}
}

// DeadLetterTopic is the key in the app's Metadata of the dead letter topic that the command has looked up.
const DeadLetterTopic = "deadLetterTopic"

// ScheduleTarget is the key in the app's Metadata of the target that the command has looked up for a schedule topic.
const ScheduleTarget = "scheduleTarget"

// GrantNames returns the command's user, without other names.
func GrantNames(c *cli.Context) syntax.GrantNames {
	user, _ := c.App.Metadata[connection.LoginUser].(string)
	return syntax.GrantNames{User: user}
}

// grantNamesOf returns the names that a command line has for the words in capitals of Needed.
func grantNamesOf(c *cli.Context, command string) syntax.GrantNames {
	arguments := c.Args().Slice()
	first, rest := arguments[:min(len(arguments), 1)], arguments[min(len(arguments), 1):]
	flag := func(name string) []string {
		if !c.IsSet(name) {
			return nil
		}
		return []string{c.String(name)}
	}
	names := map[string][]string{"GROUP": append(flag("group"), flag("share")...), "ID": flag("transactional-id")}
	if target, _ := c.App.Metadata[ScheduleTarget].(string); target != "" {
		names["TARGET"] = []string{target}
	}
	switch family, _, _ := strings.Cut(command, " "); {
	case command == "topic create":
		names["TOPIC"], names["TARGET"] = arguments, namedScheduleTargets(c)
	case command == "topic copy":
		names["SOURCE"], names["TARGET"] = first, rest
	case command == "group kick":
		names["GROUP"] = first
	case command == "group skip":
		names["GROUP"], names["TOPIC"] = first, topicsOf(slices.Concat(rest, flag("topic")))
	case command == "group reset" || command == "group delete":
		names["GROUP"], names["TOPIC"] = arguments, topicsOf(cmdline.RepeatedValues(c, "topic"))
	case family == "group":
		names["GROUP"], names["TARGET"], names["LETTERS"] = arguments, flag("to-topic"), flag("dead-letter-topic")
		if topic, _ := c.App.Metadata[DeadLetterTopic].(string); topic != "" {
			names["LETTERS"] = []string{topic}
		}
		for _, group := range first {
			names["SENT"] = []string{queues.SentLettersGroup(group)}
		}
	case family == "txn":
		names["ID"], names["TOPIC"] = arguments, flag("topic")
	case family == "config":
		names["LETTERS"] = namedDeadLetterTopics(c)
		for pair := range slices.Chunk(arguments, 2) { // only 'config diff' has a second resource
			if word := strings.ToUpper(pair[0]); len(pair) == 2 && (len(names[word]) == 0 || command == "config diff") {
				names[word] = slices.Compact(append(names[word], pair[1]))
			}
		}
	case !c.IsSet("regex") && family != "mirror" && family != "node" && family != "reassign":
		names["TOPIC"] = topicsOf(arguments)
	}
	return syntax.GrantNames{User: GrantNames(c).User, Names: names}
}

func topicsOf(words []string) (topics []string) {
	for _, word := range words {
		topic, _, _ := strings.Cut(word, ":") // a partition may follow
		topics = append(topics, topic)
	}
	return slices.Compact(topics)
}

// IsMissing reports whether a broker has refused a request because no ACL allows it.
func IsMissing(err error) bool {
	return slices.ContainsFunc([]error{kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed},
		func(code error) bool { return errors.Is(err, code) })
}

// WarnOfHiddenItems says on standard error that a list may be incomplete, if ACLs restrict the user.
// The parameter grant has the arguments of 'kraftgo acl grant' after the user.
func WarnOfHiddenItems(c *cli.Context, s *connection.Session, grant string) {
	// An error leaves the list without the hint. Brokers before Kafka 2.8 lack the request.
	if isRestricted, err := access.IsRestricted(s.Ctx, s.Cluster); err == nil && isRestricted {
		commands, _ := GrantNames(c).Commands(grant) // the names of what is hidden are never known
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: brokers hide what this user has no permission to see. A super user allows more with: %s\n", commands[0])
	}
}
