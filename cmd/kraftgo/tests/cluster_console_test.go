package tests

import (
	"bufio"
	"io"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestConsoleCommandServesItsLinkOnce(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	sh.Fails(t, 1, "--port 70000", "console", "--port", "70000")
	sh.Fails(t, 1, "choose another --port", "console", "--port", strings.Split(node.Admin(), ":")[1])
	sh.Fails(t, 1, "schema registry", "console", "--registry", "ftp://registry")
	links := startConsole(t, sh, "--read-only")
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
}

// startConsole runs the command until the end of the test, and returns the lines that it prints.
func startConsole(t *testing.T, sh *commandtest.Shell, args ...string) <-chan string {
	lines, out := io.Pipe()
	var stderr commandtest.LockedBuffer
	ended, links := make(chan int, 1), make(chan string, 10)
	go func() {
		ended <- sh.RunWith(t.Context(), strings.NewReader(""), out, &stderr, append([]string{"console"}, args...)...)
		out.Close()
	}()
	go func() {
		defer close(links)
		for scanner := bufio.NewScanner(lines); scanner.Scan(); {
			links <- scanner.Text()
		}
	}()
	t.Cleanup(func() {
		if code := <-ended; code != 0 {
			t.Errorf("the command fails: exit %d, %s", code, &stderr)
		}
	})
	return links
}

func TestConsoleCommandSwitchesBetweenProfiles(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	for _, name := range []string{"prod", "test"} {
		node := sh.StartBroker(t, nil)
		sh.Must(t, "", "topic", "create", "in-"+name)
		sh.Must(t, "", "profile", "set", name, "-b", node.Client())
	}
	sh.Fails(t, 1, "does not go with profiles", "console", "prod", "--connect", "http://127.0.0.1:1")
	sh.Fails(t, 1, "want one of red", "console", "prod:pink")
	jar, _ := cookiejar.New(nil) // returns no error
	base := ""
	get := func(url, site string, texts ...string) {
		t.Helper()
		request, _ := http.NewRequest(http.MethodGet, url, nil) // a wrong URL fails below
		request.Header = http.Header{"Sec-Fetch-Site": {site}, "Sec-Fetch-Dest": {"document"}}
		response, err := (&http.Client{Jar: jar}).Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		if commandtest.WantTexts(t, string(body), texts...); response.StatusCode == http.StatusOK {
			base = strings.TrimSuffix(response.Request.URL.String(), "/")
		}
	}
	get(<-startConsole(t, sh, "prod:red", "test"), "none", `"cluster red"`, "produce in-prod --profile prod", "Switch to test")
	get(base+"/switch?to=test", "cross-site", "There is no such cluster")
	get(strings.Split(base, "/s/")[0]+"/switch?to=test", "same-origin", "This browser has no session")
	get(base+"/switch?to=test", "same-origin", "produce in-test --profile test", "Switch to prod")
	get(base+"/switch?to=prod", "same-origin", "produce in-prod --profile prod")
}
