package tests

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// foreignRegistry serves a node's registry without kraftgo's own paths and fields, and only to the user joe.
func foreignRegistry(t *testing.T, node *kraftgotest.Node) string {
	t.Helper()
	target, err := url.Parse(node.Registry())
	if err != nil {
		t.Fatal(err)
	}
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Header.Del("Authorization")
		r.Out.Header.Del(subjects.AllFieldsHeader)
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "joe" || password != "secret" {
			http.Error(w, `{"error_code":401,"message":"Unauthorized"}`, http.StatusUnauthorized)
		} else if strings.HasPrefix(r.URL.Path, "/kraftgo/") {
			http.NotFound(w, r)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestSchemaCommands(t *testing.T) {
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	t.Chdir(t.TempDir()) // for relative file names; this rules out t.Parallel
	t.Run("register", func(t *testing.T) { testSchemaRegister(t, sh.Clone()) })
	t.Run("show and diff", func(t *testing.T) { testSchemaShowAndDiff(t, sh.Clone()) })
	t.Run("check, level and mode", func(t *testing.T) { testSchemaSettings(t, sh.Clone()) })
	t.Run("delete", func(t *testing.T) { testSchemaDelete(t, sh.Clone()) })
	t.Run("another registry", func(t *testing.T) { testSchemaImport(t, sh, foreignRegistry(t, node)) })
}

func testSchemaRegister(t *testing.T, sh *commandtest.Shell) {
	sh.Ends(t, 0, commandtest.OrderV1, "schema register orders-value -", "registered version 1 of subject orders-value, with the id 1")
	sh.Ends(t, 0, commandtest.OrderV2, "schema register orders-value - --format json", `"version": 2, "id": 2, "new": true`)
	sh.Ends(t, 0, commandtest.OrderV1, "schema register orders-value -", "has this schema already, as version 1")
	sh.Ends(t, 2, commandtest.OrderBroken, "schema register orders-value -", "at Order.id", "at Order.shop")
	sh.Ends(t, 0, commandtest.UserJSON, "schema register users-value -")
	sh.Ends(t, 2, commandtest.BillProto, "schema register bills-value - --reference money.proto=lib/money", "--reference money.proto: Subject 'lib/money' not found")
	sh.Ends(t, 2, commandtest.BillProto, "schema register bills-value -", "(--reference NAME=SUBJECT)")
	sh.Ends(t, 2, commandtest.MoneyProto, "schema register lib/money - --type avro", "looks like --type protobuf")
	sh.Ends(t, 1, "", "schema register "+commandtest.WriteIn(t, ".", "money.proto", commandtest.MoneyProto)+" lib/money", "The subject comes first")
	sh.Ends(t, 0, commandtest.MoneyProto, "schema register lib/money -")
	sh.Ends(t, 0, commandtest.BillProto, "schema register bills-value - --reference money.proto=lib/money")
	asOnWindows, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(commandtest.BillProto, "\n", "\r\n"))
	sh.Ends(t, 0, asOnWindows, "schema register bills-value - --reference money.proto=lib/money:1", "already")
	sh.Ends(t, 0, `{"type":"int","b":1,"a":2}`, "schema register n - --normalize")
	sh.Ends(t, 0, `{"type":"int","a":2,"b":1}`, "schema register n -", "already")
	sh.Ends(t, 1, `{"type":"string"}`, "schema register s -", "give --type")
	sh.Ends(t, 1, commandtest.OrderV1, "schema register s - --reference a=b:0", "want a number from 1")
	sh.Ends(t, 0, "", "schema list", "bills-value PROTOBUF 1 5 -", "orders-value AVRO 1-2 2 -", "users-value JSON 1 3 -")
	if got := sh.Must(t, "", "__complete", "--", "schema", "show", "o"); got != "orders-value\n" {
		t.Errorf("completion offers %q, want orders-value", got)
	}
}

func testSchemaShowAndDiff(t *testing.T, sh *commandtest.Shell) {
	sh.Ends(t, 0, "", "schema show bills-value", "version 1 id 5", "reference money.proto=lib/money:1", "message Refund {")
	sh.Ends(t, 0, "", "schema show --id 2", "used by orders-value:2", `"name": "note"`)
	sh.Ends(t, 2, "", "schema show orders-value 9", "Version 9 not found", "kraftgo schema list")
	sh.Ends(t, 0, "", "schema show orders-value 1 --text --out v1.avsc")
	sh.Ends(t, 0, "", "schema diff orders-value 1 --file v1.avsc --exit-code", "are the same")
	sh.Ends(t, 3, "", "schema diff orders-value --file v1.avsc --exit-code", "+++ v1.avsc", `- "name": "note",`)
	sh.Ends(t, 0, "", "schema diff orders-value", "--- orders-value version 1 +++ orders-value version 2", `+ "name": "note",`)
	sh.Ends(t, 0, commandtest.BillProto, "schema diff bills-value --file -", "are the same")
	sh.Ends(t, 2, "", "schema diff bills-value", "no version before 1")
}

func testSchemaSettings(t *testing.T, sh *commandtest.Shell) {
	sh.Ends(t, 2, commandtest.OrderBroken, "schema check - --subject orders-value", "at Order.id", "at Order.shop", "is not compatible with subject orders-value")
	sh.Ends(t, 2, `{"type":"record"}`, "schema check - --subject orders-value", "not a valid schema")
	sh.Ends(t, 0, commandtest.OrderBroken, "schema check - --subject order-value", "has no version yet", "did you mean orders-value?")
	sh.Ends(t, 0, strings.Replace(commandtest.OrderV2, `""`, "null", 1), "schema check - --subject orders-value", "warning: standard input: line 1", "the default does not fit")
	sh.Ends(t, 0, commandtest.BillProto, "schema check - --reference money.proto=lib/money", "is a valid schema")
	sh.Ends(t, 0, "", "schema level orders-value none", "subject orders-value has the level NONE")
	sh.Ends(t, 0, commandtest.OrderBroken, "schema check - --subject orders-value", "is compatible")
	sh.Ends(t, 0, "", "schema level full-transitive", "the registry has the level FULL_TRANSITIVE")
	sh.Ends(t, 0, "", "schema level orders-value --unset", "FULL_TRANSITIVE, which is that of the registry")
	sh.Ends(t, 0, "", "schema level --unset", "BACKWARD")
	sh.Ends(t, 2, "", "schema level backwrd", "there is no subject backwrd, and there is no level")
	sh.Ends(t, 0, "", "schema level --subject full forward", "subject full has the level FORWARD")

	sh.Ends(t, 0, "", "schema mode readonly", "the registry has the mode READONLY")
	sh.Ends(t, 2, commandtest.OrderV1, "schema register other -", "read-only mode")
	sh.Ends(t, 0, "", "schema mode n read-write", "subject n has the mode READWRITE")
	sh.Ends(t, 0, "", "schema mode readonly_override")
	sh.Ends(t, 0, "", "schema mode n", "subject n has the mode READONLY_OVERRIDE")
	sh.Ends(t, 2, "", "schema mode import", "--force")
	sh.Ends(t, 0, "", "schema mode --unset", "READWRITE")
}

func testSchemaDelete(t *testing.T, sh *commandtest.Shell) {
	sh.Ends(t, 2, "", "schema delete lib/money --permanent", "references exist", "version 1 of subject 'bills-value' refers to it")
	sh.Ends(t, 0, "", "schema delete orders-value latest", "deleted version 2 of subject orders-value softly")
	sh.Ends(t, 2, "", "schema delete orders-value 2", "--permanent deletes it for good")
	sh.Ends(t, 0, "", "schema list orders --deleted", "orders-value AVRO 1 1 - 2")
	sh.Ends(t, 0, "", "schema show --id 2")
	sh.Ends(t, 0, "", "schema delete n --permanent", "deleted subject n permanently")
	sh.Ends(t, 2, "", "schema show --id 6", "not found")
	sh.Ends(t, 2, "", "schema delete n", "not found")
	sh.Ends(t, 0, "", "schema delete n --if-exists")
}

func testSchemaImport(t *testing.T, sh *commandtest.Shell, source string) {
	want := sh.Must(t, "", "schema", "list", "--deleted")
	sh.StartBroker(t, nil)
	commandtest.WriteIn(t, ".", "old.properties", "schema.registry.url="+source+"\nbasic.auth.user.info=joe:secret\n")
	sh.Ends(t, 2, "", "schema list --registry "+source, "basic.auth.user.info")
	sh.Ends(t, 0, "", "schema list --command-config old.properties", "users-value JSON 1 3")
	sh.Ends(t, 1, "", "schema import --from-config none", "--from-config: open none")
	sh.Ends(t, 0, "", "schema import --from-config old.properties --dry-run", "would import 5 versions")
	sh.Ends(t, 0, "", "schema import --from "+source+" --from-config old.properties", "imported 5 versions")
	if got := sh.Must(t, "", "schema", "list", "--deleted"); got != want {
		t.Errorf("after the import, the list is\n%s\nwant\n%s", got, want)
	}
	sh.Ends(t, 0, `"long"`, "schema register both - --command-config old.properties", "registered version 1")
	sh.Ends(t, 0, commandtest.OrderV1, "schema register both -")
	sh.Ends(t, 2, "", "schema import --from-config old.properties", `conflict: version 1 of subject "both"`)
}

func TestSchemaCheckComparesFilesWithoutARegistry(t *testing.T) {
	sh := commandtest.NewShell(t)
	t.Chdir(t.TempDir()) // for relative file names; this rules out t.Parallel
	withoutDefault := strings.Replace(commandtest.OrderV2, `,"default":""`, "", 1)
	for name, text := range map[string]string{"1.avsc": commandtest.OrderV1, "2.json": "\ufeff" + commandtest.OrderV2, "3.avsc": withoutDefault, "money.proto": commandtest.MoneyProto, "bill.proto": commandtest.BillProto} {
		commandtest.WriteIn(t, ".", name, text)
	}
	sh.Ends(t, 0, "", "schema check 2.json", "2.json is a valid schema of the type AVRO")
	sh.Ends(t, 0, "", "schema check 3.avsc --against 1.avsc --against 2.json", "is compatible with 2.json at the level BACKWARD")
	sh.Ends(t, 2, "", "schema check 3.avsc --against 1.avsc --against 2.json --level backward_transitive", "cannot read what 1.avsc (the writer) wrote, at Order.note")
	sh.Ends(t, 2, commandtest.UserJSON, "schema check 1.avsc --against - --format json", `"valid": true, "compatible": false`, "of the type JSON")
	sh.Ends(t, 2, "", "schema check bill.proto", "money.proto", "not a valid schema")
	sh.Ends(t, 0, "", "schema check bill.proto --reference-file money.proto=money.proto --against bill.proto")
	sh.Ends(t, 2, "{\n\"type\": \"record\" \"fields\": []}", "schema check -", "line 2")
	sh.Ends(t, 1, "{\n\"doc\": \"caf\xe9\"}", "schema check -", "line 2 is not UTF-8")
	sh.Ends(t, 1, "", "schema check 1.avsc --against -", "--against: standard input: it is empty")
	sh.Ends(t, 0, strings.Replace(commandtest.OrderV2, `""`, "0", 1), "schema check -", "the default does not fit")
	sh.Ends(t, 2, strings.Replace(commandtest.OrderV1, `"int"`, `"integer"`, 1), "schema check - --type avro", `write "int"`)
	sh.Ends(t, 2, "// a user\n"+commandtest.UserJSON, "schema check - --type json", "JSON has no comments")
	sh.Ends(t, 1, "", "schema check 1.avsc --level full", "--level needs --against")
}

func TestSchemasThatClientsMayMisreadAreNamed(t *testing.T) {
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Ends(t, 0, `{"type":"enum","name":"a-b","symbols":["1st","\u00e4"]}`, "schema check -", `the name "a-b"`, "1st", "\u00e4")
	if _, stderr, _ := sh.Run(`{"type":"enum","name":"a-b","symbols":["A"]}`, "schema", "check", "-"); strings.Count(stderr, "a-b") != 1 {
		t.Errorf("got %q, want one warning about the name a-b", stderr)
	}
	sh.Ends(t, 0, "message A { message N {} map<int32, bool> m = 1; }", "schema register s -")
	sh.Ends(t, 0, "", "schema ambiguous", "no schema has")
	sh.Ends(t, 0, "message A { map<int32, bool> m = 1; message N {} }", "schema register s -", "behind a map: A.N")
	sh.Ends(t, 0, "", "schema delete s 2")
	sh.Ends(t, 0, "", "schema ambiguous", "s 2 2", "A.N", "declare it before the maps")
	before := trafficOf(t, sh, "schema", "ambiguous")
	for _, subject := range strings.Fields("a b c d e f g h") {
		sh.Must(t, `"int"`, "schema", "register", subject, "-", "--type", "avro")
	}
	if after := trafficOf(t, sh, "schema", "ambiguous"); after.requests > before.requests+3 || after.output != before.output {
		t.Errorf("with 8 more subjects, got %+v; want about the same as %+v", after, before)
	}
}
