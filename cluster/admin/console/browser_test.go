//go:build !race

package console_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// The files with a browser are left out of builds for the race detector, for which chromedp compiles slowly.

// chromium returns the path of the browser, or skips the test.
func chromium(t *testing.T) string {
	tier.Second(t)
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("no chromium on PATH, so the console is not tested in a browser; on Debian: apt-get install chromium")
	return ""
}

// browser is a tab of Chromium. The test fails if a page throws an exception or violates its policy.
type browser struct {
	*world
	tab context.Context
}

func (w *world) openBrowser() *browser {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(chromium(w.T)), chromedp.IgnoreCertErrors, chromedp.DisableGPU, chromedp.WindowSize(1360, 900),
		chromedp.StartTimeout(time.Minute), chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	allocator, endAllocator := chromedp.NewExecAllocator(context.Background(), options...)
	tab, endTab := chromedp.NewContext(allocator)
	messages, done := chromedp.Console(tab), make(chan struct{})
	go func() {
		defer close(done)
		for m, err := range messages {
			if err != nil {
				return
			}
			if m.Source != "network" && (m.IsException() || m.Type == "error") { // the network reports each status 4xx
				w.Errorf("the browser reports at %s: %s", m.URL, m.Text)
			}
		}
	}()
	w.Cleanup(func() {
		_ = chromedp.Cancel(tab) // waits for the browser; after an error, the next calls kill it
		endTab()
		endAllocator()
		<-done
	})
	w.check(chromedp.Do(tab))
	return &browser{w, tab}
}

func (b *browser) bounded() (context.Context, context.CancelFunc) {
	return context.WithTimeout(b.tab, 40*time.Second)
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	ctx, cancel := b.bounded()
	defer cancel()
	b.check(chromedp.Do(ctx, steps...))
}

// open goes to a path below the base of the present page.
func (b *browser) open(path string) {
	b.Helper()
	b.do(chromedp.Navigate(b.url + sessionBase.FindString(b.eval("location.pathname")) + path))
}

// awaitURL waits until the script has led to a URL with some ending.
func (b *browser) awaitURL(ending string) {
	b.Helper()
	wait.Until(b.T, "the browser has loaded "+ending, func() bool {
		at, _ := chromedp.Run(b.tab, chromedp.Evaluate[string](`document.readyState == "complete" ? location.href : ""`)) // fails while the page loads
		return strings.HasSuffix(at, ending)
	})
}

// script returns an expression with its arguments as JSON in place of each %s.
func script(expression string, args ...any) string {
	for i, a := range args {
		text, _ := json.Marshal(a) // they are strings and maps of them
		args[i] = text
	}
	return fmt.Sprintf(expression, args...)
}

func (b *browser) eval(expression string, args ...any) string {
	b.Helper()
	ctx, cancel := b.bounded()
	defer cancel()
	out, err := chromedp.Run(ctx, chromedp.Evaluate[string]("String("+script(expression, args...)+")"))
	b.check(err)
	return out
}

// want waits until the page shows some texts.
func (b *browser) want(texts ...string) {
	b.Helper()
	b.eventually(fmt.Sprintf("the page shows %q", texts), func() error {
		shown := b.eval("document.body.innerText")
		for _, text := range texts {
			if !strings.Contains(shown, text) {
				return fmt.Errorf("no %q at %s in:\n%.1500s", text, b.eval("location.href"), shown)
			}
		}
		return nil
	})
	if found := b.eval(`document.querySelectorAll("body script, main img:not(.brand img), [onerror]").length`); found != "0" {
		b.Errorf("%s has %s elements that came from users' text", b.eval("location.href"), found)
	}
}

// follow clicks the first element that has a selector, and a text in its row or itself, and waits for the next page.
func (b *browser) follow(selector, text string) {
	b.Helper()
	const find = `[...document.querySelectorAll(%s)].find(e => (e.closest("tr") ?? e).innerText.includes(%s))`
	b.eventually(fmt.Sprintf("the page has %s with %q", selector, text), func() error {
		if b.eval(find, selector, text) == "undefined" {
			return fmt.Errorf("the page shows:\n%.1500s", b.eval("document.body.innerText"))
		}
		return nil
	})
	ctx, cancel := b.bounded()
	defer cancel()
	_, err := chromedp.RunResponse(ctx, chromedp.Evaluate[chromedp.Void](script(find+".click()", selector, text)))
	b.check(err)
}

// submit fills in the form of a selector, and sends it.
func (b *browser) submit(selector string, form url.Values) {
	b.Helper()
	b.eval(`Object.entries(%s).forEach(([name, [value]]) => { const e = document.querySelector(%s).elements.namedItem(name); e.type == "checkbox" ? e.checked = true : e.value = value })`, form, selector)
	b.follow(selector+" button", "")
}

func (b *browser) rows() int {
	var n int
	_, err := fmt.Sscan(b.eval(`document.querySelectorAll("tbody tr").length`), &n)
	b.check(err)
	return n
}
