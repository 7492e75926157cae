package console_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/trim"
)

// pageThrough follows the pages of a list of records, and returns "partition:offset" of each.
func (u *user) pageThrough(path string) (places []string) {
	for range 1000 {
		r := u.do(path, nil)
		if strings.Contains(r.body, `class="message critical`) {
			u.Fatal(r.text())
		}
		for _, link := range r.find(`href="/topics/\w+/record\?([^"]*)"`) {
			var partition, offset int
			_, err := fmt.Sscanf(link, "offset=%d&partition=%d", &offset, &partition)
			u.check(err)
			places = append(places, fmt.Sprint(partition, ":", offset))
		}
		next := r.find(`href="([^"]*)">(?:Older|Newer|Find more)<`)
		if len(next) == 0 {
			return places
		}
		path = next[0]
	}
	u.Fatal("the pages do not end")
	return nil
}

// Pages and searches in both directions have each record once and in the order of their times, whatever the batches are.
func TestPagesOfRecordsMatchAModel(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	w := startWorld(t, 2, false, nil)
	w.createTopic("t", 5, 1)
	random, begin := rand.New(rand.NewPCG(4, 3)), time.Now().Add(10*time.Minute).Truncate(time.Second) // after the times of the markers
	type entry struct {
		*kgo.Record
		isAborted bool
	}
	var model []entry
	var producers []*kgo.Client
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.ZstdCompression(), kgo.Lz4Compression(), kgo.SnappyCompression()} {
		producers = append(producers, w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec), kgo.TransactionalID(fmt.Sprint("p", i))))
	}
	for range 40 {
		var records []*kgo.Record
		isAborted, size := random.IntN(4) == 0, []int{10, 10, 500, 60_000}[random.IntN(4)]
		for range 1 + random.IntN(70) {
			r := &kgo.Record{Topic: "t", Partition: int32(min(random.IntN(7), 3)), Timestamp: begin.Add(time.Duration(len(model)) * time.Second), Key: fmt.Append(nil, "k", random.IntN(8)), Value: make([]byte, random.IntN(size))}
			records, model = append(records, r), append(model, entry{r, isAborted})
		}
		p := producers[random.IntN(len(producers))]
		w.check(p.BeginTransaction())
		w.check(p.ProduceSync(w.ctx, records...).FirstErr())
		w.check(p.EndTransaction(w.ctx, kgo.TransactionEndTry(!isAborted)))
		w.eventually("the markers are written", func() error {
			stable, _ := w.cluster.EndOffsets(w.ctx, true, "t")
			if i := slices.IndexFunc(records, func(r *kgo.Record) bool { return stable["t"][r.Partition] <= r.Offset }); i >= 0 {
				return io.ErrNoProgress
			}
			return nil
		})
	}
	steps, err := trim.Plan(w.ctx, w.cluster, "t", operate.Position{Kind: operate.AtOffset, Value: 33}, []int32{3})
	w.check(err)
	w.check(trim.Apply(w.ctx, w.cluster, steps))
	u := w.newUser(w.url)
	isAborted := map[string]bool{}
	for _, e := range model {
		isAborted[fmt.Sprintf("offset=%d&partition=%d", e.Offset, e.Partition)] = e.isAborted
	}
	for next := []string{"/topics/t/records"}; len(next) > 0; {
		page := u.do(next[0], nil)
		for _, row := range strings.Split(page.body, "\n<tr>")[1:] {
			if place := (response{body: row}).find(`/record\?([^"]*)"`)[0]; strings.Contains(row, ">aborted<") != isAborted[place] || strings.Contains(row, "undecided") {
				t.Errorf("the row of %s is %.300s; want it marked as aborted: %v", place, row, isAborted[place])
			}
		}
		next = page.find(`href="([^"]*)">Older<`)
	}
	for query, matches := range map[string]func(entry) bool{
		"":                        func(entry) bool { return true },
		"committed=1":             func(e entry) bool { return !e.isAborted },
		"key=k3":                  func(e entry) bool { return string(e.Key) == "k3" },
		"partition=3&key=/[12]$/": func(e entry) bool { return e.Partition == 3 && (e.Key[1] == '1' || e.Key[1] == '2') },
		"from=start&committed=1":  func(e entry) bool { return !e.isAborted },
		"from=100&key=k0":         func(e entry) bool { return e.Offset >= 100 && string(e.Key) == "k0" },
		"from=" + begin.Add(700*time.Second).UTC().Format("2006-01-02T15:04:05"): func(e entry) bool { return !e.Timestamp.Before(begin.Add(700 * time.Second)) },
	} {
		var want []string
		for _, e := range model {
			if matches(e) && (e.Partition != 3 || e.Offset >= 33) {
				want = append(want, fmt.Sprint(e.Partition, ":", e.Offset))
			}
		}
		exported := strings.Count(u.do("/topics/t/export?format=JSON+Lines&"+query, nil).body, "\n")
		if !strings.Contains(query, "from") {
			slices.Reverse(want)
		}
		// A step of a search that runs out of time is not ordered with the next.
		got := u.pageThrough("/topics/t/records?" + query)
		if strings.Contains(query, "key") {
			slices.Sort(got)
			slices.Sort(want)
		}
		if !slices.Equal(got, want) || exported != len(want) || len(want) == 0 {
			t.Errorf("%q: the pages have %d records and the export %d, want %d:\n%v\n%v", query, len(got), exported, len(want), got, want)
		}
	}
}

func TestOddRecordsAreShownCutAndExportedWhole(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/8") { // each byte becomes a long name
			fmt.Fprintf(w, `{"schema":%q}`, `{"type":"array","items":{"type":"record","name":"R","fields":[{"name":"`+strings.Repeat("n", 240)+`","type":"int"}]}}`)
			return
		}
		fmt.Fprintf(w, `{"schema":%q}`, `{"type":"record","name":"R","fields":[{"name":"city","type":"string"}]}`)
	}))
	defer registry.Close()
	w := startWorld(t, 1, false, map[string]string{"console.schema.registry.url": registry.URL})
	w.createTopic("t", 1, 1, "max.message.bytes=20000000")
	cases := []struct{ value, want string }{
		{strings.Repeat("large ", 10<<20/6), "truncated"},
		{strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000), "truncated"},
		{strings.Repeat(`{"a":`, 100_000), "truncated"},
		{"[" + strings.Repeat("1,", 200_000) + "1]", "200,001 items"},
		{"\x00\x01\x02\xff", "00 01 02 ff"},
		{"\x00\x00\x00\x00\x07\x08Oslo", `"city" : "Oslo"`},
		{`{"n":12345678901234567890,"n":"\u202e"}`, `12345678901234567890 "n" : "\u202e"`},
		{"=cmd|' /C calc'!A0", "=cmd"},
	}
	for _, c := range cases {
		w.produce(&kgo.Record{Topic: "t", Value: []byte(c.value)})
	}
	u := w.newUser(w.url)
	lines := strings.Split(u.do("/topics/t/export?format=JSON+Lines", nil).body, "\n")
	for i, c := range cases {
		place := fmt.Sprintf("?partition=0&offset=%d", i)
		if r := u.want("/topics/t/record"+place, c.want, "Download"); len(r.body) > 500<<10 {
			t.Errorf("the page of record %d has %d bytes", i, len(r.body))
		}
		var line struct {
			Value       string
			ValueBase64 []byte
		}
		w.check(json.Unmarshal([]byte(lines[i]), &line))
		if r := u.do("/topics/t/download"+place, nil); r.body != c.value || line.Value+string(line.ValueBase64) != c.value || !strings.HasPrefix(r.header.Get("Content-Disposition"), "attachment") {
			t.Errorf("the download or export of record %d differs from it, or is no attachment", i)
		}
	}
	w.produce(&kgo.Record{Topic: "t", Value: append(binary.AppendVarint([]byte{0, 0, 0, 0, 8}, 9000), make([]byte, 9001)...)})
	u.want("/topics/t/record?partition=0&offset=8", "too large to print")
	u.want("/topics/t/records?value=Oslo", `{"city":"Oslo"}`)
	u.want("/topics/t/records?value=/(.%3F){1000}x/", "too long")
	u.want("/topics/t/records?cursor=_", "corrupt")
	u.want("/topics/t/record?partition=0&offset=99", "no record at offset 99")
	rows, err := csv.NewReader(strings.NewReader(u.do("/topics/t/export?format=CSV&from=4", nil).body)).ReadAll()
	if w.check(err); len(rows) != 6 || rows[1][4]+" "+rows[1][6] != "AAEC/w== value" || rows[2][4] != `{"city":"Oslo"}` || rows[4][4] != "'"+cases[7].value {
		t.Errorf("the CSV has %q", rows)
	}
}

// stalledConn is a connection to a broker that has stopped answering.
type stalledConn struct {
	net.Conn
	isStalled *atomic.Bool
}

func (c stalledConn) Write(b []byte) (int, error) {
	if c.isStalled.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestASilentBrokerCostsOnlyItsPart(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	w := startWorld(t, 2, false, map[string]string{"offsets.topic.num.partitions": "8"})
	w.createTopic("t", 2, 1)
	for i := range 20 {
		w.produce(&kgo.Record{Topic: "t", Partition: int32(i % 2), Value: bytes.Repeat([]byte("x"), 9)})
		w.commit(fmt.Sprint("group", i), "t", 1)
	}
	var isStalled atomic.Bool
	w.options = append(w.options, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil && address == w.nodes[1].Client() {
			c = stalledConn{c, &isStalled}
		}
		return c, err
	}))
	url, tokens := w.serveOwn(console.Options{})
	isStalled.Store(true)
	var pages sync.WaitGroup
	for path, texts := range map[string][]string{
		"/":                 {"does not answer", "The figures of broker 2 are missing", "Records written per second"},
		"/topics":           {"The offsets of broker 2 are missing", "t 1 without leader 2 1 at least 10"},
		"/topics/t/records": {"The records of 1 partition are missing", "xxxxxxxxx"},
		"/groups":           {"The groups of broker 2 are missing", "classic Empty"},
		"/brokers":          {"no answer", w.nodes[0].Dir()},
	} {
		u := w.newUser(url)
		u.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		u.base = sessionBase.FindString(u.do("/?token="+<-tokens, nil).header.Get("Location"))
		pages.Go(func() {
			var shown string
			for range 3 { // on a busy machine, the other broker can be late too
				shown = u.do(path, nil).text()
				if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(shown, text) }) {
					return
				}
			}
			t.Errorf("%s lacks one of %q: %s", path, texts, shown)
		})
	}
	pages.Wait()
}

// Brokers send empty answers to a consumer over its quota, and compaction leaves gaps. Neither may cost a record.
func TestQuotasAndCompactionHideNoRecord(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	w := startWorld(t, 1, false, map[string]string{"log.cleaner.backoff.ms": "10"})
	w.createTopic("t", 1, 1, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0.01")
	for i := range 600 {
		w.produce(&kgo.Record{Topic: "t", Key: fmt.Append(nil, []int{0, i}[min(i%200/140, 1)]), Value: []byte("v")})
	}
	u := w.newUser(w.url)
	wait.Until(t, "the pages have the newest record of each key", func() bool {
		w.produce(&kgo.Record{Topic: "t", Key: []byte("0"), Value: []byte("v")})
		found := len(u.pageThrough("/topics/t/records"))
		if found < 181 {
			t.Fatalf("the pages have %d records, want at least 181", found)
		}
		return found < 200
	})

	// This connection empties every second response to a fetch, as a broker does for a quota.
	var fetches atomic.Int64
	w.options = append(w.options, kgo.MaxVersions(kversion.V2_5_0()), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		return rewritingConn{c, func(request []byte) {
			if request[5] == 1 && fetches.Add(1)%2 == 1 {
				binary.BigEndian.PutUint64(request[len(request)-26:], uint64(w.offset(operate.AtEnd, "t"))) // the offset of its only partition
			}
		}}, err
	}))
	url, tokens := w.serveOwn(console.Options{})
	limited := w.newUser(url)
	limited.do("/?token="+<-tokens, nil)
	if lines := strings.Count(limited.do("/topics/t/export?format=JSON+Lines", nil).body, "\n"); lines < 181 || fetches.Load() < 2 {
		t.Errorf("the export has %d records after %d fetches, want at least 181 after 2", lines, fetches.Load())
	}
}

type rewritingConn struct {
	net.Conn
	rewrite func(request []byte)
}

func (c rewritingConn) Write(b []byte) (int, error) {
	c.rewrite(b)
	return c.Conn.Write(b)
}

func TestPagesFromTheEndDoNotMoveOn(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, false, nil)
	w.createTopic("t", 1, 1)
	for range 9 {
		w.produce(&kgo.Record{Topic: "t"})
	}
	// The cursor has offset 5 of partition 0.
	if got := w.newUser(w.url).pageThrough("/topics/t/records?from=end&cursor=AAU"); len(got) != 4 {
		t.Errorf("got %v, want the records from the cursor on", got)
	}
}
