package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"
)

func TestConsoleCommandServesItsLinkOnce(t *testing.T) {
	node := startBroker(t, nil)
	fails(t, 1, "--port 70000", "console", "--port", "70000")
	fails(t, 1, "choose another --port", "console", "--port", strings.Split(node.Admin(), ":")[1])
	fails(t, 1, "schema registry", "console", "--registry", "ftp://registry")
	ctx, cancel := context.WithCancel(t.Context())
	lines, out := io.Pipe()
	ended, links := make(chan error, 1), make(chan string, 3)
	go func() {
		ended <- newApp(strings.NewReader(""), out, io.Discard).RunContext(ctx, []string{"kraftgo", "console", "--read-only"})
		out.Close()
	}()
	go func() {
		defer close(links)
		for scanner := bufio.NewScanner(lines); scanner.Scan(); {
			links <- scanner.Text()
		}
	}()
	link := <-links
	for _, want := range []string{"kraftgo topic create orders --partitions 6 -b " + node.Client(), "Each link works once"} {
		jar, _ := cookiejar.New(nil) // returns no error
		response, err := (&http.Client{Jar: jar}).Get(link)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body) // a short one fails below
		if response.Body.Close(); !strings.Contains(string(body), want) || strings.Contains(string(body), "/change/") {
			t.Errorf("the page has a link to a change, or lacks %q:\n%s", want, body)
		}
	}
	if next := <-links; next == link || !strings.HasPrefix(next, "http://127.0.0.1:") {
		t.Errorf("after %s the command prints %q, want another link", link, next)
	}
	if cancel(); <-ended != nil {
		t.Error("the command fails when it is interrupted")
	}
}
