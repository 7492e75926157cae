//go:build !race

package console_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestBrowserShowsWhereAListIsNotWhole(t *testing.T) {
	chromium(t)
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	w.produce(&kgo.Record{Topic: "t", Value: []byte("oldest")})
	b := w.openBrowser()
	b.open("/topics/t/records?live=1")
	b.want("oldest")
	b.eval(`document.querySelector("td a").click()`)
	b.want("Updates are paused")
	w.write("t", 300)
	b.eval(`document.dispatchEvent(new KeyboardEvent("keydown", {key: "Escape"}))`)
	b.want("skipped the records at 250 offsets")
	w.produce(&kgo.Record{Topic: "t", Value: []byte("later")})
	b.want("later", "skipped the records at 250 offsets")
	if below := b.eval(`document.querySelector(".gap").nextElementSibling.innerText`); !strings.Contains(below, "oldest") {
		t.Errorf("the row below the mark is %q, want the record before the gap", below)
	}

	older := u.see("/topics/t/records").find(`href="([^"]*)">Older<`)[0]
	_, err := w.admin.DeleteTopic(w.ctx, "t")
	w.check(err)
	w.createTopic("t", 1, 1)
	w.check(w.client().ProduceSync(w.ctx, &kgo.Record{Topic: "t", Value: []byte("reborn")}).FirstErr())
	b.want("reborn", "deleted and created again here")
	u.see(older, "deleted and created again since the last page")

	w.createTopic("many", 1, 1)
	w.write("many", 120)
	b.open("/topics/many/records?key=k")
	b.want("has not reached the end")
	b.follow(".more a", "Find more")
	b.follow(".more a", "Find more")
	if b.want("Searched 120 of 120"); b.eval(`document.querySelector(".more").checkVisibility()`) != "false" {
		t.Error("the end of a finished search offers more")
	}
}
