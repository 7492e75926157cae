package health

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// addShareProblems adds the problems that coordinators report for their share groups. Without share
// groups, it sends one request to each broker.
func addShareProblems(ctx context.Context, c *operate.Client, h *Health, s *operate.Survey, unchecked *gaps) {
	var mu sync.Mutex // guards problems and notes
	var problems, notes []operate.Problem
	unchecked.askEach(ctx, s, subjectShares, func(ctx context.Context, b *operate.Broker) error {
		response, err := listShareGroups(ctx, c, b.ID)
		if err != nil {
			return err
		}
		err = kerr.ErrorForCode(response.ErrorCode) // the groups that are listed are checked all the same
		var names []string
		for _, g := range response.Groups {
			if strings.EqualFold(g.GroupType, string(groups.ShareGroup)) {
				names = append(names, g.Group)
			}
		}
		for batch := range slices.Chunk(names, groups.MaxGroupsPerRequest) {
			for name, o := range groups.RequestShareOffsets(ctx, c, b.ID, batch) {
				if !errors.Is(o.Err, kerr.GroupIDNotFound) { // it was deleted meanwhile
					err = cmp.Or(err, o.Err)
				}
				g := groups.GroupDescription{Group: name, Offsets: o.Partitions}
				mu.Lock()
				problems, notes = append(problems, g.Problems()...), append(notes, g.LossNotes()...)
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
func listShareGroups(ctx context.Context, c *operate.Client, broker int32) (*kmsg.ListGroupsResponse, error) {
	const maxAttempts = 5 // they fit into ResponseTimeout
	request := kmsg.NewPtrListGroupsRequest()
	request.TypesFilter = []string{string(groups.ShareGroup)}
	for attempt := 1; ; attempt++ {
		response, err := operate.RequestTo[*kmsg.ListGroupsResponse](ctx, c, broker, request)
		if err != nil || response.ErrorCode != kerr.CoordinatorLoadInProgress.Code || attempt == maxAttempts {
			return response, err
		}
		if !backoff.Sleep(ctx, operate.RetryPause) {
			return response, nil
		}
	}
}
