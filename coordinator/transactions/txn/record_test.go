package txn

import (
	"context"
	"encoding/binary"
	"flag"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

var recordFrom = flag.String("record", "", "address of a new Apache Kafka cluster, as testdata/README.md describes it; rewrite the answers in testdata")

var pids = flag.String("pids", "", "with -record: the process ids of the brokers 1, 2 and 3")

// stateTopic has the transaction log.
const stateTopic = "__transaction_state"

// kafka sends the requests of scripts to Apache Kafka.
type kafka struct {
	*testing.T
	client    *kgo.Client
	conn      net.Conn
	lastID    int32 // correlation id
	seedEnd   int64 // the offset in the transaction log after the records that writeSeeds has written
	pids      []int // the process ids of the brokers 1, 2 and 3
	suspended int   // the process id of the suspended broker; 0: none is suspended
	// symbolsOfScript has the symbols of each script. The key is the script's name.
	symbolsOfScript map[string]*symbols
}

// TestRecordAnswers rewrites the answers in testdata with those of Apache Kafka.
func TestRecordAnswers(t *testing.T) {
	if *recordFrom == "" {
		t.Skip("needs Apache Kafka; see the flag -record")
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(*recordFrom), kgo.ClientID("__admin_client"), kgo.DisableIdempotentWrite(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	k := &kafka{T: t, client: client, symbolsOfScript: map[string]*symbols{}}
	for _, s := range strings.Split(*pids, ",") {
		pid, err := strconv.Atoi(s)
		if err != nil {
			t.Fatal("-pids: ", err)
		}
		k.pids = append(k.pids, pid)
	}
	all := map[string][]script{}
	files := recordedFiles(t)
	for _, f := range files {
		all[f] = readScripts(t, f)
	}
	t.Cleanup(func() {
		if k.suspended != 0 {
			syscall.Kill(k.suspended, syscall.SIGCONT)
		}
	})
	k.start(all)
	for _, level := range []int16{2, 1, 0} {
		if level != 2 { // a new cluster has level 2
			k.setLevel(level)
		}
		for _, f := range files {
			if transactionVersionOf(f) == level {
				for i := range all[f] {
					k.run(&all[f][i])
				}
			}
		}
	}
	end := k.call(&message.ListOffsetsRequest{ReplicaID: -1, Topics: []message.ListOffsetsRequestTopic{{
		Name: stateTopic, Partitions: []message.ListOffsetsRequestPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}},
	}}}, 6).(*message.ListOffsetsResponse).Topics[0].Partitions[0].Offset
	if err := syscall.Kill(k.suspended, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	k.readLog(all, int64(end))
	for file, scripts := range all {
		writeScripts(t, file, scripts)
	}
}

// waitFor calls done until it returns true.
func (k *kafka) waitFor(what string, done func() bool) {
	k.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(2 * time.Minute); !done(); <-tick.C {
		if time.Now().After(deadline) {
			k.Fatalf("waited for 2 minutes, in vain: %s", what)
		}
	}
}

// start prepares a new cluster of three brokers: it creates the topics, writes the seeds of the
// scripts to the transaction log, and suspends the broker that leads the topic "held". Then it
// moves the log to another broker, which loads the seeds. Finally, it connects to that broker.
func (k *kafka) start(all map[string][]script) {
	ctx, admin := k.Context(), kadm.NewClient(k.client)
	meta, err := admin.BrokerMetadata(ctx)
	if err != nil {
		k.Fatal(err)
	}
	if ids := meta.Brokers.NodeIDs(); len(ids) != len(k.pids) {
		k.Fatalf("the brokers are %v, and there are %d process ids", ids, len(k.pids))
	}
	q := kmsg.NewPtrDescribeQuorumRequest()
	q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	quorum, err := q.RequestWith(ctx, k.client)
	if err != nil {
		k.Fatal(err)
	}
	from, controller := k.findCoordinator(), quorum.Topics[0].Partitions[0].LeaderID
	heldLeader := int32(1)
	for heldLeader == from || heldLeader == controller {
		heldLeader++
	}
	to := 6 - from - heldLeader
	k.createTopic("t", to)
	k.createTopic("held", heldLeader)
	k.createTopic(testGroupPartition.Topic, to)
	k.writeSeeds(all)
	k.suspended = k.pids[heldLeader-1]
	if err := syscall.Kill(k.suspended, syscall.SIGSTOP); err != nil {
		k.Fatal(err)
	}
	address := func(id int32) string {
		for _, b := range meta.Brokers {
			if b.NodeID == id {
				return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
			}
		}
		return ""
	}
	k.connect(address(from))
	k.call(&message.AlterPartitionReassignmentsRequest{TimeoutMs: 10_000, Topics: []message.AlterPartitionReassignmentsRequestTopic{{
		Name: stateTopic, Partitions: []message.AlterPartitionReassignmentsRequestPartition{{Replicas: []wire.BrokerID{wire.BrokerID(to)}}},
	}}}, 0)
	k.connect(address(to))
	k.waitFor("the new coordinator serves", func() bool { return k.describe("x").ErrorCode == wire.ErrTransactionalIDNotFound })
	k.waitFor("the new coordinator has producer ids", func() bool {
		a := k.call(&message.InitProducerIDRequest{ProducerID: wire.NoProducerID, ProducerEpoch: -1}, 5).(*message.InitProducerIDResponse)
		return a.ErrorCode == wire.ErrNone
	})
}

// createTopic creates a topic with three partitions, which are all on one broker.
func (k *kafka) createTopic(name string, broker int32) {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	for p := range int32(3) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{broker}})
	}
	m := kmsg.NewPtrCreateTopicsRequest()
	m.Topics = append(m.Topics, topic)
	a, err := m.RequestWith(k.Context(), k.client)
	if err == nil {
		err = kerr.ErrorForCode(a.Topics[0].ErrorCode)
	}
	if err != nil {
		k.Fatalf("create topic %s: %v", name, err)
	}
}

// findCoordinator returns the id of the broker that has the transaction log. Kafka creates this log
// when it gets the first FindCoordinator request for a transactional id.
func (k *kafka) findCoordinator() (node int32) {
	m := kmsg.NewPtrFindCoordinatorRequest()
	m.CoordinatorType, m.CoordinatorKey, m.CoordinatorKeys = 1, "x", []string{"x"}
	k.waitFor("there is a coordinator", func() bool {
		a, err := m.RequestWith(k.Context(), k.client)
		if err != nil || len(a.Coordinators) == 0 || a.Coordinators[0].ErrorCode != 0 {
			return false
		}
		node = a.Coordinators[0].NodeID
		return true
	})
	return node
}

// writeSeeds writes the seeds of the scripts to the transaction log. A script has a seed if its
// first line begins with "state". The seed is the record that this line describes.
func (k *kafka) writeSeeds(all map[string][]script) {
	now, next := time.Now().UnixMilli(), wire.ProducerID(1_000_000)
	for _, scripts := range all {
		for _, s := range scripts {
			k.symbolsOfScript[s.name] = &symbols{}
			c := parse(s.steps[0].line)
			if c.verb != "state" {
				continue
			}
			r := &kgo.Record{
				Topic: stateTopic, Key: record.AppendKey(nil, &record.TransactionLogKey{TransactionalID: s.name}),
				Value: record.Append(nil, c.seed(k.symbolsOfScript[s.name], next, now), 1),
			}
			if err := k.client.ProduceSync(k.Context(), r).FirstErr(); err != nil {
				k.Fatal(err)
			}
			k.seedEnd = r.Offset + 1
			next += 100
		}
	}
}

// connect connects to a broker.
func (k *kafka) connect(address string) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		k.Fatal(err)
	}
	k.conn = conn
}

// setLevel sets the cluster's transaction.version.
func (k *kafka) setLevel(level int16) {
	a := k.call(&message.UpdateFeaturesRequest{TimeoutMs: 10_000, FeatureUpdates: []message.UpdateFeaturesRequestFeatureUpdate{
		{Feature: "transaction.version", MaxVersionLevel: level, UpgradeType: 2},
	}}, 1).(*message.UpdateFeaturesResponse)
	if a.ErrorCode != wire.ErrNone {
		k.Fatalf("set transaction.version %d: %v %v", level, a.ErrorCode, *a.ErrorMessage)
	}
	k.waitFor("the coordinator has the new level", func() bool {
		a := k.call(&message.APIVersionsRequest{ClientSoftwareName: "x", ClientSoftwareVersion: "1"}, 3).(*message.APIVersionsResponse)
		present := int16(0) // features of level 0 are not listed
		for _, f := range a.FinalizedFeatures {
			if f.Name == "transaction.version" {
				present = f.MaxVersionLevel
			}
		}
		return present == level
	})
}

// call sends a request to the coordinator, and returns the response.
func (k *kafka) call(m message.Request, version int16) message.Response {
	k.Helper()
	id := "recorder"
	k.lastID++
	header := message.RequestHeader{Key: m.APIKey(), Version: version, CorrelationID: k.lastID, ClientID: &id}
	frame := m.AppendTo(header.AppendTo(make([]byte, 4)), version)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	if _, err := k.conn.Write(frame); err != nil {
		k.Fatal(err)
	}
	var length [4]byte
	if _, err := io.ReadFull(k.conn, length[:]); err != nil {
		k.Fatalf("%s version %d: %v", message.Name(m.APIKey()), version, err)
	}
	body := make([]byte, binary.BigEndian.Uint32(length[:]))
	if _, err := io.ReadFull(k.conn, body); err != nil {
		k.Fatal(err)
	}
	_, body, err := message.SplitResponse(body, m.APIKey(), version)
	if err != nil {
		k.Fatal(err)
	}
	a := m.NewResponse()
	if err := a.Decode(body, version); err != nil {
		k.Fatal(err)
	}
	return a
}

func (k *kafka) describe(name string) message.DescribeTransactionsResponseTransactionState {
	return k.call(&message.DescribeTransactionsRequest{TransactionalIDs: []string{name}}, 0).(*message.DescribeTransactionsResponse).TransactionStates[0]
}

// run sends the requests of a script, and stores the answers in it.
func (k *kafka) run(s *script) {
	names := k.symbolsOfScript[s.name]
	for i := range s.steps {
		st := &s.steps[i]
		c := parse(st.line)
		switch c.verb {
		case "state":
			st.answer = nil
		case "log":
			continue
		case "await":
			k.waitFor(s.name+": "+st.line, func() bool {
				a := k.describe(s.name)
				return a.TransactionState == c.words[0] || a.ErrorCode == wire.ErrTransactionalIDNotFound && c.words[0] == "none"
			})
		default:
			st.answer = names.render(s.name, k.call(c.request(s.name, names), c.version))
		}
		// Kafka writes the markers after the response. Partitions of the topic "held" get none yet,
		// since the broker that leads them is suspended.
		k.waitFor(s.name+": the markers are written", func() bool {
			a := k.describe(s.name)
			partitions := partitionsOf(a.Topics)
			return !strings.HasPrefix(a.TransactionState, "Prepare") ||
				len(partitions) > 0 && !slices.ContainsFunc(partitions, func(p string) bool { return !strings.HasPrefix(p, "held-") })
		})
	}
}

// readLog stores the records of the transaction log in the scripts, as the answers to "log". The
// parameter end is the offset after the last record that the scripts have led to.
func (k *kafka) readLog(all map[string][]script, end int64) {
	ctx, cancel := context.WithTimeout(k.Context(), time.Minute)
	defer cancel()
	k.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{stateTopic: {0: kgo.NewOffset().At(k.seedEnd)}})
	lines := map[string][]string{}
	for next := k.seedEnd; next < end; {
		fetches := k.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			k.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			next = r.Offset + 1
			if r.Offset >= end {
				// No script has led to this record. The broker that leads the topic "held" runs
				// again, and has written the markers that were missing. So the coordinator has
				// completed the transactions with partitions of this topic, and has written their
				// records.
				return
			}
			key, _, err := record.DecodeTransactionKey(r.Key)
			if err != nil {
				k.Fatal(err)
			}
			name := key.(*record.TransactionLogKey).TransactionalID
			names := k.symbolsOfScript[name]
			if names == nil {
				return
			}
			if r.Value == nil {
				lines[name] = append(lines[name], names.renderRecord(nil, 0))
				return
			}
			var v record.TransactionLogValue
			version, err := record.Decode(&v, r.Value)
			if err != nil {
				k.Fatal(err)
			}
			lines[name] = append(lines[name], names.renderRecord(&v, version))
		})
	}
	for _, scripts := range all {
		for i := range scripts {
			s := &scripts[i]
			s.steps = slices.DeleteFunc(s.steps, func(st step) bool { return st.line == "log" })
			s.steps = append(s.steps, step{line: "log", answer: lines[s.name]})
		}
	}
}

// transactionVersionOf returns the transaction.version of the cluster to which the scripts of a
// file are sent.
func transactionVersionOf(file string) int16 {
	if level, ok := strings.CutPrefix(file, "level"); ok {
		return int16(level[0] - '0')
	}
	return 2
}
