package groupcmd

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// topicChoice is a value of --topic in 'kraftgo group delete'.
type topicChoice struct {
	text, topic string
	partitions  []int32 // nil: all
}

// parseTopicChoice refuses an empty part, which may be an unset variable of a script, and must not
// stand for all.
func parseTopicChoice(text string) (topicChoice, error) {
	malformed := fmt.Errorf("--topic %q: want a topic, or a topic with partitions, such as orders:0,1", text)
	topic, list, hasPartitions := strings.Cut(text, ":")
	choice := topicChoice{text: text, topic: topic}
	if topic == "" {
		return choice, malformed
	}
	if !hasPartitions {
		return choice, nil
	}
	for word := range strings.SplitSeq(list, ",") {
		n, err := strconv.ParseUint(word, 10, 31)
		if err != nil {
			return choice, malformed
		}
		choice.partitions = append(choice.partitions, int32(n))
	}
	return choice, nil
}

// deleteOffsets is 'kraftgo group delete' with --topic.
func deleteOffsets(c *cli.Context, groups []string) error {
	var choices []topicChoice
	for _, text := range cmdline.RepeatedValues(c, "topic") {
		choice, err := parseTopicChoice(text)
		if err != nil {
			return err
		}
		choices = append(choices, choice)
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		var errs []error
		for _, group := range groups {
			for _, choice := range choices {
				if err := s.Cluster.DeleteOffsets(s.Ctx, group, choice.topic, choice.partitions...); err != nil {
					errs = append(errs, err)
					continue
				}
				fmt.Fprintf(c.App.Writer, "deleted the offsets of group %s in %s\n", escape.Name(group), escape.Line(choice.text))
			}
		}
		return errors.Join(errs...)
	})
}
