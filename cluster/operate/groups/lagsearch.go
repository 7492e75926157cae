package groups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/wire"
)

// partitionOffset is an offset, with the partition that it belongs to.
type partitionOffset struct {
	operate.TopicPartition
	offset int64
}

// unreadSearch looks for the first unread record after a committed offset.
type unreadSearch struct {
	from partitionOffset
	end  wire.Offset // the high watermark from which the lag was computed

	since wire.Timestamp // the result, for backlog.Age
	err   error          // why there is no result
}

// unreadSearches has one search for all groups that are at the same offset.
type unreadSearches map[partitionOffset]*unreadSearch

// add adds a search for each partition that has a lag of unknown age.
func (searches unreadSearches) add(partitions []GroupPartition) {
	for _, p := range partitions {
		if p.Lag != nil && *p.Lag > 0 && p.Committed != nil && p.End != nil && !p.hasReportedAge() {
			from := partitionOffset{p.At(), *p.Committed}
			searches[from] = &unreadSearch{from: from, end: wire.Offset(*p.End), since: wire.NoTimestamp}
		}
	}
}

// searchUnread gives each search a result or an error. It asks the leaders, and fetches records only where
// these do not know the call.
func searchUnread(ctx context.Context, c *operate.Client, searches unreadSearches) {
	open := map[operate.TopicPartition][]*unreadSearch{}
	// The lowest offsets come first, since the oldest records matter most if the time runs out.
	byOffset := func(a, b *unreadSearch) int { return cmp.Compare(a.from.offset, b.from.offset) }
	for _, s := range slices.SortedFunc(maps.Values(searches), byOffset) {
		open[s.from.TopicPartition] = append(open[s.from.TopicPartition], s)
	}
	var unanswered []*unreadSearch
	for len(open) > 0 {
		unanswered = append(unanswered, askLeaders(ctx, c, open)...)
	}
	searchByFetching(ctx, c, unanswered)
}

// askLeaders sends one request to each leader. It removes at least one search from open, and returns those
// that need a fetch.
func askLeaders(ctx context.Context, c *operate.Client, open map[operate.TopicPartition][]*unreadSearch) (unanswered []*unreadSearch) {
	partitions := slices.Collect(maps.Keys(open))
	answers := c.ListOffsetsWithTags(ctx, partitions, operate.AtLogEnd, func(at operate.TopicPartition, tags *kmsg.Tags) {
		offsets := make([]wire.Offset, len(open[at]))
		for i, s := range open[at] {
			offsets[i] = wire.Offset(s.from.offset)
		}
		admincall.Unread.Request.Set(tags, offsets)
	})
	hasProgress := false
	for _, at := range partitions {
		answer, searches := answers[at], open[at]
		timestamps, err := admincall.Unread.Response.Get(&answer.Tags)
		switch err = cmp.Or(answer.Err, err); {
		case errors.Is(err, admincall.ErrAbsent):
			unanswered = append(unanswered, searches...)
			searches = nil
		case err != nil:
			for _, s := range searches {
				s.err = err
			}
			searches = nil
		default:
			timestamps = timestamps[:min(len(timestamps), len(searches))]
			for i, since := range timestamps {
				if since == nil {
					unanswered = append(unanswered, searches[i])
				} else {
					searches[i].since = *since
				}
			}
			searches = searches[len(timestamps):]
		}
		hasProgress = hasProgress || len(searches) < len(open[at])
		if open[at] = searches; len(searches) == 0 {
			delete(open, at)
		}
	}
	if !hasProgress { // a further request would fare no better
		unanswered = slices.Concat(slices.Collect(maps.Values(open))...)
		clear(open)
	}
	return unanswered
}
