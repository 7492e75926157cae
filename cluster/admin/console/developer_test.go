//go:build !race

package console_test

import (
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// orderTopic is a topic with orders, as CloudEvents or in Avro.
type orderTopic struct {
	name, statusPath, idPath string
	value                    func(n int, status string, at time.Time) []byte
}

// The last recentOrders of a topic are of the last hour.
const recentOrders = 1000

func (w *world) fillOrders(count int) []orderTopic {
	id := w.register("avro-value", subjects.Schema{Text: orderSchema(`{"name":"orderId","type":"string"}`,
		`{"name":"status","type":{"type":"enum","name":"Status","symbols":["PAID","SHIPPED","FAILED"]}}`, `{"name":"amount","type":"long"}`, cityField)}).ID
	topics := []orderTopic{
		{"events", "data.status", "data.orderId", func(n int, status string, at time.Time) []byte {
			return []byte(strings.Replace(string(cloudEvent(n, at)), orderStatus(n), status, 1))
		}},
		{"avro", "status", "orderId", func(n int, status string, _ time.Time) []byte {
			name := fmt.Sprint("order-", n)
			data := append(binary.AppendVarint(framed(id, ""), int64(len(name))), name...)
			data = binary.AppendVarint(data, int64(slices.Index([]string{"PAID", "SHIPPED", "FAILED"}, status)))
			return append(binary.AppendVarint(data, int64(n%200)), "\x08Oslo"...)
		}},
	}
	now := time.Now()
	for _, topic := range topics {
		w.createTopic(topic.name, 3, 1)
		producer := w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(256<<10))
		promise := kgo.AbortingFirstErrPromise(producer)
		for n := range count {
			at := now.Add(-time.Duration(count-n) * 100 * time.Millisecond)
			if n < count-recentOrders {
				at = at.Add(-2 * time.Hour)
			}
			producer.Produce(w.ctx, &kgo.Record{
				Topic: topic.name, Partition: int32(n % 3), Timestamp: at, Key: binary.BigEndian.AppendUint64(nil, uint64(n)), Value: topic.value(n, orderStatus(n), at),
				Headers: []kgo.RecordHeader{{Key: "source", Value: []byte("checkout")}},
			}, promise.Promise())
		}
		w.check(promise.Err())
	}
	return topics
}

// A developer finds the failed orders of the last hour, copies the id of one, corrects it and sends it again.
//
// CONSOLE_RECORDS is the size of each topic, a multiple of 1000. With it, the test also logs the rates of searches.
// CONSOLE_AXE is the path of axe-core's axe.min.js, which then checks the pages. CONSOLE_SCREENSHOTS gets pictures of them.
func TestBrowserCorrectsAFailedOrder(t *testing.T) {
	chromium(t)
	t.Parallel()
	count, err := strconv.Atoi(os.Getenv("CONSOLE_RECORDS"))
	if err != nil {
		count = 3 * recentOrders
	}
	w, u := startSingleNode(t)
	topics := w.fillOrders(count)
	b := w.openBrowser()
	b.allowClipboard()
	for _, topic := range topics {
		if os.Getenv("CONSOLE_RECORDS") != "" {
			u.logSearchRates(topic, count)
		}
		first := count - recentOrders + 7
		for _, correct := range []func(orderTopic, int) []func(){b.correctByMouse, b.correctByKeyboard} {
			b.open("/topics/" + topic.name + "/records")
			b.want(topic.idPath, topic.statusPath)
			actions := correct(topic, first)
			if len(actions) > 10 {
				t.Errorf("it takes %d actions, want at most 10", len(actions))
			}
			for _, action := range actions {
				action()
			}
			b.await(`document.querySelector("#result")`)
			b.want("The record was written to partition " + fmt.Sprint(first%3))
			b.wantCorrected(topic, first)
			first += 100
		}
	}
	if os.Getenv("CONSOLE_AXE") != "" || os.Getenv("CONSOLE_SCREENSHOTS") != "" {
		b.inspectRecordPages()
	}
}

// An action fills in a field, or presses a link, a button or its key. The keys that only move the focus belong to the next action.
func (b *browser) correctByMouse(topic orderTopic, n int) []func() {
	id := fmt.Sprint("order-", n)
	return []func(){
		func() { b.clickOn("[name=where]", ""); b.press(topic.statusPath + " = FAILED") },
		func() { b.clickOn("[name=from]", ""); b.press("-1h") },
		func() { b.clickOn("#query button", "Show"); b.wantFailedOrders() },
		func() { b.clickOn("td.field", id); b.want("Copy link") },
		func() {
			b.pointAt(fmt.Sprintf(`[data-path=%q]`, topic.idPath), "")
			b.clickOn(".tools:not([hidden]) button", "Copy")
			b.wantCopied(id)
		},
		func() { b.clickOn(".opened a", "Edit and send again"); b.awaitForm() },
		b.correctStatus,
		func() { b.clickOn("#change button", "Review"); b.awaitReview(topic) },
		func() { b.clickOn("#change button", "Write") },
	}
}

func (b *browser) correctByKeyboard(topic orderTopic, n int) []func() {
	id := fmt.Sprint("order-", n)
	return []func(){
		func() { b.shortcut("w"); b.press(topic.statusPath + " = FAILED") },
		func() { b.press(kb.Tab + "-1h") },
		func() { b.press(kb.Enter); b.wantFailedOrders() },
		func() {
			b.moveTo(`e.closest("tr")?.innerText.includes(%s)`, id)
			b.press(kb.Enter)
			b.want("Copy link")
		},
		func() {
			b.moveTo(`e.parentElement.dataset.path == %s`, topic.idPath)
			b.shortcut("c")
			b.wantCopied(id)
		},
		func() { b.shortcut("e"); b.awaitForm() },
		b.correctStatus,
		func() { b.shortcut("Enter", chromedp.ModifierCtrl); b.awaitReview(topic) },
		func() { b.shortcut("Enter", chromedp.ModifierCtrl) },
	}
}

func (b *browser) wantFailedOrders() {
	b.Helper()
	b.await(`location.search.includes("where=") && document.querySelector(".records").dataset.search == ""`)
	if b.rows() != recentOrders/100 {
		b.Fatalf("the page has %d orders, want %d", b.rows(), recentOrders/100)
	}
}

func (b *browser) awaitForm() { b.await(`document.activeElement.name == "value"`) }

// correctStatus types over the status, as after a double click on it or a selection with the arrow keys.
func (b *browser) correctStatus() {
	b.eval(`(e => e.setSelectionRange(e.value.indexOf("FAILED"), e.value.indexOf("FAILED") + 6))(document.activeElement)`)
	b.press("PAID")
}

func (b *browser) awaitReview(topic orderTopic) {
	b.Helper()
	b.await(`location.pathname.endsWith("/review")`)
	b.want(topic.statusPath + ` changes from "FAILED" to "PAID"`)
}

// wantCorrected compares the record on the present page with what the producer would have written.
func (b *browser) wantCorrected(topic orderTopic, n int) {
	b.Helper()
	u, place := b.newUser(b.url), "/topics/"+topic.name+"/download"+b.eval("location.search")
	value := u.do(place, nil)
	at, _ := time.Parse(time.RFC3339, strings.Join(value.find(`"time":"([^"]*)"`), "")) // Avro has none
	if key := u.do(place+"&part=key", nil).body; value.body != string(topic.value(n, "PAID", at)) || key != string(binary.BigEndian.AppendUint64(nil, uint64(n))) {
		b.Errorf("the corrected record is %q: %q, want order %d with the status PAID", key, value.body, n)
	}
}

// logSearchRates searches a whole topic for one order, by text and by field, and for none by a comparison.
func (u *user) logSearchRates(topic orderTopic, count int) {
	queries := [][]string{{"value", `"order-77"`}, {"where", topic.idPath + " = order-77"}, {"where", strings.Replace(topic.statusPath, "status", "amount", 1) + " > 1000"}}
	rates := make([][]int, len(queries))
	for range 5 {
		for i, query := range queries {
			begin := time.Now()
			if found := u.pageThrough(withQuery("/topics/"+topic.name+"/records", query...)); len(found) != []int{1, 1, 0}[i] {
				u.Errorf("%q finds %v", query, found)
			}
			rates[i] = append(rates[i], int(float64(count)/time.Since(begin).Seconds()))
		}
	}
	for i, query := range queries {
		slices.Sort(rates[i])
		u.Logf("%s, %s %s: %d records per second, the median of %v", topic.name, query[0], query[1], rates[i][2], rates[i])
	}
}

// inspectRecordPages gives the pages of records to axe-core, and takes their pictures.
func (b *browser) inspectRecordPages() {
	for _, width := range []int64{1360, 390} {
		b.do(chromedp.EmulateViewport(width, 900))
		inspect := func(name string) {
			b.checkAccessibility(name)
			if dir := os.Getenv("CONSOLE_SCREENSHOTS"); dir != "" {
				b.shoot(dir, fmt.Sprint(name, "-", width), "")
			}
		}
		for _, topic := range []string{"events", "avro"} {
			b.open("/topics/" + topic + "/records?until=3")
			b.want("order-")
			inspect(topic)
			b.clickOn("td a", "")
			b.want("Copy link")
			b.pointAt("[data-path$=status]", "")
			inspect(topic + "-open")
			b.follow(".opened a[href*=produce]", "")
			b.want("Review")
			inspect(topic + "-edit")
		}
		b.open("/change/produce?topic=avro")
		b.want("Review")
		b.submit("#change form", values("valueas", "json"))
		b.want("Warning")
		inspect("plain-json")
		b.open("/topics/events/record?partition=0&offset=0")
		b.want("Copy link")
		inspect("event")
	}
}

func (b *browser) checkAccessibility(name string) {
	if os.Getenv("CONSOLE_AXE") == "" {
		return
	}
	axe, err := os.ReadFile(os.Getenv("CONSOLE_AXE"))
	b.check(err)
	b.do(chromedp.Evaluate[chromedp.Void](string(axe)))
	for _, scheme := range []string{"light", "dark"} {
		_, err := chromedp.Call(b.tab, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
		b.check(err)
		findings, err := chromedp.Run(b.tab, chromedp.Evaluate[[]string](
			`axe.run().then(r => r.violations.map(v => [v.impact, v.id, v.nodes.length, v.nodes[0].html, v.nodes[0].failureSummary].join(" ")))`, chromedp.EvalAwaitPromise))
		b.check(err)
		for _, finding := range findings {
			if b.Logf("%s, %s: %s", name, scheme, finding); strings.HasPrefix(finding, "serious") || strings.HasPrefix(finding, "critical") {
				b.Fail()
			}
		}
	}
}
