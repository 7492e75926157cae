//go:build !race

package console_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// TestScreenshots writes pictures of all pages into the directory CONSOLE_SCREENSHOTS. The cluster is busy for
// CONSOLE_SECONDS before.
func TestScreenshots(t *testing.T) {
	dir := os.Getenv("CONSOLE_SCREENSHOTS")
	if dir == "" {
		t.Skip("needs CONSOLE_SCREENSHOTS")
	}
	seconds, _ := strconv.Atoi(os.Getenv("CONSOLE_SECONDS")) // 0 after an error
	w := startWorld(t, 3, true, withBackup(t, map[string]string{"offsets.topic.replication.factor": "3", "transaction.state.log.replication.factor": "3", "min.insync.replicas": "2", "console.cluster.name": "production", "console.cluster.color": "red"}))
	b := w.openBrowser()
	b.shoot(dir, "login", "/login")
	b.submit("form", values("user", "admin", "password", w.password))
	b.shoot(dir, "empty", "/")
	b.shoot(dir, "no-mirrors", "/mirrors")
	w.startMirror()
	stop := w.keepBusy()
	defer stop()
	w.fillShopSchemas()
	b.open("/group?name=invoicing")
	<-time.After(time.Duration(max(seconds, 25)) * time.Second)
	pages := [][2]string{
		{"overview", "/"}, {"topics", "/topics"}, {"topic", "/topics/orders"}, {"records", "/topics/orders/records"}, {"search", "/topics/orders/records?value=refunded&key=/7$/"},
		{"record", "/topics/orders/record?partition=1&offset=12"}, {"groups", "/groups"}, {"group", "/group?name=invoicing"}, {"brokers", "/brokers"},
		{"security", "/security?who=billing&what=read&type=topic&name=orders"}, {"transactions", "/transactions"}, {"create", "/change/create-topic"}, {"kick", "/change/kick?group=invoicing"},
		{"mirrors", "/mirrors"}, {"mirror", "/mirror?name=old"}, {"cut-over", "/change/cut-over?mirror=old"}, {"fail-over", "/change/fail-over?mirror=old"},
		{"backup", "/backup"}, {"restore", "/change/restore?topic=orders"}, {"delete", "/change/delete-topic?topic=orders"},
		{"schemas", "/schemas"}, {"subject", "/subject?name=returns-value"}, {"diff", "/subject/diff?name=returns-value"}, {"check", "/subject/check?name=returns-value"},
		{"schema", "/schema?id=3"}, {"validated", "/topics/returns"}, {"decoded", "/topics/returns/records"}, {"decoded-record", "/topics/returns/record?partition=0&offset=1"},
		{"broker", "/broker?id=1"}, {"clients", "/clients"}, {"client", "/client?id=kgo"}, {"connect", "/connect"}, {"connector", withQuery("/connector", "name", hostileConnector)},
	}
	for _, p := range pages {
		b.shoot(dir, p[0], p[1])
	}
	b.open("/subject/check?name=returns-value")
	b.submit("#check form", values("schema", orderSchema(`{"name":"city","type":"int"}`, `{"name":"zip","type":"int"}`)))
	b.shoot(dir, "verdict", "")
	b.do(chromedp.EmulateViewport(390, 800))
	for _, p := range slices.Concat(pages[:4], pages[6:8], pages[14:15], pages[20:]) {
		b.shoot(dir, "narrow-"+p[0], p[1])
	}
	b.do(chromedp.EmulateViewport(1360, 900))
	w.nodes[2].Stop()
	for _, p := range pages[:11] {
		b.shoot(dir, "down-"+p[0], p[1])
	}
}

// shoot takes pictures of a path, or of the present page if that is "".
func (b *browser) shoot(dir, name, path string) {
	if path != "" {
		b.open(path)
	}
	wait.Until(b.T, "all parts have loaded", func() bool { return b.eval(`document.querySelector(".loading")`) == "null" })
	if name == "topics" || name == "topic" {
		<-time.After(3 * time.Second) // for the rates
	}
	if b.eval("document.documentElement.scrollWidth > innerWidth") == "true" {
		b.Errorf("%s is wider than the window", name)
	}
	for _, scheme := range []string{"light", "dark"} {
		_, err := chromedp.Call(b.tab, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
		b.check(err)
		picture, err := chromedp.Run(b.tab, chromedp.FullScreenshot(100))
		b.check(err)
		b.check(os.WriteFile(filepath.Join(dir, name+"-"+scheme+".png"), picture, 0o666))
	}
}

// fillShopSchemas adds the topic returns, whose records have schemas.
func (w *world) fillShopSchemas() {
	w.createTopic("returns", 1, 3, "schema.validation.value=full")
	w.register("common/money.avsc", subjects.Schema{Text: moneySchema})
	first := w.register("returns-value", subjects.Schema{Text: orderSchema(cityField)})
	second := w.register("returns-value", subjects.Schema{
		Text: orderSchema(cityField, priceField), References: []subjects.Reference{{Name: "Money", Subject: "common/money.avsc", Version: 1}},
		Metadata: []byte(`{"properties":{"owner":"storefront"}}`),
	})
	w.register("payments-value", subjects.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message Payment { int64 cents = 1; }`})
	w.check(w.registry().SetLevel(w.ctx, "payments-value", "FULL_TRANSITIVE"))
	w.produce(&kgo.Record{Topic: "returns", Key: []byte("return-1"), Value: framed(first.ID, "\x08Oslo")}, &kgo.Record{Topic: "returns", Key: []byte("return-2"), Value: framed(second.ID, "\x08Rome\x02\x64")})
}

// keepBusy writes and reads the made-up data of a shop, until stop is called.
func (w *world) keepBusy() (stop func()) {
	rates := map[string]float64{"orders": 60, "payments": 25, "page-views": 220, "inventory": 4, "shipments": 9} // in a tenth of a second
	for name, rate := range rates {
		w.createTopic(name, 3+3*int32(rate/60), 3, "retention.ms=259200000", "segment.ms=43200000")
	}
	w.addUser("billing", "read topic orders", "read group invoicing")
	w.addUser("storefront", "produce topic orders", "write topic page-* from 10.0.0.0/8")
	w.check(access.SetQuotas(w.ctx, w.cluster, map[string]*string{"user": new("storefront")}, map[string]float64{"producer_byte_rate": 20e6}))
	w.openTransaction("payments-1", "payments")
	ctx, cancel := context.WithCancel(w.ctx)
	var running sync.WaitGroup
	producer, begin := w.client(kgo.ProducerLinger(20*time.Millisecond)), time.Now()
	running.Go(func() {
		for random, n := rand.New(rand.NewPCG(1, 2)), 0; ctx.Err() == nil; <-time.After(100 * time.Millisecond) {
			wave := 1 + .35*math.Sin(time.Since(begin).Seconds()/21) + .15*math.Sin(time.Since(begin).Seconds()/7)
			for topic, rate := range rates {
				for range int(rate * wave) {
					n++
					value := fmt.Sprintf(`{"id":%d,"status":%q,"total":%.2f,"customer":{"id":%d,"country":"DE"},"items":[{"sku":"A-%d","quantity":2}],"gift":false}`,
						n, []string{"paid", "paid", "shipped", "refunded"}[random.IntN(4)], 200*random.Float64(), random.IntN(9000), random.IntN(900))
					producer.TryProduce(ctx, &kgo.Record{Topic: topic, Key: fmt.Append(nil, "order-", n), Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "source", Value: []byte("storefront")}}}, nil)
				}
			}
		}
	})
	for i, group := range []string{"invoicing", "invoicing", "fraud-check", "analytics", "warehouse"} {
		options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics([]string{"orders", "orders", "payments", "page-views", "shipments"}[i]), kgo.ClientID(group), kgo.AutoCommitInterval(time.Second)}
		if i > 2 {
			options = append(options, kgo.ServerSideBalancer())
		}
		consumer := w.client(options...)
		running.Go(func() {
			for ; ctx.Err() == nil; <-time.After(100 * time.Millisecond) {
				consumer.PollRecords(ctx, []int{28, 28, 100, 1000, 100}[i])
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}
