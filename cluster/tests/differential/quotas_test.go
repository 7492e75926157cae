package differential

import (
	"fmt"
	"math"

	"github.com/kraftgo/kraftgo/wire/message"
)

type (
	quotaEntity    = message.AlterClientQuotasRequestEntity
	quotaOp        = message.AlterClientQuotasRequestOp
	quotaEntry     = message.AlterClientQuotasRequestEntry
	quotaComponent = message.DescribeClientQuotasRequestComponent
)

// The match types of a component in the filter of DescribeClientQuotas.
const (
	matchExact int8 = iota
	matchDefault
	matchAny
)

// quotaUser returns an entity that stands for a user, and quotaClientID one that stands for a
// client id. Quotas can be set for these entities, and no other case uses their names.
func (e *env) quotaUser(s string) quotaEntity {
	return quotaEntity{EntityType: "user", EntityName: ptr(e.unique(s))}
}
func (e *env) quotaClientID(s string) quotaEntity {
	return quotaEntity{EntityType: "client-id", EntityName: ptr(e.unique(s))}
}

// newAlterQuotasRequest returns a request that changes the quotas of one entity, and does not send
// it.
func newAlterQuotasRequest(entity []quotaEntity, ops ...quotaOp) *message.AlterClientQuotasRequest {
	return &message.AlterClientQuotasRequest{Entries: []quotaEntry{{Entity: entity, Ops: ops}}}
}

func producerRate(v float64) quotaOp { return quotaOp{Key: "producer_byte_rate", Value: v} }

// describeQuotas waits until the filter matches the wanted number of entities, and then writes the
// response to the transcript.
func (e *env) describeQuotas(want int, strict bool, components ...quotaComponent) {
	e.Helper()
	m := &message.DescribeClientQuotasRequest{Components: components, Strict: strict}
	repeatUntil(e, m, 1, func(a *message.DescribeClientQuotasResponse) bool { return len(a.Entries) == want })
	e.do(m)
}

func exactMatch(q quotaEntity) quotaComponent {
	return quotaComponent{EntityType: q.EntityType, MatchType: matchExact, Match: q.EntityName}
}

// limitClient sets a quota for the client id of this case, and uses that id from now on.
func (e *env) limitClient(key string, value float64) {
	e.Helper()
	c := e.quotaClientID("c")
	e.do(newAlterQuotasRequest([]quotaEntity{c}, quotaOp{Key: key, Value: value}))
	e.describeQuotas(1, true, exactMatch(c))
	e.clientID = *c.EntityName
}

// doThrottled is like do, but also writes to the transcript whether the response has a throttle
// time. It opens a new connection for each request: after a throttled request, the broker does not
// read from the old connection for a while.
func (e *env) doThrottled(m message.Request) message.Response {
	e.Helper()
	e.connect()
	a := e.do(m)
	if t, ok := a.(message.Throttled); ok {
		fmt.Fprintf(&e.transcript, "  throttled: %v\n", *t.ThrottleTime() > 0)
	}
	return a
}

// quotaCase returns a case that sends the request that f returns, first with ValidateOnly and then
// without.
func quotaCase(name string, f func(e *env) *message.AlterClientQuotasRequest) testcase {
	return testcase{"alter-" + name, func(e *env) {
		m := f(e)
		m.ValidateOnly = true
		e.do(m)
		m.ValidateOnly = false
		e.do(m)
	}}
}

// userQuotaCase, entityQuotaCase and ipQuotaCase return a quotaCase for a user of the case, for the
// given entity, and for an IP address.
func userQuotaCase(name string, ops ...quotaOp) testcase {
	return quotaCase(name, func(e *env) *message.AlterClientQuotasRequest {
		return newAlterQuotasRequest([]quotaEntity{e.quotaUser("u")}, ops...)
	})
}

func entityQuotaCase(name string, entity ...quotaEntity) testcase {
	return quotaCase(name, func(e *env) *message.AlterClientQuotasRequest {
		return newAlterQuotasRequest(entity, producerRate(1000))
	})
}

func ipQuotaCase(name, ip string, ops ...quotaOp) testcase {
	return quotaCase(name, func(e *env) *message.AlterClientQuotasRequest {
		return newAlterQuotasRequest([]quotaEntity{{EntityType: "ip", EntityName: ptr(ip)}}, ops...)
	})
}

var quotaCases = caseGroup{"quotas", []testcase{
	userQuotaCase("rate", producerRate(1000)),
	userQuotaCase("every-key", producerRate(1), quotaOp{Key: "consumer_byte_rate", Value: 2}, quotaOp{Key: "request_percentage", Value: 50.5}, quotaOp{Key: "controller_mutation_rate", Value: 3.5}),
	// In Kafka, producer_byte_rate has the Java type long, a whole number. The next two rates are
	// not whole numbers.
	userQuotaCase("fraction-of-a-long", producerRate(1000.5)),
	userQuotaCase("nearly-a-long", producerRate(1000.0000001)),
	userQuotaCase("zero", producerRate(0)),
	userQuotaCase("negative", producerRate(-5)),
	userQuotaCase("nan", producerRate(math.NaN())),
	userQuotaCase("infinite", producerRate(math.Inf(1))),
	userQuotaCase("huge", producerRate(1e19)),
	userQuotaCase("percentage-zero", quotaOp{Key: "request_percentage", Value: 0}),
	userQuotaCase("percentage-negative", quotaOp{Key: "request_percentage", Value: -1}),
	userQuotaCase("percentage-nan", quotaOp{Key: "request_percentage", Value: math.NaN()}),
	userQuotaCase("mutation-negative", quotaOp{Key: "controller_mutation_rate", Value: -1}),
	userQuotaCase("key-unknown", quotaOp{Key: "no_such_rate", Value: 1}),
	userQuotaCase("key-of-ip", quotaOp{Key: "connection_creation_rate", Value: 1}),
	userQuotaCase("key-empty", quotaOp{Key: "", Value: 1}),
	userQuotaCase("remove-unset", quotaOp{Key: "producer_byte_rate", Remove: true}),
	userQuotaCase("remove-unknown", quotaOp{Key: "no_such_rate", Remove: true}),
	userQuotaCase("key-twice", producerRate(1), producerRate(2)),
	userQuotaCase("set-and-remove", producerRate(1), quotaOp{Key: "producer_byte_rate", Remove: true}),
	userQuotaCase("one-good-one-bad", quotaOp{Key: "consumer_byte_rate", Value: 7}, quotaOp{Key: "no_such_rate", Value: 1}),
	// The first request has a good and a bad key. It is refused, and sets neither of the two
	// quotas. So the description has only the quota of the second request.
	{"kept-of-one-good-one-bad", func(e *env) {
		u := e.quotaUser("u")
		e.do(newAlterQuotasRequest([]quotaEntity{u}, quotaOp{Key: "consumer_byte_rate", Value: 7}, quotaOp{Key: "no_such_rate", Value: 1}))
		e.do(newAlterQuotasRequest([]quotaEntity{u}, quotaOp{Key: "request_percentage", Value: 7}))
		e.describeQuotas(1, true, exactMatch(u))
		e.do(newAlterQuotasRequest([]quotaEntity{u}, quotaOp{Key: "request_percentage", Remove: true}, quotaOp{Key: "consumer_byte_rate", Remove: true}))
	}},
	userQuotaCase("no-ops"),
	entityQuotaCase("nobody"),
	entityQuotaCase("type-unknown", quotaEntity{EntityType: "group", EntityName: ptr("g")}),
	entityQuotaCase("type-empty", quotaEntity{EntityType: "", EntityName: ptr("g")}),
	entityQuotaCase("name-empty", quotaEntity{EntityType: "user", EntityName: ptr("")}),
	entityQuotaCase("user-and-ip", quotaEntity{EntityType: "user", EntityName: ptr("a")}, quotaEntity{EntityType: "ip", EntityName: ptr("1.2.3.4")}),
	entityQuotaCase("type-twice", quotaEntity{EntityType: "user", EntityName: ptr("a")}, quotaEntity{EntityType: "user", EntityName: ptr("b")}),
	ipQuotaCase("ip", "10.9.8.7", quotaOp{Key: "connection_creation_rate", Value: 10}),
	ipQuotaCase("ip-fraction", "10.9.8.7", quotaOp{Key: "connection_creation_rate", Value: 1.5}),
	ipQuotaCase("ip-other-key", "10.9.8.7", producerRate(10)),
	ipQuotaCase("ip-v6", "fd00::1", quotaOp{Key: "connection_creation_rate", Value: 10}),
	ipQuotaCase("ip-cidr", "10.0.0.0/8", quotaOp{Key: "connection_creation_rate", Value: 10}),
	ipQuotaCase("ip-nonsense", "no such host", quotaOp{Key: "connection_creation_rate", Value: 10}),
	ipQuotaCase("ip-too-large", "300.1.1.1", quotaOp{Key: "connection_creation_rate", Value: 10}),
	quotaCase("client", func(e *env) *message.AlterClientQuotasRequest {
		return newAlterQuotasRequest([]quotaEntity{e.quotaClientID("c")}, producerRate(5))
	}),
	quotaCase("user-and-client", func(e *env) *message.AlterClientQuotasRequest {
		return newAlterQuotasRequest([]quotaEntity{e.quotaUser("u"), e.quotaClientID("c")}, producerRate(5))
	}),
	quotaCase("entity-twice", func(e *env) *message.AlterClientQuotasRequest {
		m := newAlterQuotasRequest([]quotaEntity{e.quotaUser("u")}, producerRate(5))
		m.Entries = append(m.Entries, newAlterQuotasRequest([]quotaEntity{e.quotaUser("u")}, producerRate(6)).Entries...)
		return m
	}),
	quotaCase("two-entities", func(e *env) *message.AlterClientQuotasRequest {
		m := newAlterQuotasRequest([]quotaEntity{e.quotaUser("u")}, producerRate(5))
		m.Entries = append(m.Entries, newAlterQuotasRequest([]quotaEntity{{EntityType: "no", EntityName: ptr("x")}}, producerRate(6)).Entries...)
		return m
	}),
	quotaCase("nothing", func(*env) *message.AlterClientQuotasRequest { return &message.AlterClientQuotasRequest{} }),
	// In each of the next two cases, the broker accepts the first request for partitions, although
	// it exceeds the client's quota. The client then has nothing left for later requests. In the
	// highest versions, these are refused. In the lowest versions they succeed, but the client is
	// throttled.
	{"partitions-limited", func(e *env) {
		a := e.createTopic("a", 1).name
		e.limitClient("controller_mutation_rate", 0.01)
		e.doThrottled(&message.CreatePartitionsRequest{TimeoutMs: 5000, Topics: []message.CreatePartitionsRequestTopic{{Name: a, Count: 4}}, ValidateOnly: true})
		create := func(validateOnly bool, topics ...string) *message.CreateTopicsRequest {
			m := &message.CreateTopicsRequest{TimeoutMs: 5000, ValidateOnly: validateOnly}
			for _, t := range topics {
				m.Topics = append(m.Topics, message.CreateTopicsRequestTopic{Name: e.unique(t), NumPartitions: 4, ReplicationFactor: 1})
			}
			return m
		}
		e.doThrottled(create(false, "b", "a b"))
		e.doThrottled(create(true, "c"))
		e.doThrottled(&message.CreatePartitionsRequest{TimeoutMs: 5000, Topics: []message.CreatePartitionsRequestTopic{{Name: a, Count: 6}}})
		e.doThrottled(&message.DeleteTopicsRequest{TimeoutMs: 5000, TopicNames: []string{a, e.unique("none")}, Topics: []message.DeleteTopicsRequestTopic{{Name: &a}, {Name: ptr(e.unique("none"))}}})
	}},
	{"partitions-refused", func(e *env) {
		created := e.createTopic("t", 2)
		topic, id := created.name, created.id
		e.limitClient("controller_mutation_rate", 0.01)
		e.doThrottled(&message.CreatePartitionsRequest{TimeoutMs: 5000, Topics: []message.CreatePartitionsRequestTopic{{Name: topic, Count: 4}}})
		e.doThrottled(&message.CreatePartitionsRequest{TimeoutMs: 5000, Topics: []message.CreatePartitionsRequestTopic{{Name: topic, Count: 6}}})
		e.doThrottled(&message.CreatePartitionsRequest{TimeoutMs: 5000, Topics: []message.CreatePartitionsRequestTopic{{Name: topic, Count: 3}}})
		if e.level == highest {
			e.doThrottled(&message.DeleteTopicsRequest{TimeoutMs: 5000, Topics: []message.DeleteTopicsRequestTopic{{TopicID: id}}})
		}
		e.doThrottled(&message.DeleteTopicsRequest{TimeoutMs: 5000, TopicNames: []string{topic}, Topics: []message.DeleteTopicsRequestTopic{{Name: &topic}}})
	}},
	{"work-limited", func(e *env) {
		e.limitClient("request_percentage", 0.0001)
		e.connect()
		repeatUntil(e, &message.MetadataRequest{Topics: []message.MetadataRequestTopic{}}, 9, func(a *message.MetadataResponse) bool { return a.ThrottleTimeMs > 0 })
		for _, m := range []message.Request{
			&message.HeartbeatRequest{GroupID: e.unique("g")}, &message.FindCoordinatorRequest{Key: e.unique("g"), CoordinatorKeys: []string{e.unique("g")}},
			&message.ProduceRequest{Acks: 1, TimeoutMs: 5000}, &message.DescribeClientQuotasRequest{Strict: true}, &message.CreateTopicsRequest{TimeoutMs: 5000},
		} {
			e.doThrottled(m)
		}
	}},
	{"life", func(e *env) {
		u, c := e.quotaUser("u"), e.quotaClientID("c")
		e.do(newAlterQuotasRequest([]quotaEntity{u}, producerRate(1000), quotaOp{Key: "request_percentage", Value: 12.5}))
		e.describeQuotas(1, true, exactMatch(u))
		e.do(newAlterQuotasRequest([]quotaEntity{u, c}, producerRate(7)))
		e.describeQuotas(2, false, exactMatch(u))
		e.describeQuotas(1, true, exactMatch(u))
		e.describeQuotas(1, true, exactMatch(u), exactMatch(c))
		e.describeQuotas(1, false, exactMatch(c))
		e.describeQuotas(0, true, exactMatch(c))
		e.describeQuotas(1, false, exactMatch(u), quotaComponent{EntityType: "client-id", MatchType: matchAny})
		e.do(newAlterQuotasRequest([]quotaEntity{u}, producerRate(2000), quotaOp{Key: "request_percentage", Remove: true}))
		repeatUntil(e, &message.DescribeClientQuotasRequest{Components: []quotaComponent{exactMatch(u)}, Strict: true}, 1,
			func(a *message.DescribeClientQuotasResponse) bool {
				return len(a.Entries) == 1 && len(a.Entries[0].Values) == 1
			})
		e.describeQuotas(1, true, exactMatch(u))
		e.do(newAlterQuotasRequest([]quotaEntity{u}, quotaOp{Key: "producer_byte_rate", Remove: true}))
		e.do(newAlterQuotasRequest([]quotaEntity{u, c}, quotaOp{Key: "producer_byte_rate", Remove: true}))
		e.describeQuotas(0, false, exactMatch(u))
	}},
	{"defaults", func(e *env) {
		d := quotaEntity{EntityType: "client-id"}
		u := e.quotaUser("u")
		e.do(newAlterQuotasRequest([]quotaEntity{u, d}, producerRate(9)))
		e.describeQuotas(1, false, exactMatch(u), quotaComponent{EntityType: "client-id", MatchType: matchDefault})
		e.describeQuotas(1, false, exactMatch(u), quotaComponent{EntityType: "client-id", MatchType: matchAny})
		e.describeQuotas(0, false, exactMatch(u), exactMatch(e.quotaClientID("c")))
		e.do(newAlterQuotasRequest([]quotaEntity{u, d}, quotaOp{Key: "producer_byte_rate", Remove: true}))
	}},
	{"describe-type-unknown", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{{EntityType: "group", MatchType: matchAny}}})
	}},
	{"describe-type-empty", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{{EntityType: "", MatchType: matchAny}}})
	}},
	{"describe-match-3", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{{EntityType: "user", MatchType: 3, Match: ptr("a")}}})
	}},
	{"describe-match-negative", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{{EntityType: "user", MatchType: -1, Match: ptr("a")}}})
	}},
	{"describe-exact-null", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{{EntityType: "user", MatchType: matchExact}}})
	}},
	{"describe-default-with-match", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{{EntityType: "user", MatchType: matchDefault, Match: ptr("a")}}})
	}},
	{"describe-any-with-match", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{{EntityType: "user", MatchType: matchAny, Match: ptr("a")}, exactMatch(e.quotaClientID("none"))}})
	}},
	{"describe-type-twice", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{exactMatch(e.quotaUser("a")), exactMatch(e.quotaUser("b"))}})
	}},
	{"describe-user-and-ip", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{exactMatch(e.quotaUser("a")), {EntityType: "ip", MatchType: matchAny}}})
	}},
	{"describe-client-and-ip", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{exactMatch(e.quotaClientID("a")), {EntityType: "ip", MatchType: matchAny}}})
	}},
	{"describe-empty-name", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{{EntityType: "user", MatchType: matchExact, Match: ptr("")}}})
	}},
	{"describe-none-strict", func(e *env) { e.do(&message.DescribeClientQuotasRequest{Strict: true}) }},
	{"describe-unset", func(e *env) {
		e.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{exactMatch(e.quotaUser("none"))}})
	}},
}}
