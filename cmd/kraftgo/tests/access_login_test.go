package tests

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"net/http/httptest"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/security/sso/ssotest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
)

func TestLoginByTheDeviceFlow(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	provider := ssotest.Start(t)
	_, address := sh.StartNodeWithACLs(t, provider.BrokerSettings())
	sh.Must(t, "", "topic", "create", "orders")
	sh.Must(t, "", "acl", "grant", "Group:staff", "describe", "topic", "orders")
	sh.Must(t, "", "profile", "set", "prod", "-b", address)
	store, err := connection.OpenProfiles(sh.Env())
	if err != nil {
		t.Fatal(err)
	}
	want := func(line string, code int, texts ...string) string {
		t.Helper()
		output := (&commandtest.Queue{T: t, Shell: sh}).Want(line, code, texts...)
		for _, secret := range provider.Secrets() {
			if strings.Contains(output, secret) {
				t.Errorf("%s prints a token: %s", line, output)
			}
		}
		return output
	}
	file := store.LoginFile("prod")
	makeRenewalDue := func() {
		t.Helper()
		login, err := file.Read()
		if login.Tokens.RenewAt = time.Now(); err != nil || file.Write(t.Context(), login) != nil {
			t.Fatal("could not change the login:", err)
		}
	}

	provider.Behave(ssotest.Behavior{Groups: []string{"staff"}, Response: map[string]any{"user_code": "WDJB" + texttest.HostileName}, AccessClaims: map[string]any{"preferred_username": texttest.HostileName}})
	texttest.CheckStaysText(t, "login", want("login prod --no-tls --client-id commands --parameter resource=urn:kafka --issuer "+provider.URL, 0, provider.URL+"/activate", "code WDJB", "profile prod is logged in as "))
	want("topic list --profile prod", 0, "orders")
	want("profile show prod", 0, "OAUTHBEARER")
	files, _ := filepath.Glob(string(file) + "*")
	for _, name := range files {
		if info, err := os.Stat(name); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s has the mode %v (%v), want 0600", name, info.Mode(), err)
		}
	}

	provider.Behave(ssotest.Behavior{})
	makeRenewalDue()
	if output := want("topic list --profile prod", 0); strings.Contains(output, "orders") {
		t.Errorf("a user who has left the group still sees its topic: %s", output)
	}
	provider.Behave(ssotest.Behavior{Refusal: "invalid_grant"})
	makeRenewalDue()
	want("topic list --profile prod", 2, "invalid_grant", "run 'kraftgo login prod'")

	provider.Behave(ssotest.Behavior{AccessClaims: map[string]any{"aud": "other"}})
	sh.Must(t, "", "profile", "use", "prod")
	want("login", 2, "the provider has logged you in, but the login is refused at "+address)
	want("logout", 0, "profile prod is logged out")
	if token, err := os.ReadFile(string(file)); err != nil || len(token) > 0 || provider.OpenGrants() > 0 {
		t.Errorf("after the logout, the file has %d bytes (%v) and the provider %d grants; want none", len(token), err, provider.OpenGrants())
	}
	want("topic list --profile prod", 2, "run 'kraftgo login prod'")
	sh.Must(t, "", "profile", "remove", "prod")
	if left, _ := filepath.Glob(string(file) + "*"); len(left) > 0 || len(files) == 0 {
		t.Errorf("of the files %q, the removed profile leaves %q; want none", files, left)
	}
}

func TestALoginSaysThatTheClustersCertificateIsNotTrusted(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	provider := ssotest.Start(t)
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	defer untrusted.Close()
	sh.Must(t, "", "profile", "set", "prod", "-b", untrusted.Listener.Addr().String())
	sh.Ends(t, 2, "", "login prod --client-id commands --issuer "+provider.URL, "x509:", "the cluster's truststore")
}

// logInThroughBrowser runs 'kraftgo login prod', and opens the page that it prints.
func logInThroughBrowser(t *testing.T, sh *commandtest.Shell, wantCode int, wantText string, flags ...string) {
	t.Helper()
	var output commandtest.LockedBuffer
	code := make(chan int, 1)
	go func() {
		code <- sh.RunWith(t.Context(), strings.NewReader(""), &output, &output, append([]string{"login", "prod"}, flags...)...)
	}()
	prompt := regexp.MustCompile(`Open (\S+) in a browser on this machine`)
	wait.Until(t, "the command prints a page", func() bool { return prompt.MatchString(output.String()) })
	page, err := url.Parse(prompt.FindStringSubmatch(output.String())[1])
	if err != nil {
		t.Fatal(err)
	}
	open := func(address string, want int) {
		response, err := http.Get(address)
		if err != nil || response.Body.Close() != nil || response.StatusCode != want {
			t.Fatalf("%s: got %v (%v), want status %d", address, response, err, want)
		}
	}
	open(page.Query().Get("redirect_uri")+"?state=other&code=other", http.StatusBadRequest)
	open(page.String(), http.StatusOK)
	if got := <-code; got != wantCode || !strings.Contains(output.String(), wantText) {
		t.Fatalf("the login ends with %d, want %d and %q: %s", got, wantCode, wantText, &output)
	}
}

// The provider is like Google: its access tokens are opaque, and even a program on a desktop has a secret.
func TestLoginThroughABrowserWithTheIDToken(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	provider := ssotest.Start(t)
	settings := provider.BrokerSettings()
	settings["sasl.oauthbearer.id.token.enable"], settings["sasl.oauthbearer.expected.audience"] = "true", "kafka,"+ssotest.ClientID
	_, address := sh.StartNodeWithACLs(t, settings)
	sh.Must(t, "", "topic", "create", "orders")
	sh.Must(t, "", "acl", "grant", "alice", "describe", "topic", "orders")
	sh.Must(t, "", "profile", "set", "prod", "-b", address)
	provider.Behave(ssotest.Behavior{Response: map[string]any{"access_token": "opaque"}})
	flags := []string{"--browser", "--no-tls", "--issuer", provider.URL, "--client-id", ssotest.ClientID, "--client-secret-file", commandtest.WriteFile(t, texttest.AsUTF16(ssotest.ClientSecret+"\r\n"))}
	logInThroughBrowser(t, sh, 2, "--id-token", flags...)
	logInThroughBrowser(t, sh, 0, "logged in as alice", append(flags, "--id-token")...)
	logInThroughBrowser(t, sh, 0, "logged in as alice") // the flags are kept

	store, err := connection.OpenProfiles(sh.Env())
	if err != nil {
		t.Fatal(err)
	}
	file := store.LoginFile("prod")
	login, err := file.Read()
	login.Tokens.Expires = time.Now()
	if err != nil || file.Write(t.Context(), login) != nil {
		t.Fatal("could not make the token expire:", err)
	}
	commandtest.WantTexts(t, sh.Must(t, "", "topic", "list", "--profile", "prod"), "orders")

	provider.Behave(ssotest.Behavior{Callback: url.Values{"error": {"access_denied"}}})
	logInThroughBrowser(t, sh, 2, "access_denied")
	sh.Ends(t, 0, "", "login prod --browser=false --client-id commands --id-token=false", "confirm the code")
}

func TestWrongLoginsNameTheNextStep(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.Fails(t, 1, "kraftgo profile set NAME", "login")
	sh.Fails(t, 1, "profile prod does not exist", "login", "prod")
	sh.Must(t, "", "profile", "set", "prod", "-b", "127.0.0.1:1")
	sh.Fails(t, 1, "--issuer URL and --client-id ID", "login", "prod")
	sh.Fails(t, 1, "want https", "login", "prod", "--client-id", "c", "--issuer", "ftp://127.0.0.1")
	for _, address := range []string{"http://0.0.0.0/callback", "https://127.0.0.1/callback", "8400"} {
		sh.Fails(t, 1, "--redirect-url: want http and an address of this machine", "login", "prod", "--client-id", "c", "--issuer", "ftp://127.0.0.1", "--redirect-url", address)
	}
	sh.Fails(t, 1, "has no login", "logout", "prod")
	sh.Must(t, "", "profile", "set", "prod", "--command-config", commandtest.WriteFile(t, "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=u\nsasl.password=p\n"))
	sh.Fails(t, 1, "it has another login", "login", "prod")
}
