package groups

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Problems returns the problems of a share group: one for each reason that its partitions have.
func (g GroupDescription) Problems() []operate.Problem {
	byReason := map[string][]operate.TopicPartition{}
	for _, p := range g.Offsets {
		if p.Problem != "" {
			byReason[p.Problem] = append(byReason[p.Problem], operate.TopicPartition{Topic: p.Topic, Partition: p.Partition})
		}
	}
	var out []operate.Problem
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		out = append(out, operate.Problem{
			Kind: operate.ShareGroupBlocked, Severity: operate.Warning, Broker: operate.NoBroker, Group: g.Group, Partitions: byReason[reason], Why: escape.Line(reason),
			Text: fmt.Sprintf("share group %s cannot finish records in %s", escape.Name(g.Group), operate.FormatPartitions(byReason[reason])),
			Next: fmt.Sprintf("'kraftgo group describe %s' shows how many records wait", escape.Argument(g.Group)),
		})
	}
	return append(out, g.withheldContent()...)
}

// LossNotes returns a notice if the group has lately ended records unprocessed. It is no problem, since
// nothing that an operator does would end it.
func (g GroupDescription) LossNotes() []operate.Problem {
	var partitions []operate.TopicPartition
	advice := "Give the group a dead letter topic, or the topic a longer retention"
	for _, p := range g.Offsets {
		if p.hasRecentLoss {
			partitions = append(partitions, operate.TopicPartition{Topic: p.Topic, Partition: p.Partition})
		}
		if p.hasLetterTopic {
			advice = "The group has a dead letter topic now. If records are lost, give the topic a longer retention"
		}
	}
	if partitions == nil {
		return nil
	}
	return []operate.Problem{{
		Kind: operate.ShareRecordsDropped, Severity: operate.Note, Broker: operate.NoBroker, Group: g.Group, Partitions: partitions,
		Text: fmt.Sprintf("share group %s has dropped records of %s", escape.Name(g.Group), operate.FormatPartitions(partitions)),
		Why:  "they have died without a dead letter topic, or were deleted before a member had accepted them",
		Next: fmt.Sprintf("'kraftgo group describe %s' counts them as dead and lost. %s", escape.Argument(g.Group), advice),
	}}
}

// withheldContent returns a problem for each topic whose content is withheld from the group's dead letters.
func (g GroupDescription) withheldContent() (out []operate.Problem) {
	for _, p := range g.Offsets {
		if p.WithheldBy == "" || slices.ContainsFunc(out, func(known operate.Problem) bool { return known.Topics[0] == p.Topic }) {
			continue
		}
		out = append(out, operate.Problem{
			Kind: operate.ShareContentWithheld, Severity: operate.Warning, Broker: operate.NoBroker, Group: g.Group, Topics: []string{p.Topic},
			Text: fmt.Sprintf("the content of topic %s is withheld from the dead letters of share group %s", escape.Name(p.Topic), escape.Name(g.Group)),
			Why:  escape.Name(p.WithheldBy) + " has last changed the group's settings for dead letters, and may not read that topic",
			Next: fmt.Sprintf("'kraftgo acl grant %s read topic %s' allows it. Or a user who may read the topic checks the group's %s, and turns errors.deadletterqueue.copy.record.enable off and on",
				escape.Argument(strings.TrimPrefix(p.WithheldBy, "User:")), escape.Argument(p.Topic), DeadLetterTopicSetting),
		})
	}
	return out
}
