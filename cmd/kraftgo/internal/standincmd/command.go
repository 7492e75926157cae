package standincmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// tool is the stand-in for one of Kafka's tools.
type tool struct {
	flags string // as parseArguments takes them
	run   func(*cli.Context, arguments) error
}

var tools = map[string]tool{
	"cub":                       {"bootstrap-server|bootstrap_broker_list|b= command-config|config|c=", awaitBrokers},
	"kafka-broker-api-versions": {"bootstrap-server= command-config=", printAPIVersions},
	"kafka-cluster":             {"bootstrap-server|b= command-config|config|c=", printClusterID},
	"kafka-configs":             {configsFlags, runConfigs},
	"kafka-console-consumer":    {consumerFlags, consumeRecords},
	"kafka-console-producer":    {producerFlags, produceLines},
	"kafka-consumer-groups":     {groupsFlags, runGroups},
	"kafka-storage":             {storageFlags, runStorage},
	"kafka-topics":              {topicsFlags, runTopics},
}

// errUnsupported is wrapped by errors after which the user has to be told kraftgo's own command.
var errUnsupported = errors.New("this image has no stand-in for")

// Command returns 'kraftgo stand-in'.
func Command() *cli.Command {
	return &cli.Command{
		Name: "stand-in", Hidden: true, Usage: "act as one of Kafka's tools", UsageText: "kraftgo stand-in -- TOOL [its arguments]",
		Action: func(c *cli.Context) error {
			name := strings.TrimSuffix(c.Args().First(), ".sh")
			ownWords := kafkaimage.Tools[name]
			if ownWords == "" {
				return fmt.Errorf("%q is none of Kafka's tools. Usage: %s", name, c.Command.UsageText)
			}
			// The errors are not wrapped, since Kafka's tools end with 1 whatever has failed.
			switch err := runTool(c, name, ownWords); {
			case errors.Is(err, errUnsupported):
				return fmt.Errorf("%s: %v; use 'kraftgo %s', or run the tool in Kafka's own image", name, err, ownWords)
			case err != nil:
				return fmt.Errorf("%s: %v", name, err)
			}
			return nil
		},
	}
}

// runTool runs a stand-in. ownWords are those of kraftgo's command for the same work.
func runTool(c *cli.Context, name, ownWords string) error {
	t, ok := tools[name]
	if !ok {
		return fmt.Errorf("%w the tool", errUnsupported)
	}
	a, err := parseArguments(t.flags+" version help|h", c.Args().Tail())
	switch {
	case err != nil:
		return err
	case a.has("version"):
		fmt.Fprintln(c.App.Writer, "kraftgo", environ.Of(c).Build)
		return nil
	case a.has("help"):
		fmt.Fprintf(c.App.Writer, "This is kraftgo's stand-in for %s; 'kraftgo %s' can do more. Its flags:\n", name, ownWords)
		for _, f := range parseFlags(t.flags) {
			fmt.Fprintln(c.App.Writer, "  --"+f.names[0])
		}
		return nil
	}
	return t.run(c, a)
}
