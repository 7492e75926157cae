package tests

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// shopSchemas has the schemas of a registry by the paths at which clients request them.
var shopSchemas = map[string]map[string]any{
	"/schemas/ids/1": {"schema": `"string"`}, // a schema without schemaType is Avro
	"/schemas/ids/2": {"schema": `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"},{"name":"state","type":["null","string"]}]}`},
	"/schemas/ids/3": {"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; message Order { int32 id = 1; string state = 2; }`},
	"/schemas/guids/00000000-0000-0000-0000-000000000005": {"schema": `[{"type":"record","name":"Created","fields":[]},{"type":"record","name":"Deleted","fields":[]}]`},
	"/schemas/ids/4": {"schemaType": "JSON", "schema": `{}`},
}

func serveSchemas(w http.ResponseWriter, r *http.Request) {
	s, ok := shopSchemas[r.URL.Path]
	if !ok {
		http.Error(w, `{"error_code":40403,"message":"Schema not found"}`, http.StatusNotFound)
		return
	}
	_ = json.NewEncoder(w).Encode(s) // fails only if the client has gone
}

// produceBytes writes records whose keys and values may have any bytes, also bytes that are not
// text. Each pair has a key and a value.
func produceBytes(t *testing.T, sh *commandtest.Shell, topic string, records ...[2]string) {
	t.Helper()
	var lines strings.Builder
	coded := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for _, r := range records {
		fmt.Fprintf(&lines, `{"keyBase64":%q,"valueBase64":%q,"headers":[{"key":"h","value":"1"}]}`+"\n", coded(r[0]), coded(r[1]))
	}
	sh.Must(t, lines.String(), "produce", topic, "--input", "json")
}

// The text of a decoded record is what the filters match, and what each format prints. A record
// that cannot be decoded is printed as it is, with one note for each kind of reason.
func TestConsumeWithSchemas(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	registry := httptest.NewServer(http.HandlerFunc(serveSchemas))
	defer registry.Close()
	sh.Must(t, "", "topic", "create", "t")
	produceBytes(t, sh, "t",
		[2]string{"\x00\x00\x00\x00\x01\x04k1", "\x00\x00\x00\x00\x02\x0a\x02\x08paid"},
		[2]string{"plain", "\x00\x00\x00\x00\x03\x00\x08\x06\x12\x04late"},
		[2]string{"", "\x00\x00\x00\x00\x04{ \"id\": 7 }"},
		[2]string{"a", "a text"}, [2]string{"a", "another text"},
		[2]string{"a", "\x00\x00\x00\x00\x09x"}, [2]string{"a", "\x00\x00\x00\x00\x08x"},
		[2]string{"a", "\x00\x00\x00\x00\x02\x0a"})
	all := []string{"consume", "t", "--until", "end", "--registry", registry.URL}

	out, stderr, code := sh.Run("", append(all, "--format", `%k=%v\n`)...)
	want := "\"k1\"={\"id\":5,\"state\":\"paid\"}\nplain={\"id\":6,\"state\":\"late\"}\n={\"id\":7}\na=a text\na=another text\n" +
		"a=\x00\x00\x00\x00\x09x\na=\x00\x00\x00\x00\x08x\na=\x00\x00\x00\x00\x02\x0a\n"
	if code != 0 || out != want {
		t.Errorf("exit %d, got\n%q\nwant\n%q", code, out, want)
	}
	for _, note := range []string{
		"t-0: the value at offset 3 is printed as it is: it does not begin with the id of a schema",
		"t-0: the value at offset 5 is printed as it is: schema 9 is not in the registry at " + registry.URL,
		"t-0: the value at offset 7 is printed as it is: it does not fit schema 2",
	} {
		if strings.Count(stderr, note) != 1 {
			t.Errorf("want one note %q, got\n%s", note, stderr)
		}
	}
	if n := strings.Count(stderr, "printed as it is"); n != 3 {
		t.Errorf("got %d notes, want one for each of 3 reasons:\n%s", n, stderr)
	}

	if got := sh.Must(t, "", append(all, "--value", `/"state":"(paid|late)"/`, "--key", `"k1"`)...); got != "{\"id\":5,\"state\":\"paid\"}\n" {
		t.Errorf("the filters chose %q, want the record with the key k1", got)
	}
	line := commandtest.Parse[records.JSONRecord](t, sh.Must(t, "", append(all, "--count", "1", "--format", "json")...))
	if string(line.Value) != `"{\"id\":5,\"state\":\"paid\"}"` || string(line.Key) != `"\"k1\""` {
		t.Errorf("got the key %s and the value %s, want the texts of both", line.Key, line.Value)
	}
	if got := sh.Must(t, "", "consume", "t", "--last", "1", "--value", "late", "--registry", registry.URL); got != "{\"id\":6,\"state\":\"late\"}\n" {
		t.Errorf("--last printed %q, want the last record with the text", got)
	}
	// The text "k1" has another partition than its bytes.
	sh.Must(t, "", "topic", "create", "wide", "--partitions", "12")
	sh.Must(t, sh.Must(t, "", "consume", "t", "--from", "start", "--count", "1", "--format", "%k=found\n"), "produce", "wide", "--key-separator", "=")
	sh.Ends(t, 0, "", `consume wide --until end --key "k1" --partitioner murmur2 --registry `+registry.URL, "found", "the keys have a schema")
	sh.Fails(t, 1, "--registry is empty", "consume", "t", "--registry", "")
	sh.Fails(t, 1, "schema registry: the URL of a schema registry is http://HOST:PORT", "consume", "t", "--registry", "localhost:8081")
}

func TestConsumeUnionWhoseSchemaIsInAHeader(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	registry := httptest.NewServer(http.HandlerFunc(serveSchemas))
	defer registry.Close()
	sh.Must(t, "", "topic", "create", "t")
	sh.Must(t, `{"valueBase64":"Ag==","headers":[{"key":"__value_schema_id","valueBase64":"AQAAAAAAAAAAAAAAAAAAAAU="}]}`, "produce", "t", "--input", "json")
	all := []string{"consume", "t", "--until", "end", "--registry", registry.URL}
	if out, stderr, _ := sh.Run("", all...); out != "{}\n" || !strings.Contains(stderr, "--union-branches shows it") {
		t.Errorf("got %q and %q, want the record alone, and a note that names the flag", out, stderr)
	}
	if out, stderr, _ := sh.Run("", append(all, "--union-branches")...); out != `{"Deleted":{}}`+"\n" || strings.Contains(stderr, "union") {
		t.Errorf("got %q and %q, want the record with its type, and no note", out, stderr)
	}
	sh.Fails(t, 1, "needs --registry", "consume", "t", "--union-branches")
}

// The properties file of a client may name the registry, its login and its certificates.
func TestRegistryInCommandConfig(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	produceBytes(t, sh, "t", [2]string{"k", "\x00\x00\x00\x00\x01\x04v1"})
	var refused atomic.Int32
	registry := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "joe" || password != "s3c:ret" {
			refused.Add(1)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		serveSchemas(w, r)
	}))
	registry.Config.ErrorLog = log.New(io.Discard, "", 0) // one of the clients does not trust the registry
	authority, err := tlskeys.NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := authority.IssueNode("registry", []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(certificate.PEM(), certificate.PEM())
	if err != nil {
		t.Fatal(err)
	}
	registry.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	registry.StartTLS()
	defer registry.Close()

	dir := t.TempDir()
	ca, name := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "client.properties")
	if err := os.WriteFile(ca, authority.CertificatePEM(), 0o600); err != nil {
		t.Fatal(err)
	}
	consume := func(properties string, args ...string) (string, string) {
		t.Helper()
		if err := os.WriteFile(name, []byte("bootstrap.servers="+node.Client()+"\n"+properties), 0o600); err != nil {
			t.Fatal(err)
		}
		out, stderr, code := sh.Run("", append([]string{"consume", "t", "--until", "end", "--command-config", name}, args...)...)
		if code != 0 || strings.Contains(stderr, "s3c") {
			t.Errorf("exit %d, want 0 and no password in\n%s", code, stderr)
		}
		return out, stderr
	}
	url := "schema.registry.url=" + registry.URL + "\n"
	store := "ssl.truststore.type=PEM\nssl.truststore.location=" + ca + "\n"
	raw := "\x00\x00\x00\x00\x01\x04v1\n"
	for _, c := range []struct{ name, properties, out, stderr string }{
		{"trust store for the brokers", url + store + "basic.auth.credentials.source=USER_INFO\nbasic.auth.user.info=joe:s3c:ret\n", "\"v1\"\n", ""},
		{"trust store for the registry only", url + "schema.registry." + strings.ReplaceAll(store, "\nssl", "\nschema.registry.ssl") + "schema.registry.basic.auth.user.info=joe:s3c:ret\n", "\"v1\"\n", ""},
		{"login in the URL", strings.Replace(url, "://", "://joe:s3c%3Aret@", 1) + store, "\"v1\"\n", ""},
		{"login of the brokers", url + store + "basic.auth.credentials.source=SASL_INHERIT\nsasl.jaas.config=a.PlainLoginModule required username=joe password=\"s3c:ret\";\n", "\"v1\"\n", ""},
		{"no login", url + store, raw, "refuses this user (401)"},
		{"unknown authority", url, raw, "no answer from the schema registry at " + registry.URL + ": tls: failed to verify certificate"},
	} {
		out, stderr := consume(c.properties, "--decode")
		if out != c.out || !strings.Contains(stderr, c.stderr) {
			t.Errorf("%s: got %q, want %q; and on standard error %q in\n%s", c.name, out, c.out, c.stderr, stderr)
		}
	}
	before := refused.Load()
	if out, stderr := consume(url + store); out != raw || refused.Load() != before {
		t.Errorf("without --decode got %q, want the record as it is, and no request; standard error:\n%s", out, stderr)
	}
}

// A signal ends a run that waits for a slow registry. The next member of the group gets the record
// that the run could not decode.
func TestConsumeInterruptedAtASlowRegistry(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	produceBytes(t, sh, "t", [2]string{"k", "\x00\x00\x00\x00\x04{\"n\":1}"}, [2]string{"k", "\x00\x00\x00\x00\x01\x04v1"})
	asked := make(chan struct{}, 1)
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/schemas/ids/1" {
			asked <- struct{}{}
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
			return
		}
		serveSchemas(w, r)
	}))
	defer registry.Close()
	consumer := sh.Start(t, "consume", "t", "--group", "g", "--registry", registry.URL)
	consumer.Expect(t, "{\"n\":1}\n")
	<-asked
	consumer.Signal(t, os.Interrupt)
	consumer.WaitForExit(t, 0)
	if got := sh.Must(t, "", "consume", "t", "--group", "g", "--until", "end", "--format", `%o\n`); got != "1\n" {
		t.Errorf("the group goes on with offset %q, want 1", got)
	}
}
