package shares

import (
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// lookup asks the leader of a partition about an offset.
type lookup struct {
	Partition wire.TopicIDPartition `json:"Partition"`
	Offset    wire.Offset           `json:"Offset"` // -1: the one for the timestamp At
	At        int64                 `json:"At"`
	// Group asks for the blocked and the held records of that group too.
	Group []byte `json:"OrderedGroup,omitempty"`
}

// position is the answer to a lookup.
type position struct {
	Code   wire.ErrorCode `json:"Code"`
	Start  wire.Offset    `json:"Start"`
	End    wire.Offset    `json:"End"`    // the high watermark
	Stable wire.Offset    `json:"Stable"` // the last stable offset
	// Offset is the offset that was asked for, but not below Start.
	Offset   wire.Offset      `json:"Offset"`
	LogEpoch wire.LeaderEpoch `json:"LogEpoch"` // of the record before it
	Time     wire.Timestamp   `json:"Time"`     // about that of its record
	Blocked  int64            `json:"Blocked,omitempty"`
	Holders  []share.Holding  `json:"Holders,omitempty"`
}

func (s *Service) lookHere(l lookup) position {
	p, code := s.opts.Logs.LedPartition(l.Partition)
	if code == wire.ErrNone && !p.HasSettledWatermark() {
		code = wire.ErrOffsetNotAvailable
	}
	if code != wire.ErrNone {
		return position{Code: code}
	}
	log := p.Log()
	a := position{Start: log.Start(), Stable: p.LastStableOffset(), End: p.HighWatermark(), Offset: l.Offset, Time: wire.NoTimestamp}
	if l.Offset < 0 {
		if a.Offset, a.Code = s.opts.Logs.OffsetAt(p, l.At); a.Offset < 0 {
			a.Offset = a.End
		}
	}
	a.Offset = max(a.Offset, a.Start)
	a.LogEpoch = log.EpochAt(a.Offset - 1)
	if l.Offset >= 0 && a.Offset < a.End {
		a.Time = p.UnreadSince(a.Offset)
	}
	if l.Group == nil {
		return a
	}
	s.mu.Lock()
	q := s.findLocked(string(l.Group), l.Partition)
	if q != nil {
		a.Blocked = q.blocked
	}
	s.mu.Unlock()
	if q != nil {
		a.Holders = q.holdings()
	}
	return a
}

// look asks the leaders, for at most a time. If repeats is set, it asks again after an error.
func (s *Service) look(ctx context.Context, list []lookup, timeout time.Duration, repeats bool) []position {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	out, missing := make([]position, len(list)), make([]int, len(list))
	for i := range list {
		out[i].Code, missing[i] = wire.ErrLeaderNotAvailable, i
	}
	for wait := 2 * time.Millisecond; ; wait = backoff.Next(wait, 0, 100*time.Millisecond) {
		forEachLeader(s.opts.Image(), missing, func(i int) wire.TopicIDPartition { return list[i].Partition }, func(leader wire.BrokerID, led []int) {
			c := &call{}
			for _, i := range led {
				c.Look = append(c.Look, list[i])
			}
			if a, err := s.call(ctx, leader, c); err == nil {
				for k, i := range led {
					out[i] = a.Positions[k]
				}
			}
		})
		missing = slices.DeleteFunc(missing, func(i int) bool { return out[i].Code == wire.ErrNone })
		if len(missing) == 0 || !repeats || !backoff.Sleep(ctx, wait) {
			return out
		}
	}
}

// startTimeout is how long a joining member waits for the leader of a partition.
const startTimeout = 500 * time.Millisecond

// Starts implements [groups.ShareLeaders]. If a leader does not answer, the group begins at the present
// time in its partition, so that it skips none of the records that come before its first fetch.
func (s *Service) Starts(ctx context.Context, group string, partitions []wire.TopicIDPartition) []groups.ShareStart {
	at, list := s.settingsOf(group).startAt(s.timeOfDay()), make([]lookup, len(partitions))
	for i, id := range partitions {
		list[i] = lookup{Partition: id, Offset: -1, At: at}
	}
	if at == latest {
		at = s.timeOfDay().UnixMilli()
	}
	starts := make([]groups.ShareStart, len(list))
	for i, p := range s.look(ctx, list, startTimeout, true) {
		if starts[i] = (groups.ShareStart{Offset: p.Offset, LogEpoch: p.LogEpoch}); p.Code != wire.ErrNone {
			starts[i] = groups.ShareStart{Offset: -1, LogEpoch: wire.NoLeaderEpoch, At: at}
		}
	}
	return starts
}

// LogEnds implements the function of that name in [groups.Options], which streams groups need.
func (s *Service) LogEnds(ctx context.Context, partitions []wire.TopicIDPartition) map[wire.TopicIDPartition]wire.Offset {
	list := make([]lookup, len(partitions))
	for i, id := range partitions {
		list[i] = lookup{Partition: id, Offset: -1, At: latest}
	}
	ends := map[wire.TopicIDPartition]wire.Offset{}
	for i, p := range s.look(ctx, list, callTimeout, false) {
		switch {
		case p.Code != wire.ErrNone:
		case p.Start >= p.Stable: // a reader gets no record from which it could learn an offset
			ends[partitions[i]] = 0
		default:
			ends[partitions[i]] = p.Stable
		}
	}
	return ends
}
