package shares

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// Unfinished counts the records of a topic that an ordered queue has not finished.
type Unfinished struct {
	Group   string
	Records int64 // or UnknownLag
}

// UnknownLag stands for a count if the group's coordinator or the leader of a partition has not answered.
const UnknownLag = -1

const (
	// unfinishedTimeout outlasts the failover of a coordinator.
	unfinishedTimeout = 5 * time.Second
	maxGroupsAsked    = 16 // at a time
)

// UnfinishedInOrder returns, for each of some topics, an ordered queue that has or may have unfinished records in it.
func (s *Service) UnfinishedInOrder(ctx context.Context, topics []wire.TopicID) map[wire.TopicID]Unfinished {
	if len(topics) == 0 || !s.hasCoordinators() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, unfinishedTimeout)
	defer cancel()
	image := s.opts.Image()
	ordered := slices.DeleteFunc(image.ConfigResources(metadata.ResourceGroup), func(group string) bool {
		return !control.GroupSettingsOf(image, group).HasOrderedDefaults
	})
	lags := make([][]int64, len(ordered))
	var asking sync.WaitGroup
	for first := range min(maxGroupsAsked, len(ordered)) {
		asking.Go(func() {
			for i := first; i < len(ordered); i += maxGroupsAsked {
				lags[i] = s.askForLags(ctx, ordered[i], topics)
			}
		})
	}
	asking.Wait()
	found := map[wire.TopicID]Unfinished{}
	for i, group := range ordered {
		for k, lag := range lags[i] {
			if lag != 0 && found[topics[k]].Records <= 0 {
				found[topics[k]] = Unfinished{group, lag}
			}
		}
	}
	return found
}

// askForLags asks a group's coordinator until it knows all lags, or ctx ends.
func (s *Service) askForLags(ctx context.Context, group string, topics []wire.TopicID) []int64 {
	lags := slices.Repeat([]int64{UnknownLag}, len(topics))
	for {
		a, err := s.call(ctx, coordinatorOf(s.opts.Image(), group), &call{Group: []byte(group), Lags: topics})
		if err == nil && len(a.Lags) == len(topics) {
			lags = a.Lags
		}
		if !slices.Contains(lags, UnknownLag) || !backoff.Sleep(ctx, 100*time.Millisecond) {
			return lags
		}
	}
}

// lagsHere returns the lag in each topic of a group that this broker coordinates, or nil.
func (s *Service) lagsHere(ctx context.Context, group string, topics []wire.TopicID) []int64 {
	var states []groups.ShareState
	done := make(chan wire.ErrorCode, 1)
	s.opts.Groups.ShareStates(group, func(all []groups.ShareState, code wire.ErrorCode) {
		states = all
		done <- code
	})
	select {
	case code := <-done:
		if code != wire.ErrNone && code != wire.ErrGroupIDNotFound {
			return nil
		}
	case <-ctx.Done():
		return nil
	}
	states = slices.DeleteFunc(states, func(state groups.ShareState) bool { return !slices.Contains(topics, state.Partition.Topic) })
	lags := make([]int64, len(topics))
	for _, status := range s.Statuses(ctx, []groups.SharedBy{{Group: group, States: states}})[0] {
		switch lag := &lags[slices.Index(topics, status.Partition.Topic)]; {
		case status.Lag()+status.Unstable > 0:
			*lag = max(*lag, 0) + status.Lag() + status.Unstable
		case *lag == 0 && !status.IsComplete && status.Start >= 0:
			*lag = UnknownLag
		}
	}
	return lags
}
