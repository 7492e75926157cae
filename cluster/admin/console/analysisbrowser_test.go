//go:build !race

package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

func TestBrowserAnalyzesATopicWithTheUsersRights(t *testing.T) {
	chromium(t)
	t.Parallel()
	w := startWorld(t, 1, true, nil)
	w.createTopic("orders", 4, 1)
	var records []*kgo.Record
	for i := range 2000 {
		r := &kgo.Record{Topic: "orders", Key: fmt.Appendf(nil, "key%d", i%100), Value: make([]byte, i), Partition: int32(i % 4)}
		if i%2 == 0 {
			r.Key = []byte(hostile)
			r.Partition = int32(i / 1998)
		}
		records = append(records, r)
	}
	w.check(w.client(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(w.ctx, records...).FirstErr())
	w.addUser("reader", "read topic orders")
	w.addUser("viewer", "describe topic orders")
	const page = "/topics/orders/analysis"
	b := w.openBrowser()
	b.open(page)
	b.submit("form", values("user", "viewer", "password", userPassword))
	b.open(page)
	b.want("kraftgo acl grant viewer read topic orders")

	// The page has no form for this user, but its request can be made by hand.
	viewer := w.logIn("viewer", userPassword)
	viewer.lack(viewer.do(page, values("from", "start")), "key1", "2,000")

	b.follow("button", "Log out")
	b.submit("form", values("user", "reader", "password", userPassword))
	b.open("/topics/orders")
	b.follow(".tabs a", "Analysis")
	b.submit("#range form", values("from", "yesterday"))
	b.want(`"yesterday"`)
	b.submit("#range form", values("from", "start"))
	b.want("2,000", hostile+"\t1,000\t50.0%\t0,1", "Keys in more than one partition: 1.", "Partition 0 has", "kraftgo topic analyze orders --from start")
	bars := b.eval(`[...document.querySelectorAll("#distribution rect")].map(r => r.textContent + "/" + (r.getBoundingClientRect().height > 0)).join(";")`)
	if !strings.HasPrefix(bars, "partition 0: 999/true;partition 1: 501/true;partition 2: 0/false;partition 3: 500/true;up to 16 B: ") || !strings.Contains(bars, "up to 4.1 KB: 18/true") {
		t.Errorf("the bars are %s, want the four partitions, and sizes from 16 B on", bars)
	}
	b.follow(".fact a", "Largest record")
	b.awaitURL("/record?offset=500&partition=1")

	// The result has keys, and does not outlast the permission.
	acls, err := syntax.ACLWords{Words: strings.Fields("reader read topic orders")}.ACLs()
	w.check(err)
	w.grant("reader", "describe topic orders")
	_, err = access.RemoveACLs(w.ctx, w.cluster, acls...)
	w.check(err)
	w.awaitMetadata()
	b.open(page)
	b.want("kraftgo acl grant reader read topic orders")
	if shown := b.eval("document.body.innerText"); strings.Contains(shown, "onerror") || strings.Contains(shown, "2,000") {
		t.Errorf("after the ACL was removed, the page shows\n%s", shown)
	}
}

// The page of a long analysis shows its progress, and then its result by itself.
func TestBrowserFollowsAndStopsAnAnalysis(t *testing.T) {
	chromium(t)
	t.Parallel()
	w := startWorld(t, 1, false, nil)
	w.createTopic("orders", 1, 1)
	value := make([]byte, 500_000)
	plain := w.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 60 {
		w.check(plain.ProduceSync(w.ctx, &kgo.Record{Topic: "orders", Key: []byte("big"), Value: value}).FirstErr())
	}
	console := map[string]*string{"client-id": new("kraftgo-console")}
	w.check(access.SetQuotas(w.ctx, w.cluster, console, map[string]float64{"consumer_byte_rate": 1_000_000}))
	w.awaitMetadata()
	b := w.openBrowser()
	b.open("/topics/orders/analysis")
	b.submit("#range form", values())
	b.want("Analyzing")
	b.follow("#figures button", "Stop")
	if shown := b.eval("document.body.innerText"); strings.Contains(shown, "Analyzing") {
		t.Errorf("after Stop, the page shows\n%s", shown)
	}
	b.submit("#range form", values())
	b.want("Analyzing", "of 60 offsets")
	w.check(access.SetQuotas(w.ctx, w.cluster, console, map[string]float64{"consumer_byte_rate": 1e12}))
	b.want("the whole topic", "big\t60\t100.0%")
}
