//go:build synctests

package simnodes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/cluster/tests/support/workload"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// dataSimulation is one run of a simulated cluster with partitions. It has three to five complete
// nodes and real clients (franz-go). An idempotent producer writes with acks=all, a reader consumes
// without a group, and a group has members of both protocols, which are replaced now and then. The
// network and the disks are in memory, where faults can be caused, and the clock is fake. Each seed is one run.
// When all faults have ended, the topic has each acknowledged record exactly once, at the offset
// that was acknowledged, and the records are in the order in which they were sent. Consumers have
// never seen two values at one offset, and have skipped no record. The replicas have the same
// bytes, and the group's committed offsets are those that were acknowledged.
//
// In most runs an operator changes the cluster during the faults (operator_test.go and
// moves_test.go). These are the actions, with what must hold at the end:
//
//   - It deletes records, and has old records deleted by retention.ms. The deleted records are gone
//     on every replica, and no others.
//   - It reassigns partitions to other brokers, also with more or fewer replicas, cancels
//     reassignments, and elects preferred leaders. Every broker has the replicas that are assigned
//     to it, and no others.
//   - It deletes a topic, and creates a new one with the same name. The new topic has only records
//     that were written since.
//   - It changes min.insync.replicas and durability of the topic.
//
// In the same run, package workload uses transactions, compaction, two log directories, repairs and
// more on topics of its own, and checks every replica of them during the faults
// (workload_test.go). A new feature adds its operations and invariants to that package.
//
// In some runs a second cluster mirrors all topics (mirror_test.go).
//
// Half of the runs have a backup to a bucket that fails, and restore it (backup_test.go).
//
// A quarter of the runs replicate through another bucket that fails (replicationbucket_test.go).
//
// Schemas are registered and deleted, and a topic validates its records (schemas_test.go).
//
// A quarter of the runs begin like a cluster that is years old (age_test.go).
//
// Topics with one replica and with acks=1 are in solo_test.go.
//
// The faults are in faults_test.go, surroundings_test.go, sick_test.go and supervisor_test.go.
// The rules for the health are in health_test.go.
// A run has only those faults from which the topic's durability
// protects acknowledged records. No process's timers stop, and no disk fills up or
// returns errors: the tests of cluster/tests/sim and cluster/tests/e2e cause such faults.
type dataSimulation struct {
	*simulation
	surroundings
	replicatedAtFirst bool // the topic is created with durability=replicated
	durability        durabilityState
	partitions        int     // of the topic
	firstOffsets      []int64 // by partition: that of the first record
	stopAgedProducer  func()
	addsNoKeys        atomic.Bool // to uncleanTopic
	writer            *acked.Writer
	history           []string // the faults and the actions of the operator, with their times; guarded by simulation.mu

	backup   *simBackup // nil: the run has none
	solo     soloTopics
	schemas  *simSchemas // nil: the run has none
	operator operator
	workload atomic.Pointer[workload.Workload] // nil: it has not started yet

	replicationBucket *replicationBucket // nil: the run has none

	lostBrokers sync.Map // its keys are the ids (int32) of the brokers that have a successor

	readers struct {
		sync.Mutex                     // no other lock is taken under it
		values      []map[int64]string // by partition and offset: the value that any consumer has read
		next        []int64            // by partition: the next offset of the reader
		readByGroup []map[string]bool  // by partition: the values that the group has read
		tried       []int64            // by partition: the highest offset that the group has tried to commit
		committed   []int64            // by partition: the highest offset whose commit was acknowledged
		commits     int                // number of acknowledged commits of a partition
	}
}

const (
	simTopicName   = "t"
	simGroup       = "g"
	bystanderTopic = "bystanders" // it has no records
)

// clientOptions returns the options of a client that connects through the simulated network.
func (d *dataSimulation) clientOptions(more ...kgo.Opt) []kgo.Opt {
	dial := d.net.Dialer(simulated.ClientHost)
	return append([]kgo.Opt{
		kgo.SeedBrokers(d.seedBrokers()...), kgo.MetadataMinAge(acked.RetryPause), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.AlwaysRetryEOF(),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			return dial(ctx, address)
		}),
	}, more...)
}

// consumerOptions returns the options of a client that reads the topic from the beginning.
func (d *dataSimulation) consumerOptions(more ...kgo.Opt) []kgo.Opt {
	return d.clientOptions(append(more, kgo.ConsumeTopics(simTopicName), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(500*time.Millisecond))...)
}

func (d *dataSimulation) seedBrokers() (all []string) {
	for _, x := range d.nodes {
		all = append(all, x.host+":9092")
	}
	return all
}

// contextFor returns a context that ends after d.
func contextFor(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), d)
}

// createTopic creates the topic that the writer and the consumers use. It returns false, and fails
// the run, if that is not possible.
func (d *dataSimulation) createTopic() bool {
	c, err := kgo.NewClient(d.clientOptions()...)
	if err != nil {
		d.addFailure("could not create a client: %v", err)
		return false
	}
	defer c.Close()
	// Segments are short, so that retention.ms can delete some of them during the run.
	minInSync, segmentMs, replicated := "2", "3000", "replicated"
	settings := map[string]*string{"min.insync.replicas": &minInSync, "segment.ms": &segmentMs}
	if d.hasDefaultMinInSync {
		delete(settings, "min.insync.replicas")
	}
	if d.replicatedAtFirst {
		settings["durability"] = &replicated
	}
	ctx, cancel := contextFor(30 * time.Second)
	defer cancel()
	r, err := kadm.NewClient(c).CreateTopic(ctx, int32(d.partitions), 3, settings, simTopicName)
	_, secondErr := kadm.NewClient(c).CreateTopic(ctx, 1, 3, nil, bystanderTopic)
	if err = errors.Join(err, r.Err, secondErr); err != nil {
		d.addFailure("create the topic: %v", err)
	}
	return err == nil
}

// noteValue notes a record that a consumer has read. It fails the run if another value was read at
// that offset before. The caller holds the readers' lock.
func (d *dataSimulation) noteValue(consumer string, r *kgo.Record) {
	value := string(r.Value)
	known, ok := d.readers.values[r.Partition][r.Offset]
	d.readers.values[r.Partition][r.Offset] = value
	if ok && known != value {
		d.addFailure("the %s sees %q in partition %d at %d, where %q was seen", consumer, value, r.Partition, r.Offset, known)
	}
}

// checkDataLoss fails the run if a consumer got an error that means that data is lost.
func (d *dataSimulation) checkDataLoss(consumer string, f kgo.Fetches) {
	f.EachError(func(_ string, p int32, err error) {
		var loss *kgo.ErrDataLoss
		if errors.As(err, &loss) {
			d.addFailure("the %s of partition %d: %v", consumer, p, err)
		}
	})
}

// runReader reads all partitions of the topic without a group, until ctx ends. It fails the run if
// it skips a record that was not deleted.
func (d *dataSimulation) runReader(ctx context.Context) {
	c, err := kgo.NewClient(d.consumerOptions()...)
	if err != nil {
		d.addFailure("could not create the client of the reader: %v", err)
		return
	}
	defer c.Close()
	for {
		f := c.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		d.checkDataLoss("reader", f)
		d.readers.Lock()
		f.EachRecord(func(r *kgo.Record) {
			if next := d.readers.next[r.Partition]; r.Offset != next && !d.deletedBetween(r.Partition, next, r.Offset) {
				d.addFailure("the reader gets offset %d of partition %d, want %d", r.Offset, r.Partition, next)
			}
			d.readers.next[r.Partition] = r.Offset + 1
			d.noteValue("reader", r)
		})
		d.readers.Unlock()
	}
}

// runGroup runs the members of the group one after the other, until ctx ends. Each member reads all
// partitions and commits its offsets.
func (d *dataSimulation) runGroup(ctx context.Context) {
	for random := rand.New(rand.NewPCG(d.seed, 3)); ctx.Err() == nil; {
		m := member{d: d, next: map[int32]kgo.EpochOffset{}}
		var err error
		m.client, err = kgo.NewClient(d.consumerOptions(append(groupOptions(random), kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsRevoked(m.forgetPartitions), kgo.OnPartitionsLost(m.forgetPartitions))...)...)
		if err != nil {
			d.addFailure("could not create the client of a group member: %v", err)
			return
		}
		bounded, cancel := context.WithTimeout(ctx, time.Duration(3+random.IntN(15))*time.Second)
		m.run(bounded)
		cancel()
		m.client.AllowRebalance()
		m.client.Close()
	}
}

// groupOptions returns the options of a member of the group, with either protocol.
func groupOptions(random *rand.Rand) []kgo.Opt {
	options := []kgo.Opt{kgo.ConsumerGroup(simGroup), kgo.DisableAutoCommit(), kgo.SessionTimeout(6 * time.Second), kgo.RebalanceTimeout(5 * time.Second), kgo.HeartbeatInterval(time.Second)}
	if random.IntN(2) == 0 {
		return append(options, kgo.ServerSideBalancer())
	}
	return options
}

// runBystanders runs further members one after the other, which read another topic. So the group
// changes its protocol while it has members.
func (d *dataSimulation) runBystanders(ctx context.Context) {
	for random := rand.New(rand.NewPCG(d.seed, 6)); ctx.Err() == nil; {
		c, err := kgo.NewClient(d.clientOptions(append(groupOptions(random), kgo.ConsumeTopics(bystanderTopic))...)...)
		if err != nil {
			d.addFailure("could not create the client of a group member: %v", err)
			return
		}
		bounded, cancel := context.WithTimeout(ctx, time.Duration(3+random.IntN(15))*time.Second)
		for bounded.Err() == nil {
			c.PollFetches(bounded)
		}
		cancel()
		c.Close()
	}
}

// member is one member of the group. It begins at the committed offsets of the group.
type member struct {
	d      *dataSimulation
	client *kgo.Client
	// next has the next offset of each partition that the member has read from since it was
	// assigned to the member. It is guarded by the readers' lock.
	next map[int32]kgo.EpochOffset
}

// forgetPartitions is called by the client when partitions are no longer assigned to the member.
func (m *member) forgetPartitions(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	m.d.readers.Lock()
	defer m.d.readers.Unlock()
	for _, p := range lost[simTopicName] {
		delete(m.next, p)
	}
}

// run reads and commits until ctx ends.
func (m *member) run(ctx context.Context) {
	d := m.d
	for {
		f := m.client.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		d.checkDataLoss("group", f)
		d.readers.Lock()
		f.EachRecord(m.handleRecord)
		ends := maps.Clone(m.next)
		for p, end := range ends {
			d.readers.tried[p] = max(d.readers.tried[p], end.Offset)
		}
		d.readers.Unlock()
		m.commit(ctx, ends)
		m.client.AllowRebalance()
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// handleRecord checks that a record is the next one of its partition, and notes it. The caller
// holds the readers' lock.
func (m *member) handleRecord(r *kgo.Record) {
	d := m.d
	least, most := d.readers.committed[r.Partition], d.readers.tried[r.Partition]
	switch want, ok := m.next[r.Partition]; {
	case !ok && (r.Offset < least && !d.deletedBetween(r.Partition, least, r.Offset) || r.Offset > most && !d.deletedBetween(r.Partition, most, r.Offset)):
		d.addFailure("a member begins partition %d at offset %d; want at least %d, which is the committed offset, and at most %d, which is the highest offset that the group has tried to commit", r.Partition, r.Offset, least, most)
	case ok && r.Offset != want.Offset && !d.deletedBetween(r.Partition, want.Offset, r.Offset):
		d.addFailure("a member gets offset %d of partition %d, want %d", r.Offset, r.Partition, want.Offset)
	}
	m.next[r.Partition] = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
	d.readers.readByGroup[r.Partition][string(r.Value)] = true
	d.noteValue("group", r)
}

// commit commits the offsets in ends, and notes those whose commit is acknowledged.
func (m *member) commit(ctx context.Context, ends map[int32]kgo.EpochOffset) {
	d := m.d
	bounded, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	m.client.CommitOffsetsSync(bounded, map[string]map[int32]kgo.EpochOffset{simTopicName: ends}, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, r *kmsg.OffsetCommitResponse, err error) {
		if err != nil {
			return
		}
		d.readers.Lock()
		defer d.readers.Unlock()
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					d.readers.committed[p.Partition] = max(d.readers.committed[p.Partition], ends[p.Partition].Offset)
					d.readers.commits++
				}
			}
		}
	})
}

// clientsWork reports whether the writer and the group have both made progress.
func (d *dataSimulation) clientsWork() bool {
	d.readers.Lock()
	defer d.readers.Unlock()
	return d.readers.commits > 3 && d.writer.Acked() > 25
}

// syncProblem describes a partition that has no leader, or whose replicas are not all in sync. It
// returns "" if there is no such partition.
func (d *dataSimulation) syncProblem() string { return d.partitionProblem(false) }

// lengthProblem describes a partition that has a problem as in syncProblem, or whose replicas have
// different end offsets or high watermarks. It returns "" if there is no such partition.
func (d *dataSimulation) lengthProblem() string { return d.partitionProblem(true) }

// replica returns the node's replica of partition i of a topic, or nil if the node has none.
func (x *simNode) replica(t *metadata.Topic, i int) *replica.Partition {
	return x.currentProcess().Partitions().Partition(wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)})
}

// describeReplicas returns the state of all replicas of partition i as text, for the failure of a
// run.
func (d *dataSimulation) describeReplicas(t *metadata.Topic, i int) (all string) {
	for _, x := range d.nodes {
		if r := x.replica(t, i); r != nil {
			all += fmt.Sprintf("\nnode %d, broker %d: %+v", x.number, x.currentProcess().Dir().Broker, r.Describe())
		}
	}
	return all
}

// partitionProblem is syncProblem, or lengthProblem if equalLength is true.
func (d *dataSimulation) partitionProblem(equalLength bool) (why string) {
	d.nodes[0].image().Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			name := fmt.Sprintf("%s-%d", t.Name, i)
			if p.Leader == wire.NoBroker || len(p.ISR) != len(p.Replicas) {
				why = fmt.Sprintf("%s has leader %d, ISR %v and replicas %v%s", name, p.Leader, p.ISR, p.Replicas, d.describeReplicas(t, i))
				return false
			}
			end := wire.Offset(-1)
			for _, x := range d.nodes {
				if !slices.Contains(p.Replicas, x.currentProcess().Dir().Broker) {
					continue
				}
				r := x.replica(t, i)
				if r == nil {
					why = fmt.Sprintf("node %d has no replica of %s", x.number, name)
					return false
				}
				if end < 0 {
					end = r.Log().End()
				}
				if r.Log().Suspect() != "" || equalLength && (r.Log().End() != end || r.HighWatermark() != end) {
					why = fmt.Sprintf("node %d has %s with end offset %d, high watermark %d and suspect %q; another node has end offset %d", x.number, name, r.Log().End(), r.HighWatermark(), r.Log().Suspect(), end)
					return false
				}
			}
		}
		return true
	})
	return why
}

// readPart makes one read of a log, in whichever tier has the records, and returns their bytes too.
func readPart(log *storage.Log, q storage.Request) (storage.Part, []byte, error) {
	part, code, err := log.Tiers().AwaitAny(context.Background(), q)
	if err != nil || code != wire.ErrNone {
		return part, nil, errors.Join(err, fmt.Errorf("read at %d: %s", q.From, code))
	}
	defer part.Slice.Release()
	b := make([]byte, part.Slice.Len())
	_, err = part.Slice.ReadInto(b)
	return part, b, err
}

// logBytes returns the bytes of all batches of a log, beginning with the batch that contains the
// offset `from`.
func logBytes(log *storage.Log, from wire.Offset) ([]byte, error) {
	var out bytes.Buffer
	for at := from; at < log.End(); {
		_, b, err := readPart(log, storage.Request{From: at, UpTo: log.End(), MaxBytes: 1 << 20, MinOneBatch: true})
		if err != nil {
			return nil, err
		}
		out.Write(b)
		next, err := batchesEnd(b)
		if err != nil {
			return nil, err
		}
		at = next
	}
	return out.Bytes(), nil
}

// readProblem describes a partition that the reader or the group has not read to its end. It
// returns "" if there is no such partition.
func (d *dataSimulation) readProblem() (why string) {
	t := d.nodes[0].image().Topic(simTopicName)
	d.readers.Lock()
	defer d.readers.Unlock()
	for p, next := range d.readers.next {
		end := int64(0)
		for _, x := range d.nodes { // a follower may have an older high watermark
			if r := x.replica(t, p); r != nil {
				end = max(end, int64(r.HighWatermark()))
			}
		}
		if next != end || d.readers.tried[p] != end { // committed may be lower, since the response to a commit may be lost
			return fmt.Sprintf("partition %d ends at %d; the reader is at %d, and the group at %d", p, end, next, d.readers.tried[p])
		}
	}
	return ""
}

// checkGroup checks that the group has read every acknowledged record that is not deleted, and that
// the coordinator has the offsets that the group has committed.
func (d *dataSimulation) checkGroup() {
	d.writer.EachAcked(func(p int32, sequence, offset int64, _ time.Time) {
		if d.deletedBetween(p, offset, offset+1) {
			return
		}
		value := d.readers.values[p][offset]
		if !strings.HasPrefix(value, fmt.Sprintf("%d/%d/", p, sequence)) || !d.readers.readByGroup[p][value] {
			d.addFailure("value %d of partition %d was acknowledged at offset %d; consumers have read %q there; has the group read this value: %t", sequence, p, offset, value, d.readers.readByGroup[p][value])
		}
	})
	c, err := kgo.NewClient(d.clientOptions()...)
	if err != nil {
		d.addFailure("could not create a client: %v", err)
		return
	}
	defer c.Close()
	ctx, cancel := contextFor(10 * time.Second)
	defer cancel()
	offsets, err := kadm.NewClient(c).FetchOffsets(ctx, simGroup)
	if err != nil {
		d.addFailure("fetch the offsets: %v", err)
		return
	}
	for p, committed := range d.readers.committed {
		o, _ := offsets.Lookup(simTopicName, int32(p))
		if o.At < committed || o.At > d.readers.tried[p] {
			d.addFailure("the committed offset of partition %d is %d; want at least %d, whose commit was acknowledged, and at most %d, which is the highest offset that the group has tried to commit", p, o.At, committed, d.readers.tried[p])
		}
	}
}

// checkEnd waits after the last fault until the cluster has recovered and all is read. It then ends
// the clients, and checks all that [dataSimulation] promises.
func (d *dataSimulation) checkEnd(stopReading func()) {
	withRestarts := func(problems ...func() string) func() string {
		return func() (first string) {
			d.restartDamaged()
			for i := 0; first == "" && i < len(problems); i++ {
				first = problems[i]()
			}
			return first
		}
	}
	d.awaitNoProblem(2*time.Minute, "the workload goes on after the last fault", withRestarts(d.workloadProblem))
	d.awaitNoProblem(5*time.Minute, "slow brokers return after the last fault", withRestarts(d.asideProblem))
	d.workload.Load().Finish()
	if !d.awaitNoProblem(30*time.Second, "the cluster recovers after the last fault", withRestarts(d.clusterProblem)) || !d.awaitNoProblem(30*time.Second, "all replicas are in sync after the last fault", withRestarts(d.clusterProblem, d.syncProblem)) {
		return
	}
	d.stopAgedProducer()
	d.checkSoloTopics()
	ctx, cancel := contextFor(3 * time.Minute)
	defer cancel()
	if err := d.writer.Stop(ctx); err != nil {
		d.addFailure("the writer lacks responses minutes after the last fault: %v", err)
		return
	}
	if !d.awaitNoProblem(d.groupPatience(), "all consumers read to the end", d.readProblem) {
		d.failWithGroup()
		return
	}
	stopReading()
	if !d.awaitNoProblem(10*time.Second, "all replicas have the same length when no records are written any more", d.lengthProblem) || !d.awaitNoProblem(10*time.Second, "deleted records are deleted on all nodes", d.deletionProblem) || !d.awaitNoProblem(10*time.Second, "every node deletes the replicas that are not assigned to it", d.strayProblem) {
		return
	}
	for p := range d.partitions {
		if d.operator.deletedByAge {
			d.writer.NoteDeleted(int32(p), int64(d.highestStart(p)))
		}
	}
	v, err := d.writer.Check(ctx)
	if err != nil {
		d.addFailure("read the topic: %v", err)
		return
	}
	if !v.OK() {
		d.addFailure("%s; last error: %v", v, v.LastError)
	}
	d.checkReplicas()
	d.checkNothingSetAside()
	d.checkGroup()
	d.checkDeleted()
	d.checkRecreatedTopic(ctx)
	d.awaitWell()
	total := d.countFaults()
	d.mu.Lock()
	d.operator.acknowledged["moves of the balancer"] = strings.Count(d.log.String(), "the balancer moves")
	d.operator.acknowledged["brokers demoted"] = strings.Count(d.log.String(), "it is demoted")
	d.operator.acknowledged["disks that ran full"] = strings.Count(d.log.String(), "the disk is full, so")
	d.mu.Unlock()
	d.t.Logf("seed %d: %d records acknowledged, %d failed (%v), %d deleted, %d commits; faults %v; actions of the operator %v; workload %v", d.seed, v.Acked, v.Failed, v.LastError, v.Deleted, d.readers.commits, d.faultCounts, d.operator.acknowledged, d.workload.Load().Counts())
	if v.Acked < 150 || d.readers.commits < 5 || total < 3 {
		d.addFailure("%d acknowledged records, %d commits and %d faults; want at least 150, 5 and 3 for the run to mean anything", v.Acked, d.readers.commits, total)
	}
}

// groupPatience returns how long a group may stand still. A member whose request to leave was lost keeps
// its partitions for its session, which is 45 s by default.
func (d *dataSimulation) groupPatience() time.Duration {
	if d.hasDefaults {
		return 2 * time.Minute
	}
	return 30 * time.Second
}

// runClients runs the writer, the consumers and the operator while faults are caused, and then
// checks the end.
func (d *dataSimulation) runClients() {
	if !d.createTopic() {
		return
	}
	d.firstOffsets = make([]int64, d.partitions)
	var ok bool
	d.stopAgedProducer, ok = d.beginOld()
	defer d.stopAgedProducer()
	if !ok {
		return
	}
	for range d.partitions {
		d.readers.values, d.readers.readByGroup = append(d.readers.values, map[int64]string{}), append(d.readers.readByGroup, map[string]bool{})
	}
	d.readers.next, d.readers.tried, d.readers.committed = slices.Clone(d.firstOffsets), slices.Clone(d.firstOffsets), slices.Clone(d.firstOffsets)
	var err error
	d.writer, err = acked.Start(acked.Options{Seeds: d.seedBrokers(), Topic: simTopicName, Partitions: d.partitions, Rate: 10, ValueSize: 40, ClientOptions: d.clientOptions()})
	if err != nil {
		d.addFailure("could not start the writer: %v", err)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	stop := func() {
		cancel()
		reading.Wait()
	}
	reading.Go(func() { d.runGroup(ctx) })
	reading.Go(func() { d.runReader(ctx) })
	if d.seed%3 > 0 {
		reading.Go(func() { d.runBystanders(ctx) })
	}
	// The workload may move the coordinator every few seconds. Each move renews all sessions, so a member
	// whose request to leave was lost would keep its partitions for ever.
	if d.wait(d.groupPatience(), "the group commits", d.clientsWork) && d.startSoloTopics() && d.startWorkload() {
		defer d.workload.Load().Close()
		d.runFaults(stop)
	}
	if d.solo.stop(); d.solo.client != nil {
		d.solo.client.Close()
	}
	stop()
	_ = d.writer.Stop(ctx) // if it has not been stopped
}

// runFaults runs the operators while faults are caused, and then checks the end.
func (d *dataSimulation) runFaults(stopReading func()) {
	endOperator, ok := d.startOperator()
	if !ok {
		return
	}
	if d.schemas = d.startSchemas(); d.schemas != nil {
		defer d.schemas.close()
	}
	var mirror *simMirror
	if d.hasMirror() {
		mirror = d.startMirror()
		defer mirror.close()
	}
	ctx, cancel := context.WithCancel(context.Background())
	var beside sync.WaitGroup
	beside.Go(func() { d.watchHealth(ctx) })
	if d.finalizes {
		beside.Go(func() { d.finalize(ctx) })
	}
	d.note("the surroundings are %+v", d.surroundings)
	d.net.SetDistances(d.nodeRoundTrip, d.clientRoundTrip)
	endBackupFaults := d.backup.start()
	endBucketFaults := d.replicationBucket.start()
	endWrongClocks := d.startWrongClocks()
	endFullDisks := d.startFullDisks()
	d.causeDataFaults()
	endFullDisks()
	d.restartDamaged() // a node may wait for room, and the operators need all brokers to undo their settings
	endWrongClocks()
	endBackupFaults()
	endBucketFaults()
	d.net.SetDistances(0, 0)
	cancel()
	beside.Wait()
	if d.hasFailed() { // the cluster may never recover, and each check would wait for that
		endOperator()
		return
	}
	d.workload.Load().StopOperator()
	endOperator()
	if d.schemas != nil {
		d.schemas.stop()
	}
	if mirror != nil {
		mirror.stopSource()
	}
	if d.awaitNoProblem(3*time.Minute, "the restores of topics end", d.backup.restoreProblem) {
		d.checkEnd(stopReading)
	}
	if d.schemas.check(d, time.Now(), false); !d.hasFailed() {
		d.backup.checkEnd()
	}
	d.replicationBucket.checkEnd()
	if mirror != nil && !d.hasFailed() {
		d.workload.Load().Close()
		mirror.checkEnd()
	}
}

// simulateData makes one run. The directories of its nodes are below root.
func simulateData(t *testing.T, root string, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	d := &dataSimulation{
		simulation: &simulation{
			t: t, seed: seed, random: random, net: simulated.NewNet(rand.New(rand.NewPCG(seed, 2))), root: root, faultCounts: map[string]int{},
			hashes: map[wire.Index]metadata.Hash{}, controllers: map[wire.Term]wire.UUID{},
		},
		surroundings: drawSurroundings(seed), replicatedAtFirst: seed%2 == 1, partitions: 2 + random.IntN(3),
	}
	if d.isOld {
		d.firstSessionEpoch = oldSessionEpoch
	}
	d.durability.mayBeUnsynced.Store(d.replicatedAtFirst)
	d.net.SetLatency(d.between(200*time.Microsecond, 10*time.Millisecond))
	d.net.SetLoss(random.Float64() * 0.05)
	maxSyncDelay := d.between(time.Millisecond, 50*time.Millisecond)
	settings := d.drawSettings()
	d.backup = d.drawBackup()
	d.replicationBucket = d.drawReplicationBucket()
	for i := range []int{3, 3, 3, 4, 5}[random.IntN(5)] { // mostly three nodes
		x := d.newNode(i + 1)
		x.disk = d.newDisk(maxSyncDelay, settings())
		x.disk.lacksWAL = seed%5 == 4 || x.number == 2 && seed%5 == 3 || len(fromMenu([]string{"no WAL"})) > 0
		if d.hasSmallDisks() {
			x.disk.SetCapacity(smallDiskBytes)
		}
		d.nodes = append(d.nodes, x)
	}
	d.nodes[0].start(asFounder)
	d.wait(10*time.Second, "the founder serves", d.nodes[0].ready)
	if d.finalizes {
		d.lowerLevel()
	}
	for _, x := range d.nodes[1:] {
		x.start(asNewNode)
	}
	if d.awaitNoProblem(time.Minute, "all nodes join", d.clusterProblem) {
		d.runClients()
	}
	// With the other seeds, few or no records may go through a write-ahead log that may be compressed.
	if !d.nodes[0].disk.lacksWAL && !d.replicatedAtFirst && !d.finalizes && !d.hasCompressedWAL() {
		d.addFailure("no write-ahead log had a compressed group, want the faults to meet some")
	}
	for _, x := range d.nodes {
		x.detach()
	}
	d.mu.Lock()
	logs := d.log.String() // without what the nodes log while they are killed
	d.mu.Unlock()
	for _, x := range d.nodes {
		x.kill()
	}
	d.pause(time.Minute) // memberlist does not wait for its own goroutines
	if len(d.failures) > 0 {
		t.Errorf("seed %d: broken: %s\nfaults:\n%s\n%s", seed, strings.Join(d.failures, "\nbroken: "), strings.Join(d.history, "\n"), lastLines(logs, numberFromEnvironment("SIM_LOG_LINES", 400)))
	}
}

// TestSimulatedClusters runs SIM_DATA_SEEDS seeds, beginning with SIM_FIRST. With -failfast no new
// run begins after one has failed. A failure shows the last SIM_LOG_LINES lines of the nodes' logs.
func TestSimulatedClusters(t *testing.T) {
	runSeeds(t, numberFromEnvironment("SIM_DATA_SEEDS", 4), simulateData)
}

func runSeeds(t *testing.T, seeds int, run func(t *testing.T, root string, seed uint64)) {
	root, err := os.MkdirTemp(cmp.Or(os.Getenv("SIM_DIR"), "/dev/shm"), "kraftgo-sim-")
	if err != nil {
		root = t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(root) })
	first := numberFromEnvironment("SIM_FIRST", 0)
	var failed atomic.Bool
	failfast := flag.Lookup("test.failfast").Value.String() == "true" // go test itself does not skip tests that have called Parallel
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			if failfast && failed.Load() {
				t.Skip("another seed has failed")
			}
			defer func() {
				if t.Failed() {
					failed.Store(true)
				}
			}()
			synctest.Test(t, func(t *testing.T) { run(t, root, uint64(seed)) })
		})
	}
}

// batchesEnd returns the offset after the last of the batches in b, all of which are complete.
func batchesEnd(b []byte) (end wire.Offset, err error) {
	for len(b) > 0 {
		h, rest, err := batch.Next(b)
		if err != nil {
			return 0, err
		}
		end, b = h.NextOffset(), rest
	}
	return end, nil
}
