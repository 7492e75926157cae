package sso

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/oauth2"

	"github.com/kraftgo/kraftgo/cluster/host/ports"
)

const (
	// DefaultLoopbackURL is a value for [Options.RedirectURL] with [LogInBrowser]. It gets a free port.
	DefaultLoopbackURL = "http://127.0.0.1/callback"

	browserTimeout = 10 * time.Minute
)

// LogInBrowser calls prompt with a page that the person must open on this machine. It returns when the
// provider has sent the browser back to o.RedirectURL, at which it listens until then (RFC 8252).
func LogInBrowser(ctx context.Context, o Options, prompt func(page string)) (Tokens, error) {
	listener, redirectURL, err := listenOnLoopback(o.RedirectURL)
	if err != nil {
		return Tokens{}, err
	}
	defer listener.Close()
	o.RedirectURL = redirectURL
	p, err := New(o)
	if err != nil {
		return Tokens{}, err
	}
	attempt := Attempt{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier()}
	page, err := p.AuthURL(ctx, attempt)
	if err != nil {
		return Tokens{}, err
	}
	queries := make(chan url.Values, 1)
	server := &http.Server{Handler: callbackHandler(attempt, queries), ReadHeaderTimeout: RequestTimeout}
	defer server.Close()
	go func() { _ = server.Serve(listener) }() // it ends with Close
	prompt(page)
	select {
	case query := <-queries:
		return p.Exchange(ctx, attempt, query)
	case <-time.After(browserTimeout):
		return Tokens{}, fmt.Errorf("no browser has come back in ten minutes. Check that the provider allows the redirect URI %s", redirectURL)
	case <-ctx.Done():
		return Tokens{}, ctx.Err()
	}
}

// ParseLoopbackURL returns an error unless [LogInBrowser] can listen at a URL.
func ParseLoopbackURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" || checkURL(text) != nil || u.Fragment != "" {
		return nil, errors.New("want http and an address of this machine alone, such as http://localhost:8400/callback")
	}
	return u, nil
}

// listenOnLoopback returns a listener for a URL, and the URL with the listener's port.
func listenOnLoopback(text string) (net.Listener, string, error) {
	u, err := ParseLoopbackURL(text)
	if err != nil {
		return nil, "", err
	}
	host := u.Hostname()
	if host == "localhost" { // a resolver could answer with an address that other machines reach
		host = "127.0.0.1"
	}
	listener, err := ports.Listen(net.JoinHostPort(host, cmp.Or(u.Port(), "0")))
	if err != nil {
		return nil, "", fmt.Errorf("%w; end the program that has the port, or choose another redirect URL", err)
	}
	_, port, _ := net.SplitHostPort(listener.Addr().String()) // a TCP address has one
	u.Host = net.JoinHostPort(u.Hostname(), port)
	return listener, u.String(), nil
}

// callbackHandler passes on the query of the provider's response. Other requests do not end the login,
// since any web page can send one.
func callbackHandler(a Attempt, queries chan<- url.Values) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !isSame(r.URL.Query().Get("state"), a.State) {
			http.Error(w, "This is not the login that kraftgo waits for. Open the last page that it has printed.", http.StatusBadRequest)
			return
		}
		// The browser must have the whole page before the server closes.
		const text = "kraftgo has the provider's response. Close this page, and see the result in your terminal.\n"
		w.Header().Set("Content-Length", fmt.Sprint(len(text)))
		w.Header().Set("Cache-Control", "no-store")
		fmt.Fprint(w, text)
		_ = http.NewResponseController(w).Flush() // fails if the browser has gone
		select {
		case queries <- r.URL.Query():
		default:
		}
	}
}
