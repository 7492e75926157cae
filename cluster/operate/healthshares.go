package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// addShareProblems adds the problems that coordinators report for their share groups. Without share
// groups, it sends one request to each broker.
func (c *Client) addShareProblems(ctx context.Context, h *Health, s *Survey, unchecked *gaps) {
	var mu sync.Mutex // guards problems and notes
	var problems, notes []Problem
	unchecked.askEach(ctx, s, subjectShares, func(ctx context.Context, b *Broker) error {
		response, err := c.listShareGroups(ctx, b.ID)
		if err != nil {
			return err
		}
		err = kerr.ErrorForCode(response.ErrorCode) // the groups that are listed are checked all the same
		var names []string
		for _, g := range response.Groups {
			if strings.EqualFold(g.GroupType, string(ShareGroup)) {
				names = append(names, g.Group)
			}
		}
		for batch := range slices.Chunk(names, maxGroupsPerRequest) {
			for name, o := range c.requestShareOffsets(ctx, b.ID, batch) {
				if !errors.Is(o.err, kerr.GroupIDNotFound) { // it was deleted meanwhile
					err = cmp.Or(err, o.err)
				}
				g := GroupDescription{Group: name, Offsets: o.partitions}
				mu.Lock()
				problems, notes = append(problems, g.Problems()...), append(notes, g.lossNotes()...)
				mu.Unlock()
			}
		}
		return err
	})
	sortByText(problems)
	sortByText(notes)
	h.Problems, h.Notes = append(h.Problems, problems...), append(h.Notes, notes...)
}

// listShareGroups asks one broker. It waits a moment for coordinators that load after an election,
// since that is not worth a note.
func (c *Client) listShareGroups(ctx context.Context, broker int32) (*kmsg.ListGroupsResponse, error) {
	const maxAttempts = 5 // they fit into responseTimeout
	request := kmsg.NewPtrListGroupsRequest()
	request.TypesFilter = []string{string(ShareGroup)}
	for attempt := 1; ; attempt++ {
		response, err := requestTo[*kmsg.ListGroupsResponse](ctx, c, broker, request)
		if err != nil || response.ErrorCode != kerr.CoordinatorLoadInProgress.Code || attempt == maxAttempts {
			return response, err
		}
		if !backoff.Sleep(ctx, retryPause) {
			return response, nil
		}
	}
}

// Problems returns the problems of a share group: one for each reason that its partitions have.
func (g GroupDescription) Problems() []Problem {
	byReason := map[string][]TopicPartition{}
	for _, p := range g.Offsets {
		if p.Problem != "" {
			byReason[p.Problem] = append(byReason[p.Problem], TopicPartition{p.Topic, p.Partition})
		}
	}
	var out []Problem
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		out = append(out, Problem{
			Kind: ShareGroupBlocked, Severity: Warning, Broker: NoBroker, Group: g.Group, Partitions: byReason[reason], Why: escape.Line(reason),
			Text: fmt.Sprintf("share group %s cannot finish records in %s", escape.Name(g.Group), formatPartitions(byReason[reason])),
			Next: fmt.Sprintf("'kraftgo group describe %s' shows how many records wait", escape.Argument(g.Group)),
		})
	}
	return append(out, g.withheldContent()...)
}

// lossNotes returns a notice if the group has lately ended records unprocessed. It is no problem, since
// nothing that an operator does would end it.
func (g GroupDescription) lossNotes() []Problem {
	var partitions []TopicPartition
	advice := "Give the group a dead letter topic, or the topic a longer retention"
	for _, p := range g.Offsets {
		if p.hasRecentLoss {
			partitions = append(partitions, TopicPartition{p.Topic, p.Partition})
		}
		if p.hasLetterTopic {
			advice = "The group has a dead letter topic now. If records are lost, give the topic a longer retention"
		}
	}
	if partitions == nil {
		return nil
	}
	return []Problem{{
		Kind: ShareRecordsDropped, Severity: Note, Broker: NoBroker, Group: g.Group, Partitions: partitions,
		Text: fmt.Sprintf("share group %s has dropped records of %s", escape.Name(g.Group), formatPartitions(partitions)),
		Why:  "they have died without a dead letter topic, or were deleted before a member had accepted them",
		Next: fmt.Sprintf("'kraftgo group describe %s' counts them as dead and lost. %s", escape.Argument(g.Group), advice),
	}}
}

// withheldContent returns a problem for each topic whose content is withheld from the group's dead letters.
func (g GroupDescription) withheldContent() (out []Problem) {
	for _, p := range g.Offsets {
		if p.WithheldBy == "" || slices.ContainsFunc(out, func(known Problem) bool { return known.Topics[0] == p.Topic }) {
			continue
		}
		out = append(out, Problem{
			Kind: ShareContentWithheld, Severity: Warning, Broker: NoBroker, Group: g.Group, Topics: []string{p.Topic},
			Text: fmt.Sprintf("the content of topic %s is withheld from the dead letters of share group %s", escape.Name(p.Topic), escape.Name(g.Group)),
			Why:  escape.Name(p.WithheldBy) + " has last changed the group's settings for dead letters, and may not read that topic",
			Next: fmt.Sprintf("'kraftgo acl grant %s read topic %s' allows it. Or a user who may read the topic checks the group's %s, and turns errors.deadletterqueue.copy.record.enable off and on",
				escape.Argument(strings.TrimPrefix(p.WithheldBy, "User:")), escape.Argument(p.Topic), deadLetterTopicSetting),
		})
	}
	return out
}
