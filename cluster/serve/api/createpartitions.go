package api

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/serve/shares"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

var createPartitionsHandler = handle(message.KeyCreatePartitions, func(b *Broker, r *listen.Request, m *message.CreatePartitionsRequest) message.Response {
	response := &message.CreatePartitionsResponse{Results: make([]message.CreatePartitionsResponseResult, len(m.Topics))}
	occurrences := map[string]int{}
	for _, t := range m.Topics {
		occurrences[t.Name]++
	}
	// From version 3 on, clients know THROTTLING_QUOTA_EXCEEDED.
	quota := b.partitionQuota(r, 3)
	ofQueues := b.refuseForOrderedQueues(r, m)
	decide := func(image *metadata.Image) []metadata.Record {
		var all []metadata.Record
		defaults := quota.withQuotaCheck(b.topicDefaults(image)) // MaxPartitions limits the new partitions of all topics together
		for i, t := range m.Topics {
			out := &response.Results[i]
			*out = message.CreatePartitionsResponseResult{Name: t.Name}
			if occurrences[t.Name] > 1 {
				out.ErrorCode, out.ErrorMessage = wire.ErrInvalidRequest, textOrNil("Duplicate topic name.")
				continue
			}
			if !b.may(r, auth.Alter, auth.Topic, t.Name) {
				out.ErrorCode, out.ErrorMessage = topicNotAuthorized.Code, textOrNil(topicNotAuthorized.Message)
				continue
			}
			if mirror := control.MirrorOf(image, t.Name); mirror != "" {
				refusal := control.RefuseMirrored(mirror)
				out.ErrorCode, out.ErrorMessage = refusal.Code, textOrNil(refusal.Message)
				continue
			}
			q := control.NewPartitions{Name: t.Name, Count: t.Count, Seed: rand.Uint64()}
			if t.Assignments != nil {
				q.Assignment = [][]wire.BrokerID{}
			}
			for _, a := range t.Assignments {
				q.Assignment = append(q.Assignment, a.BrokerIDs)
			}
			records, refusal := control.CreatePartitions(image, defaults, q)
			if refusal = cmp.Or(refusal, ofQueues[t.Name]); refusal != nil {
				out.ErrorCode, out.ErrorMessage = refusal.Code, textOrNil(refusal.Message)
				continue
			}
			if all = append(all, records...); q.Assignment != nil {
				all = append(all, control.NoteManual(image, image.Topic(t.Name).ID)...)
			}
			defaults.MaxPartitions -= len(records)
		}
		if m.ValidateOnly {
			return nil
		}
		return all
	}
	return b.changeMetadata(r, m.TimeoutMs, decide, func(failure *control.Refusal) message.Response {
		if failure != nil {
			for i, t := range m.Topics {
				response.Results[i] = message.CreatePartitionsResponseResult{Name: t.Name, ErrorCode: failure.Code, ErrorMessage: textOrNil(failure.Message)}
			}
		}
		// The response has each topic once, ordered by name.
		out := &message.CreatePartitionsResponse{ThrottleTimeMs: quota.throttleMs(), Results: slices.Clone(response.Results)}
		slices.SortStableFunc(out.Results, func(x, y message.CreatePartitionsResponseResult) int { return strings.Compare(x.Name, y.Name) })
		out.Results = slices.CompactFunc(out.Results, func(x, y message.CreatePartitionsResponseResult) bool { return x.Name == y.Name })
		return out
	})
})

// refuseForOrderedQueues returns the refusals of the topics in which an ordered queue has unfinished records. More
// partitions move keys, whose new records would overtake these.
func (b *Broker) refuseForOrderedQueues(r *listen.Request, m *message.CreatePartitionsRequest) map[string]*control.Refusal {
	image := b.Controller.Image()
	var growing []wire.TopicID
	for _, asked := range m.Topics {
		if t := image.Topic(asked.Name); t != nil && int(asked.Count) > len(t.Partitions) && b.mayQuietly(r, auth.Alter, auth.Topic, t.Name) {
			growing = append(growing, t.ID)
		}
	}
	r.BeginWait()
	ctx, cancel := b.waitContext(r, boundedTimeout(m.TimeoutMs))
	defer cancel()
	refusals := map[string]*control.Refusal{}
	for id, u := range b.Shares.UnfinishedInOrder(ctx, growing) {
		queue := "an ordered queue"
		if b.mayQuietly(r, auth.Describe, auth.Group, u.Group) {
			queue = "the ordered queue " + escape.Name(u.Group)
		}
		refusal := &control.Refusal{Code: wire.ErrInvalidPartitions, Message: fmt.Sprintf("More partitions would move keys, and their new records would overtake "+
			"%s that %s has not finished. Pause the producers until the group has no lag. Or give its order up: delete the group, or set its %s to none.",
			plural.Count(u.Records, "record"), queue, config.ShareOrdering)}
		if u.Records == shares.UnknownLag {
			refusal = &control.Refusal{Code: wire.ErrRequestTimedOut, Message: fmt.Sprintf("It is not known whether %s has unfinished records in the topic, "+
				"which the keys of new partitions would overtake. Try again when its coordinator and all partitions have a leader.", queue)}
		}
		refusals[image.TopicByID(id).Name] = refusal
	}
	return refusals
}
