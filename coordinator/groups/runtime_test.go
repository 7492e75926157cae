package groups

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// These are the values that Kafka computes (Utils.abs(groupId.hashCode()) % 50).
func TestPartitionOfAGroupIsTheSameAsInKafka(t *testing.T) {
	for group, want := range map[string]wire.Partition{
		"":                   0,
		"hello":              99162322 % 50,
		"a":                  97 % 50,
		"polygenelubricants": 0,                            // its hash is the smallest int32; Kafka uses 0 as its absolute value
		"gr\u00fcn":          wire.Partition(3185949 % 50), // the hash is over UTF-16 units, not over bytes
		"zzzzzz":             685785664 % 50,               // the hashes of this group and the next two are negative
		"orders-consumer":    1204742690 % 50,
		"\U0001f600 group":   1570619006 % 50,
	} {
		if got := shard.PartitionOf(group, 50); got != want {
			t.Errorf("PartitionOf(%q, 50) is %d, want %d", group, got, want)
		}
	}
}

// testCoordinator is a coordinator with its journal.
type testCoordinator struct {
	confirm      shard.ConfirmFunc
	t            *testing.T
	log          *shardtest.Log
	c            *Coordinator
	presentTopic atomic.Pointer[wire.TopicID] // the present id of topic "t"; nil: {3}

	clock   func() time.Time            // nil: time.Now
	catchUp func(context.Context) error // see Options.CatchUp
	// retention is the retention time in commit requests; 0: none. Kafka writes an offset with a
	// retention time in version 1 of its record, and so does the coordinator. That version has no
	// topic id.
	retention time.Duration
}

// topicID returns the present id of a topic. Only the topic "t" exists.
func (r *testCoordinator) topicID(name string) wire.TopicID {
	id := r.presentTopic.Load()
	switch {
	case name != "t":
		return wire.TopicID{}
	case id == nil:
		return wire.TopicID{3}
	}
	return *id
}

// offsetsTopicID is the id of __consumer_offsets. It has one partition in these tests.
var offsetsTopicID = wire.TopicID{1}

// leadInEpoch1 starts a coordinator that leads the partition in epoch 1.
func (r *testCoordinator) leadInEpoch1(store *kv.Store) { r.lead(store, offsetsTopicID, 1) }

// lead starts a coordinator that leads the partition in the given epoch. The parameter topic is the
// id of __consumer_offsets.
func (r *testCoordinator) lead(store *kv.Store, topic wire.TopicID, epoch wire.LeaderEpoch) {
	r.start(store)
	r.c.StartLeading(wire.TopicIDPartition{Topic: topic}, epoch)
}

// start starts a coordinator that does not lead the partition.
func (r *testCoordinator) start(store *kv.Store) {
	r.c = New(Options{Now: r.clock, Journal: r.log, Store: store, Partitions: func() int { return 1 }, Topic: r.topicID, Topics: func() Topics { return testTopics{} }, CatchUp: r.catchUp, Confirm: r.confirm, Config: Config{
		MinSessionTimeout: time.Second, MaxSessionTimeout: time.Minute, MaxSize: 10, MaxMetadataBytes: 100,
		OffsetsRetention: time.Hour, OffsetsRetentionCheck: time.Hour, Consumers: testConsumerConfig, Shares: ShareConfig{SessionTimeout: 45 * time.Second, MaxSize: 3},
		Streams: StreamsConfig{SessionTimeout: 45 * time.Second, MaxSize: 3, Standbys: 1, Warmups: 2, WarmupTimeout: time.Minute},
	}})
}

func (r *testCoordinator) commit(group string, p wire.Partition, o wire.Offset) wire.ErrorCode {
	answer := make(chan wire.ErrorCode, 1)
	retentionMs := int64(-1) // no retention time
	if r.retention > 0 {
		retentionMs = r.retention.Milliseconds()
	}
	r.c.CommitOffsets(Caller{Version: 9}, &message.OffsetCommitRequest{GroupID: group, GenerationIDOrMemberEpoch: -1, Topics: []message.OffsetCommitRequestTopic{
		{Name: "t", TopicID: r.topicID("t"), Partitions: []message.OffsetCommitRequestPartition{{PartitionIndex: p, CommittedOffset: o, CommitTimestamp: -1}}},
	}, RetentionTimeMs: retentionMs}, func(a *message.OffsetCommitResponse) { answer <- a.Topics[0].Partitions[0].ErrorCode })
	return <-answer
}

func (r *testCoordinator) fetch(group string, p wire.Partition) wire.Offset {
	answer := make(chan *message.OffsetFetchResponse, 1)
	r.c.FetchOffsets(Caller{Version: 9}, &message.OffsetFetchRequest{Groups: []message.OffsetFetchRequestGroup{
		{GroupID: group, Topics: []message.OffsetFetchRequestGroupTopic{{Name: "t", PartitionIndexes: []wire.Partition{p}}}},
	}}, func(a *message.OffsetFetchResponse) { answer <- a })
	a := <-answer
	if a.Groups[0].ErrorCode != wire.ErrNone {
		r.t.Fatalf("fetch: got %s, want no error", a.Groups[0].ErrorCode)
	}
	return a.Groups[0].Topics[0].Partitions[0].CommittedOffset
}

// A fetch returns the last acknowledged commit, or a later one with an unknown result. In this
// test, some commits fail. The coordinator is also restarted: with its store, with an older state
// of the store, or with an empty store.
func TestCommittedOffsetsSurvive(t *testing.T) { synctest.Test(t, committedOffsetsSurvive) }

func committedOffsetsSurvive(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 7))
		fs := vfs.NewCrashableMem()
		store, err := kv.OpenFS("offsets", fs)
		if err != nil {
			t.Fatal(err)
		}
		r := &testCoordinator{t: t, log: &shardtest.Log{Rand: rng}}
		r.leadInEpoch1(store)
		// By group and partition: the last acknowledged offset, and the later ones whose commits
		// have an unknown result.
		acked, unknown := map[string]wire.Offset{}, map[string]map[wire.Offset]bool{}
		for i := range 150 {
			group, p := fmt.Sprintf("g%d", rng.IntN(3)), wire.Partition(rng.IntN(3))
			key := fmt.Sprintf("%s/%d", group, p)
			if unknown[key] == nil {
				unknown[key] = map[wire.Offset]bool{}
			}
			switch rng.IntN(10) {
			case 0:
				r.c.Close()
				if rng.IntN(3) == 0 { // the store may lose its last writes
					fs = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
				}
				if err := store.Close(); err != nil {
					t.Fatal(err)
				}
				if rng.IntN(3) == 0 { // the store is lost
					fs = vfs.NewCrashableMem()
				}
				if store, err = kv.OpenFS("offsets", fs); err != nil {
					t.Fatal(err)
				}
				r.leadInEpoch1(store)
			case 1, 2, 3:
				want, ok := acked[key]
				if got := r.fetch(group, p); got != want && !(got == -1 && !ok) && !unknown[key][got] {
					t.Fatalf("seed %d step %d: offset of %s is %d; want the acknowledged %d, or one with an unknown result: %v", seed, i, key, got, want, unknown[key])
				}
			default:
				r.log.Lock()
				r.log.FailsRandomly = rng.IntN(3) == 0
				r.log.Unlock()
				if code := r.commit(group, p, wire.Offset(i)); code == wire.ErrNone {
					acked[key] = wire.Offset(i)
					clear(unknown[key])
				} else {
					unknown[key][wire.Offset(i)] = true
				}
			}
		}
		r.c.Close()
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// The log is replaced by another one, which is at least as long, and has a later leader epoch. The
// second log may begin with batches of the first one. A coordinator whose store was filled from the
// first log then returns the offsets that are in the second log, and no others.
func TestALogOfAnotherHistoryIsAppliedAnew(t *testing.T) {
	newID := wire.TopicID{2}
	for name, c := range map[string]struct {
		kept  int          // how many batches of the first log are at the start of the second
		topic wire.TopicID // of the second log
	}{
		"an unclean leader wrote other records": {2, offsetsTopicID},
		"__consumer_offsets was created again":  {0, newID},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				firstStore, secondStore := openStore(t), openStore(t)
				r := &testCoordinator{t: t, log: &shardtest.Log{}}
				r.lead(firstStore, offsetsTopicID, 5)
				for i := range 4 {
					r.mustCommit("first", wire.Partition(i), 10)
				}
				r.c.Close()

				r.log.Cut(c.kept)
				r.lead(secondStore, c.topic, 6)
				for i := range 6 {
					r.mustCommit("second", wire.Partition(i), 20)
				}
				r.c.Close()

				r.lead(firstStore, c.topic, 7)
				defer r.c.Close()
				for i := range 6 {
					want := wire.Offset(-1)
					if i < c.kept {
						want = 10
					}
					if got := r.fetch("first", wire.Partition(i)); got != want {
						t.Errorf("offset of first/%d is %d, want %d", i, got, want)
					}
					if got := r.fetch("second", wire.Partition(i)); got != 20 {
						t.Errorf("offset of second/%d is %d, want 20", i, got)
					}
				}
			})
		})
	}
}

func openStore(t *testing.T) *kv.Store {
	store, err := kv.OpenFS("offsets", vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	return store
}

func (r *testCoordinator) mustCommit(group string, p wire.Partition, o wire.Offset) {
	r.t.Helper()
	if code := r.commit(group, p, o); code != wire.ErrNone {
		r.t.Fatalf("commit of %s/%d: got %s, want no error", group, p, code)
	}
}

func TestCloseRefusesWaitingRequests(t *testing.T) { synctest.Test(t, closeRefusesWaitingRequests) }

func closeRefusesWaitingRequests(t *testing.T) {
	store, err := kv.OpenFS("offsets", vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	r := &testCoordinator{t: t, log: &shardtest.Log{}}
	r.leadInEpoch1(store)
	answer := make(chan wire.ErrorCode, 1)
	join := func(member string, reply func(*message.JoinGroupResponse)) {
		r.c.Join(Caller{Version: 3, ClientID: "c"}, &message.JoinGroupRequest{GroupID: "g", MemberID: member, SessionTimeoutMs: 10_000, RebalanceTimeoutMs: 60_000, ProtocolType: "consumer",
			Protocols: []message.JoinGroupRequestProtocol{{Name: "range"}}}, reply)
	}
	first := make(chan *message.JoinGroupResponse, 1)
	join("", func(a *message.JoinGroupResponse) { first <- a })
	if a := <-first; a.ErrorCode != wire.ErrNone {
		t.Fatalf("first join: got %s, want no error", a.ErrorCode)
	}
	// The second JoinGroup waits until the first member joins again, which does not happen.
	join("", func(a *message.JoinGroupResponse) { answer <- a.ErrorCode })
	r.c.Close()
	if code := <-answer; code != wire.ErrNotCoordinator {
		t.Fatalf("join that waited when the coordinator was closed: got %s, want NOT_COORDINATOR", code)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// Several commits share a batch. The batch must not be longer than the topic allows. Otherwise all
// its commits would be refused.
func TestABatchIsNoLargerThanTheTopicAllows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{MaxBatchBytes: 1000}}
		r.log.OnRead = func() { <-time.After(time.Millisecond) } // so that all requests arrive before the groups are loaded
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		const commits = 200
		codes := make(chan wire.ErrorCode, commits)
		for i := range commits {
			r.c.CommitOffsets(Caller{Version: 9}, &message.OffsetCommitRequest{GroupID: fmt.Sprintf("g%d", i), GenerationIDOrMemberEpoch: -1, Topics: []message.OffsetCommitRequestTopic{
				{Name: "t", Partitions: []message.OffsetCommitRequestPartition{{CommittedOffset: 1, CommitTimestamp: -1}}},
			}, RetentionTimeMs: -1}, func(a *message.OffsetCommitResponse) { codes <- a.Topics[0].Partitions[0].ErrorCode })
		}
		for range commits {
			if code := <-codes; code != wire.ErrNone {
				t.Fatalf("commit: got %s, want no error", code)
			}
		}
		if n := len(r.log.Batches); n > commits/5 {
			t.Errorf("%d batches for %d commits; want at least five commits in a batch", n, commits)
		}
	})
}

// A client may send a fetch before it has the response to its last commit, as with Java's
// commitAsync and committed. The fetch waits for that commit, and returns it. Fetches of other
// groups do not wait. A fetch that waits when the coordinator is closed is refused.
func TestAFetchSeesTheCommitBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		r.mustCommit("g", 0, 1)
		r.mustCommit("other", 0, 1)
		r.log.DelayCommits()
		commit := func(o wire.Offset) {
			go r.commit("g", 0, o)
			synctest.Wait() // the coordinator has the commit, and has not responded yet
		}
		start := time.Now()
		commit(2)
		if got := r.fetch("other", 0); got != 1 || time.Since(start) > 0 {
			t.Errorf("fetch of another group: offset %d after %s; want 1 at once", got, time.Since(start))
		}
		if got := r.fetch("g", 0); got != 2 {
			t.Errorf("fetch after an unacknowledged commit: offset %d, want 2", got)
		}
		commit(3)
		refused := make(chan wire.ErrorCode, 1)
		r.c.FetchOffsets(Caller{Version: 7}, &message.OffsetFetchRequest{GroupID: "g"}, func(a *message.OffsetFetchResponse) { refused <- a.ErrorCode })
		synctest.Wait()
		r.c.Close()
		if code := <-refused; code != wire.ErrNotCoordinator {
			t.Errorf("fetch that waited when the coordinator was closed: got %s, want NOT_COORDINATOR", code)
		}
	})
}

// A group, topic or partition that is repeated in a request is in the response only once. Otherwise
// a few MiB of requests could lead to gigabytes of responses.
func TestRepeatedNamesAreInTheResponseOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		r.mustCommit("g", 1, 10)
		described := make(chan string, 1)
		r.c.Describe(Caller{Version: 5}, &message.DescribeGroupsRequest{Groups: []string{"g", "f", "g", "f", "g"}}, func(a *message.DescribeGroupsResponse) {
			names := ""
			for _, g := range a.Groups {
				names += g.GroupID
			}
			described <- names
		})
		if got := <-described; got != "gf" {
			t.Errorf("DescribeGroups returned groups %q, want %q", got, "gf")
		}
		// requestedTopics returns the topic "t" with the partitions, then the topic "u", and then
		// "t" again. A request that has each topic once uses only a part of this list.
		requestedTopics := func(partitions ...wire.Partition) []message.OffsetFetchRequestGroupTopic {
			return []message.OffsetFetchRequestGroupTopic{{Name: "t", PartitionIndexes: partitions}, {Name: "u"}, {Name: "t", PartitionIndexes: partitions}}
		}
		for _, test := range []struct {
			name   string
			groups []message.OffsetFetchRequestGroup
			want   string // the response: groups, topics, and PARTITION=OFFSET
		}{
			{"once, in the order of the request", []message.OffsetFetchRequestGroup{{GroupID: "g", Topics: requestedTopics(2, 1)[:2]}}, "g t 2=-1 1=10 u "},
			{"partitions and topics", []message.OffsetFetchRequestGroup{{GroupID: "g", Topics: requestedTopics(2, 1, 2)}}, "g t 1=10 2=-1 u "},
			{"groups", []message.OffsetFetchRequestGroup{{GroupID: "g", Topics: requestedTopics(1)}, {GroupID: "f", Topics: requestedTopics(1)[1:2]}, {GroupID: "g", Topics: requestedTopics(3)}}, "g t 1=10 3=-1 u f u "},
			{"one topic and all topics", []message.OffsetFetchRequestGroup{{GroupID: "g"}, {GroupID: "g", Topics: requestedTopics(3)}, {GroupID: "g"}}, "g t 1=10 "},
		} {
			answer := make(chan string, 1)
			r.c.FetchOffsets(Caller{Version: 9}, &message.OffsetFetchRequest{Groups: test.groups}, func(a *message.OffsetFetchResponse) {
				text := ""
				for _, g := range a.Groups {
					text += g.GroupID + " "
					for _, t := range g.Topics {
						text += t.Name + " "
						for _, p := range t.Partitions {
							text += fmt.Sprintf("%d=%d ", p.PartitionIndex, p.CommittedOffset)
						}
					}
				}
				answer <- text
			})
			if got := <-answer; got != test.want {
				t.Errorf("%s: the response is %q, want %q", test.name, got, test.want)
			}
		}
	})
}

// The records of one OffsetCommit request may not fit into one batch. Then they are written in
// several batches.
func TestALargeCommitIsSplitIntoBatches(t *testing.T) {
	r := &testCoordinator{t: t, log: &shardtest.Log{MaxBatchBytes: 4096}}
	r.leadInEpoch1(openStore(t))
	defer r.c.Close()
	const partitions = 1000
	q := &message.OffsetCommitRequest{GroupID: "g", GenerationIDOrMemberEpoch: -1, Topics: []message.OffsetCommitRequestTopic{{Name: "t", TopicID: r.topicID("t")}}, RetentionTimeMs: -1}
	for p := range wire.Partition(partitions) {
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, message.OffsetCommitRequestPartition{PartitionIndex: p, CommittedOffset: wire.Offset(p) + 1, CommitTimestamp: -1})
	}
	answer := make(chan *message.OffsetCommitResponse, 1)
	r.c.CommitOffsets(Caller{Version: 9}, q, func(a *message.OffsetCommitResponse) { answer <- a })
	for _, p := range (<-answer).Topics[0].Partitions {
		if p.ErrorCode != wire.ErrNone {
			t.Fatalf("commit of partition %d: got %s, want no error", p.PartitionIndex, p.ErrorCode)
		}
	}
	for _, p := range []wire.Partition{0, partitions / 2, partitions - 1} {
		if got := r.fetch("g", p); got != wire.Offset(p)+1 {
			t.Errorf("partition %d has offset %d, want %d", p, got, p+1)
		}
	}
	for _, b := range r.log.Batches {
		if len(b) > r.log.MaxBatchBytes {
			t.Errorf("a batch has %d bytes; want at most %d", len(b), r.log.MaxBatchBytes)
		}
	}
}
