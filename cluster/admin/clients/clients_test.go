package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

func nested(content []byte, numbers ...protowire.Number) []byte {
	for _, n := range slices.Backward(numbers) {
		content = protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), content)
	}
	return content
}

// gauge returns a MetricsData message with one metric. Several such messages in a row are one.
func gauge(name string, values ...float64) []byte {
	var points []byte
	for _, v := range values {
		points = append(points, nested(protowire.AppendFixed64(protowire.AppendTag(nil, 4, protowire.Fixed64Type), math.Float64bits(v)), 1)...)
	}
	return nested(append(nested([]byte(clientreport.Prefix+name), 1), nested(points, 5)...), 1, 2, 2)
}

// rulesWith returns rules with a subscription for each text of the form "metrics=a,b match=c".
func rulesWith(hasDefaults bool, subscriptions ...string) Rules {
	image := metadata.NewState().Image()
	for i, s := range subscriptions {
		for _, pair := range strings.Fields(s) {
			name, value, _ := strings.Cut(pair, "=")
			image = image.With(&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceClientMetrics, Name: fmt.Sprint(i)}, Name: name, Value: &value})
		}
	}
	return Rules{Image: image, HasDefaults: hasDefaults, MaxBytes: 1 << 20}
}

func subscribe(c *Connection, r Rules, id wire.UUID) *message.GetTelemetrySubscriptionsResponse {
	return c.Subscribe(r, &message.GetTelemetrySubscriptionsRequest{ClientInstanceID: id})
}

func push(c *Connection, r Rules, id wire.UUID, metrics ...[]byte) wire.ErrorCode {
	return c.Push(r, &message.PushTelemetryRequest{ClientInstanceID: id, SubscriptionID: subscribe(c, r, id).SubscriptionID, Metrics: slices.Concat(metrics...)})
}

var all = Visible{func(string) bool { return true }, func(string) bool { return true }}

func reportOf(t *Tracker, id string) (c clientreport.Client) {
	if r := t.Report(clientreport.Query{ClientID: &id}, all); len(r.Clients) > 0 {
		c = r.Clients[0]
	}
	return c
}

func TestSubscriptionsChooseClientsAndAreCombined(t *testing.T) {
	for _, c := range []struct {
		version       string
		subscriptions []string
		want          string
	}{
		{"4.4.0", nil, "[] 300000"},
		{"4.4.0", []string{"metrics=a.b,c interval.ms=900", "metrics=a.,d interval.ms=500"}, "[a. c d] 500"},
		{"4.4.0", []string{"metrics=a", "metrics=*"}, "[*] 300000"},
		{"4.4.0", []string{"metrics=a match=client_id=bill|billing,client_source_port=7", "metrics=b match=client_id=bill", "metrics=c match=client_id=.*,client_software_version=3.*"}, "[a] 300000"},
		{"2.5.0-rdkafka-2.5.0", []string{"metrics=a"}, "[] 300000"},
	} {
		connection := NewTracker(time.Now).Connect(t.Context(), clientreport.Key{ClientID: "billing", Library: "apache-kafka-java", Version: c.version}, "7")
		rules := rulesWith(false, c.subscriptions...)
		a := subscribe(connection, rules, wire.UUID{})
		if got := fmt.Sprint(a.RequestedMetrics, a.PushIntervalMs); got != c.want || a.ClientInstanceID.IsZero() || rules.Asks() != (c.subscriptions != nil) {
			t.Errorf("%q: got %s for the instance %s, want %s", c.subscriptions, got, a.ClientInstanceID, c.want)
		}
	}
}

func TestWrongPushesGetKafkasErrors(t *testing.T) {
	rules, id := rulesWith(true), wire.UUID{1}
	for i, c := range []struct {
		change       func(*message.PushTelemetryRequest)
		want, second wire.ErrorCode
	}{
		{func(m *message.PushTelemetryRequest) {}, wire.ErrNone, wire.ErrThrottlingQuotaExceeded},
		{func(m *message.PushTelemetryRequest) { m.Terminating = true }, wire.ErrNone, wire.ErrInvalidRequest},
		{func(m *message.PushTelemetryRequest) { m.ClientInstanceID = wire.UUID{} }, wire.ErrInvalidRequest, wire.ErrInvalidRequest},
		{func(m *message.PushTelemetryRequest) { m.SubscriptionID++ }, wire.ErrUnknownSubscriptionID, wire.ErrUnknownSubscriptionID},
		{func(m *message.PushTelemetryRequest) { m.CompressionType = 1 }, wire.ErrUnsupportedCompressionType, wire.ErrUnsupportedCompressionType},
		{func(m *message.PushTelemetryRequest) { m.Metrics = make([]byte, 2<<20) }, wire.ErrTelemetryTooLarge, wire.ErrTelemetryTooLarge},
		{func(m *message.PushTelemetryRequest) { m.Metrics = m.Metrics[:9] }, wire.ErrInvalidRecord, wire.ErrThrottlingQuotaExceeded},
	} {
		tracker := NewTracker(func() time.Time { return time.Unix(1e9, 0) })
		// The subscription comes from another broker.
		other := NewTracker(time.Now).Connect(t.Context(), clientreport.Key{}, "")
		m := &message.PushTelemetryRequest{ClientInstanceID: id, SubscriptionID: subscribe(other, rules, id).SubscriptionID, Metrics: gauge("a", 1)}
		c.change(m)
		connection := tracker.Connect(t.Context(), clientreport.Key{}, "")
		first, second := connection.Push(rules, m), connection.Push(rules, m)
		if kept := len(reportOf(tracker, "").Instances); first != c.want || second != c.second || (kept == 1) != (first == wire.ErrNone) {
			t.Errorf("case %d: got %s and %s, and %d instances; want %s and %s", i, first, second, kept, c.want, c.second)
		}
	}
}

func TestRatesAndErrorsFollowTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker, rules, id := NewTracker(time.Now), rulesWith(true), wire.UUID{1}
		go tracker.Run(t.Context())
		ctx, disconnect := context.WithCancel(t.Context())
		connection := tracker.Connect(ctx, clientreport.Key{ClientID: "a", Library: "librdkafka", Version: "2.11.0"}, "")
		want := func(when, text string) {
			t.Helper()
			synctest.Wait()
			c := reportOf(tracker, "a")
			errors, retries := c.Counts()
			if got := fmt.Sprintf("%s %d %.0f %d %d %s", c.ClientID, c.Connections, c.BytesInRate, errors, retries, c.LastError()); strings.TrimSpace(got) != text {
				t.Errorf("%s: got %q, want %q", when, got, text)
			}
		}
		for range 100 {
			<-time.After(time.Second)
			connection.Client.CountRequest(500)
		}
		for _, code := range []wire.ErrorCode{wire.ErrMemberIDRequired, wire.ErrTopicAuthorizationFailed, wire.ErrNotLeaderOrFollower} {
			connection.Client.CountCode(code)
		}
		synctest.Wait()
		if rate := reportOf(tracker, "a").BytesInRate; rate < 480 || rate > 520 {
			t.Errorf("the rate is %v, want 500", rate)
		}
		<-time.After(time.Minute)
		want("after a minute", "a 1 0 1 1 TOPIC_AUTHORIZATION_FAILED")
		for range 3 {
			push(connection, rules, id, gauge(clientreport.FailedRecords, 7))
			<-time.After(190 * time.Second)
		}
		want("with failures that only the client has seen", "a 1 0 7 0 FAILED_RECORDS")
		push(connection, rules, id, gauge(clientreport.FailedRecords, 7))
		<-time.After(time.Minute)
		disconnect()
		want("when its counter has not risen for long", "a 0 0 0 0")
		<-time.After(keepTime + tickInterval)
		if want("long after it has left", "0 0 0 0"); tracker.used.Load() != 0 {
			t.Errorf("%d bytes of the budget are still in use", tracker.used.Load())
		}
	})
}

func TestMemoryIsBounded(t *testing.T) {
	tracker, rules := NewTracker(time.Now), rulesWith(true)
	var many []byte
	for i := range 2 * maxMetrics {
		many = append(many, gauge(fmt.Sprintf("%0190d", i), 1)...)
	}
	many = append(many, gauge(clientreport.ProduceLatency, 5)...)
	var connections []*Connection
	ctx, disconnect := context.WithCancel(t.Context()) // of the first client
	for i := range maxClients + 5 {
		c := tracker.Connect(ctx, clientreport.Key{ClientID: fmt.Sprint(i), Version: strings.Repeat("\xff", 1000)}, "")
		ctx = t.Context()
		if connections = append(connections, c); i < 200 {
			push(c, rules, wire.UUID{1}, many)
		}
		for k := range 20 {
			c.Client.Note(Reads, fmt.Sprintf("%0200d", k))
		}
	}
	first, late := reportOf(tracker, "0"), reportOf(tracker, "199")
	if len(first.MetricNames()) != maxMetrics+1 || len(first.Reads) != maxNames || !first.HasMoreNames || !slices.Equal(late.MetricNames(), []string{clientreport.ProduceLatency}) {
		t.Errorf("the first client has %d metrics and %d topics, and a late one the metrics %q", len(first.MetricNames()), len(first.Reads), late.MetricNames())
	}
	connections[maxClients-1].Client.CountCode(wire.ErrInvalidRecord)
	report := tracker.Report(clientreport.Query{}, all)
	text, err := json.Marshal(report)
	if used := tracker.used.Load(); err != nil || used > budgetBytes || len(text) > maxReportBytes*5/4 || len(report.Clients)+report.Omitted != maxClients+5 || report.Clients[0].LastError() == "" {
		t.Errorf("%d bytes are in use, and a report of %d bytes has %d clients without %d: %v", used, len(text), len(report.Clients), report.Omitted, err)
	}
	disconnect()
	wait.Until(t, "the client has left", func() bool { return reportOf(tracker, "0").Connections == 0 })
	if c := tracker.Connect(t.Context(), clientreport.Key{ClientID: "new"}, ""); c.Client == nil || reportOf(tracker, "0").ClientID != "" {
		t.Error("a client that has left does not give way to a new one")
	}
}

func TestTheSeriesOfAMetricAreCombined(t *testing.T) {
	sum := nested(append(nested([]byte("own.total"), 1), nested(protowire.AppendFixed64(protowire.AppendTag(nil, 6, protowire.Fixed64Type), 3), 7, 1)...), 1, 2, 2)
	got, err := decodeMetrics(slices.Concat(gauge("a.avg", 1, math.NaN()), gauge("a.max", 1, 4), gauge("a.avg", 3), gauge("none", math.Inf(1)), sum, sum))
	if want := []metric{{"a.avg", 2}, {"a.max", 4}, {"own.total", 6}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestCountingAllocatesNothing(t *testing.T) {
	c := NewTracker(time.Now).Connect(t.Context(), clientreport.Key{}, "").Client
	response := &message.ProduceResponse{Topics: []message.ProduceResponseTopic{{Partitions: make([]message.ProduceResponsePartition, 3)}}}
	if n := testing.AllocsPerRun(100, func() { c.CountRequest(1); c.Note(Writes, "orders"); c.CountResponse(response) }); n != 0 {
		t.Errorf("a request takes %v allocations", n)
	}
}

func FuzzMetrics(f *testing.F) {
	f.Add(slices.Concat(gauge(clientreport.FailedRecords, 1e29, 1), gauge("a.avg", 2)))
	rules := rulesWith(true)
	f.Fuzz(func(t *testing.T, data []byte) {
		tracker := NewTracker(time.Now)
		c := tracker.Connect(context.Background(), clientreport.Key{}, "")
		push(c, rules, wire.UUID{1}, data)
		if _, err := json.Marshal(clientreport.Merge([]clientreport.Report{tracker.Report(clientreport.Query{ClientID: new("")}, all)})); err != nil {
			t.Error(err)
		}
		if c.Client.close(); tracker.used.Load() != 0 {
			t.Errorf("%d bytes of the budget are still in use", tracker.used.Load())
		}
	})
}
