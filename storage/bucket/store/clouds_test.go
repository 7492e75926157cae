package store

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// hidden is in each secret of these tests. It is valid base64.
const hidden = "HIDDENxx"

// setCredentials replaces the variables of all clouds by some of the form NAME=VALUE.
func setCredentials(t *testing.T, variables ...string) {
	for _, v := range os.Environ() {
		if cloud, _, _ := strings.Cut(v, "_"); slices.Contains([]string{"AWS", "AZURE", "GOOGLE", "GS", "GCE"}, cloud) {
			name, _, _ := strings.Cut(v, "=")
			t.Setenv(name, "")
		}
	}
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
}

func mustOpen(t *testing.T, address string) Store {
	s, _, err := Open(address)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func writeTemporary(t *testing.T, content []byte) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestOnlyAMissingObjectIsNotFound(t *testing.T) {
	setCredentials(t, "AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY="+hidden, "GS_ACCESS_KEY_ID=a", "GS_SECRET_ACCESS_KEY="+hidden, "AZURE_STORAGE_SAS_TOKEN=?sv=1&sig="+hidden+"\n")
	for _, c := range []struct {
		status    int // 0: the connection is closed
		s3, azure string
	}{{404, "NoSuchKey", "BlobNotFound"}, {404, "NoSuchBucket", "ContainerNotFound"}, {404, "", ""}, {403, "AccessDenied", "AuthorizationFailure"}, {409, "InvalidObjectState", "BlobArchived"}, {}} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if c.status == 0 {
				panic(http.ErrAbortHandler)
			}
			w.Header().Set("x-ms-error-code", c.azure)
			w.WriteHeader(c.status)
			if c.s3 != "" {
				fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", c.s3, r.URL.Query().Get("sig"))
			}
		}))
		defer server.Close()
		for _, address := range []string{"s3://backups?region=r&", "gs://backups?", "azure://account/backups?"} {
			_, err := mustOpen(t, address+"endpoint="+server.URL).Get(t.Context(), "a", 1, nil)
			if err == nil || errors.Is(err, ErrNotFound) != (c.s3 == "NoSuchKey") || strings.Contains(err.Error(), hidden) {
				t.Errorf("%s with the answer %v: got the error %v", address, c, err)
			}
		}
	}
}

func TestAzureListsNoFoldersAndNoEarlierNames(t *testing.T) {
	setCredentials(t, "AZURE_STORAGE_KEY="+hidden)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("prefix") == "p/" {
			fmt.Fprint(w, `<EnumerationResults><Blobs><Blob><Name>p/a</Name></Blob><Blob><Name>p/b</Name></Blob>
<Blob><Name>p/c</Name><Metadata><hdi_isfolder>true</hdi_isfolder></Metadata></Blob><Blob><Name>p/c/1</Name></Blob><Blob><Name>p/d/</Name></Blob></Blobs></EnumerationResults>`)
		}
	}))
	defer server.Close()
	s := mustOpen(t, "azure://account/backups/p?endpoint="+server.URL)
	if got, err := list(t.Context(), s, "", "b"); err != nil || !slices.Equal(got, []string{"c/1"}) {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := list(t.Context(), s, "other/", ""); err == nil {
		t.Error("an empty answer passes for an empty listing")
	}
}

const metadataHost = "169.254.169.254"

// repeatInOwnNetwork runs the test again in a network namespace, where it can have the address of the
// metadata services, and reaches no real one. It returns false in that run.
func repeatInOwnNetwork(t *testing.T) bool {
	if os.Getenv("IN_OWN_NETWORK") != "" {
		return false
	}
	words := []string{"--map-root-user", "--net", "sh", "-c", `PATH=$PATH:/sbin; ip link set lo up && ip address add ` + metadataHost + ` dev lo && IN_OWN_NETWORK=1 exec "$@"`, "sh", os.Args[0]}
	if out, err := exec.Command("unshare", append(words, "-test.list=^$")...).CombinedOutput(); err != nil {
		t.Skipf("the test needs a network namespace: %v: %s", err, out)
	}
	if out, err := exec.Command("unshare", append(words, "-test.run=^"+t.Name()+"$")...).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	return true
}

// serveCloud stands in for the token services of Azure and Google, and for a store that deletes for those who have a token.
func serveCloud(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch {
	case strings.HasSuffix(r.URL.Path, "/openid-configuration"):
		fmt.Fprintf(w, `{"token_endpoint": "%s/token", "authorization_endpoint": "%[1]s/authorize", "issuer": "%[1]s/v2.0"}`, "https://"+r.Host+"/tenant")
	case strings.HasSuffix(r.URL.Path, "/token") && (r.Host == metadataHost || r.FormValue("client_assertion")+r.FormValue("client_secret")+r.FormValue("subject_token") == hidden):
		fmt.Fprint(w, `{"access_token": "granted", "token_type": "Bearer", "expires_in": 3600}`)
	case r.Header.Get("Authorization") != "Bearer granted":
		http.Error(w, `{"error": "invalid_client"}`, http.StatusUnauthorized)
	case r.Header.Get("x-ms-version") != "":
		w.WriteHeader(http.StatusAccepted)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}

func TestIdentitiesOfAzureAndGoogle(t *testing.T) {
	if repeatInOwnNetwork(t) {
		return
	}
	listener, err := net.Listen("tcp", metadataHost+":80")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	var metadataRequests atomic.Int32
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		metadataRequests.Add(1)
		serveCloud(w, r)
	}))
	server := httptest.NewTLSServer(http.HandlerFunc(serveCloud))
	defer server.Close()
	t.Setenv("SSL_CERT_FILE", writeTemporary(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	token := writeTemporary(t, []byte(hidden))
	external := func(kind, source string) string {
		return fmt.Sprintf(`{"type": "external_account", "audience": "a", "subject_token_type": "t", "token_url": "%s/token", "credential_source": {%q: %q}}`, server.URL, kind, source)
	}
	const azure, google, optIn, works = "azure://account/backups?", "gs://backups?", "instance-role=true&", "<nil>"
	for _, c := range []struct{ address, variable, want string }{
		{azure, "AZURE_STORAGE_KEY=", "instance-role=true"},
		{azure, "AZURE_STORAGE_KEY=AccountKey=" + hidden, "no connection string"},
		{azure, "AZURE_STORAGE_SAS_TOKEN=" + hidden, "no shared access signature"},
		{azure, "AZURE_FEDERATED_TOKEN_FILE=" + token, works},
		{azure, "AZURE_FEDERATED_TOKEN_FILE=/none", "open /none"},
		{azure, "AZURE_CLIENT_SECRET=" + hidden, works},
		{azure, "AZURE_CLIENT_SECRET=wrong" + hidden, "invalid_client"},
		{azure + optIn, "AZURE_STORAGE_KEY=", works},
		{google, "GOOGLE_CREDENTIALS=", "instance-role=true"},
		{google, "GOOGLE_APPLICATION_CREDENTIALS=" + writeTemporary(t, []byte("\ufeff"+external("file", token)+"\r\n")), works},
		{google, `GOOGLE_APPLICATION_CREDENTIALS={"private_key": "` + hidden + `"}`, "cannot be read"},
		{google, `GOOGLE_CREDENTIALS={"type": "service_account", "private_key": "` + hidden + `"}`, "private key"},
		{google, "GOOGLE_CREDENTIALS=" + external("file", "/none"), "/none"},
		{google, "GOOGLE_CREDENTIALS=" + external("url", "http://"+metadataHost), "instance-role=true"},
		{google + optIn, "GOOGLE_CREDENTIALS=", works},
	} {
		setCredentials(t, "AZURE_AUTHORITY_HOST="+server.URL, "AZURE_TENANT_ID=tenant", "AZURE_CLIENT_ID=client", c.variable)
		s := mustOpen(t, c.address+"endpoint="+server.URL)
		err := s.Delete(t.Context(), "a")
		if err == nil {
			err = s.Delete(t.Context(), "with the same token")
		}
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, hidden) || strings.Contains(text, "\n") || errors.Is(err, ErrNotFound) {
			t.Errorf("%v: got the error %v", c, err)
		}
		if got, want := int(metadataRequests.Swap(0)), strings.Count(c.address, optIn); got != want {
			t.Errorf("%v: the metadata service got %d requests, want %d", c, got, want)
		}
	}
}

func TestADenialHasTheServersReasonAndNoSecret(t *testing.T) {
	const reason = "the scopes of this token allow no write"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/token") {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer", "expires_in": 3600}`, hidden)
			return
		}
		field, code := "Message", "AccessDenied"
		switch {
		case r.Header.Get("x-ms-version") != "":
			field, code = "AuthenticationErrorDetail", "AuthenticationFailed"
			w.Header().Set("x-ms-error-code", code)
		case strings.HasPrefix(r.URL.Path, "/google"):
			field = "Details"
		}
		// The signature is the last word of each kind of authorization.
		words := strings.FieldsFunc("none "+r.Header.Get("Authorization"), func(r rune) bool { return r == ' ' || r == ':' })
		signature := strings.TrimPrefix(words[len(words)-1], "Signature=")
		echo := r.Header.Get("X-Amz-Security-Token") + " " + r.URL.Query().Get("sig")
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>%s</Code><%s>%s\n(%s) %s %s</%[2]s></Error>", code, field, reason, signature, echo, strings.Repeat("long ", 5000))
	}))
	defer server.Close()
	external := fmt.Sprintf(`GOOGLE_CREDENTIALS={"type": "external_account", "audience": "a", "subject_token_type": "t", "token_url": "%s/token", "credential_source": {"file": %q}}`,
		server.URL, writeTemporary(t, []byte("subject")))
	for _, c := range []struct {
		address, want string
		variables     []string
	}{
		{"s3://backups?region=r&", "([hidden]) [hidden]", []string{"AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=s", "AWS_SESSION_TOKEN=" + hidden}},
		{"gs://google?", "([hidden])", []string{"GS_ACCESS_KEY_ID=a", "GS_SECRET_ACCESS_KEY=s"}},
		{"gs://google?", "access scope", []string{external}},
		{"azure://account/backups?", "([hidden])", []string{"AZURE_STORAGE_KEY=" + hidden}},
		{"azure://account/backups?", "(none) [hidden]", []string{"AZURE_STORAGE_SAS_TOKEN=sv=1&sig=" + hidden}},
	} {
		setCredentials(t, c.variables...)
		text := fmt.Sprint(mustOpen(t, c.address+"endpoint="+server.URL).Put(t.Context(), "a", []byte("content")))
		if !strings.Contains(text, reason) || !strings.Contains(text, c.want) || strings.Contains(text, hidden) || strings.Contains(text, "\n") || len(text) > 1000 {
			t.Errorf("%v: got the error %.2000q, want the reason in one short line without secrets", c, text)
		}
	}
}

// The requests end in a function, so no name is resolved and no socket is opened.
func TestGooglesOtherEndpointsGetRequestsSignedForThem(t *testing.T) {
	setCredentials(t, "GS_ACCESS_KEY_ID=a", "GS_SECRET_ACCESS_KEY="+hidden)
	for _, host := range []string{googleHost, "storage-mine.p.googleapis.com", "storage.europe-west3.rep.googleapis.com:8443"} {
		synctest.Test(t, func(t *testing.T) { // a signature covers the time
			s := mustOpen(t, "gs://backups/p?endpoint=https://"+host).(*s3)
			var got string
			s.transport.next = transportFunc(func(r *http.Request) (*http.Response, error) {
				got = r.URL.String()
				asReceived := r.Clone(r.Context())
				asReceived.Host = host
				want := signer.SignV4(*asReceived, "a", hidden, "", googleRegion).Header.Get("Authorization")
				if signature := r.Header.Get("Authorization"); signature != want || r.Host != host {
					t.Errorf("got the host %s and the signature %q, want %s and %q", r.Host, signature, host, want)
				}
				return httptest.NewRecorder().Result(), nil
			})
			err := s.Put(t.Context(), "a", []byte("content"))
			if want := "https://" + host + "/backups/p/a"; got != want || err != nil {
				t.Errorf("got a request for %q and the error %v, want %q", got, err, want)
			}
		})
	}
}

func TestTheCloudsNameAnImmutableObject(t *testing.T) {
	setCredentials(t, "GS_ACCESS_KEY_ID=a", "GS_SECRET_ACCESS_KEY="+hidden, "AZURE_STORAGE_KEY="+hidden)
	const azure, google = "azure://account/backups", "gs://backups"
	for _, c := range []struct {
		address, code string
		status        int
		want          bool
	}{
		{azure, "BlobImmutableDueToPolicy", 409, true}, {azure, "BlobImmutableDueToLegalHold", 409, true}, {azure, "AuthorizationFailure", 403, false},
		{google, "RetentionPolicyNotMet", 403, true}, {google, "ObjectUnderActiveHold", 403, true}, {google, "AccessDenied", 403, false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("x-ms-error-code", c.code)
			w.WriteHeader(c.status)
			fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", c.code)
		}))
		defer server.Close()
		s := mustOpen(t, c.address+"?endpoint="+server.URL)
		for _, err := range []error{s.Put(t.Context(), "a", nil), s.Delete(t.Context(), "a")} {
			if err == nil || errors.Is(err, ErrImmutable) != c.want {
				t.Errorf("%v: got the error %v", c, err)
			}
		}
	}
}
