package shares

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
)

// call is a request to a broker. It has one of the fields after Group.
type call struct {
	Group        []byte                  `json:"Group,omitempty"` // JSON would change a string that is not UTF-8
	Store        []groups.ShareState     `json:"Store,omitempty"`
	Look         []lookup                `json:"Look,omitempty"`
	Resume       []wire.TopicIDPartition `json:"Resume,omitempty"`
	Letters      *letters                `json:"Letters,omitempty"`
	Summon       int64                   `json:"Summon,omitempty"` // a number of serial members
	Intervention *intervention           `json:"Intervention,omitempty"`
	Lags         []wire.TopicID          `json:"Lags,omitempty"`
}

type answer struct {
	Codes            []wire.ErrorCode    `json:"Codes,omitempty"`  // for Store
	Opened           []groups.ShareState `json:"Opened,omitempty"` // for the states of Store without a token
	Positions        []position          `json:"Positions,omitempty"`
	Refusal          share.Refusal       `json:"Refusal,omitzero"` // of Letters or Intervention
	Standing         share.Standing      `json:"Standing,omitzero"`
	HasSerialMembers bool                `json:"HasSerialMembers,omitempty"` // for Summon
	Lags             []int64             `json:"Lags,omitempty"`

	openedBytes int
}

// addOpened adds the state that belongs to a code. If the answer is too large for it, the leader must ask again.
func (a *answer) addOpened(code int, state groups.ShareState) {
	if a.openedBytes >= 4*maxCallBytes && a.Codes[code] == wire.ErrNone {
		a.Codes[code], state = wire.ErrCoordinatorLoadInProgress, groups.ShareState{}
	}
	a.Opened, a.openedBytes = append(a.Opened, state), a.openedBytes+len(state.Ranges)+len(state.Letters)+len(state.LockedKeys)+len(state.Problem)
}

// callTimeout is above the time that a batch may take to be committed.
const callTimeout = 6 * time.Second

// call sends a request to a broker, which may be this one. The caller must not use the request afterwards.
func (s *Service) call(ctx context.Context, to wire.BrokerID, c *call) (*answer, error) {
	if to == s.opts.Broker {
		return s.serve(ctx, c)
	}
	b := s.opts.Image().Broker(to)
	if b == nil {
		return nil, errors.New("the partition has no leader")
	}
	request, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	response, err := s.opts.Call(ctx, b, request)
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", to, err)
	}
	a := &answer{}
	if err := json.Unmarshal(response, a); err != nil {
		return nil, fmt.Errorf("broker %d's response: %w", to, err)
	}
	if len(a.Codes) != len(c.Store) || len(a.Positions) != len(c.Look) {
		return nil, fmt.Errorf("broker %d's response does not fit the request", to)
	}
	return a, nil
}

// ServeBroker serves a call of another broker.
func (s *Service) ServeBroker(ctx context.Context, request []byte) ([]byte, error) {
	var c call
	if err := json.Unmarshal(request, &c); err != nil {
		return nil, err
	}
	a, err := s.serve(ctx, &c)
	if err != nil {
		return nil, err
	}
	return json.Marshal(a)
}

func (s *Service) serve(ctx context.Context, c *call) (*answer, error) {
	a := &answer{}
	switch {
	case c.Store != nil:
		var opened []int
		for i := range c.Store {
			if c.Store[i].Token == 0 {
				opened = append(opened, i)
			}
		}
		done := make(chan []wire.ErrorCode, 1)
		s.opts.Groups.StoreShares(string(c.Group), c.Store, func(codes []wire.ErrorCode) { done <- codes })
		select {
		case a.Codes = <-done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		for _, i := range opened {
			a.addOpened(i, c.Store[i])
		}
	case c.Look != nil:
		for _, l := range c.Look {
			a.Positions = append(a.Positions, s.lookHere(l))
		}
	case c.Resume != nil:
		for _, id := range c.Resume {
			if p, code := s.opts.Logs.LedPartition(id); code == wire.ErrNone {
				s.queueOf(string(c.Group), p)
			}
		}
		s.store(string(c.Group))
	case c.Letters != nil:
		a.Refusal = s.appendLetters(ctx, c.Group, c.Letters)
	case c.Intervention != nil:
		a.Standing, a.Refusal = s.interveneHere(ctx, string(c.Group), c.Intervention)
	case c.Lags != nil:
		a.Lags = s.lagsHere(ctx, string(c.Group), c.Lags)
	case c.Summon > 0:
		a.HasSerialMembers = s.followSummons(string(c.Group), c.Summon)
	default:
		return nil, errors.New("this broker does not know the call about share groups: upgrade it")
	}
	return a, nil
}

func leaderOf(image *metadata.Image, id wire.TopicIDPartition) wire.BrokerID {
	if t := image.TopicByID(id.Topic); t != nil && id.Partition >= 0 && int(id.Partition) < len(t.Partitions) {
		return t.Partitions[id.Partition].Leader
	}
	return wire.NoBroker
}

func coordinatorOf(image *metadata.Image, group string) wire.BrokerID {
	if t := image.Topic(control.OffsetsTopic); t != nil {
		return t.Partitions[shard.PartitionOf(group, len(t.Partitions))].Leader
	}
	return wire.NoBroker
}

// forEachLeader calls f for all leaders of some partitions at the same time, with the items that each leads.
func forEachLeader[T any](image *metadata.Image, items []T, partition func(T) wire.TopicIDPartition, f func(wire.BrokerID, []T)) {
	byLeader := map[wire.BrokerID][]T{}
	for _, item := range items {
		leader := leaderOf(image, partition(item))
		byLeader[leader] = append(byLeader[leader], item)
	}
	var running sync.WaitGroup
	for leader, led := range byLeader {
		running.Go(func() { f(leader, led) })
	}
	running.Wait()
}

// Resume implements [groups.ShareLeaders].
func (s *Service) Resume(ctx context.Context, group string, partitions []wire.TopicIDPartition) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	forEachLeader(s.opts.Image(), partitions, func(id wire.TopicIDPartition) wire.TopicIDPartition { return id }, func(leader wire.BrokerID, led []wire.TopicIDPartition) {
		if _, err := s.call(ctx, leader, &call{Group: []byte(group), Resume: led}); err != nil { // the coordinator asks again
			s.opts.Log.Debug("could not remind a leader of a share group", "group", group, "error", err)
		}
	})
}

// hasCoordinators reports whether the topic of the coordinators exists. Without it there is no group.
func (s *Service) hasCoordinators() bool { return s.opts.Image().Topic(control.OffsetsTopic) != nil }
