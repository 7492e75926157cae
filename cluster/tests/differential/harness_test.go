package differential

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// level says whether a case uses the lowest or the highest version of each request.
type level int

const (
	lowest level = iota
	highest
)

func (l level) String() string { return [...]string{"lowest", "highest"}[l] }

// caseGroup has the cases whose transcripts are in one file.
type caseGroup struct {
	name  string
	cases []testcase
}

// testcase is a function that sends requests. The name of the case is part of the names of its
// topics and groups, so that cases do not affect each other.
type testcase struct {
	name string
	run  func(e *env)
}

// lowestOfKafka has, by key, the lowest version in which Kafka 4.4 serves a request. For keys that
// are not in the map, this is version 0.
var lowestOfKafka = map[wire.APIKey]int16{
	message.KeyProduce: 3, message.KeyFetch: 4, message.KeyListOffsets: 1, message.KeyOffsetCommit: 2, message.KeyOffsetFetch: 1,
	message.KeyCreateTopics: 2, message.KeyDeleteTopics: 1, message.KeyOffsetForLeaderEpoch: 2, message.KeyDescribeConfigs: 1,
	message.KeyAlterReplicaLogDirs: 1, message.KeyDescribeLogDirs: 1, message.KeyDescribeACLs: 1, message.KeyCreateACLs: 1, message.KeyDeleteACLs: 1,
	message.KeyCreateDelegationToken: 1, message.KeyRenewDelegationToken: 1, message.KeyExpireDelegationToken: 1, message.KeyDescribeDelegationToken: 1,
	message.KeyShareGroupHeartbeat: 1, message.KeyShareGroupDescribe: 1, message.KeyShareFetch: 1, message.KeyShareAcknowledge: 1,
}

// target is the broker to which the requests go.
type target struct {
	address       string
	clientAddress string // local IP address of the client; "": any
	runID         string // part of all names, so that all cases can run again on the same broker
	brokerID      wire.BrokerID
	clusterID     string
}

// env is the environment of a case: a connection to the target, and the transcript of the
// responses.
type env struct {
	*testing.T
	target            *target
	level             level
	name              string
	nonce             string // suffix of all names; the transcript does not show it
	conn              net.Conn
	closed            bool
	clientID          string // sent with all requests; "": the constant defaultClientID is sent
	lastCorrelationID int32
	ids               map[wire.TopicID]string // the names that the transcript shows for topic ids and directory ids
	producers         map[wire.ProducerID]int // the numbers that the transcript shows for producer ids
	transcript        strings.Builder
}

// responseTimeout is the time after which a request counts as not answered. Kafka never answers
// some requests, because of an exception that it does not catch.
const responseTimeout = 6 * time.Second

// defaultClientID is sent with the requests of an env that has no client id of its own.
const defaultClientID = "differ"

func newEnv(t *testing.T, target *target, group string, c testcase, l level) *env {
	e := &env{T: t, target: target, level: l, name: group + "-" + c.name, nonce: "-" + target.runID + string(l.String()[0]),
		ids: map[wire.TopicID]string{}, producers: map[wire.ProducerID]int{}}
	e.connect()
	t.Cleanup(func() { e.conn.Close() })
	return e
}

// connect opens a new connection, and closes the present one.
func (e *env) connect() {
	e.Helper()
	if e.conn != nil {
		e.conn.Close()
	}
	dialer := net.Dialer{Timeout: 5 * time.Second}
	if e.target.clientAddress != "" {
		dialer.LocalAddr = &net.TCPAddr{IP: net.ParseIP(e.target.clientAddress)}
	}
	conn, err := dialer.Dial("tcp", e.target.address)
	if err != nil {
		e.Fatal(err)
	}
	e.conn, e.closed = conn, false
}

// unique returns a name for a topic, group or user that no other case uses.
func (e *env) unique(s string) string { return e.name + "." + s + e.nonce }

// version returns the version of a request in this run of the case.
func (e *env) version(key wire.APIKey) int16 {
	if e.level == lowest {
		return lowestOfKafka[key]
	}
	info, _ := message.Lookup(key)
	return info.LatestStable
}

// do sends a request in the lowest or highest version, depending on the level, and writes the
// response to the transcript. It returns nil if there is no response that can be decoded.
func (e *env) do(m message.Request) message.Response {
	e.Helper()
	return e.doVersion(m, e.version(m.APIKey()))
}

// doVersion is like do, but with the given version.
func (e *env) doVersion(m message.Request, version int16) message.Response {
	e.Helper()
	fmt.Fprintf(&e.transcript, "%s v%d\n", message.Name(m.APIKey()), version)
	if e.closed {
		e.transcript.WriteString("  (not sent)\n")
		return nil
	}
	e.send(m, version)
	return e.receive(m, version)
}

// send sends a request, and does not wait for the response.
func (e *env) send(m message.Request, version int16) {
	e.Helper()
	id := defaultClientID
	if e.clientID != "" {
		id = e.clientID
	}
	e.lastCorrelationID++
	header := message.RequestHeader{Key: m.APIKey(), Version: version, CorrelationID: e.lastCorrelationID, ClientID: &id}
	frame := header.AppendTo(make([]byte, 4))
	frame = m.AppendTo(frame, version)
	e.writeFrame(frame)
}

// writeFrame sends a frame. It sets the length in the first four bytes.
func (e *env) writeFrame(frame []byte) {
	e.Helper()
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	if err := e.conn.SetDeadline(time.Now().Add(responseTimeout)); err != nil {
		e.Fatal(err)
	}
	if _, err := e.conn.Write(frame); err != nil {
		e.Logf("write: %v", err)
	}
}

// receive reads the response to m, and writes it to the transcript. If there is no response, it
// writes "(closed)".
func (e *env) receive(m message.Request, version int16) message.Response {
	e.Helper()
	body, ok := e.readResponse(m.APIKey(), version)
	if !ok {
		e.transcript.WriteString("  (closed)\n")
		return nil
	}
	a := m.NewResponse()
	err := a.Decode(body, version)
	if err != nil && m.APIKey() == message.KeyAPIVersions {
		a = m.NewResponse()
		err = a.Decode(body, 0)
	}
	if err != nil {
		fmt.Fprintf(&e.transcript, "  (malformed: %v)\n", err)
		return nil
	}
	e.transcript.WriteString(e.render(a))
	return a
}

// readResponse returns the body of the next response. The second result is false if the broker has
// closed the connection or does not respond.
func (e *env) readResponse(key wire.APIKey, version int16) ([]byte, bool) {
	e.Helper()
	frame, ok := e.readFrame()
	if !ok {
		return nil, false
	}
	id, body, err := message.SplitResponse(frame, key, version)
	if err != nil || id != e.lastCorrelationID {
		e.Fatalf("correlation id %d, want %d: %v", id, e.lastCorrelationID, err)
	}
	return body, true
}

// readFrame returns the next frame from the broker. The second result is false if the broker has
// closed the connection or does not respond.
func (e *env) readFrame() ([]byte, bool) {
	e.Helper()
	var length [4]byte
	if _, err := io.ReadFull(e.conn, length[:]); err != nil {
		if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
			e.note("no answer")
		}
		e.closed = true
		return nil, false
	}
	frame := make([]byte, binary.BigEndian.Uint32(length[:]))
	if _, err := io.ReadFull(e.conn, frame); err != nil {
		e.Fatal(err)
	}
	return frame, true
}

// roundTrip sends a request in the given version, and returns the response. It writes nothing to
// the transcript, and is for the preparation of a case.
func roundTrip[A message.Response](e *env, m message.Request, version int16) A {
	e.Helper()
	e.send(m, version)
	body, ok := e.readResponse(m.APIKey(), version)
	if !ok {
		e.Fatalf("%s version %d: connection closed", message.Name(m.APIKey()), version)
	}
	a := m.NewResponse()
	if err := a.Decode(body, version); err != nil {
		e.Fatal(err)
	}
	return a.(A)
}

// repeatUntil repeats a request every 50 ms until done returns true for the response. It writes
// nothing to the transcript, and fails the test after 20 s.
func repeatUntil[A message.Response](e *env, m message.Request, version int16, done func(A) bool) A {
	e.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	deadline := time.Now().Add(20 * time.Second)
	for {
		a := roundTrip[A](e, m, version)
		if done(a) {
			return a
		}
		if time.Now().After(deadline) {
			e.Fatalf("%s: not the expected response after 20 s: %+v", message.Name(m.APIKey()), a)
		}
		<-tick.C
	}
}

// topic is the name and the id of a topic. The topic need not exist.
type topic struct {
	name string
	id   wire.TopicID
}

// createTopic creates a topic with one replica and settings of the form "key=value", and waits
// until the leaders of its partitions serve requests.
func (e *env) createTopic(s string, partitions int32, settings ...string) topic {
	e.Helper()
	return e.createNamedTopic(e.unique(s), s, partitions, settings...)
}

// createNamedTopic is like createTopic, with the topic's whole name. The transcript shows s for the
// topic's id.
func (e *env) createNamedTopic(name, s string, partitions int32, settings ...string) topic {
	e.Helper()
	t := message.CreateTopicsRequestTopic{Name: name, NumPartitions: partitions, ReplicationFactor: 1}
	for _, kv := range settings {
		k, v, _ := strings.Cut(kv, "=")
		t.Configs = append(t.Configs, message.CreateTopicsRequestConfig{Name: k, Value: &v})
	}
	a := roundTrip[*message.CreateTopicsResponse](e, &message.CreateTopicsRequest{Topics: []message.CreateTopicsRequestTopic{t}, TimeoutMs: 10_000}, 7)
	if code := a.Topics[0].ErrorCode; code != wire.ErrNone {
		e.Fatalf("create %s: %v", name, code)
	}
	e.ids[a.Topics[0].TopicID] = s
	e.waitForLeaders(name, int(partitions))
	return topic{name, a.Topics[0].TopicID}
}

// waitForLeaders waits until all partitions of a topic have leaders that serve requests.
func (e *env) waitForLeaders(name string, partitions int) {
	e.Helper()
	m := &message.MetadataRequest{Topics: []message.MetadataRequestTopic{{Name: &name}}}
	repeatUntil(e, m, 12, func(a *message.MetadataResponse) bool {
		for _, p := range a.Topics[0].Partitions {
			if p.ErrorCode != wire.ErrNone {
				return false
			}
		}
		return len(a.Topics[0].Partitions) == partitions
	})
	q := &message.ListOffsetsRequest{ReplicaID: -1, Topics: []message.ListOffsetsRequestTopic{{Name: name}}}
	for p := range partitions {
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, message.ListOffsetsRequestPartition{
			PartitionIndex: wire.Partition(p), CurrentLeaderEpoch: -1, Timestamp: -1})
	}
	repeatUntil(e, q, 6, func(a *message.ListOffsetsResponse) bool {
		for _, p := range a.Topics[0].Partitions {
			if p.ErrorCode != wire.ErrNone {
				return false
			}
		}
		return true
	})
}

// newGroupID returns an unused group id, after the coordinator for it is ready. It does not create
// a group.
func (e *env) newGroupID(s string) string {
	e.Helper()
	name := e.unique(s)
	repeatUntil(e, &message.FindCoordinatorRequest{Key: name}, 3, func(a *message.FindCoordinatorResponse) bool { return a.ErrorCode == wire.ErrNone })
	repeatUntil(e, &message.DescribeGroupsRequest{Groups: []string{name}}, 5, func(a *message.DescribeGroupsResponse) bool {
		code := a.Groups[0].ErrorCode
		return code != wire.ErrCoordinatorLoadInProgress && code != wire.ErrCoordinatorNotAvailable && code != wire.ErrNotCoordinator
	})
	return name
}

// note writes a text to the transcript, for example about a step of the case. It begins the text
// with "# ", so that it does not look like a request or a response.
func (e *env) note(format string, args ...any) {
	e.transcript.WriteString(strings.TrimRight(fmt.Sprintf("# "+format, args...), "\n") + "\n")
}

func ptr[T any](v T) *T { return &v }
