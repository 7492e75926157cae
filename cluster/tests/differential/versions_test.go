package differential

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
	"github.com/kraftgo/kraftgo/wire/message"
)

// allVersionsCase returns a case that sends a request in all versions from first to last. Such a
// case finds rules that apply only from a certain version on, or only up to a certain version. The
// run "lowest" of the case sends the lower half of the versions, and the run "highest" the upper
// half. The function prepare prepares the case, and returns a function that returns the request for
// a version.
func allVersionsCase(name string, first, last int16, prepare func(e *env) func(version int16) message.Request) testcase {
	return testcase{name, func(e *env) {
		request := prepare(e)
		middle := (first + last) / 2
		low, high := first, middle
		if e.level == highest {
			low, high = middle+1, last
		}
		for v := low; v <= high; v++ {
			e.doVersion(request(v), v)
		}
	}}
}

// fetchVersionsCase returns an allVersionsCase that fetches two batches. The topic has the given
// compression.type, and codec is the codec with which the batches were produced.
func fetchVersionsCase(name, compression string, codec compress.Codec) testcase {
	return allVersionsCase("fetch-"+name, 4, 17, func(e *env) func(int16) message.Request {
		t := e.createTopic("t", 1, "compression.type="+compression)
		for range 2 {
			roundTrip[*message.ProduceResponse](e, newProduceRequest(t, 0, buildBatch(batch.Template{Codec: codec}, currentTime(), "a", "b")), 9)
		}
		return func(int16) message.Request { return newFetchRequest(t, 0, 0) }
	})
}

var versionCases = caseGroup{"versions", []testcase{
	fetchVersionsCase("zstd-topic", "zstd", compress.Zstd),
	fetchVersionsCase("zstd-of-producer", "producer", compress.Zstd),
	fetchVersionsCase("gzip-topic", "gzip", compress.Gzip),
	allVersionsCase("produce-zstd", 3, 13, func(e *env) func(int16) message.Request {
		t := e.createTopic("t", 1)
		return func(int16) message.Request {
			return newProduceRequest(t, 0, buildBatch(batch.Template{Codec: compress.Zstd}, currentTime(), "a", "b"))
		}
	}),
	allVersionsCase("produce-to-zstd-topic", 3, 13, func(e *env) func(int16) message.Request {
		t := e.createTopic("t", 1, "compression.type=zstd")
		return func(int16) message.Request { return newProduceRequest(t, 0, plainBatch("a")) }
	}),
	allVersionsCase("produce-unknown", 3, 13, func(e *env) func(int16) message.Request {
		return func(int16) message.Request {
			return newProduceRequest(topic{e.unique("no"), unknownID}, 0, plainBatch("a"))
		}
	}),
	allVersionsCase("commit", 2, 10, func(e *env) func(int16) message.Request {
		g, t := e.newGroupID("g"), e.createTopic("t", 1)
		return func(int16) message.Request { return commit(g, t, 0, 42, "note") }
	}),
	allVersionsCase("commit-of-member", 2, 10, func(e *env) func(int16) message.Request {
		g, member := e.createStableGroup("g", nil)
		t := e.createTopic("t", 1)
		return func(int16) message.Request {
			m := commit(g, t, 0, 42, "")
			m.MemberID, m.GenerationIDOrMemberEpoch = member, 1
			return m
		}
	}),
	allVersionsCase("commit-illegal-generation", 2, 10, func(e *env) func(int16) message.Request {
		g, t := e.newGroupID("g"), e.createTopic("t", 1)
		return func(int16) message.Request {
			m := commit(g, t, 0, 42, "")
			m.MemberID, m.GenerationIDOrMemberEpoch = "nobody", 1
			return m
		}
	}),
	allVersionsCase("sync", 0, 5, func(e *env) func(int16) message.Request {
		g, member := e.createStableGroup("g", nil)
		return func(int16) message.Request { return newSyncRequest(g, member, 1) }
	}),
	allVersionsCase("heartbeat", 0, 4, func(e *env) func(int16) message.Request {
		g, member := e.createStableGroup("g", nil)
		return func(int16) message.Request { return newHeartbeatRequest(g, member, 1) }
	}),
	allVersionsCase("leave-unknown", 0, 5, func(e *env) func(int16) message.Request {
		g, _ := e.createStableGroup("g", nil)
		return func(int16) message.Request { return newLeaveRequest(g, "nobody") }
	}),
	allVersionsCase("describe-unknown-group", 0, 6, func(e *env) func(int16) message.Request {
		g := e.newGroupID("g")
		return func(int16) message.Request { return &message.DescribeGroupsRequest{Groups: []string{g}} }
	}),
	allVersionsCase("delete-unknown-group", 0, 2, func(e *env) func(int16) message.Request {
		g := e.newGroupID("g")
		return func(int16) message.Request { return &message.DeleteGroupsRequest{GroupsNames: []string{g}} }
	}),
	allVersionsCase("create-existing-topic", 2, 7, func(e *env) func(int16) message.Request {
		t := e.createTopic("t", 1)
		return func(int16) message.Request {
			return newCreateTopicsRequest(topicToCreate{Name: t.name, NumPartitions: 1, ReplicationFactor: 1})
		}
	}),
	allVersionsCase("delete-unknown-topic", 1, 6, func(e *env) func(int16) message.Request {
		name := e.unique("no")
		return func(v int16) message.Request {
			m := newDeleteTopicsRequest(name)
			if v >= 6 {
				m.Topics, m.TopicNames = []message.DeleteTopicsRequestTopic{{Name: &name}}, nil
			}
			return m
		}
	}),
	allVersionsCase("epoch-end", 2, 4, func(e *env) func(int16) message.Request {
		t := createTopicWithRecords(e, 2)
		return func(int16) message.Request { return newEpochEndRequest(t, 0, -1, 0) }
	}),
	allVersionsCase("delete-records", 0, 2, func(e *env) func(int16) message.Request {
		t := createTopicWithRecords(e, 2)
		return func(int16) message.Request { return newDeleteRecordsRequest(t, 0, 1) }
	}),
	allVersionsCase("producer-id", 0, 5, func(*env) func(int16) message.Request {
		return func(int16) message.Request {
			return &message.InitProducerIDRequest{TransactionTimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1}
		}
	}),
	allVersionsCase("list-offsets-unknown-partition", 1, 11, func(e *env) func(int16) message.Request {
		t := e.createTopic("t", 1)
		return func(int16) message.Request { return newListOffsetsRequest(t, 7, -1) }
	}),
	allVersionsCase("find-coordinator", 0, 6, func(e *env) func(int16) message.Request {
		g := e.newGroupID("g")
		return func(int16) message.Request {
			return &message.FindCoordinatorRequest{Key: g, CoordinatorKeys: []string{g}}
		}
	}),
	allVersionsCase("find-coordinator-empty", 0, 6, func(*env) func(int16) message.Request {
		return func(int16) message.Request { return &message.FindCoordinatorRequest{CoordinatorKeys: []string{""}} }
	}),
	allVersionsCase("describe-log-dirs", 1, 5, func(e *env) func(int16) message.Request {
		t := createTopicWithRecords(e, 1)
		return func(int16) message.Request {
			return &message.DescribeLogDirsRequest{Topics: []message.DescribeLogDirsRequestTopic{{Topic: t.name, Partitions: []wire.Partition{0}}}}
		}
	}),
	allVersionsCase("describe-config", 1, 4, func(e *env) func(int16) message.Request {
		t := e.createTopic("t", 1, "retention.bytes=5")
		return func(int16) message.Request { return describe(resourceTopic, t.name, "retention.bytes") }
	}),
	allVersionsCase("elect", 0, 2, func(e *env) func(int16) message.Request {
		t := e.createTopic("t", 1)
		return func(int16) message.Request {
			return &message.ElectLeadersRequest{TimeoutMs: 10_000, TopicPartitions: []message.ElectLeadersRequestTopicPartition{{Topic: t.name, Partitions: []wire.Partition{0, 4}}}}
		}
	}),
	allVersionsCase("delete-group", 0, 3, func(e *env) func(int16) message.Request {
		g, _ := e.createStableGroup("g", nil)
		return func(int16) message.Request { return &message.DeleteGroupsRequest{GroupsNames: []string{g}} }
	}),
	allVersionsCase("join-inconsistent", 0, 9, func(e *env) func(int16) message.Request {
		g, _ := e.createStableGroup("g", nil)
		return func(int16) message.Request {
			m := newJoinRequest(g, "")
			m.Protocols = []message.JoinGroupRequestProtocol{{Name: "sticky", Metadata: []byte("x")}}
			return m
		}
	}),
	allVersionsCase("session-timeout", 0, 9, func(e *env) func(int16) message.Request {
		g := e.newGroupID("g")
		return func(int16) message.Request {
			m := newJoinRequest(g, "")
			m.SessionTimeoutMs = 1
			return m
		}
	}),
	allVersionsCase("create-topic-refused", 2, 7, func(e *env) func(int16) message.Request {
		name := e.unique("t")
		return func(int16) message.Request {
			return newCreateTopicsRequest(topicToCreate{Name: name, NumPartitions: 1, ReplicationFactor: 1, Configs: []message.CreateTopicsRequestConfig{{Name: "cleanup.policy", Value: ptr("none")}}})
		}
	}),
}}
