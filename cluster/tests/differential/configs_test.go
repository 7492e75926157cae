package differential

import (
	"strconv"

	"github.com/kraftgo/kraftgo/wire/message"
)

// The types of config resources, as Kafka numbers them.
const (
	resourceUnknown       int8 = 0
	resourceAny           int8 = 1
	resourceTopic         int8 = 2
	resourceBroker        int8 = 4
	resourceLogger        int8 = 8
	resourceClientMetrics int8 = 16
	resourceGroup         int8 = 32
)

// The operations of IncrementalAlterConfigs.
const (
	configOpSet int8 = iota
	configOpDelete
	configOpAppend
	configOpSubtract
)

type alterOp = message.IncrementalAlterConfigsRequestConfig

// alter, replace and describe return requests for the settings of one resource.
func alter(kind int8, name string, ops ...alterOp) *message.IncrementalAlterConfigsRequest {
	return &message.IncrementalAlterConfigsRequest{Resources: []message.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name, Configs: ops}}}
}

func replace(kind int8, name string, configs ...message.AlterConfigsRequestConfig) *message.AlterConfigsRequest {
	return &message.AlterConfigsRequest{Resources: []message.AlterConfigsRequestResource{{ResourceType: kind, ResourceName: name, Configs: configs}}}
}

func describe(kind int8, name string, keys ...string) *message.DescribeConfigsRequest {
	return &message.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []message.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigurationKeys: keys}}}
}

// alterCase returns a case that changes a topic's settings. It sends the request first with
// ValidateOnly and then without, and describes some of the settings at the end.
func alterCase(name string, ops ...alterOp) testcase {
	return testcase{"alter-" + name, func(e *env) {
		t := e.createTopic("t", 1, "cleanup.policy=compact", "retention.ms=5000")
		m := alter(resourceTopic, t.name, ops...)
		m.ValidateOnly = true
		e.do(m)
		m.ValidateOnly = false
		e.do(m)
		e.do(describe(resourceTopic, t.name, "cleanup.policy", "retention.ms", "max.message.bytes"))
	}}
}

// replaceCase is like alterCase, but uses AlterConfigs, which replaces all settings.
func replaceCase(name string, configs ...message.AlterConfigsRequestConfig) testcase {
	return testcase{"replace-" + name, func(e *env) {
		t := e.createTopic("t", 1, "cleanup.policy=compact", "retention.ms=5000")
		m := replace(resourceTopic, t.name, configs...)
		m.ValidateOnly = true
		e.do(m)
		m.ValidateOnly = false
		e.do(m)
		e.do(describe(resourceTopic, t.name, "cleanup.policy", "retention.ms", "max.message.bytes"))
	}}
}

// requestCase returns a case that sends the request that f returns.
func requestCase(name string, f func(e *env) message.Request) testcase {
	return testcase{name, func(e *env) { e.do(f(e)) }}
}

func (e *env) brokerName() string { return strconv.Itoa(int(e.target.brokerID)) }

type configPair = message.AlterConfigsRequestConfig

var configCases = caseGroup{"configs", []testcase{
	{"describe-topic", func(e *env) { e.do(describe(resourceTopic, e.createTopic("t", 1, "retention.ms=5000").name)) }},
	{"describe-topic-no-synonyms", func(e *env) {
		m := describe(resourceTopic, e.createTopic("t", 1, "retention.ms=5000", "compression.type=zstd").name, "retention.ms", "compression.type", "segment.bytes")
		m.IncludeSynonyms = false
		e.do(m)
	}},
	{"describe-unknown-key", func(e *env) { e.do(describe(resourceTopic, e.createTopic("t", 1).name, "no.such", "retention.ms")) }},
	{"describe-no-keys", func(e *env) {
		m := describe(resourceTopic, e.createTopic("t", 1).name)
		m.Resources[0].ConfigurationKeys = []string{}
		e.do(m)
	}},
	requestCase("describe-unknown-topic", func(e *env) message.Request { return describe(resourceTopic, e.unique("no")) }),
	requestCase("describe-bad-topic", func(*env) message.Request { return describe(resourceTopic, "a b") }),
	requestCase("describe-empty-topic", func(*env) message.Request { return describe(resourceTopic, "") }),
	requestCase("describe-type-0", func(*env) message.Request { return describe(resourceUnknown, "x") }),
	requestCase("describe-type-1", func(*env) message.Request { return describe(resourceAny, "x") }),
	requestCase("describe-type-3", func(*env) message.Request { return describe(3, "x") }),
	requestCase("describe-type-99", func(*env) message.Request { return describe(99, "x") }),
	requestCase("describe-broker-some", func(e *env) message.Request {
		return describe(resourceBroker, e.brokerName(), "log.retention.hours", "message.max.bytes", "num.partitions", "log.cleanup.policy", "log.segment.bytes", "auto.create.topics.enable")
	}),
	requestCase("describe-broker-default", func(*env) message.Request { return describe(resourceBroker, "") }),
	requestCase("describe-broker-other", func(*env) message.Request { return describe(resourceBroker, "99") }),
	requestCase("describe-broker-text", func(*env) message.Request { return describe(resourceBroker, "one") }),
	requestCase("describe-logger-text", func(*env) message.Request { return describe(resourceLogger, "one") }),
	requestCase("describe-logger-empty", func(*env) message.Request { return describe(resourceLogger, "") }),
	requestCase("describe-logger-other", func(*env) message.Request { return describe(resourceLogger, "99") }),
	requestCase("describe-client-metrics", func(e *env) message.Request { return describe(resourceClientMetrics, e.unique("m")) }),
	requestCase("describe-client-metrics-empty", func(*env) message.Request { return describe(resourceClientMetrics, "") }),
	requestCase("describe-group", func(e *env) message.Request { return describe(resourceGroup, e.unique("g")) }),
	requestCase("describe-group-empty", func(*env) message.Request { return describe(resourceGroup, "") }),
	requestCase("describe-nothing", func(*env) message.Request { return &message.DescribeConfigsRequest{} }),
	{"describe-twice", func(e *env) {
		m := describe(resourceTopic, e.createTopic("t", 1).name, "retention.ms")
		m.Resources = append(m.Resources, m.Resources[0])
		e.do(m)
	}},
	alterCase("set", alterOp{Name: "retention.ms", Value: ptr("7000")}),
	alterCase("set-null", alterOp{Name: "retention.ms"}),
	alterCase("set-empty", alterOp{Name: "retention.ms", Value: ptr("")}),
	alterCase("set-bad", alterOp{Name: "retention.ms", Value: ptr("x")}),
	alterCase("set-out-of-range", alterOp{Name: "max.message.bytes", Value: ptr("-1")}),
	alterCase("set-unknown", alterOp{Name: "no.such", Value: ptr("x")}),
	alterCase("set-empty-name", alterOp{Name: "", Value: ptr("x")}),
	alterCase("set-other-bad", alterOp{Name: "retention.ms", Value: ptr("1")}, alterOp{Name: "max.message.bytes", Value: ptr("x")}),
	alterCase("delete", alterOp{Name: "retention.ms", ConfigOperation: configOpDelete}),
	alterCase("delete-unset", alterOp{Name: "max.message.bytes", ConfigOperation: configOpDelete}),
	alterCase("delete-unknown", alterOp{Name: "no.such", ConfigOperation: configOpDelete}),
	alterCase("delete-with-value", alterOp{Name: "retention.ms", ConfigOperation: configOpDelete, Value: ptr("5000")}),
	alterCase("append", alterOp{Name: "cleanup.policy", ConfigOperation: configOpAppend, Value: ptr("delete")}),
	alterCase("append-present", alterOp{Name: "cleanup.policy", ConfigOperation: configOpAppend, Value: ptr("compact")}),
	alterCase("append-bad", alterOp{Name: "cleanup.policy", ConfigOperation: configOpAppend, Value: ptr("shred")}),
	alterCase("append-empty", alterOp{Name: "cleanup.policy", ConfigOperation: configOpAppend, Value: ptr("")}),
	alterCase("append-null", alterOp{Name: "cleanup.policy", ConfigOperation: configOpAppend}),
	alterCase("append-two", alterOp{Name: "cleanup.policy", ConfigOperation: configOpAppend, Value: ptr("delete,compact")}),
	alterCase("append-non-list", alterOp{Name: "retention.ms", ConfigOperation: configOpAppend, Value: ptr("1")}),
	alterCase("append-unknown", alterOp{Name: "no.such", ConfigOperation: configOpAppend, Value: ptr("1")}),
	alterCase("append-unset-list", alterOp{Name: "leader.replication.throttled.replicas", ConfigOperation: configOpAppend, Value: ptr("0:1")}),
	alterCase("subtract", alterOp{Name: "cleanup.policy", ConfigOperation: configOpSubtract, Value: ptr("compact")}),
	alterCase("subtract-absent", alterOp{Name: "cleanup.policy", ConfigOperation: configOpSubtract, Value: ptr("delete")}),
	alterCase("subtract-non-list", alterOp{Name: "retention.ms", ConfigOperation: configOpSubtract, Value: ptr("1")}),
	alterCase("subtract-null", alterOp{Name: "cleanup.policy", ConfigOperation: configOpSubtract}),
	alterCase("op-4", alterOp{Name: "retention.ms", ConfigOperation: 4, Value: ptr("1")}),
	alterCase("op-negative", alterOp{Name: "retention.ms", ConfigOperation: -1, Value: ptr("1")}),
	alterCase("key-twice", alterOp{Name: "retention.ms", Value: ptr("1")}, alterOp{Name: "retention.ms", Value: ptr("2")}),
	alterCase("key-set-and-deleted", alterOp{Name: "retention.ms", Value: ptr("1")}, alterOp{Name: "retention.ms", ConfigOperation: configOpDelete}),
	alterCase("nothing"),
	requestCase("alter-unknown-topic", func(e *env) message.Request {
		return alter(resourceTopic, e.unique("no"), alterOp{Name: "retention.ms", Value: ptr("1")})
	}),
	requestCase("alter-bad-topic", func(*env) message.Request {
		return alter(resourceTopic, "a b", alterOp{Name: "retention.ms", Value: ptr("1")})
	}),
	requestCase("alter-empty-topic", func(*env) message.Request {
		return alter(resourceTopic, "", alterOp{Name: "retention.ms", Value: ptr("1")})
	}),
	requestCase("alter-type-0", func(*env) message.Request { return alter(resourceUnknown, "x", alterOp{Name: "a", Value: ptr("1")}) }),
	requestCase("alter-type-1", func(*env) message.Request { return alter(resourceAny, "x", alterOp{Name: "a", Value: ptr("1")}) }),
	requestCase("alter-type-3", func(*env) message.Request { return alter(3, "x", alterOp{Name: "a", Value: ptr("1")}) }),
	requestCase("alter-type-99", func(*env) message.Request { return alter(99, "x", alterOp{Name: "a", Value: ptr("1")}) }),
	requestCase("alter-no-resources", func(*env) message.Request { return &message.IncrementalAlterConfigsRequest{} }),
	{"alter-resource-twice", func(e *env) {
		m := alter(resourceTopic, e.createTopic("t", 1).name, alterOp{Name: "retention.ms", Value: ptr("1")})
		m.Resources = append(m.Resources, m.Resources[0])
		e.do(m)
	}},
	requestCase("alter-broker-read-only", func(e *env) message.Request {
		return alter(resourceBroker, e.brokerName(), alterOp{Name: "log.dirs", Value: ptr("/nowhere")})
	}),
	requestCase("alter-broker-unknown-key", func(e *env) message.Request {
		m := alter(resourceBroker, e.brokerName(), alterOp{Name: "no.such", Value: ptr("1")})
		m.ValidateOnly = true
		return m
	}),
	requestCase("alter-broker-bad-value", func(e *env) message.Request {
		return alter(resourceBroker, e.brokerName(), alterOp{Name: "log.retention.ms", Value: ptr("x")})
	}),
	requestCase("alter-broker-other", func(*env) message.Request {
		return alter(resourceBroker, "99", alterOp{Name: "log.retention.ms", Value: ptr("1")})
	}),
	requestCase("alter-broker-text", func(*env) message.Request {
		return alter(resourceBroker, "one", alterOp{Name: "log.retention.ms", Value: ptr("1")})
	}),
	{"alter-broker-default", func(e *env) {
		e.do(alter(resourceBroker, "", alterOp{Name: "log.retention.ms", Value: ptr("777000")}))
		e.do(describe(resourceBroker, ""))
		e.do(describe(resourceBroker, e.brokerName(), "log.retention.ms"))
		e.do(describe(resourceTopic, e.createTopic("t", 1).name, "retention.ms"))
		e.do(alter(resourceBroker, "", alterOp{Name: "log.retention.ms", ConfigOperation: configOpDelete}))
	}},
	{"alter-broker-own", func(e *env) {
		e.do(alter(resourceBroker, e.brokerName(), alterOp{Name: "log.cleaner.backoff.ms", Value: ptr("777")}))
		e.do(describe(resourceBroker, e.brokerName(), "log.cleaner.backoff.ms"))
		e.do(alter(resourceBroker, e.brokerName(), alterOp{Name: "log.cleaner.backoff.ms", ConfigOperation: configOpDelete}))
	}},
	{"alter-group", func(e *env) {
		g := e.unique("g")
		e.do(alter(resourceGroup, g, alterOp{Name: "consumer.session.timeout.ms", Value: ptr("46000")}))
		e.do(alter(resourceGroup, g, alterOp{Name: "no.such", Value: ptr("1")}))
		e.do(alter(resourceGroup, "", alterOp{Name: "consumer.session.timeout.ms", Value: ptr("46000")}))
	}},
	{"alter-client-metrics", func(e *env) {
		g := e.unique("m")
		e.do(alter(resourceClientMetrics, g, alterOp{Name: "interval.ms", Value: ptr("46000")}))
		e.do(alter(resourceClientMetrics, g, alterOp{Name: "no.such", Value: ptr("1")}))
		e.do(alter(resourceClientMetrics, "", alterOp{Name: "interval.ms", Value: ptr("46000")}))
	}},
	replaceCase("one", configPair{Name: "max.message.bytes", Value: ptr("2000")}),
	replaceCase("nothing"),
	replaceCase("unknown", configPair{Name: "no.such", Value: ptr("2000")}),
	replaceCase("null", configPair{Name: "retention.ms"}),
	replaceCase("bad", configPair{Name: "retention.ms", Value: ptr("x")}),
	replaceCase("empty", configPair{Name: "retention.ms", Value: ptr("")}),
	replaceCase("key-twice", configPair{Name: "retention.ms", Value: ptr("1")}, configPair{Name: "retention.ms", Value: ptr("2")}),
	requestCase("replace-unknown-topic", func(e *env) message.Request {
		return replace(resourceTopic, e.unique("no"), configPair{Name: "retention.ms", Value: ptr("1")})
	}),
	requestCase("replace-type-0", func(*env) message.Request { return replace(resourceUnknown, "x") }),
	requestCase("replace-type-3", func(*env) message.Request { return replace(3, "x") }),
	requestCase("replace-broker-read-only", func(e *env) message.Request {
		return replace(resourceBroker, e.brokerName(), configPair{Name: "log.dirs", Value: ptr("/nowhere")})
	}),
	{"replace-resource-twice", func(e *env) {
		m := replace(resourceTopic, e.createTopic("t", 1).name)
		m.Resources = append(m.Resources, m.Resources[0])
		e.do(m)
	}},
	requestCase("list-all", func(*env) message.Request { return &message.ListConfigResourcesRequest{} }),
	requestCase("list-topics", func(e *env) message.Request {
		e.createTopic("t", 1)
		return &message.ListConfigResourcesRequest{ResourceTypes: []int8{resourceTopic}}
	}),
	requestCase("list-brokers", func(*env) message.Request {
		return &message.ListConfigResourcesRequest{ResourceTypes: []int8{resourceBroker, resourceLogger}}
	}),
	requestCase("list-type-0", func(*env) message.Request {
		return &message.ListConfigResourcesRequest{ResourceTypes: []int8{resourceUnknown}}
	}),
	requestCase("list-type-99", func(*env) message.Request {
		return &message.ListConfigResourcesRequest{ResourceTypes: []int8{resourceTopic, 99}}
	}),
	requestCase("list-type-twice", func(*env) message.Request {
		return &message.ListConfigResourcesRequest{ResourceTypes: []int8{resourceBroker, resourceBroker}}
	}),
}}
