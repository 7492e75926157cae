package console_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// cloudEvent returns the event about order number n. Every hundredth order has failed.
func cloudEvent(n int, at time.Time) []byte {
	return fmt.Appendf(nil, `{"specversion":"1.0","type":"com.example.shop.order.updated","source":"/shop/checkout","id":"%08x-7c1e-4b6a-9d3f-%012x","time":%q,`+
		`"datacontenttype":"application/json","data":{"orderId":"order-%d","status":%q,"amount":%d.5,"customer":{"id":%d,"country":"DE"},"items":[{"sku":"A-%d","quantity":2}]}}`,
		uint32(n)*2654435761, n, at.UTC().Format(time.RFC3339), n, orderStatus(n), n%200, n%9000, n%900)
}

func orderStatus(n int) string {
	if n%100 == 7 {
		return "FAILED"
	}
	return []string{"PAID", "SHIPPED"}[n%2]
}

func columnsOf(r response) string {
	return strings.Join(r.find(`<th scope="col" class="field"><span>([^<]*)`), " ")
}

func TestRecordsAreFilteredAndShownByField(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1, "retention.ms=-1")
	begin := time.Date(2026, 1, 1, 10, 0, 0, 0, time.UTC)
	var records []*kgo.Record
	for n := range 300 {
		at := begin.Add(time.Duration(n) * time.Minute)
		records = append(records, &kgo.Record{Topic: "t", Timestamp: at, Value: cloudEvent(n, at)})
	}
	w.produce(records...)
	const path = "/topics/t/records"
	for _, c := range [][]string{
		{"0:207 0:107 0:7", "where", "data.status = FAILED"},
		{"0:107", "where", "data.status = FAILED and data.amount > 100"},
		{"0:107 0:7", "where", "data.status = FAILED", "until", "2026-01-01 13:27"},
		{"0:60 0:61", "from", "2026-01-01 11:00", "until", "2026-01-01T12:02+01:00"},
		{"0:1 0:0", "until", "2"},
		{"0:299", "from", "299", "until", "2030-01-01"},
		{"", "from", "5", "until", "5"},
	} {
		query := withQuery("", c[1:]...)
		if got := strings.Join(u.pageThrough(path+query), " "); got != c[0] {
			t.Errorf("%q finds %q, want %q", c[1:], got, c[0])
		}
		if got := strings.Count(u.do("/topics/t/export"+query+"&format=JSON+Lines", nil).body, "\n"); got != len(strings.Fields(c[0])) {
			t.Errorf("the export of %q has %d lines, want the records %q", c[1:], got, c[0])
		}
	}
	u.see(withQuery(path, "from", "500"), "The offset is outside the log of 1 partition")
	u.see(withQuery("/topics/t/export", "where", "a = 1", "until", "7"), `--until offset:7 --where "a = 1" --guess --format json`)

	page := u.see(path, "order-299 SHIPPED 99.5")
	if got, want := columnsOf(page), "id time data.orderId data.status data.amount data.customer.id data.items"; got != want {
		t.Errorf("the columns are %q, want %q", got, want)
	}
	if got := columnsOf(u.see(page.find(`href="([^"]*)" aria-label="Hide the column time"`)[0])); !strings.HasPrefix(got, "id data.orderId data.status") {
		t.Errorf("after time was hidden, the columns are %q", got)
	}
	u.click(u.click(page, "Whole values", `{"specversion"`), "Fields that differ", "order-299 SHIPPED")
	u.see(withQuery(path, "columns", "data.items[0].sku, nothing, source"), "A-299 - /shop/checkout")
	if next := u.see(path + "?live=1").find(`data-tail="([^"]*)"`)[0]; columnsOf(u.see(next)) != columnsOf(page) {
		t.Errorf("the next step of a tail, %s, has other columns than the first", next)
	}
	for want, query := range map[string][]string{
		"the range ends before it begins": {"from", "9", "until", "5"}, "swap From and Until": {"from", "200", "until", "2026-01-01 11:00"},
		"where: at the end: want a value": {"where", "a ="}, "columns: at character 3": {"columns", "a b"}, "until: the position": {"until", "soon"},
		"shows at most 16": {"columns", strings.Repeat("a,", 16) + "a"}, "may have 4096": {"where", strings.Repeat("a", 5000)},
	} {
		u.see(withQuery(path, query...), want)
	}

	w.createTopic("odd", 1, 1)
	for _, suffix := range []string{"1", "2"} {
		value, _ := json.Marshal(map[string]string{hostile: hostile + suffix, "same": ""}) // they are strings
		w.produce(&kgo.Record{Topic: "odd", Value: value})
	}
	u.see("/topics/odd/records", "onerror=alert(1)", hostile+"2")
	opened := u.see(withQuery("/topics/odd/record", "partition", "0", "offset", "1", "list", values("from", "start", "where", "same present", "cursor", "AAU").Encode()), "Tree Raw Hex")
	filter := opened.find(`<div data-path="[^"]*"><a href="([^"]*)"`)[0]
	if got := u.pageThrough(filter); !slices.Equal(got, []string{"0:1"}) || !strings.Contains(filter, "?from=start&where=same+present+and+") {
		t.Errorf("the link of a field, %s, finds %v; want the list's query with a further condition, and the second record", filter, got)
	}
	u.see(withQuery("/topics/odd/records", "where", hostile, "columns", hostile), "where: at character 1")

	w.createTopic("avro", 1, 1)
	id := w.register("avro-value", subjects.Schema{Text: orderSchema(cityField)}).ID
	w.produce(&kgo.Record{Topic: "avro", Value: framed(id, "\x08Oslo")}, &kgo.Record{Topic: "avro", Value: framed(id, "\x08Rome")})
	if got := u.pageThrough("/topics/avro/records?where=city%3DOslo"); !slices.Equal(got, []string{"0:0"}) {
		t.Errorf("among decoded records, the filter finds %v, want the first", got)
	}
	u.lack(u.see("/topics/avro/export?where=city%3DOslo&format=JSON+Lines", `"offset":0`), `"offset":1`, "city")
}

func TestASearchSaysWhatItCouldNotLookAt(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1, "retention.ms=-1")
	w.produce(&kgo.Record{Topic: "t", Value: []byte(`{"data":{"status":"PAID"}}`)}, &kgo.Record{Topic: "t"})
	search := func(where string) string { return withQuery("/topics/t/records", "where", where) }
	u.lack(u.see(search("data.status = FAILED"), "No record matches."), "searched record", "not JSON", "could not decode")
	u.see(search("status = FAILED"), "Did you mean data.status?")
	w.produce(&kgo.Record{Topic: "t", Value: []byte("text")}, &kgo.Record{Topic: "t", Value: framed(77, "\x08Oslo")})
	u.see(search("data.status = FAILED"), "values that are not JSON", "a schema that the registry lacks")
}

func TestARecordFromTheFutureDoesNotEndUntil(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1, "retention.ms=-1")
	begin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var records []*kgo.Record
	for n := range 1000 {
		records = append(records, &kgo.Record{Topic: "t", Timestamp: begin.Add(time.Duration(n) * time.Minute), Value: []byte("v")})
	}
	records[1].Timestamp = begin.AddDate(0, 0, 9)
	w.produce(records...)
	for _, c := range [][]string{
		{"0:3 0:2 0:0", "until", "2026-01-01 00:04"},
		{"0:600 0:601", "from", "2026-01-01 10:00", "until", "2026-01-01 10:02"},
		{"0:999", "from", "999", "until", "2026-01-02"},
	} {
		query := withQuery("", c[1:]...)
		if got := strings.Join(u.pageThrough("/topics/t/records"+query), " "); got != c[0] {
			t.Errorf("%q finds %q, want %q", c[1:], got, c[0])
		}
		if got := strings.Count(u.do("/topics/t/export"+query+"&format=JSON+Lines", nil).body, "\n"); got != len(strings.Fields(c[0])) {
			t.Errorf("the export of %q has %d lines, want the records %q", c[1:], got, c[0])
		}
	}
}
