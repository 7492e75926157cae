//go:build !race

package console_test

import (
	"testing"

	"github.com/chromedp/chromedp"
)

func TestSignOnInABrowserBehindAProxy(t *testing.T) {
	chromium(t)
	t.Parallel()
	w, _ := startWithSignOn(t)
	b := w.openBrowser()
	b.do(chromedp.Navigate(w.url + ordersPage))
	b.follow("a.button", "Log in at 127.0.0.1")
	b.awaitURL(ordersPage)
	b.want("alice", "first order")
	if keys := b.eval("Object.keys(localStorage)"); keys != "base"+publicRoot {
		t.Errorf("the local storage has the keys %q, want one that other consoles of the host do not use", keys)
	}
	b.do(chromedp.Navigate(w.url + "/groups")) // a bookmark
	b.awaitURL("/groups")
	b.want("alice")
	b.follow(".account form button", "Log out")
	b.want("You are logged out", "Log out there too")
}
