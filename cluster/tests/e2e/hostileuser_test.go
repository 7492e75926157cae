package e2e

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The user mallory may use the topics and the groups whose names begin with "mallory". She may not
// create topics.
const (
	malloryPassword = "password"
	malloryTopic    = "mallory"
)

// A user with few rights misbehaves after the login.
func TestHostileClientsAfterLogin(t *testing.T) {
	tier.Second(t)
	l := newHostileLoad(t)
	// With this setting, clients log in anew on the same connection.
	s := l.startSecured(t, "--set", "connections.max.reauth.ms=30000")
	s.addMallory(t, l)
	l.actions = map[string]func(*rand.Rand){
		"does not read": s.fetchWithoutReading,
		"wrong password on the same connection": func(r *rand.Rand) {
			s.loginAgain(r, "\x00mallory\x00guess")
		},
		"other user on the same connection": func(r *rand.Rand) {
			s.loginAgain(r, "\x00alice\x00"+alicePassword)
		},
	}
	for _, frames := range []map[string]func(*rand.Rand) []byte{hostileFrames, forbiddenRequests(), longRequests(), badBatches(t), costlyRequests} {
		for name, frame := range frames {
			l.actions[name] = func(r *rand.Rand) { sendHostile(s.loginMallory(r, 2*time.Second), frame(r)) }
		}
	}
	l.run(t, 128<<10) // 128 MiB
}

// addMallory adds the user mallory and her topic, which has 28 MiB of records.
func (s *securedNode) addMallory(t *testing.T, l *hostileLoad) {
	t.Helper()
	c, err := kgo.NewClient(kgoOptions(t, s.admin)...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	setPassword(t, admin, "mallory", malloryPassword, kadm.ScramSha256)
	setPassword(t, admin, "mallory", malloryPassword, kadm.ScramSha512)
	allow(t, admin, "User:mallory", kadm.ACLPatternPrefixed, "mallory", kadm.OpRead, kadm.OpWrite, kadm.OpDescribe)
	if _, err := admin.CreateTopic(l.ctx, 1, 1, nil, malloryTopic); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.CreateTopic(l.ctx, 1, 1, map[string]*string{"compression.type": new("lz4")}, malloryTopic+"-lz4"); err != nil {
		t.Fatal(err)
	}
	value := randomBytes(rand.New(rand.NewPCG(1, 1)), 900<<10)
	for range 32 {
		if err := c.ProduceSync(l.ctx, &kgo.Record{Topic: malloryTopic, Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if c := s.loginMallory(rand.New(rand.NewPCG(1, 1)), time.Minute); c == nil {
		t.Fatal("mallory cannot log in, but the test needs her login")
	} else {
		c.Close()
	}
}

// loginMallory connects to a listener and logs in as mallory. The connection can be used for the
// given time after the login. If the login fails, loginMallory returns nil.
func (s *securedNode) loginMallory(r *rand.Rand, usable time.Duration) net.Conn {
	c := s.dialHostile(anyListener(r), 10*time.Second)
	if c == nil {
		return nil
	}
	if !authenticate(c, "\x00mallory\x00"+malloryPassword) || c.SetDeadline(time.Now().Add(usable)) != nil {
		c.Close()
		return nil
	}
	return c
}

// authenticate logs in with a message of the mechanism PLAIN. It returns false if this fails.
func authenticate(c net.Conn, text string) bool {
	answer := &message.SASLAuthenticateResponse{}
	return roundTrip(c, &message.SASLHandshakeRequest{Mechanism: mechanismPlain}, 1, &message.SASLHandshakeResponse{}) == nil &&
		roundTrip(c, &message.SASLAuthenticateRequest{AuthBytes: []byte(text)}, 2, answer) == nil && answer.ErrorCode == wire.ErrNone
}

// loginAgain logs in as mallory, and then with another message on the same connection.
func (s *securedNode) loginAgain(r *rand.Rand, text string) {
	c := s.loginMallory(r, 1100*time.Millisecond)
	if c == nil {
		return
	}
	defer c.Close()
	// The node accepts a new login on the same connection only a second after the first one. So
	// wait until the deadline of loginMallory, which ends this read after 1.1 s.
	_, _ = io.Copy(io.Discard, c)
	if c.SetDeadline(time.Now().Add(2*time.Second)) == nil {
		authenticate(c, text)
	}
}

// fetchWithoutReading sends many fetches that ask for all records, and does not read the responses.
func (s *securedNode) fetchWithoutReading(r *rand.Rand) {
	c := s.loginMallory(r, 3*time.Second)
	if c == nil {
		return
	}
	defer c.Close()
	if _, err := c.Write(slices.Repeat(requestFrame(fetchOf(malloryTopic, 1), 11), 60)); err != nil {
		return
	}
	// Leave the responses unread for 2 s, and then close the connection. The node would also close
	// it, but only later.
	<-time.After(2 * time.Second)
}

// fetchOf returns a fetch that begins a session, and asks for everything in a topic. It names the
// given number of partitions, which may be more than the topic has.
func fetchOf(topic string, partitions int) *message.FetchRequest {
	m := &message.FetchRequest{ReplicaID: wire.NoBroker, MaxWaitMs: 30_000, MinBytes: 1, MaxBytes: 1<<31 - 1, Topics: []message.FetchRequestTopic{{Topic: topic}}}
	for i := range partitions {
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, message.FetchRequestPartition{
			Partition: wire.Partition(i), CurrentLeaderEpoch: -1, LastFetchedEpoch: -1, LogStartOffset: -1, PartitionMaxBytes: 1<<31 - 1,
		})
	}
	return m
}

// always returns a function that returns the same request each time.
func always(m message.Request, version int16) func(*rand.Rand) []byte {
	b := requestFrame(m, version)
	return func(*rand.Rand) []byte { return b }
}

// forbiddenRequests returns requests for what mallory's ACLs do not allow.
func forbiddenRequests() map[string]func(*rand.Rand) []byte {
	const topic = "sasl-good"
	all := message.All()
	return map[string]func(*rand.Rand) []byte{
		"empty request of any kind": func(r *rand.Rand) []byte {
			info := all[r.IntN(len(all))]
			return requestFrame(message.NewRequest(info.Key), info.MinVersion+int16(r.IntN(int(info.MaxVersion-info.MinVersion)+1)))
		},
		"forbidden metadata": always(&message.MetadataRequest{Topics: []message.MetadataRequestTopic{{Name: new(topic)}}}, 9),
		"forbidden produce":  always(produceOf(topic, make([]byte, 100<<10)), 8),
		"forbidden fetch":    always(fetchOf(topic, 1), 11),
		"deletes a topic":    always(&message.DeleteTopicsRequest{TopicNames: []string{topic, malloryTopic}, TimeoutMs: 1000}, 5),
		"deletes a group":    always(&message.DeleteGroupsRequest{GroupsNames: []string{"sasl"}}, 2),
		"allows herself all": always(&message.CreateACLsRequest{Creations: []message.CreateACLsRequestCreation{
			{ResourceType: 2, ResourceName: "*", ResourcePatternType: 3, Principal: "User:mallory", Host: "*", Operation: 2, PermissionType: 3},
		}}, 2),
	}
}

// longRequests returns requests that name very many topics, partitions or groups.
func longRequests() map[string]func(*rand.Rand) []byte {
	const count = 100_000
	var names []string
	metadata, create := &message.MetadataRequest{AllowAutoTopicCreation: true}, &message.CreateTopicsRequest{TimeoutMs: 1000}
	offsets := &message.OffsetFetchRequest{}
	times := &message.ListOffsetsRequest{ReplicaID: wire.NoBroker, Topics: []message.ListOffsetsRequestTopic{{Name: malloryTopic}}}
	commit := &message.OffsetCommitRequest{GroupID: "mallory", GenerationIDOrMemberEpoch: -1, Topics: []message.OffsetCommitRequestTopic{{Name: malloryTopic}}}
	for i := range count {
		name := fmt.Sprint("mallory", i)
		names = append(names, name)
		metadata.Topics = append(metadata.Topics, message.MetadataRequestTopic{Name: &name})
		create.Topics = append(create.Topics, message.CreateTopicsRequestTopic{Name: name, NumPartitions: 1000, ReplicationFactor: 1})
		offsets.Groups = append(offsets.Groups, message.OffsetFetchRequestGroup{GroupID: name, MemberEpoch: -1})
		times.Topics[0].Partitions = append(times.Topics[0].Partitions, message.ListOffsetsRequestPartition{PartitionIndex: wire.Partition(i), Timestamp: -1})
		commit.Topics[0].Partitions = append(commit.Topics[0].Partitions, message.OffsetCommitRequestPartition{PartitionIndex: wire.Partition(i)})
	}
	return map[string]func(*rand.Rand) []byte{
		"metadata of many topics":    always(metadata, 9),
		"creates many topics":        always(create, 5),
		"deletes many topics":        always(&message.DeleteTopicsRequest{TopicNames: names, TimeoutMs: 1000}, 5),
		"describes many groups":      always(&message.DescribeGroupsRequest{Groups: names}, 5),
		"finds many coordinators":    always(&message.FindCoordinatorRequest{CoordinatorKeys: names}, 4),
		"offsets of many groups":     always(offsets, 8),
		"offsets of many partitions": always(times, 5),
		"commits many partitions":    always(commit, 8),
		"fetches many partitions":    always(fetchOf(malloryTopic, count), 11),
	}
}

func produceOf(topic string, records []byte) *message.ProduceRequest {
	return &message.ProduceRequest{Acks: -1, TimeoutMs: 1000, Topics: []message.ProduceRequestTopic{
		{Name: topic, Partitions: []message.ProduceRequestPartition{{Records: records}}},
	}}
}

// badBatches returns produce requests of two kinds. The first kind has damaged batches, or batches
// that are not allowed. The second kind has small compressed batches that expand to 100 MiB. The
// node may accept a batch of the second kind, but must not hold its expanded records in memory.
func badBatches(t *testing.T) map[string]func(*rand.Rand) []byte {
	t.Helper()
	build := func(codec compress.Codec, values ...[]byte) []byte {
		var b batch.Builder
		b.Reset(batch.Template{Codec: codec})
		for _, v := range values {
			if err := b.Append(wire.Timestamp(time.Now().UnixMilli()), nil, v, nil); err != nil {
				t.Fatal(err)
			}
		}
		records, err := b.Finish()
		if err != nil {
			t.Fatal(err)
		}
		return slices.Clone(records)
	}
	whole := build(compress.None, []byte(strings.Repeat("x", 100_000)))
	frames := map[string]func(*rand.Rand) []byte{
		"torn batch": func(r *rand.Rand) []byte { return requestFrame(produceOf(malloryTopic, whole[:r.IntN(len(whole))]), 8) },
		"changed batch": func(r *rand.Rand) []byte {
			b := slices.Clone(whole)
			b[r.IntN(80)] ^= byte(1 + r.IntN(255))
			return requestFrame(produceOf(malloryTopic, b), 8)
		},
		"random batch":     func(r *rand.Rand) []byte { return requestFrame(produceOf(malloryTopic, randomBytes(r, 10_000)), 8) },
		"batch of 10 MiB":  always(produceOf(malloryTopic, build(compress.None, make([]byte, 10<<20))), 8),
		"same batch twice": always(produceOf(malloryTopic, slices.Repeat(whole, 2)), 8),
	}
	for _, codec := range []compress.Codec{compress.Gzip, compress.Zstd} {
		bomb := build(codec, make([]byte, 100<<20))
		frames[codec.String()+" bomb"] = always(produceOf(malloryTopic, bomb), 8)
		frames[codec.String()+" bomb to compress anew"] = always(produceOf(malloryTopic+"-lz4", bomb), 8)
	}
	return frames
}

// costlyRequests has requests of two kinds. For each request of the first kind, the node keeps an
// object, such as a fetch session, a group or a member. For requests of the second kind, the node
// expands compressed records.
var costlyRequests = map[string]func(*rand.Rand) []byte{
	// For Fetch requests below version 4, the node converts the records to an old format, and
	// expands them for that.
	"fetch in an old format": func(*rand.Rand) []byte {
		m := fetchOf(malloryTopic, 1)
		// Begin after the 32 records of addMallory, with the batches that badBatches sends.
		m.Topics[0].Partitions[0].FetchOffset = 32
		return requestFrame(m, 3)
	},
	"much in an old format": func(*rand.Rand) []byte { return slices.Repeat(requestFrame(fetchOf(malloryTopic, 1), 3), 20) },
	"fetch sessions": func(*rand.Rand) []byte {
		m := fetchOf(malloryTopic, 100)
		m.MaxWaitMs, m.MaxBytes = 0, 1
		return slices.Repeat(requestFrame(m, 11), 50)
	},
	"groups":  func(r *rand.Rand) []byte { return joins(r, func() string { return fmt.Sprint("mallory", r.Uint64()) }) },
	"members": func(r *rand.Rand) []byte { return joins(r, func() string { return "mallory" }) },
	"producers": func(*rand.Rand) []byte {
		return slices.Repeat(requestFrame(&message.InitProducerIDRequest{TransactionTimeoutMs: 1000, ProducerID: -1, ProducerEpoch: -1}, 4), 50)
	},
}

// joins returns requests of new members that join groups. They stay for half an hour.
func joins(r *rand.Rand, group func() string) (b []byte) {
	for range 50 {
		// Below version 4 of JoinGroup, a member joins with its first request.
		b = append(b, requestFrame(&message.JoinGroupRequest{
			GroupID: group(), SessionTimeoutMs: 1_800_000, RebalanceTimeoutMs: 1_800_000, ProtocolType: "consumer",
			Protocols: []message.JoinGroupRequestProtocol{{Name: "range", Metadata: randomBytes(r, 1000)}},
		}, 3)...)
	}
	return b
}
