package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// groups is the model of committed offsets. Each group has an offset for one partition, and only
// one goroutine changes it.
type groups struct {
	mu      sync.Mutex                 // the lock of the model may be taken under it
	changes map[string][]*offsetChange // by group, oldest first
}

// offsetChange is a request that commits an offset, or deletes the group.
type offsetChange struct {
	offset int64 // noOffset: the group is deleted
	// outcome is the transaction with the change. A change outside of a transaction has one of its
	// own, which is committing until the change is acknowledged.
	outcome *transaction
}

const (
	noOffset = -1
	// transactionalGroup has the offset that transactions commit.
	transactionalGroup = "workload-transactional"
)

func (g *groups) add(group string, offset int64, outcome *transaction) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.changes == nil {
		g.changes = map[string][]*offsetChange{}
	}
	g.changes[group] = append(g.changes[group], &offsetChange{offset, outcome})
}

func (g *groups) names() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Sorted(maps.Keys(g.changes))
}

// possibleOffsets returns the offsets that a group may have now: that of the last acknowledged
// change, and those of changes with an unknown outcome, which may take effect at any time.
func (w *Workload) possibleOffsets(group string) []int64 {
	w.groups.mu.Lock()
	defer w.groups.mu.Unlock()
	possible := []int64{noOffset}
	for _, c := range w.groups.changes[group] {
		switch w.model.state(c.outcome) {
		case committed:
			possible[0] = c.offset
		case committing:
			possible = append(possible, c.offset)
		}
	}
	return possible
}

// runGroups commits offsets of groups without members, deletes such groups, and checks their
// offsets, until ctx ends. It changes only the newest groups, so the state of older ones must last.
func (w *Workload) runGroups(ctx context.Context, random *rand.Rand) {
	name := func(step, window int) string { return fmt.Sprint("workload-", max(0, step/4-random.IntN(window))) }
	for step := 0; backoff.Sleep(ctx, milliseconds(random, 100, 600)); step++ {
		bounded, cancel := context.WithTimeout(ctx, requestTimeout)
		w.changeGroup(bounded, name(step, 5), pick(random, []int64{int64(step), int64(step), noOffset}))
		_ = w.checkOffset(bounded, name(step, 20)) // the coordinator may be unavailable
		cancel()
	}
}

// changeGroup commits an offset of a group, or deletes the group if the offset is noOffset.
func (w *Workload) changeGroup(ctx context.Context, group string, offset int64) {
	outcome := &transaction{state: committing}
	w.groups.add(group, offset, outcome)
	if offset == noOffset {
		response, err := w.admin.DeleteGroup(ctx, group)
		w.settleDeletion(outcome, errors.Join(err, response.Err))
		return
	}
	request, p := kmsg.NewPtrOffsetCommitRequest(), kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = offset
	request.Group, request.Topics = group, []kmsg.OffsetCommitRequestTopic{{Topic: eventsTopic, TopicID: w.eventsID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	if response, err := request.RequestWith(ctx, w.client); err == nil && len(response.Topics) == 1 && response.Topics[0].Partitions[0].ErrorCode == 0 {
		w.model.setState(outcome, committed)
		w.count("offsets committed")
	}
}

// settleDeletion notes the result of the only attempt to delete a group.
func (w *Workload) settleDeletion(outcome *transaction, err error) {
	switch {
	case err == nil:
		w.model.setState(outcome, committed)
		w.count("groups deleted")
	case errors.Is(err, kerr.GroupIDNotFound):
		// It has written nothing. Left undecided, it would excuse the loss of any later offset.
		w.model.setState(outcome, aborted)
	}
}

// commitInTransaction checks the offset of transactionalGroup, and adds a new one to the open
// transaction t.
func (x *writer) commitInTransaction(ctx context.Context, t *transaction) error {
	_ = x.checkOffset(ctx, transactionalGroup) // the markers of the previous transaction may be under way
	id, epoch, err := x.producer.ProducerID(ctx)
	if err != nil {
		return err
	}
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: x.transactionalID, ProducerID: id, ProducerEpoch: epoch, Group: transactionalGroup}
	added, err := add.RequestWith(ctx, x.producer)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(added.ErrorCode); err != nil {
		return err
	}
	request, p := kmsg.NewPtrTxnOffsetCommitRequest(), kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Offset = int64(x.begun)
	request.TransactionalID, request.Group, request.ProducerID, request.ProducerEpoch = x.transactionalID, transactionalGroup, id, epoch
	request.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: eventsTopic, TopicID: x.eventsID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p}}}
	x.groups.add(transactionalGroup, p.Offset, t)
	response, err := request.RequestWith(ctx, x.producer)
	if err != nil {
		return err
	}
	if err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode); err == nil {
		x.count("offsets in transactions")
	}
	return err
}

// checkOffset checks the offset that the coordinator has for a group. The group must not be changed
// meanwhile. It returns an error if the offset could not be fetched.
func (w *Workload) checkOffset(ctx context.Context, group string) error {
	before := w.possibleOffsets(group) // a reader may learn the outcome of a transaction meanwhile
	request := kmsg.NewPtrOffsetFetchRequest()
	request.RequireStable, request.Groups = true, []kmsg.OffsetFetchRequestGroup{kmsg.NewOffsetFetchRequestGroup()}
	request.Groups[0].Group = group
	request.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: eventsTopic, TopicID: w.eventsID, Partitions: []int32{0}}}
	response, err := request.RequestWith(ctx, w.client)
	if err != nil {
		return err
	}
	if len(response.Groups) != 1 || response.Groups[0].ErrorCode != 0 || len(response.Groups[0].Topics) != 1 {
		return fmt.Errorf("the offset of group %s: got %+v", group, response.Groups)
	}
	p := response.Groups[0].Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return fmt.Errorf("the offset of group %s: %w", group, err)
	}
	w.count("offsets checked")
	if !slices.Contains(before, p.Offset) {
		w.report(ruleOffsets, offsetsTopic, "the coordinator has offset %d for group %s, want one of %v", p.Offset, group, before)
	}
	return nil
}

// checkStoredOffsets checks the offsets that a coordinator would load from one replica of the
// topic with the offsets. The view must be complete. The topic has the given number of partitions.
func (w *Workload) checkStoredOffsets(name partitionName, partitions int, v *view) *violation {
	stored := map[string]int64{}
	for _, r := range v.records {
		var key kmsg.OffsetCommitKey
		var value kmsg.OffsetCommitValue
		if key.ReadFrom(r.Key) != nil || key.Version > 1 || key.Topic != eventsTopic {
			continue // a record of another kind
		}
		if stored[key.Group] = noOffset; r.Value != nil && value.ReadFrom(r.Value) == nil {
			stored[key.Group] = value.Offset
		}
	}
	for _, group := range w.groups.names() {
		offset, ok := stored[group]
		if !ok {
			offset = noOffset
		}
		if possible := w.possibleOffsets(group); groupPartition(group, partitions) == name.number && !slices.Contains(possible, offset) {
			return broken(ruleOffsets, "the log has offset %d for group %s, want one of %v", offset, group, possible)
		}
	}
	return nil
}

// groupPartition returns the partition with the offsets of a group whose name is ASCII.
func groupPartition(group string, partitions int) int32 {
	hash := int32(0)
	for _, c := range group {
		hash = 31*hash + c
	}
	return max(hash, -hash) % int32(partitions)
}
