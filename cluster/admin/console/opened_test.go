//go:build !race

package console_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	permissions "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

func TestBrowserOpensRowsAndCopiesFromThem(t *testing.T) {
	chromium(t)
	t.Parallel()
	w, _ := startSingleNode(t)
	w.createTopic("t", 1, 1, "retention.ms=-1")
	long := strings.Repeat("\u00e4", 1500)
	value := `{"a b":"x\u0022` + "\u202e" + `","long":"` + long + `", "n":12345678901234567890,"o":{"p": [1]},"same":1}`
	at := time.Date(2026, 1, 1, 23, 30, 0, 0, time.UTC)
	w.produce(&kgo.Record{Topic: "t", Timestamp: at, Value: []byte(`{"n":1,"same":1}`)}, &kgo.Record{Topic: "t", Timestamp: at.Add(time.Hour), Value: []byte(value)})
	var tokens chan string
	w.url, tokens = w.serveOwn(console.Options{}) // its sessions have a base
	b := w.openBrowser()
	b.open("/?token=" + <-tokens)
	b.allowClipboard()
	b.open("/topics/t/records")
	b.want("12345678901234567890")
	b.clickOn("td.field", "")
	b.want("Copy link")
	for _, c := range [][3]string{{`"a b"`, "c", "x\"\u202e"}, {`"a b"`, "p", `"a b"`}, {"long", "c", long}, {"n", "c", "12345678901234567890"}, {"o", "c", `{"p": [1]}`}, {"o.p[0]", "p", "o.p[0]"}} {
		if b.eval(`document.activeElement.closest("[data-path]")?.dataset.path`) != c[0] {
			b.moveTo(`e.closest("[data-path]")?.dataset.path == %s`, c[0])
		}
		b.shortcut(c[1])
		b.wantCopied(c[2])
	}
	const placeOfSwitch = `document.querySelector(".switch").getBoundingClientRect().x`
	place := b.eval(placeOfSwitch)
	b.clickOn("[data-take=link]", "")
	b.wantCopied(w.url + "/topics/t/record?offset=1&partition=0")
	b.eval("navigator.clipboard.writeText = undefined") // as without TLS
	b.clickOn("[data-take=all]", "")
	b.wantCopied(value)
	if now := b.eval(placeOfSwitch); now != place {
		t.Errorf("copying has moved the switch from %s to %s, so a click can miss it", place, now)
	}
	b.clickOn(".switch label", "Hex")
	b.want("7b 22 61 20")
	b.press(kb.ArrowLeft)
	b.await(`document.querySelector(".raw").checkVisibility() && !document.querySelector(".hex").checkVisibility() && !document.querySelector(".tree").checkVisibility()`)
	b.shortcut("Escape")
	b.await(`!document.querySelector(".opened") && document.activeElement.ariaExpanded == "false"`)
	b.press(kb.Enter)
	b.want("Copy link")
	b.pointAt("[data-path=same]", "")
	b.clickOn("[data-column]", "")
	b.await(`new URLSearchParams(location.search).get("columns") == %s`, `"a b", long, n, o.p, same`)

	_, err := chromedp.Call(b.tab, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Tokyo"})
	w.check(err)
	b.open("/topics/t/records")
	b.want("Time (Asia/Tokyo)", "2026-01-02 08:30:00.000+09:00")
	b.submit("#query form", values("from", "2026-01-02 09:00"))
	if b.want("2026-01-02 09:30:00.000"); b.rows() != 1 || b.eval(`document.querySelector("[name=from]").value`) != "2026-01-02 09:00+09:00" {
		t.Errorf("a local time leads to %s with %d records, want its zone in the URL, and one record", b.eval("location.href"), b.rows())
	}
	b.open("/topics/t/record?partition=0&offset=0")
	b.want("Time (Asia/Tokyo)", "2026-01-02 08:30:00.000")
	for _, text := range []string{b.eval(`document.querySelector("time").innerText.replace(":30:", ":31:")`), "2026-01-02 8:31"} {
		b.open("/change/trim?topic=t")
		b.want("without a zone is in Asia/Tokyo")
		b.submit("#change form", values("until", text))
		b.want("at 1 offset will be permanently deleted", "+09:00")
	}
	b.open("/topics/t/records?from=2026-01-02")
	b.await(`document.querySelector("[name=from]").value == "2026-01-02 00:00Z"`)
	b.open("/topics/t/records?live=1&where=n+%3D+2")
	b.want("Waiting for records")
	w.produce(&kgo.Record{Topic: "t", Timestamp: at.Add(2 * time.Hour), Value: []byte(`{"n":2,"m":"late"}`)}, &kgo.Record{Topic: "t", Value: []byte(`{"n":2,"m":"later"}`)})
	b.want("Time (Asia/Tokyo)", "2026-01-02 10:30:00.000")
	b.await(`document.querySelector("th.field span")?.innerText == "m"`)
	b.clickOn("[data-zone]", "Show UTC")
	b.want("Time (UTC)", "2026-01-02 01:30:00.000")
	b.open("/topics/t/records")
	b.want("Time (UTC)", "2026-01-01 23:30:00.000Z", "Show local time")

	w.fillQueue()
	w.produce(letter("jobs", 1, []byte("\x81\xa1s\xa6needle")))
	b.open(withQuery("/dead-letters", "group", hostileShare))
	b.want("jobs:0@0", `{"s":"needle"}`)
	b.clickOn(".filter [type=search]", "")
	b.press("needle" + kb.Enter)
	b.await(`document.querySelectorAll("tbody tr").length == 1`)
}

func (b *browser) allowClipboard() {
	for _, name := range []string{"clipboard-read", "clipboard-write"} {
		_, err := chromedp.CallBrowser(b.tab, permissions.SetPermission, permissions.SetPermissionParams{Permission: &permissions.PermissionDescriptor{Name: name}, Setting: "granted", Origin: b.url})
		b.check(err)
	}
	_, err := chromedp.Call(b.tab, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true})
	b.check(err)
}

func (b *browser) wantCopied(want string) {
	b.Helper()
	b.eventually(fmt.Sprintf("the clipboard has %.100q", want), func() error {
		got, err := chromedp.Run(b.tab, chromedp.Evaluate[string]("navigator.clipboard.readText()", chromedp.EvalAwaitPromise))
		if err == nil && got != want {
			err = fmt.Errorf("it has %.100q", got)
		}
		return err
	})
}

func (b *browser) press(keys string) { b.do(chromedp.KeyEvent(keys)) }

// shortcut presses a key without typing it, which chromedp would do although the script prevents that.
func (b *browser) shortcut(key string, modifiers ...chromedp.Modifier) {
	b.Helper()
	_, err := chromedp.Call(b.tab, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "keyDown", Key: key, Modifiers: int64(append(modifiers, 0)[0])})
	b.check(err)
}

// moveTo presses j until a condition holds for the element e with the focus.
func (b *browser) moveTo(condition, argument string) {
	b.Helper()
	for range 20 {
		if b.shortcut("j"); b.eval("(e => "+condition+")(document.activeElement)", argument) == "true" {
			return
		}
	}
	b.Fatalf("the key j does not lead to %s", argument)
}

// pointAt moves the mouse to the beginning of the first element with a selector and a text.
func (b *browser) pointAt(selector, text string) (x, y float64) {
	b.Helper()
	_, err := fmt.Sscan(b.eval(`(e => { e.scrollIntoView({block: "center"}); const r = e.getBoundingClientRect(); return (r.x + 10) + " " + (r.y + r.height / 2) })`+
		`([...document.querySelectorAll(%s)].find(e => e.innerText.includes(%s)))`, selector, text), &x, &y)
	b.check(err)
	b.do(chromedp.MouseEvent("mouseMoved", x, y))
	return x, y
}

func (b *browser) clickOn(selector, text string) {
	b.Helper()
	b.do(chromedp.MouseClickXY(b.pointAt(selector, text)))
}

// await waits until an expression is true on a page that has loaded.
func (b *browser) await(expression string, args ...any) {
	b.Helper()
	expression = script(expression, args...)
	wait.Until(b.T, expression, func() bool {
		holds, _ := chromedp.Run(b.tab, chromedp.Evaluate[bool](`document.readyState == "complete" && Boolean(`+expression+`)`)) // fails while the page loads
		return holds
	})
}
