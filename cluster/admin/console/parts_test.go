package console

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
	"github.com/kraftgo/kraftgo/wire/record"
)

func TestListsAreFilteredSortedAndPagedByTheURL(t *testing.T) {
	for query, want := range map[string]string{
		"":                               "50 rows from n0: 1 to 50 of 120",
		"x.page=3":                       "20 rows from n100: 101 to 120 of 120",
		"x.page=99&x.sort=-size":         "20 rows from n19: 101 to 120 of 120",
		"x.sort=-name":                   "50 rows from n99: 1 to 50 of 120",
		"x.filter=N11&x.sort=-size":      "11 rows from n119: ",
		"x.page=-4&x.sort=none&y.page=2": "50 rows from n0: 1 to 50 of 120",
	} {
		list := newTable("", "Name", "#Size")
		for i := range 120 {
			list.add(text(fmt.Sprint("n", i)), size(int64(i)*999))
		}
		list.arrange(t.Context(), readTableQuery(&url.URL{RawQuery: query}, "x"))
		if got := fmt.Sprintf("%d rows from %s: %s", len(list.Rows), list.Rows[0][0].Text, list.Summary); got != want {
			t.Errorf("%q: got %s, want %s", query, got, want)
		}
	}
}

func TestDeadLettersAreFilteredAndSortedByTheirData(t *testing.T) {
	for query, want := range map[string]string{
		"x.filter=LATE": "[10]", "x.filter=key9+early": "[9]", "x.filter=reason9": "[9]", "x.filter=...": "[]",
		"x.sort=value": "[9 10]", "x.sort=origin": "[9 10]", "x.sort=-key": "[9 10]",
	} {
		list, q, long := newTable("", letterColumns[:7]...), readTableQuery(&url.URL{RawQuery: query}, "x"), strings.Repeat("x", 300)
		for i, value := range []string{"late", "early"} {
			var l queues.DeadLetter
			l.Origin.Offset, l.Timestamp, l.Reason = int64(10-i), int64(10-i), fmt.Sprint(long, "reason", 10-i)
			l.Record = &kgo.Record{Key: fmt.Append(nil, long, "key", 10-i), Value: []byte(long + value)}
			list.add(letterRow(l, q)...)
		}
		list.arrange(t.Context(), q)
		var got []float64
		for _, row := range list.Rows {
			got = append(got, row[0].number)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: got the letters %v, want %s", query, got, want)
		}
	}
}

func TestRatesComeFromTwoLooks(t *testing.T) {
	var w watch
	at, begin := operate.TopicPartition{Topic: "t"}, time.Now()
	for _, c := range []struct{ second, end, want int64 }{{0, 100, -1}, {2, 120, 10}, {3, 900, 10}, {7, 170, 10}, {12, 5, -1}, {14, 5, 0}, {500, 9, -1}} {
		rate, ok := w.rates(offsets{at: c.end}, begin.Add(time.Duration(c.second)*time.Second))[at]
		if ok != (c.want >= 0) || ok && rate != float64(c.want) {
			t.Errorf("%+v: got %v, %v", c, rate, ok)
		}
	}
}

func TestHistoriesOfBrokersAreCombined(t *testing.T) {
	series := combineHistories([][][6]float64{{{10, 1, 2, 3, -1, 0}, {20, 1, 2, 3, 5, 7}, {30, 1, 1, 1, 1, 1}}, {{10, 4, 4, 4, -1, 0}, {20, 4, 4, 4, 9, 2}}}, time.Unix(30, 1e6))
	var got []float64
	for _, s := range series {
		got = append(got, s[0].value, s[len(s)-1].value)
	}
	if want := []float64{5, 5, 6, 6, 7, 7, math.NaN(), 9, 0, 7}; fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if c := newChart("", series[3], formatMillis); c.Line != "M600.0,10.0 h0" || c.Now != "9 ms" {
		t.Errorf("the chart of a gap and a point is %+v", c)
	}
}

// FuzzInput gives any text to the code that reads what browsers and producers send.
func FuzzInput(f *testing.F) {
	for _, seed := range []string{"", "AAUBBw", "//evil", `/\evil`, "/%2fevil", "/\t/evil", `{"a":[1,{"b":null}],"":""}`, "a;=1", "\n@x", `";"-1+x`, "-1.5", "\x80\x80\x80\x80\x80"} {
		f.Add(seed)
	}
	formula := regexp.MustCompile(`(^|[;\t\r\n])[ "]*[=+@]`)
	f.Fuzz(func(t *testing.T, text string) {
		s := &session{}
		if c, err := s.decodeCursor(text); err == nil {
			if again, err := s.decodeCursor(s.encodeCursor(c)); err != nil || fmt.Sprint(again) != fmt.Sprint(c) {
				t.Errorf("the cursor %v comes back as %v, %v", c, again, err)
			}
		}
		if target := localTarget(text); target[0] != '/' || strings.HasPrefix(target, "//") || strings.ContainsAny(strings.Split(target, "?")[0], "\\\t\n") {
			t.Errorf("a login leads to %q", target)
		}
		if cell := csvCell(text); formula.MatchString(cell) {
			t.Errorf("the cell %s has a formula", cell)
		}
		newSnippet([]byte(text), 4)
		if v := newDataView([]byte(text), []byte(text), fields.Condition.String); v.Tree != nil && !json.Valid([]byte(text)) {
			t.Error("a tree of something that is no JSON")
		}
	})
}

func TestLargePlansDisplaceOthers(t *testing.T) {
	var r recent[int]
	for i := range 20 {
		r.add(i, 100)
	}
	if len(r.list) != maxRecent || r.list[0].value != 12 {
		t.Errorf("got %v, want the last %d", r.list, maxRecent)
	}
	if r.add(20, maxRecentBytes); len(r.list) != 1 {
		t.Errorf("%d values are kept beside a large one, want none", len(r.list)-1)
	}
}

func TestLongExpressionsAreRefusedOrInterrupted(t *testing.T) {
	for pattern, want := range map[string]bool{`/"status": *"(failed|late)"/`: true, `/[0-9a-f]{32}/`: true, `/(?:a?a?a?){1000}/`: false, `/((a{9}){9}){9}/`: false, `/(/`: false} {
		if err := checkExpression(pattern); (err == nil) != want {
			t.Errorf("%s: got %v", pattern, err)
		}
	}
	pattern, _ := records.ParsePattern("value", `/\pL{280}\d/`, true)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	// The match is at the end, which takes minutes to reach.
	if (&records.Filter{Value: pattern}).MatchesWithin(ctx, &kgo.Record{Value: []byte(strings.Repeat("a", 20<<20) + "1")}) {
		t.Error("the match went on after its context had ended")
	}
}

// FuzzInternalTopics gives any record to the decoder of Kafka's internal topics.
func FuzzInternalTopics(f *testing.F) {
	for kind := range int16(40) {
		for _, newRecord := range []func(int16) (record.Key, record.Data){record.NewGroupRecord, record.NewTransactionRecord} {
			if key, value := newRecord(kind); key != nil {
				f.Add(record.AppendKey(nil, key), record.Append(nil, value, 0))
			}
		}
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		for _, topic := range []string{"__consumer_offsets", "__transaction_state"} {
			r := &kgo.Record{Topic: topic, Key: key, Value: value}
			if _, ok := decodeInternal(r); ok && (!json.Valid(r.Key) || value != nil && !json.Valid(r.Value)) {
				t.Errorf("in %s, got the key %s and the value %s; want JSON", topic, r.Key, r.Value)
			}
		}
	})
}
