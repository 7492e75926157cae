// Package clientreport has what a broker reports about its clients, and combines the reports of several brokers.
package clientreport

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
)

// Query asks a broker for its clients.
type Query struct {
	// ClientID chooses the clients with this id, and asks for all their metrics. With nil, the report has all clients,
	// and only the metrics of [DefaultMetrics].
	ClientID *string `json:"clientId,omitempty"`
}

// Report is the answer to a [Query].
type Report struct {
	Clients []Client `json:"clients"`
	// Omitted counts the clients, or connections of unknown ones, for which the broker or the report had no room.
	Omitted int `json:"omitted,omitempty"`
}

// Key is what the connections of one client have in common. Several instances of a program on one machine may share it.
type Key struct {
	ClientID string `json:"clientId"`
	User     string `json:"user"`
	Address  string `json:"address"` // without the port
	Library  string `json:"library"` // "": the client is older than Kafka 2.4, or does not say
	Version  string `json:"version"`
}

// Client is what brokers have seen of a client, and what it has pushed.
type Client struct {
	Key
	Connections int `json:"connections"` // 0: it has left in the last minutes
	// The rates are per second, over the last 15 to 30 seconds. ThrottledRate is in milliseconds.
	RequestRate   float64 `json:"requestRate"`
	BytesInRate   float64 `json:"bytesInRate"`
	BytesOutRate  float64 `json:"bytesOutRate"`
	ThrottledRate float64 `json:"throttledRate"`

	Writes       []string `json:"writes,omitempty"` // topics
	Reads        []string `json:"reads,omitempty"`
	Groups       []string `json:"groups,omitempty"`
	HasMoreNames bool     `json:"moreNames,omitempty"` // one of these three lists was full
	Codes        []Code   `json:"codes,omitempty"`

	// FailedRecords and RetriedRecords are by how much the pushed counters have risen. Like a code, each is forgotten
	// ten minutes after its last rise.
	FailedRecords  int64      `json:"failedRecords,omitempty"`
	RetriedRecords int64      `json:"retriedRecords,omitempty"`
	Instances      []Instance `json:"instances,omitempty"`
}

// Code is an error code that a client has got in responses.
type Code struct {
	Name  string `json:"name"`
	Count int64  `json:"count"`
	AgeMs int64  `json:"ageMs"` // of the last one
	// IsRetry says that the code only sends the client to another broker, or makes it wait a moment.
	IsRetry bool `json:"retry,omitempty"`
}

// Kind returns "retry" or "error".
func (c Code) Kind() string {
	if c.IsRetry {
		return "retry"
	}
	return "error"
}

// Instance has the last metrics that one instance of a client has pushed.
type Instance struct {
	ID      string             `json:"id"`
	AgeMs   int64              `json:"ageMs"`
	Metrics map[string]float64 `json:"metrics"` // by their names without [Prefix]
}

// Prefix begins the names of the metrics of Kafka's clients.
const Prefix = "org.apache.kafka."

// The metrics that summaries use.
const (
	FailedRecords  = "producer.record.error.total"
	RetriedRecords = "producer.record.retry.total"
	ProduceLatency = "producer.node.request.latency.avg"
	CommitLatency  = "consumer.coordinator.commit.latency.avg"
)

// DefaultMetrics are those that brokers ask for without a subscription. Only Java counts errors and retries.
var DefaultMetrics = []string{
	FailedRecords, RetriedRecords, ProduceLatency, "producer.node.request.latency.max", "producer.record.queue.time.avg", "producer.connection.creation.total",
	CommitLatency, "consumer.coordinator.failed.rebalance.total", "consumer.coordinator.rebalance.latency.max", "consumer.coordinator.assigned.partitions",
	"consumer.fetch.manager.records.lag.max", "consumer.poll.idle.ratio.avg", "consumer.connection.creation.total",
}

// Combination makes one value of the values that a metric has for several brokers, topics or instances.
type Combination struct {
	count               int
	sum, least, highest float64
}

// Add adds a value.
func (c *Combination) Add(value float64) {
	if c.count++; c.count == 1 {
		c.least, c.highest = value, value
	}
	c.sum, c.least, c.highest = c.sum+value, min(c.least, value), max(c.highest, value)
}

// Value returns the maximum, minimum, mean or sum, as the end of the metric's name suggests. ok is false without values.
func (c *Combination) Value(name string) (_ float64, ok bool) {
	switch name[strings.LastIndexByte(name, '.')+1:] {
	case "max":
		return c.highest, c.count > 0
	case "min":
		return c.least, c.count > 0
	case "avg", "ratio":
		return c.sum / float64(max(c.count, 1)), c.count > 0
	}
	return c.sum, c.count > 0
}

// Metric returns a metric of all instances of a client. ok is false if none has pushed it.
func (c *Client) Metric(name string) (_ float64, ok bool) {
	var all Combination
	for _, i := range c.Instances {
		if value, ok := i.Metrics[name]; ok {
			all.Add(value)
		}
	}
	return all.Value(name)
}

// MetricNames returns the names of all metrics that the client has pushed, sorted.
func (c *Client) MetricNames() (names []string) {
	for _, i := range c.Instances {
		names = slices.AppendSeq(names, maps.Keys(i.Metrics))
	}
	return sortedSet(names)
}

// Topics returns the topics that the client writes or reads, sorted.
func (c *Client) Topics() []string { return sortedSet(slices.Concat(c.Writes, c.Reads)) }

// ThrottledPercent returns for how much of the time quotas hold back a connection of the client, on average.
func (c *Client) ThrottledPercent() int {
	return min(int(math.Ceil(c.ThrottledRate/10/float64(max(c.Connections, 1)))), 100)
}

// Counts returns the errors and retries, as the brokers or the client have counted them, whichever is more.
func (c *Client) Counts() (errors, retries int64) {
	for _, code := range c.Codes {
		if code.IsRetry {
			retries += code.Count
		} else {
			errors += code.Count
		}
	}
	return max(errors, c.FailedRecords), max(retries, c.RetriedRecords)
}

// LastError returns the name of the last error that is no retry. If the brokers have sent none, it names what the client
// reports, such as records that have timed out in its buffer. It returns "" for a client without errors.
func (c *Client) LastError() string {
	var last *Code
	for i, code := range c.Codes {
		if !code.IsRetry && (last == nil || code.AgeMs < last.AgeMs) {
			last = &c.Codes[i]
		}
	}
	if last != nil {
		return last.Name
	}
	if c.FailedRecords > 0 {
		return "FAILED_RECORDS"
	}
	return ""
}

// Latency returns the mean milliseconds of a producer's requests or a consumer's commits, as the client has measured them.
func (c *Client) Latency() (_ float64, ok bool) {
	if ms, ok := c.Metric(ProduceLatency); ok {
		return ms, true
	}
	return c.Metric(CommitLatency)
}

// Merge combines the clients with one key. Those with errors come first.
func Merge(reports []Report) Report {
	out, indexes := Report{Clients: []Client{}}, map[Key]int{}
	for _, r := range reports {
		out.Omitted += r.Omitted
		for _, c := range r.Clients {
			i, ok := indexes[c.Key]
			if !ok {
				i, indexes[c.Key], out.Clients = len(out.Clients), len(out.Clients), append(out.Clients, Client{Key: c.Key})
			}
			out.Clients[i].add(&c)
		}
	}
	slices.SortFunc(out.Clients, func(a, b Client) int {
		return cmp.Or(cmp.Compare(min(len(b.LastError()), 1), min(len(a.LastError()), 1)), strings.Compare(a.ClientID, b.ClientID),
			strings.Compare(a.User, b.User), strings.Compare(a.Address, b.Address), strings.Compare(a.Library, b.Library), strings.Compare(a.Version, b.Version))
	})
	return out
}

func (c *Client) add(o *Client) {
	c.Connections += o.Connections
	c.RequestRate, c.ThrottledRate = c.RequestRate+o.RequestRate, c.ThrottledRate+o.ThrottledRate
	c.BytesInRate, c.BytesOutRate = c.BytesInRate+o.BytesInRate, c.BytesOutRate+o.BytesOutRate
	c.Writes, c.Reads, c.Groups = sortedSet(append(c.Writes, o.Writes...)), sortedSet(append(c.Reads, o.Reads...)), sortedSet(append(c.Groups, o.Groups...))
	c.HasMoreNames = c.HasMoreNames || o.HasMoreNames
	c.FailedRecords, c.RetriedRecords = c.FailedRecords+o.FailedRecords, c.RetriedRecords+o.RetriedRecords
	for _, code := range o.Codes {
		if i := slices.IndexFunc(c.Codes, func(have Code) bool { return have.Name == code.Name }); i < 0 {
			c.Codes = append(c.Codes, code)
		} else {
			c.Codes[i].Count, c.Codes[i].AgeMs = c.Codes[i].Count+code.Count, min(c.Codes[i].AgeMs, code.AgeMs)
		}
	}
	// An instance that has moved to another broker is in both reports for a while.
	c.Instances = append(c.Instances, o.Instances...)
	slices.SortFunc(c.Instances, func(a, b Instance) int { return cmp.Or(strings.Compare(a.ID, b.ID), cmp.Compare(a.AgeMs, b.AgeMs)) })
	c.Instances = slices.CompactFunc(c.Instances, func(a, b Instance) bool { return a.ID == b.ID })
}

func sortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}
