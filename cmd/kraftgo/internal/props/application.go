package props

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// The file of --command-config is often that of a running application, borrowed for its login. This
// file keeps a command from acting as that application with only a part of its properties.

// setGroupFlags sets the flags of 'kraftgo consume' that follow from the properties of a group member.
// Only --group joins a group: a member takes partitions from the application, and commits for it.
func setGroupFlags(c *cli.Context, properties map[string]string) error {
	switch {
	case c.IsSet("group"):
		if !c.IsSet("group-protocol") && strings.EqualFold(properties["group.protocol"], "consumer") {
			return c.Set("group-protocol", "consumer")
		}
	case properties["group.id"] != "":
		output.PrintNote(c, "kraftgo: group.id in %s has no effect: only --group joins a group", c.String("command-config"))
		isSearch := slices.ContainsFunc([]string{"key", "value", "header", "where", "last"}, c.IsSet)
		if isSearch && !c.IsSet("from") && !c.IsSet("partition") {
			return c.Set("from", "start") // it finds all that the application has got
		}
	}
	return nil
}

// commitSwitches are the properties that turn automatic commits off. The last two are librdkafka's.
var commitSwitches = []string{"enable.auto.commit", "auto.commit.enable", "enable.auto.offset.store"}

// WhyNoCommits returns why 'kraftgo consume' must not commit offsets, or "" if it may.
func WhyNoCommits(c *cli.Context) (string, error) {
	name := c.String("command-config")
	properties, err := Read(c, name)
	if err != nil {
		return "", err
	}
	for _, property := range commitSwitches {
		// A misspelt value counts as false, since a commit cannot be taken back.
		if value := properties[property]; value != "" && !isTrue(value) {
			return name + " has " + property + "=" + value, nil
		}
	}
	return "", nil
}

func isTrue(value string) bool {
	isOn, _ := strconv.ParseBool(strings.ToLower(value))
	return isOn
}

// noteIgnoredProperties names the properties without which a command does something else than the
// application. The two ids are ignored on purpose: a second client with one fences the application.
func noteIgnoredProperties(c *cli.Context, properties map[string]string) {
	note := func(property string, differs bool, instead string) {
		if differs && properties[property] != "" {
			output.PrintNote(c, "kraftgo: %s in %s has no effect: %s", property, c.String("command-config"), instead)
		}
	}
	if c.Command.Name == "consume" {
		isMember := c.IsSet("group")
		isClassic := c.String("group-protocol") == "classic"
		note("group.instance.id", isMember, "the command joins as a further, dynamic member")
		note("group.protocol", isMember && !strings.EqualFold(properties["group.protocol"], c.String("group-protocol")), "--group-protocol decides")
		note("partition.assignment.strategy", isMember && isClassic, "the command offers only cooperative-sticky")
		note("group.remote.assignor", isMember && !isClassic, "the command does not ask for this assignor")
		return
	}
	isTransactional := c.IsSet("transactional-id")
	note("transactional.id", !isTransactional, "the records are sent outside a transaction")
	note("transaction.timeout.ms", isTransactional && !c.IsSet("transaction-timeout"), "--transaction-timeout decides")
	hasWeakAcks := c.String("acks") == "0" || c.String("acks") == "1"
	note("enable.idempotence", hasWeakAcks && isTrue(properties["enable.idempotence"]), "without acks=all, a retry may write a record twice")
	if c.IsSet("partition") {
		return
	}
	chosen := strings.ToLower(c.String("partitioner"))
	for _, property := range partitionerProperties {
		hash := hashOfProperty(property, properties[property])
		isOff := property == "partitioner.ignore.keys" && !isTrue(properties[property])
		note(property, hash == "" && !isOff, "keys are hashed, and may go to other partitions than the application's; --partition names a partition")
		note(property, hash != "" && chosen != "" && hash != chosen, "--partitioner decides")
	}
}

var partitionerProperties = []string{"partitioner.class", "partitioner", "partitioner.ignore.keys"}

// Hash returns the value of --partitioner that hashes keys as client properties say, or "" if they name none.
func Hash(properties map[string]string) (hash string) {
	for _, property := range partitionerProperties {
		hash = cmp.Or(hash, hashOfProperty(property, properties[property]))
	}
	return hash
}

// hashOfProperty returns the value of --partitioner that hashes keys as a client with a property does,
// or "" if there is none.
func hashOfProperty(property, value string) string {
	// librdkafka's partitioners with this suffix differ only for records without a key.
	name := strings.TrimSuffix(value, "_random")
	switch {
	case property == "partitioner.class" && strings.HasSuffix(value, ".DefaultPartitioner"):
		return records.DefaultPartitioner
	case property == "partitioner" && name == "consistent":
		return "crc32"
	case property == "partitioner" && records.Partitioners[name] != nil:
		return name
	}
	return ""
}
