package topiccmd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// readPatterns returns an expression for each argument of 'topic list'.
func readPatterns(c *cli.Context) (patterns []*regexp.Regexp, _ error) {
	words, err := cmdline.ReadNames(c, "topic", 0, -1)
	if err != nil {
		return nil, err
	}
	for _, word := range words {
		expression := word
		if !c.Bool("regex") {
			expression = strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(word))
			if strings.Contains(word, ".*") { // kafka-topics would match more
				output.PrintNote(c, "note: a dot in %q matches only a dot; --regex takes regular expressions", word)
			}
		}
		pattern, err := regexp.Compile("^(?:" + expression + ")$")
		if err != nil {
			return nil, fmt.Errorf("pattern %q: %w", word, err)
		}
		patterns = append(patterns, pattern)
	}
	return patterns, nil
}

// keepMatching returns the topics that match one of the patterns, or all if there is no pattern.
func keepMatching(c *cli.Context, topics []operate.TopicSummary, patterns []*regexp.Regexp) []operate.TopicSummary {
	if len(patterns) == 0 {
		return topics
	}
	topics = slices.DeleteFunc(topics, func(t operate.TopicSummary) bool {
		return !slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(t.Topic) })
	})
	if len(topics) == 0 {
		output.PrintNote(c, "note: no topic matches. A pattern is for the whole name, as in 'orders*' or --regex 'orders.*'; internal topics need --internal")
	}
	return topics
}
