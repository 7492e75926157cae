//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// transferRun has a producer with acks=1 on one partition. Node 2 leads it, and node 3 is next.
type transferRun struct {
	*dataSimulation
	client *kgo.Client
	leader *simNode

	ackedLock sync.Mutex
	acked     []*kgo.Record
}

// runWithAcksOne runs a script, and checks that every acknowledged record is at its offset.
func runWithAcksOne(t *testing.T, script func(r *transferRun)) {
	runWithWriter(t, func(d *dataSimulation) {
		client, err := kgo.NewClient(d.clientOptions(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))...)
		if err != nil {
			d.t.Fatal(err)
		}
		defer client.Close()
		r := &transferRun{dataSimulation: d, client: client, leader: d.nodes[1]}
		r.assign(2, 3, 1)
		r.mustElect()
		stop := repeatInBackground(20*time.Millisecond, r.produce)
		d.pause(time.Second)
		script(r)
		r.wantAcknowledgements(10 * time.Second)
		stop()
		d.awaitWell()
		r.checkAcknowledged()
	})
}

func repeatInBackground(pause time.Duration, step func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for step(); backoff.Sleep(ctx, pause); {
			step()
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func (r *transferRun) produce() {
	record := &kgo.Record{Topic: bystanderTopic, Value: strconv.AppendInt(nil, time.Now().UnixNano(), 10)}
	r.client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
		r.ackedLock.Lock()
		defer r.ackedLock.Unlock()
		if err == nil {
			r.acked = append(r.acked, record)
		}
	})
}

func (r *transferRun) acknowledged() []*kgo.Record {
	r.ackedLock.Lock()
	defer r.ackedLock.Unlock()
	return r.acked
}

func (r *transferRun) wantAcknowledgements(within time.Duration) {
	begin := time.Now()
	r.wait(within, "new records are acknowledged", func() bool {
		return slices.ContainsFunc(r.acknowledged(), func(record *kgo.Record) bool { return record.Timestamp.After(begin) })
	})
}

func (r *transferRun) checkAcknowledged() {
	ctx, cancel := contextFor(10 * time.Second)
	defer cancel()
	missing := map[string]int64{}
	for _, record := range r.acknowledged() {
		missing[string(record.Value)] = record.Offset
	}
	r.client.AddConsumeTopics(bystanderTopic)
	for len(missing) > 0 && ctx.Err() == nil {
		r.client.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			if missing[string(record.Value)] == record.Offset {
				delete(missing, string(record.Value))
			}
		})
	}
	if len(missing) > 0 {
		r.addFailure("a planned leader change loses no record with acks=1: %d are missing", len(missing))
	}
}

func (r *transferRun) partition() metadata.PartitionInfo {
	return r.newest().Topic(bystanderTopic).Partitions[0]
}

func (r *transferRun) assign(brokers ...int32) {
	answers, err := kadm.NewClient(r.client).AlterPartitionAssignments(r.t.Context(), kadm.AlterPartitionAssignmentsReq{bystanderTopic: {0: brokers}})
	if err = errors.Join(err, answers.Error()); err != nil {
		r.addFailure("reassign to %v: %v", brokers, err)
	}
}

func (r *transferRun) elect() error {
	result, err := moves.ElectLeaders(r.t.Context(), operate.NewClient(r.client), kadm.TopicsSet{bystanderTopic: {0: {}}}, false)
	return errors.Join(err, result.Err)
}

func (r *transferRun) mustElect() {
	if err := r.elect(); err != nil || r.partition().Leader != r.partition().Replicas[0] {
		r.addFailure("the election has ended with %+v and the error %v, want the preferred leader", r.partition(), err)
	}
}

func (r *transferRun) awaitLeader(id wire.BrokerID) {
	r.wait(time.Minute, fmt.Sprintf("broker %d leads", id), func() bool { return r.partition().Leader == id })
}

// lagBehind keeps node 3 up to a second behind the leader, which also learns late that it is replaced.
func (r *transferRun) lagBehind() (undo func()) {
	endDelay := r.net.DelayMetadata(r.leader.host, 100*time.Millisecond)
	stop := repeatInBackground(150*time.Millisecond, func() {
		defer r.cutHosts(r.leader, []string{r.nodes[2].host}, true, false)()
		r.pause(800 * time.Millisecond)
	})
	r.pause(100 * time.Millisecond)
	return func() {
		stop()
		endDelay()
	}
}

func TestAPlannedLeaderChangeLosesNoRecordWithAcksOne(t *testing.T) {
	for name, change := range map[string]func(r *transferRun){
		"shutdown": func(r *transferRun) {
			r.leader.stop()
			r.leader.start(asMember)
		},
		"rolling restart": func(r *transferRun) {
			for _, i := range []int{1, 0, 2, 1} {
				r.nodes[i].stop()
				r.nodes[i].start(asMember)
				// A node counts as unreachable for a moment if it starts while its link is cut.
				r.wait(time.Minute, "the node is in sync, and may lead", func() bool {
					return len(r.partition().ISR) == 3 && r.nodes[i].ready() && control.AllConditions(r.newest())[wire.BrokerID(i+1)] == 0
				})
			}
		},
		"election": func(r *transferRun) {
			r.assign(3, 2, 1)
			r.mustElect()
		},
		"automatic election": func(r *transferRun) {
			r.assign(3, 2, 1)
			r.setInMetadata(metadata.Resource{Type: metadata.ResourceBroker}, "leader.imbalance.check.interval.seconds", "1")
		},
		"reassignment": func(r *transferRun) { r.assign(3, 1) },
		"new controller": func(r *transferRun) {
			r.assign(3, 1)
			if err := r.nodes[0].currentProcess().Quorum().Transfer(); err != nil {
				r.addFailure("change the controller: %v", err)
			}
		},
		"clock skew": func(r *transferRun) {
			r.leader.clock.SetOffset(2 * time.Hour)
			r.awaitLeader(3)
			r.leader.clock.SetOffset(0)
		},
		"slow disk": func(r *transferRun) {
			defer r.leader.disk.SlowSyncs(100 * time.Millisecond)()
			r.awaitLeader(3)
		},
		"full disk": func(r *transferRun) {
			r.leader.disk.SetCapacity(smallDiskBytes)
			for _, dir := range r.leader.logDirs() {
				defer r.leader.disk.Crowd(dir, smallDiskMargin/2)()
			}
			r.awaitLeader(3)
		},
		"unreachable": func(r *transferRun) {
			defer r.net.CloseGate(&simulated.Gate{From: []string{r.nodes[0].host}, To: r.leader.host})()
			r.awaitLeader(3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithAcksOne(t, func(r *transferRun) {
				defer r.lagBehind()()
				change(r)
				r.awaitLeader(3)
				r.wantLogged("leader transfer timed out", 0)
			})
		})
	}
}

// stallNextLeader keeps node 3 in the ISR, while no sync ends there within the timeout of a transfer.
func (r *transferRun) stallNextLeader() (undo func()) {
	r.setInMetadata(metadata.Resource{Type: metadata.ResourceBroker}, control.AsideSetting, "false")
	undo = r.nodes[2].disk.SlowSyncs(control.TransferTimeout + 500*time.Millisecond)
	r.pause(100 * time.Millisecond)
	return undo
}

func TestALeaderTransferIsBounded(t *testing.T) {
	for name, script := range map[string]func(r *transferRun){
		"an election is refused": func(r *transferRun) {
			r.assign(3, 2, 1)
			defer r.stallNextLeader()()
			if err := r.elect(); !strings.Contains(fmt.Sprint(err), "has not caught up") {
				r.addFailure("the election returns %v, want a refusal with the reason", err)
			}
			r.wantAcknowledgements(time.Second)
		},
		"a reassignment is postponed": func(r *transferRun) {
			cure := r.stallNextLeader()
			r.assign(3, 1)
			r.pause(control.TransferTimeout + time.Second)
			r.wantLogged("reassignment is postponed", 1)
			r.wantAcknowledgements(time.Second)
			cure()
			r.awaitLeader(3)
		},
		// Nothing is lost, since node 3 has the records in its page cache.
		"a shutdown proceeds": func(r *transferRun) {
			defer r.stallNextLeader()()
			r.leader.stop()
			r.wantLogged("shutdown or demotion proceeds", 1)
			r.wantLogged("could not move all leaderships", 0)
			r.leader.start(asMember)
		},
		"a shutdown outlasts the election of a controller": func(r *transferRun) {
			defer r.disconnect(r.nodes[:1])()
			time.AfterFunc(time.Second, r.disconnect(r.nodes[2:]))
			r.leader.stop()
			if p := r.partition(); p.Leader != 3 {
				r.addFailure("the leader has stopped with %+v, want that broker 3 leads", p)
			}
			r.leader.start(asMember)
		},
		"a silent next leader is replaced": func(r *transferRun) {
			defer r.disconnect(r.nodes[2:])()
			r.pause(100 * time.Millisecond)
			r.leader.stop()
			r.awaitLeader(1)
			r.wantLogged("leader transfer timed out", 0)
			r.leader.start(asMember)
		},
	} {
		t.Run(name, func(t *testing.T) { runWithAcksOne(t, script) })
	}
}
