package root

import (
	"context"
	"embed"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/recordcmd"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/registries"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/schemacmd"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/spelling"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// completionScripts has a script for each shell. The script calls the hidden command __complete
// with the words up to the cursor. The last word is the one that the user has begun to type, or ""
// if there is none. __complete prints the words that may take the place of this last word, one on
// each line.
//
//go:embed completion
var completionScripts embed.FS

func completionCommand() *cli.Command {
	return &cli.Command{
		Name: "completion", Usage: "print a script that completes commands in a shell", UsageText: "kraftgo completion bash|zsh|fish",
		Description: cmdline.Example("  source <(kraftgo completion bash)"),
		Action: func(c *cli.Context) error {
			shells, err := cmdline.ReadNames(c, "shell", 1, 1)
			if err != nil {
				return err
			}
			script, err := completionScripts.ReadFile("completion/kraftgo." + shells[0])
			if err != nil {
				return fmt.Errorf("no completion for %q: want bash, zsh or fish", shells[0])
			}
			_, err = c.App.Writer.Write(script)
			return err
		},
	}
}

func completeCommand() *cli.Command {
	return &cli.Command{
		Name: "__complete", Hidden: true, UsageText: "kraftgo __complete -- WORD...",
		Flags: registries.Flags(), // so that __complete reads their environment variables
		Action: func(c *cli.Context) error {
			for _, candidate := range complete(c, c.Args().Slice()) {
				// A shell would print such a name as it is, and split it at line ends.
				if escape.IsVisible(candidate) {
					fmt.Fprintln(c.App.Writer, candidate)
				}
			}
			return nil
		},
	}
}

// flagValues has the values that completion offers for flags with few possible values.
var flagValues = map[string][]string{
	"acks": {"all", "1", "0"}, "compression": {"none", "gzip", "snappy", "lz4", "zstd"}, "input": {"raw", "json", "csv", "whole"}, "until": {"end"},
	"from": {"start", "end", "offset:"}, "to": {"start", "end", "offset:"}, "isolation": {"read_committed", "read_uncommitted"},
	"state":       strings.Fields(strings.ToLower(recordcmd.JoinTransactionStates(" "))),
	"partitioner": slices.Sorted(maps.Keys(records.Partitioners)),
	"mechanism":   {"scram-sha-256", "scram-sha-512", "both"},
	"only":        {"topics", "groups", "users", "acls", "quotas", "subjects"},
	"type":        {"avro", "protobuf", "json"},
	"level":       {"none", "backward", "forward", "full", "backward_transitive", "forward_transitive", "full_transitive"},
	"log-level":   {"debug", "info", "warn", "error"}, "log-format": {"text", "json"},
}

// argumentKinds has, for each command that takes names as arguments, the kind of these names:
// topics, groups, transactional ids, mirrors, subjects, shells, pages of the manual or profiles.
var argumentKinds = map[string]string{
	"topic describe": "topic", "topic alter": "topic", "topic delete": "topic", "topic copy": "topic", "topic compare": "topic", "topic trim": "topic", "topic elect": "topic", "produce": "topic", "consume": "topic",
	"group describe": "group", "group reset": "group", "group skip": "group", "group delete": "group", "group export": "group", "group dead-letters": "group", "group resend": "group",
	"completion": "shell", "manual": "page",
	"bench produce": "topic", "bench consume": "topic", "bench latency": "topic",
	"txn describe": "transactional-id", "txn abort": "transactional-id", "txn hanging": "topic",
	"mirror alter": "mirror", "mirror status": "mirror", "mirror pause": "mirror", "mirror resume": "mirror", "mirror verify": "mirror",
	"mirror cutover": "mirror", "mirror failover": "mirror", "mirror delete": "mirror",
	"schema show": "subject", "schema diff": "subject", "schema delete": "subject", "schema level": "subject or level", "schema mode": "subject or mode",
	"profile set": "profile", "profile show": "profile", "profile use": "profile", "profile remove": "profile", "login": "profile", "logout": "profile",
}

// complete returns the words that may take the place of the last word.
func complete(c *cli.Context, words []string) []string {
	if len(words) == 0 {
		return nil
	}
	last, before := words[len(words)-1], spelling.Command(words[:len(words)-1])
	list, flags, path := c.App.Commands, c.App.Flags, []string{}
	given := map[string]bool{} // the connection flags that are among the words
	setFlag := func(word, value string) {
		for _, f := range c.Command.Flags {
			if slices.Contains(f.Names(), strings.TrimLeft(word, "-")) && c.Set(f.Names()[0], value) == nil {
				given[f.Names()[0]] = true
			}
		}
	}
	for i := 0; i < len(before); i++ {
		if strings.HasPrefix(before[i], "-") {
			if !cmdline.TakesValue(flags, before[i]) {
				if word, value, ok := strings.Cut(before[i], "="); ok {
					setFlag(word, value)
				}
				continue
			}
			if i++; i == len(before) {
				return withPrefix(last, valuesOf(c, strings.TrimLeft(before[i-1], "-"), given, path))
			}
			setFlag(before[i-1], before[i])
		} else if next := cmdline.FindCommand(list, before[i]); next != nil {
			list, flags, path = next.Subcommands, next.Flags, append(path, next.Name)
		}
	}
	if strings.HasPrefix(last, "-") {
		return withPrefix(last, flagNames(flags))
	}
	var out []string
	for _, command := range list {
		if !command.Hidden {
			out = append(out, command.Name)
		}
	}
	out = append(out, valuesOf(c, argumentKinds[strings.Join(path, " ")], given, path)...)
	// A name that begins with a dash would be read as a flag.
	return withPrefix(last, slices.DeleteFunc(out, func(name string) bool { return strings.HasPrefix(name, "-") }))
}

func flagNames(flags []cli.Flag) []string {
	out := []string{"--help"}
	for _, f := range flags {
		for _, name := range f.Names() {
			if len(name) > 1 {
				out = append(out, "--"+name)
			}
		}
	}
	return out
}

// valuesOf returns the possible values of a flag or of an argument. The parameter name is the name
// of the flag, or the kind of the argument as in argumentKinds. The parameter path has the names of
// the command and the commands above it.
func valuesOf(c *cli.Context, name string, given map[string]bool, path []string) []string {
	switch name {
	case "shell":
		return []string{"bash", "fish", "zsh"}
	case "page":
		return manualPages
	case "topic", "group", "transactional-id", "mirror", "subject":
		return fetchNames(c, name, given)
	case "key-subject":
		return fetchNames(c, "subject", given)
	case "subject or level":
		return append(fetchNames(c, "subject", given), flagValues["level"]...)
	case "subject or mode":
		return append(fetchNames(c, "subject", given), strings.Fields(strings.ToLower(strings.Join(schemacmd.Modes, " ")))...)
	case "type", "level":
		if len(path) == 0 || path[0] != "schema" {
			return nil
		}
	case "share":
		return fetchNames(c, "group", given)
	case "to-topic", "dead-letter-topic":
		return fetchNames(c, "topic", given)
	case "profile", "from-profile":
		profiles, err := connection.OpenProfiles(environ.Of(c))
		if err != nil {
			return nil
		}
		names, _ := profiles.Names() // none if there is an error
		return names
	case "from":
		if len(path) > 0 && (path[0] == "mirror" || path[0] == "schema") { // an address, and no place in a log
			return nil
		}
	case "format", "output":
		if slices.Equal(path, []string{"consume"}) {
			return []string{"raw", "json"}
		}
		if slices.Equal(path, []string{"export"}) {
			return []string{"yaml", "json"}
		}
		return []string{"table", "json"}
	}
	return flagValues[name]
}

// fetchNames asks a broker for the names of all topics, groups, transactional ids, mirrors or subjects: the parameter
// kind is topic, group, transactional-id, mirror or subject. It returns nil if no answer comes within a second. The
// parameter given has the names of the connection flags that are among the words to complete.
func fetchNames(c *cli.Context, kind string, given map[string]bool) []string {
	if err := connection.ChooseProfile(c, func(flag string) bool { return given[flag] }); err != nil {
		return nil
	}
	s, err := connection.ClientSettings(c)
	if err != nil {
		return nil
	}
	client, err := kgo.NewClient(append(s.Options, kgo.DialTimeout(time.Second), kgo.RequestRetries(0))...)
	if err != nil {
		return nil
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context, time.Second)
	defer cancel()
	switch kind {
	case "topic":
		topics, err := kadm.NewClient(client).ListTopics(ctx)
		if err != nil {
			return nil
		}
		return topics.Names()
	case "subject":
		registry, err := registries.Of(c, &connection.Session{Settings: s, Client: client})
		if err != nil {
			return nil
		}
		defer registry.Close()
		names, _ := registry.Names(ctx, false) // none after an error
		return names
	case "mirror":
		mirrors, _ := mirrors.List(ctx, operate.NewClient(client)) // none after an error
		var names []string
		for _, m := range mirrors {
			names = append(names, m.Name)
		}
		return names
	case "transactional-id":
		ids, err := kadm.NewClient(client).ListTransactions(ctx, nil, nil)
		if err != nil {
			return nil
		}
		return ids.TransactionalIDs()
	}
	groups, err := kadm.NewClient(client).ListGroups(ctx)
	if err != nil {
		return nil
	}
	return groups.Groups()
}

// withPrefix returns the words of a list that begin with prefix, sorted.
func withPrefix(prefix string, list []string) []string {
	var out []string
	for _, word := range list {
		if strings.HasPrefix(word, prefix) {
			out = append(out, word)
		}
	}
	slices.Sort(out)
	return out
}
