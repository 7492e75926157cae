package cmdline

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
)

// TopicChoice is a topic that a command line names, with some or all of its partitions.
type TopicChoice struct {
	Topic      string
	Partitions []int32 // nil: all
}

// ReadPartitions returns the values of --partition.
func ReadPartitions(c *cli.Context) (partitions []int32) {
	for _, n := range c.IntSlice("partition") {
		// A number that does not fit into 32 bits becomes the nearest one that does. No topic has
		// such a partition, so the number is refused, and no wrong partition is changed.
		partitions = append(partitions, int32(min(max(n, math.MinInt32), math.MaxInt32)))
	}
	return partitions
}

// ReadTopicChoice reads TOPIC or TOPIC:PARTITION,... A bare topic gets the values of --partition.
// An empty part is refused: it may be an unset variable of a script, and must not stand for all.
func ReadTopicChoice(c *cli.Context, text string) (TopicChoice, error) {
	malformed := fmt.Errorf("%q: want a topic, or a topic with partitions, such as orders:0,1", text)
	topic, list, hasPartitions := strings.Cut(text, ":")
	choice := TopicChoice{Topic: topic, Partitions: ReadPartitions(c)}
	switch {
	case topic == "":
		return choice, malformed
	case !hasPartitions:
		return choice, nil
	case choice.Partitions != nil:
		return choice, fmt.Errorf("%q and --partition: name the partitions in only one of them", text)
	}
	for word := range strings.SplitSeq(list, ",") {
		n, err := strconv.ParseUint(word, 10, 31)
		if err != nil {
			return choice, malformed
		}
		choice.Partitions = append(choice.Partitions, int32(n))
	}
	return choice, nil
}

// ReadTopicChoices is [ReadTopicChoice] for each value of --topic.
func ReadTopicChoices(c *cli.Context) (choices []TopicChoice, _ error) {
	for _, text := range RepeatedValues(c, "topic") {
		choice, err := ReadTopicChoice(c, text)
		if err != nil {
			return nil, fmt.Errorf("--topic %w", err)
		}
		choices = append(choices, choice)
	}
	return choices, nil
}
