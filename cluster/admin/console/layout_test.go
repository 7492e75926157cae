//go:build !race

package console_test

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestBrowserShowsNamesAndErrorsAsTheyAre(t *testing.T) {
	chromium(t)
	t.Parallel()
	w, _ := startSingleNode(t)
	w.createTopic("payments", 1, 1, "cleanup.policy=compact")
	w.createTopic("shipment-events", 1, 1)
	client := w.client(kgo.ClientID("payments-service-1"), kgo.UnknownTopicRetries(0))
	w.check(client.ProduceSync(w.ctx, &kgo.Record{Topic: "shipment-events"}, &kgo.Record{Topic: "payments", Key: []byte("k")}).FirstErr())
	if _, err := kadm.NewClient(client).CreateTopic(w.ctx, 1, 9, nil, "wide"); err == nil {
		t.Fatal("a topic with nine replicas was created, want an error")
	}
	b := w.openBrowser()
	b.do(chromedp.EmulateViewport(1280, 800))
	b.open("/clients")
	b.want("payments-service-1", "INVALID_REPLICATION_FACTOR")
	if hidden := b.eval(`(e => e.scrollWidth - e.clientWidth)(document.querySelector("#clients .scroll"))`); hidden != "0" {
		t.Errorf("%s pixels of the table are out of view, want none", hidden)
	}

	// An error may begin with the name of a topic or a setting.
	b.open("/topics/payments/records?where=a+%3D")
	b.want("want a value")
	if style := b.eval(`getComputedStyle(document.querySelector("#records .critical"), "::first-letter").textTransform`); style != "none" {
		t.Errorf("the first letter of an error has the style %s, want none", style)
	}
}
