//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// operator changes the cluster during the faults, through a client of its own. If a request gets no
// response, the change may have been made, or may be made later.
type operator struct {
	client       *kadm.Client
	random       *rand.Rand
	actions      []string       // the names of the actions that this run has
	acknowledged map[string]int // by name: how many actions were acknowledged

	recreated        recreatedTopic
	minInSyncChanged bool // min.insync.replicas may have been changed

	cancelledRebuilds int // see admitCancel

	deletedBelow []int64 // by partition: the deletion of the records below this offset was acknowledged

	mu             sync.Mutex    // no other lock is taken under it
	requestedBelow []int64       // by partition: the deletion of the records below this offset was requested
	deletedByAge   bool          // records may have been deleted by age
	minRetention   time.Duration // the shortest retention.ms so far, if deletedByAge is true
	logStarts      [][]seenStart // by partition, in the order of time
}

// operatorTimeout is how long the operator waits for a response.
const operatorTimeout = 5 * time.Second

// seenStart is a log start offset of a partition on any node. It is higher than all that were seen
// before.
type seenStart struct {
	start wire.Offset
	at    time.Time
}

// operatorActions are the actions of an operator, by name. Each reports whether its change was
// acknowledged.
var operatorActions = map[string]func(d *dataSimulation) bool{
	"delete records": deleteRecords,
	"retention":      changeRetention,
	"reassign":       reassign,
	"elect":          electPreferred,
	"topic reuse":    useRecreatedTopic,
	"min in sync":    changeMinInSync,
	"durability":     changeDurability,
}

// startOperator draws the actions of this run, which may be none, and starts the operator. The
// function end stops the operator, and restores the settings that matter for the checks. ok is
// false if the operator could not be started.
func (d *dataSimulation) startOperator() (end func(), ok bool) {
	o := &d.operator
	o.random, o.acknowledged = rand.New(rand.NewPCG(d.seed, 4)), map[string]int{}
	o.deletedBelow, o.requestedBelow, o.logStarts = slices.Clone(d.firstOffsets), slices.Clone(d.firstOffsets), make([][]seenStart, d.partitions)
	for name := range operatorActions {
		o.actions = append(o.actions, name)
	}
	slices.Sort(o.actions)
	o.random.Shuffle(len(o.actions), func(i, j int) { o.actions[i], o.actions[j] = o.actions[j], o.actions[i] })
	o.actions = o.actions[:min([]int{0, 1, 2, len(o.actions)}[o.random.IntN(4)], len(o.actions))]
	c, err := kgo.NewClient(d.clientOptions()...)
	if err != nil {
		d.addFailure("could not create the client of the operator: %v", err)
		return nil, false
	}
	o.client = kadm.NewClient(c)
	o.client.SetTimeoutMillis(int32(operatorTimeout.Milliseconds())) // a request that the operator has given up must not take effect much later
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { d.runOperator(ctx) })
	running.Go(func() { d.watchStarts(ctx) })
	return func() {
		cancel()
		running.Wait()
		d.restoreSettings()
		c.Close()
	}, true
}

// runOperator runs random actions one after the other, with pauses, until ctx ends.
func (d *dataSimulation) runOperator(ctx context.Context) {
	o := &d.operator
	for len(o.actions) > 0 {
		select {
		case <-ctx.Done():
			return
		case <-time.After(300*time.Millisecond + time.Duration(o.random.Int64N(int64(4*time.Second)))):
		}
		if name := o.actions[o.random.IntN(len(o.actions))]; operatorActions[name](d) {
			o.acknowledged[name]++
		}
	}
}

// restoreSettings restores settings that would otherwise delete further records or block producers.
func (d *dataSimulation) restoreSettings() {
	if !d.operator.deletedByAge && !d.operator.minInSyncChanged {
		return
	}
	d.pause(operatorTimeout) // requests without a response have taken effect by now, or never will
	if d.operator.minInSyncChanged {
		d.wait(30*time.Second, "min.insync.replicas is 2 again", func() bool { return d.setTopicSetting("min.insync.replicas", "2") })
	}
	if d.operator.deletedByAge {
		d.wait(30*time.Second, "retention.ms is -1 again", func() bool { return d.setRetention(-1) })
		d.awaitNoProblem(30*time.Second, "all nodes have retention.ms=-1", func() string { return d.settingProblem("retention.ms", "-1") })
	}
}

// settingProblem describes a node that does not run, or has another value of a setting of the
// topic. It returns "" if there is no such node.
func (d *dataSimulation) settingProblem(name, value string) string {
	for _, x := range d.nodes {
		m := x.image()
		if m == nil {
			return fmt.Sprintf("node %d does not serve", x.number)
		}
		if got := m.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: simTopicName})[name]; got != value {
			return fmt.Sprintf("node %d has %s=%s", x.number, name, got)
		}
	}
	return ""
}

// deleteRecords deletes the oldest records of a random partition. It deletes only records that the
// reader has read and whose offsets the group has committed.
func deleteRecords(d *dataSimulation) bool {
	o, p := &d.operator, d.operator.random.IntN(d.partitions)
	d.readers.Lock()
	most := min(d.readers.next[p], d.readers.committed[p])
	d.readers.Unlock()
	o.mu.Lock()
	least := o.requestedBelow[p] + 1
	if least > most {
		o.mu.Unlock()
		return false
	}
	below := least + o.random.Int64N(most-least+1)
	o.requestedBelow[p] = below
	o.mu.Unlock()
	d.writer.NoteDeleted(int32(p), below)
	d.note("operator: delete the records below %d in partition %d", below, p)
	ctx, cancel := contextFor(operatorTimeout)
	defer cancel()
	var wanted kadm.Offsets
	wanted.Add(kadm.Offset{Topic: simTopicName, Partition: int32(p), At: below})
	answers, err := o.client.DeleteRecords(ctx, wanted)
	a, _ := answers.Lookup(simTopicName, int32(p))
	if err = errors.Join(err, a.Err); err != nil {
		return false
	}
	if a.LowWatermark < below || a.LowWatermark > below && !o.deletedByAge {
		d.addFailure("the records below %d in partition %d were deleted, and the response has low watermark %d", below, p, a.LowWatermark)
	}
	o.deletedBelow[p] = below
	d.note("operator: the records below %d in partition %d are deleted", below, p)
	d.checkStart(p)
	return true
}

// checkStart requests the start offset of a partition. It fails the run if deleted records are
// back, or if records are deleted that should not be.
func (d *dataSimulation) checkStart(p int) {
	o := &d.operator
	ctx, cancel := contextFor(operatorTimeout)
	defer cancel()
	starts, err := o.client.ListStartOffsets(ctx, simTopicName)
	s, ok := starts.Lookup(simTopicName, int32(p))
	if ok && errors.Join(err, s.Err) == nil && (s.Offset < o.deletedBelow[p] || s.Offset > o.requestedBelow[p] && !o.deletedByAge) {
		d.addFailure("partition %d begins at offset %d; the deletion of records was acknowledged below offset %d, and was requested only below offset %d", p, s.Offset, o.deletedBelow[p], o.requestedBelow[p])
	}
}

// changeRetention sets retention.ms to a few seconds, or to -1, which means that no record is
// deleted by age.
func changeRetention(d *dataSimulation) bool {
	age := time.Duration(-1)
	if o := &d.operator; o.random.IntN(3) > 0 {
		age = 3*time.Second + time.Duration(o.random.Int64N(int64(12*time.Second)))
		o.mu.Lock()
		if !o.deletedByAge || age < o.minRetention {
			o.deletedByAge, o.minRetention = true, age
		}
		o.mu.Unlock()
	}
	return d.setRetention(age)
}

// setRetention sets retention.ms; -1: no record is deleted by age.
func (d *dataSimulation) setRetention(age time.Duration) bool {
	value := "-1"
	if age >= 0 {
		value = strconv.FormatInt(age.Milliseconds(), 10)
	}
	d.note("operator: retention.ms=%s", value)
	return d.setTopicSetting("retention.ms", value)
}

// setTopicSetting changes a setting of the topic, and reports whether that was acknowledged.
func (d *dataSimulation) setTopicSetting(name, value string) bool {
	ctx, cancel := contextFor(operatorTimeout)
	defer cancel()
	answers, err := d.operator.client.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: name, Value: &value}}, simTopicName)
	if err != nil || len(answers) != 1 {
		return false
	}
	return answers[0].Err == nil
}

// watchStarts notes the log start offsets of all partitions every 200 ms, until ctx ends.
func (d *dataSimulation) watchStarts(ctx context.Context) {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		for p := range d.partitions {
			d.highestStart(p)
		}
	}
}

// highestStart returns the highest log start offset of a partition that was ever seen on any node.
// It first looks at the nodes that run now. If one of them has a higher log start than was seen
// before, highestStart adds this log start to operator.logStarts.
func (d *dataSimulation) highestStart(p int) wire.Offset {
	highest := wire.Offset(0)
	for _, x := range d.nodes {
		if m := x.image(); m == nil || !x.ready() || m.Topic(simTopicName) == nil {
			continue
		} else if r := x.currentProcess().Partitions().Partition(wire.TopicIDPartition{Topic: m.Topic(simTopicName).ID, Partition: wire.Partition(p)}); r != nil {
			highest = max(highest, r.Log().Start())
		}
	}
	o := &d.operator
	o.mu.Lock()
	defer o.mu.Unlock()
	if n := len(o.logStarts[p]); n > 0 && o.logStarts[p][n-1].start >= highest {
		return o.logStarts[p][n-1].start
	}
	o.logStarts[p] = append(o.logStarts[p], seenStart{highest, time.Now()})
	return highest
}

// deletedBetween reports whether a consumer may skip records, because a node has deleted them by
// age. The parameter `from` is the offset that the consumer expects next, and `to` is the offset at
// which it continues.
//
// The consumer need not continue at the highest log start. For example, it expects offset 50, and
// the leader's log begins at 100. The consumer then asks for the start of the log. If another
// broker leads by then, whose log begins at 80, the consumer continues at 80.
func (d *dataSimulation) deletedBetween(p int32, from, to int64) bool {
	d.operator.mu.Lock()
	ages := d.operator.deletedByAge
	d.operator.mu.Unlock()
	highest := int64(d.highestStart(int(p)))
	return ages && from < highest && to <= highest
}

// logStart returns the highest log start offset that the replicas of a partition have now.
func (d *dataSimulation) logStart(t *metadata.Topic, p int) (start wire.Offset) {
	for _, x := range d.nodes {
		if r := x.replica(t, p); r != nil {
			start = max(start, r.Log().Start())
		}
	}
	return start
}

// deletionProblem describes a replica that still has records whose deletion was acknowledged. It
// returns "" if there is no such replica.
func (d *dataSimulation) deletionProblem() string {
	t := d.nodes[0].image().Topic(simTopicName)
	for p, low := range d.operator.deletedBelow {
		for _, x := range d.nodes {
			if r := x.replica(t, p); r != nil && int64(r.Log().Start()) < low {
				return fmt.Sprintf("partition %d begins on node %d at %d, though the deletion of the records below %d was acknowledged%s", p, x.number, r.Log().Start(), low, d.describeReplicas(t, p))
			}
		}
	}
	return ""
}

// checkDeleted fails the run if a record was deleted although its deletion was never requested and
// it was younger than the shortest retention.ms.
func (d *dataSimulation) checkDeleted() {
	o := &d.operator
	d.writer.EachAcked(func(p int32, sequence, offset int64, begun time.Time) {
		if offset < o.requestedBelow[p] {
			return
		}
		for _, s := range o.logStarts[p] {
			if offset >= int64(s.start) {
				continue
			}
			if age := s.at.Sub(begun); !o.deletedByAge || age < o.minRetention-time.Millisecond { // timestamps have whole milliseconds
				d.addFailure("value %d of partition %d at offset %d was deleted when it was %s old (log start %d); the deletion of records was requested only below offset %d; deletion by age was on: %t, for records older than %s", sequence, p, offset, age, s.start, o.requestedBelow[p], o.deletedByAge, o.minRetention)
			}
			return
		}
	})
}
