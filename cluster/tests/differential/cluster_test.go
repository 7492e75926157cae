package differential

import (
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// apiVersionsCase returns a case that sends one ApiVersions request, after f has changed it. The
// transcript leaves out the keys and features: TestClientToolsVersions in cluster/tests/e2e compares
// these.
func apiVersionsCase(name string, version int16, f func(e *env, m *message.APIVersionsRequest)) testcase {
	return testcase{"versions-" + name, func(e *env) {
		m := &message.APIVersionsRequest{ClientSoftwareName: "differ", ClientSoftwareVersion: "1.0", NodeID: wire.NoBroker}
		f(e, m)
		e.send(m, version)
		body, ok := e.readResponse(message.KeyAPIVersions, version)
		if !ok {
			e.note("closed")
			return
		}
		var a message.APIVersionsResponse
		if err := a.Decode(body, version); err != nil {
			a.SetDefaults()
			if err := a.Decode(body, 0); err != nil {
				e.Fatal(err)
			}
			e.note("answered in version 0")
		}
		e.note("%v, keys: %t, features: %t", a.ErrorCode, len(a.APIKeys) > 0, len(a.SupportedFeatures) > 0)
		if len(a.APIKeys) == 1 {
			e.note("%+v", a.APIKeys)
		}
		e.do(metadataOf())
	}}
}

type versionsRequest = message.APIVersionsRequest

// describeClusterCase returns a case that sends one DescribeCluster request, after f has changed
// it. Without a change, the request asks for the brokers (endpoint type 1). A request can also ask
// for the controllers (type 2), but only on a listener of the controllers, which kraftgo does not
// have.
func describeClusterCase(name string, f func(m *message.DescribeClusterRequest)) testcase {
	return testcase{"cluster-" + name, func(e *env) {
		m := &message.DescribeClusterRequest{EndpointType: 1}
		f(m)
		e.do(m)
	}}
}

type clusterRequest = message.DescribeClusterRequest

// rawCase returns a case that sends the bytes of frame as a request, and then a valid request on
// the same connection. The transcript shows which of the two got a response. A request begins with
// two bytes for the API key, two for the version, four for the correlation id, and the client id,
// for which 0xff, 0xff means null.
func rawCase(name string, frame func() []byte) testcase {
	return testcase{"raw-" + name, func(e *env) {
		e.writeFrame(append(make([]byte, 4), frame()...))
		e.send(metadataOf(), 1)
		_, first := e.readFrame()
		second := first
		if first {
			_, second = e.readFrame()
		}
		e.note("answered: %t, and the next: %t", first, second)
	}}
}

var clusterCases = caseGroup{"cluster", []testcase{
	apiVersionsCase("v0", 0, func(*env, *versionsRequest) {}),
	apiVersionsCase("v2", 2, func(*env, *versionsRequest) {}),
	apiVersionsCase("v3", 3, func(*env, *versionsRequest) {}),
	apiVersionsCase("v4", 4, func(*env, *versionsRequest) {}),
	apiVersionsCase("v5", 5, func(*env, *versionsRequest) {}),
	apiVersionsCase("name-empty", 3, func(_ *env, m *versionsRequest) { m.ClientSoftwareName = "" }),
	apiVersionsCase("name-space", 3, func(_ *env, m *versionsRequest) { m.ClientSoftwareName = "a b" }),
	apiVersionsCase("name-dash-first", 3, func(_ *env, m *versionsRequest) { m.ClientSoftwareName = "-a" }),
	apiVersionsCase("name-dot-last", 3, func(_ *env, m *versionsRequest) { m.ClientSoftwareName = "a." }),
	apiVersionsCase("name-underscore", 3, func(_ *env, m *versionsRequest) { m.ClientSoftwareName = "a_b" }),
	apiVersionsCase("name-one-letter", 3, func(_ *env, m *versionsRequest) { m.ClientSoftwareName = "a" }),
	apiVersionsCase("name-newline", 3, func(_ *env, m *versionsRequest) { m.ClientSoftwareName = "a\n" }),
	apiVersionsCase("name-long", 3, func(_ *env, m *versionsRequest) { m.ClientSoftwareName = strings.Repeat("a", 5000) }),
	apiVersionsCase("version-empty", 4, func(_ *env, m *versionsRequest) { m.ClientSoftwareVersion = "" }),
	apiVersionsCase("version-plus", 4, func(_ *env, m *versionsRequest) { m.ClientSoftwareVersion = "1.0+x" }),
	apiVersionsCase("wrong-cluster", 5, func(_ *env, m *versionsRequest) { m.ClusterID = ptr("elsewhere") }),
	apiVersionsCase("right-cluster", 5, func(e *env, m *versionsRequest) { m.ClusterID = ptr(e.target.clusterID) }),
	apiVersionsCase("right-both", 5, func(e *env, m *versionsRequest) { m.ClusterID, m.NodeID = ptr(e.target.clusterID), e.target.brokerID }),
	apiVersionsCase("right-cluster-wrong-node", 5, func(e *env, m *versionsRequest) { m.ClusterID, m.NodeID = ptr(e.target.clusterID), 99 }),
	apiVersionsCase("wrong-node", 5, func(_ *env, m *versionsRequest) { m.NodeID = 99 }),
	apiVersionsCase("negative-node", 5, func(_ *env, m *versionsRequest) { m.NodeID = -7 }),
	apiVersionsCase("empty-cluster", 5, func(_ *env, m *versionsRequest) { m.ClusterID = ptr("") }),
	rawCase("versions-99", func() []byte { return []byte{0, 18, 0, 99, 0, 0, 0, 1, 0xff, 0xff} }),
	rawCase("versions-negative", func() []byte { return []byte{0, 18, 0xff, 0xff, 0, 0, 0, 1, 0xff, 0xff} }),
	rawCase("unknown-key", func() []byte { return []byte{3, 0xe7, 0, 0, 0, 0, 0, 1, 0xff, 0xff} }),
	rawCase("metadata-99", func() []byte { return []byte{0, 3, 0, 99, 0, 0, 0, 1, 0xff, 0xff, 0} }),
	rawCase("produce-2", func() []byte { return []byte{0, 0, 0, 2, 0, 0, 0, 1, 0xff, 0xff, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0} }),
	rawCase("fetch-3", func() []byte { return []byte{0, 1, 0, 3, 0, 0, 0, 1, 0xff, 0xff} }),
	rawCase("cut-body", func() []byte { return []byte{0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0, 0} }),
	rawCase("cut-header", func() []byte { return []byte{0, 3, 0, 1, 0} }),
	rawCase("empty", func() []byte { return nil }),
	rawCase("array-too-long", func() []byte { return []byte{0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0x7f, 0xff, 0xff, 0xff} }),
	rawCase("bytes-left", func() []byte { return []byte{0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0, 0, 0, 0, 1, 2, 3} }),
	describeClusterCase("brokers", func(*clusterRequest) {}),
	describeClusterCase("operations", func(m *clusterRequest) { m.IncludeClusterAuthorizedOperations = true }),
	describeClusterCase("fenced", func(m *clusterRequest) { m.IncludeFencedBrokers = true }),
	describeClusterCase("endpoint-0", func(m *clusterRequest) { m.EndpointType = 0 }),
	describeClusterCase("endpoint-controllers", func(m *clusterRequest) { m.EndpointType = 2 }),
	describeClusterCase("endpoint-3", func(m *clusterRequest) { m.EndpointType = 3 }),
	{"log-dirs", func(e *env) {
		t := e.createTopic("t", 2)
		e.do(&message.DescribeLogDirsRequest{Topics: []message.DescribeLogDirsRequestTopic{{Topic: t.name, Partitions: []wire.Partition{0, 1}}}})
	}},
	{"log-dirs-filled", func(e *env) {
		t := createTopicWithRecords(e, 3)
		e.do(&message.DescribeLogDirsRequest{Topics: []message.DescribeLogDirsRequestTopic{{Topic: t.name, Partitions: []wire.Partition{0}}}})
	}},
	{"log-dirs-unknown", func(e *env) {
		t := e.createTopic("t", 1)
		e.do(&message.DescribeLogDirsRequest{Topics: []message.DescribeLogDirsRequestTopic{{Topic: t.name, Partitions: []wire.Partition{5}}, {Topic: e.unique("no"), Partitions: []wire.Partition{0}}}})
	}},
	{"log-dirs-all", func(e *env) { e.createTopic("t", 1); e.do(&message.DescribeLogDirsRequest{}) }},
	{"log-dirs-none", func(e *env) {
		e.do(&message.DescribeLogDirsRequest{Topics: []message.DescribeLogDirsRequestTopic{}})
	}},
	{"quorum-unknown-topic", func(e *env) {
		e.do(&message.DescribeQuorumRequest{Topics: []message.DescribeQuorumRequestTopic{{TopicName: e.unique("no"), Partitions: []message.DescribeQuorumRequestPartition{{}}}}})
	}},
	{"quorum-unknown-partition", func(e *env) {
		e.do(&message.DescribeQuorumRequest{Topics: []message.DescribeQuorumRequestTopic{{TopicName: "__cluster_metadata", Partitions: []message.DescribeQuorumRequestPartition{{PartitionIndex: 1}}}}})
	}},
	{"quorum-nothing", func(e *env) { e.do(&message.DescribeQuorumRequest{}) }},
	{"quorum", func(e *env) {
		m := &message.DescribeQuorumRequest{Topics: []message.DescribeQuorumRequestTopic{{TopicName: "__cluster_metadata", Partitions: []message.DescribeQuorumRequestPartition{{}}}}}
		for v := range e.version(message.KeyDescribeQuorum) + 1 {
			a := roundTrip[*message.DescribeQuorumResponse](e, m, v)
			p := &a.Topics[0].Partitions[0]
			e.note("v%d: %v %v, leader: %t, epoch: %t, watermark: %t, voters %d, observers %d", v, a.ErrorCode, p.ErrorCode, p.LeaderID == e.target.brokerID,
				p.LeaderEpoch > 0, p.HighWatermark > 0, len(p.CurrentVoters), len(p.Observers))
			for _, s := range p.CurrentVoters {
				e.note("voter: end %t, fetch %t, caught up %t, directory %t", s.LogEndOffset > 0, s.LastFetchTimestamp > 0, s.LastCaughtUpTimestamp > 0, !s.ReplicaDirectoryID.IsZero())
			}
			e.note("nodes %s", fmt.Sprint(len(a.Nodes)))
		}
	}},
}}
