package console_test

import (
	"encoding/binary"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

func TestAnAnalysisOfATimeHasTheRecordsOfTheRecordsPage(t *testing.T) {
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
	times := []string{"from", "2026-01-01 10:00", "until", "2026-01-01 11:00"}
	if got := len(u.pageThrough(withQuery("/topics/t/records", times...))); got != 60 {
		t.Fatalf("the Records page has %d records, want 60", got)
	}
	u.do("/topics/t/analysis", values(times...))
	u.lack(u.want("/topics/t/analysis", "Records 60 ", "599 records from other times"), "without a record")
}

func TestAnAnalysisShowsKeysAsTextWithLinks(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	id := w.register("t-key", subjects.Schema{Text: orderSchema(cityField)}).ID
	for _, key := range [][]byte{framed(id, "\x08Oslo"), binary.BigEndian.AppendUint64(nil, 42), []byte("/./")} {
		w.produce(&kgo.Record{Topic: "t", Key: key}, &kgo.Record{Topic: "t", Key: key})
	}
	u.do("/topics/t/analysis", values())
	var found []string
	for _, link := range u.want("/topics/t/analysis", `{"city":"Oslo"} 2`, "42 2").find(`href="(/topics/t/records\?key=[^"]*)"`) {
		found = append(found, u.pageThrough(link)...)
	}
	if slices.Sort(found); !slices.Equal(found, []string{"0:0", "0:1", "0:2", "0:3", "0:4", "0:5"}) {
		t.Errorf("the links of the keys find %v, want each record once", found)
	}
}

func TestAnalysesOfTwoAnonymousBrowsersBothEnd(t *testing.T) {
	t.Parallel()
	w, first := startSingleNode(t)
	plain := w.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	w.createTopic("large", 1, 1)
	for range 60 {
		w.check(plain.ProduceSync(w.ctx, &kgo.Record{Topic: "large", Value: make([]byte, 500_000)}).FirstErr())
	}
	w.createTopic("small", 1, 1)
	w.write("small", 7)
	console := map[string]*string{"client-id": new("kraftgo-console")}
	w.check(access.SetQuotas(w.ctx, w.cluster, console, map[string]float64{"consumer_byte_rate": 1_000_000}))
	w.awaitMetadata()
	first.wantText(first.do("/topics/large/analysis", values()), http.StatusOK, "Analyzing")
	second := w.newUser(w.url)
	second.do("/topics/small/analysis", values())
	w.check(access.SetQuotas(w.ctx, w.cluster, console, map[string]float64{"consumer_byte_rate": 1e12}))
	first.want("/topics/large/analysis", "Records 60 ")
	second.want("/topics/small/analysis", "Records 7 ")
	first.see("/topics/large/analysis?run=dropped", "this analysis is gone")
}
