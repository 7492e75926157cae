package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/schedule"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// A step that confirms a delivery removes its timers. If the step were here and the delivery were not, a failover
// would lose them. So the copy of a schedule topic appends such a step only when the copy of its target has
// committed the delivery.
//
// A step has the offset of its delivery, but not the topic: the target may have been deleted and created again
// since. So after a step is fetched, the source is asked which topic is the target now, and where that ends.
// The step belongs to this topic or to a deleted one. It may be appended when the copy of this topic has its
// offset, or has reached that end.

const (
	// stepCheckPause is the time between two looks at the targets of waiting steps. A failover repeats about
	// the deliveries of twice this time. failedCheckPause is the time if the source has not answered.
	stepCheckPause   = 50 * time.Millisecond
	failedCheckPause = time.Second
)

// confirmation is a step that confirms a delivery.
type confirmation struct {
	offset    wire.Offset // of the step
	delivered wire.Offset // see [schedule.Step]
}

// sourceTarget is a partition of a target, as the source had it at some time.
type sourceTarget struct {
	checkedBelow wire.Offset // the steps below this offset were committed before that time
	id           wire.TopicID
	end          wire.Offset
}

// stepGate decides which steps the copy of a partition may append. With the zero value, no confirmation passes.
type stepGate struct {
	target      sourceTarget
	copiedBelow wire.Offset   // the high watermark of the copy of target
	held        *confirmation // at which the last response was cut; nil: at none
	trouble     trouble       // why it may wait for long
}

func (g *stepGate) passes(c confirmation) bool {
	return c.offset < g.target.checkedBelow && (c.delivered < g.copiedBelow || g.copiedBelow >= g.target.end)
}

func (g *stepGate) holdsCopy() bool { return g.held != nil && !g.passes(*g.held) }

// admit returns how many of the batches may be appended, and their size. It holds the copy at the next one.
func (g *stepGate) admit(list []batch.Header) (count, size int, _ error) {
	g.held = nil
	for i, h := range list {
		c, err := confirmationIn(h)
		if err != nil {
			return 0, 0, fmt.Errorf("the step at offset %d cannot be read: %w; upgrade this cluster to the release of the source", h.BaseOffset(), err)
		}
		if c != nil && !g.passes(*c) {
			g.held = c
			return i, size, nil
		}
		size += len(h)
	}
	return len(list), size, nil
}

// confirmationIn returns nil unless a batch is a step that confirms a delivery.
func confirmationIn(h batch.Header) (*confirmation, error) {
	if !h.Control() || h.Count() == 0 {
		return nil, nil
	}
	kind, value, err := batch.ParseControl(h)
	if err != nil || kind != batch.ControlScheduleStep {
		return nil, err
	}
	step, err := schedule.ParseStep(value)
	if err != nil || step.Delivered == schedule.NoOffset {
		return nil, err
	}
	return &confirmation{offset: h.BaseOffset(), delivered: step.Delivered}, nil
}

// heldCopy is a partition that waits at a step, during one look at its target.
type heldCopy struct {
	copy      *partitionCopy
	version   int // of the copy
	sourceEnd wire.Offset
	name      wire.TopicPartition // of the target
	target    sourceTarget        // zero: the source must be asked
	err       error               // why the source has not said it
}

// releaseSteps looks at the targets whenever a puller finds a partition that waits, until the link ends.
func (l *link) releaseSteps() {
	for sleep(l.ctx, math.MaxInt64, l.heldAtStep) {
		held, pause := l.heldCopies(), stepCheckPause
		l.readSourceTargets(held)
		l.readCopiedTargets(held)
		if slices.ContainsFunc(held, func(h *heldCopy) bool { return h.err != nil }) {
			pause = failedCheckPause
		}
		sleep(l.ctx, pause, nil)
	}
}

func (l *link) heldCopies() (held []*heldCopy) {
	m := l.follower.service.image()
	for _, c := range l.follower.allCopies() {
		c.mu.Lock()
		if c.steps.holdsCopy() {
			name := wire.TopicPartition{Topic: control.TargetOf(m, c.partition.Name.Topic), Partition: c.partition.Name.Partition}
			h := &heldCopy{copy: c, version: c.version, sourceEnd: c.sourceEnd, name: name}
			// An end that is read again and again could stay ahead of the copy for ever.
			if c.steps.held.offset < c.steps.target.checkedBelow {
				h.target = c.steps.target
			}
			held = append(held, h)
		}
		c.mu.Unlock()
	}
	return held
}

// readSourceTargets sets the target or the error of each partition that has no target.
func (l *link) readSourceTargets(held []*heldCopy) {
	held = slices.DeleteFunc(slices.Clone(held), func(h *heldCopy) bool { return h.target != sourceTarget{} })
	if len(held) == 0 {
		return
	}
	found, err := l.source.topics(l.ctx, targetNames(held))
	routes := map[wire.TopicPartition]route{}
	for _, h := range held {
		switch t, gone, problem := found.of(h.name.Topic, wire.TopicID{}); {
		case err != nil:
			h.err = err
		case t == nil:
			h.err = errors.New(cmp.Or(gone, problem))
		case int(h.name.Partition) >= len(t.partitions):
			h.err = errors.New("the source does not have this partition")
		default:
			routes[h.name] = t.partitions[h.name.Partition]
		}
	}
	ends, err := l.source.offsets(l.ctx, routes, watermark)
	for _, h := range held {
		if end, ok := ends[h.name]; ok {
			h.target = sourceTarget{checkedBelow: h.sourceEnd, id: found[h.name.Topic].id, end: end}
		} else {
			h.err = cmp.Or(h.err, err)
		}
	}
}

// targetNames returns the names of the targets, sorted.
func targetNames(held []*heldCopy) []string {
	names := map[string]bool{}
	for _, h := range held {
		names[h.name.Topic] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// readCopiedTargets asks the leaders here how far the targets are copied, and updates the gates.
func (l *link) readCopiedTargets(held []*heldCopy) {
	s, mirror := l.follower.service, l.follower.name
	m := s.image()
	var targets []topic
	for _, name := range targetNames(held) {
		if t, isOwn := topicOf(m, mirror, name); isOwn {
			targets = append(targets, t)
		}
	}
	statuses := s.askLeaders(l.ctx, m, call{Kind: callStatus, Mirror: mirror}, targets)
	for _, h := range held {
		t, isOwn := topicOf(m, mirror, h.name.Topic)
		status := statuses.partitions[h.name]
		var obstacle string
		switch {
		case h.err != nil:
			obstacle = h.err.Error()
		case !isOwn || t.isWritable():
			obstacle = "the mirror does not copy it; see 'kraftgo mirror status'"
		case t.sourceID() != h.target.id:
			obstacle = "it was deleted at the source, and created again; delete it here together with its schedule topics, so that they are copied again"
		case status == nil:
			obstacle = "its leader here is missing, or does not answer"
		case status.IsStopped: // it may have other records than the source at these offsets
			obstacle = "it has stopped: " + status.Problem
		}
		h.update(status, obstacle)
	}
}

// update gives the gate the result of a look. status is not nil unless there is an obstacle.
func (h *heldCopy) update(status *partitionStatus, obstacle string) {
	c := h.copy
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.version != h.version {
		return
	}
	g := &c.steps
	if obstacle != "" {
		g.target = sourceTarget{} // the source may have another topic when the obstacle is gone
	} else {
		g.target, g.copiedBelow = h.target, status.Watermark
		if g.holdsCopy() {
			obstacle = status.Problem // a target that only lags has none
		}
	}
	if obstacle == "" {
		g.trouble = trouble{}
	} else {
		g.trouble.note(fmt.Sprintf("it waits until its target %s has the delivered timers: %s", h.name, obstacle))
	}
}
