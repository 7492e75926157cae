package tests

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestProduceWithSchemas(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "orders", "bills", "users", "plain", "--partitions", "1")
	sh.Must(t, commandtest.OrderV1, "schema", "register", "orders-value", "-")
	sh.Must(t, commandtest.OrderV2, "schema", "register", "orders-value", "-")
	sh.Must(t, `"string"`, "schema", "register", "orders-key", "-")
	sh.Must(t, commandtest.MoneyProto, "schema", "register", "money", "-")
	sh.Must(t, commandtest.BillProto, "schema", "register", "bills-value", "-", "--reference", "money.proto=money")
	sh.Must(t, commandtest.UserJSON, "schema", "register", "users-value", "-")
	t.Run("round trip", func(t *testing.T) { testEncodedRoundTrip(t, sh.Clone()) })
	t.Run("bad input", func(t *testing.T) { testEncodeRefuses(t, sh, node) })
	t.Run("CSV", func(t *testing.T) { testCSVGetsTheTypesOfTheSchema(t, sh) })
	t.Run("validation", func(t *testing.T) { testReasonOfAValidatingTopic(t, sh.Clone()) })
	sh.Must(t, `syntax = "proto3"; message O { map<int32, bool> m = 1; message A {} }`, "schema", "register", "nested", "-", "--type", "protobuf")
	sh.Ends(t, 0, "{}", "produce plain --subject nested --message O.A", "such as O.A")
}

func testEncodedRoundTrip(t *testing.T, sh *commandtest.Shell) {
	for _, c := range []struct{ topic, flags, input, sent, decoded string }{
		{"orders", "--encode --encode-key --key k1", "\ufeff{\"id\": 7}\r\n\r\n", "\x00\x00\x00\x00\x03\x04k1=\x00\x00\x00\x00\x02\x0e\x00", `"k1"={"id":7,"note":""}`},
		{"orders", "--schema-version 1 --input csv --json-column id", "id\n7\n", "=\x00\x00\x00\x00\x01\x0e", `={"id":7}`},
		{"orders", "--encode --input json", `{"key":"gone","value":null}`, "gone=", "gone="},
		{"bills", "--encode", `{"sum":{"cents":5}}`, "=\x00\x00\x00\x00\x05\x00\x0a\x02\x08\x05", `={"sum":{"cents":"5"}}`},
		{"bills", "--message Refund", `{"sum":{},"why":"x"}`, "=\x00\x00\x00\x00\x05\x02\x02\x0a\x00\x12\x01x", `={"sum":{"cents":"0"},"why":"x"}`},
		{"users", "--encode --input json", `{"value":{"name": "a"},"headers":[{"key":"__value_schema_id","valueBase64":"AAAAAAE="}]}`, "=\x00\x00\x00\x00\x06{\"name\":\"a\"}", `={"name":"a"}`},
	} {
		last := func(flags ...string) string {
			return sh.Must(t, "", append([]string{"consume", c.topic, "--last", "1"}, flags...)...)
		}
		sh.Ends(t, 0, c.input, "produce "+c.topic+" "+c.flags, "1 record read")
		if sent, decoded := last("--format", "%k=%v"), last("--format", "%k=%v", "--decode"); sent != c.sent || decoded != c.decoded {
			t.Errorf("%s %s: sent %q, which is decoded as %s; want %q and %s", c.topic, c.flags, sent, decoded, c.sent, c.decoded)
		}
		flags, _, _ := strings.Cut(c.flags, " --input")
		sh.Ends(t, 0, last("--decode", "--format", "json"), "produce "+c.topic+" --input json "+flags)
		if again := last("--format", "%k=%v"); again != c.sent {
			t.Errorf("%s %s: the decoded record is sent as %q, want %q", c.topic, c.flags, again, c.sent)
		}
	}
	sh.Ends(t, 0, "", "consume bills --last 1 --decode", "print it with --exact")
	refund := sh.Must(t, "", "consume", "bills", "--last", "1")
	sh.Ends(t, 0, sh.Must(t, "", "consume", "bills", "--last", "1", "--decode", "--exact"), "produce bills --encode", "1 record read")
	if again := sh.Must(t, "", "consume", "bills", "--last", "1"); again != refund {
		t.Errorf("the exact text is sent as %q, want %q", again, refund)
	}
}

func testEncodeRefuses(t *testing.T, sh *commandtest.Shell, node *kraftgotest.Node) {
	sh.Ends(t, 1, "{\"id\":1}\n\n{\"id\":\"x\"}\n", "produce orders --encode", "line 3: the value does not fit version 2 of subject orders-value", "Order.id", "1 acknowledged")
	sh.Ends(t, 1, `{"name":1}`, "produce users --registry "+node.Registry(), "line 1: the value does not fit", "name")
	sh.Ends(t, 1, "{\"id\":1}\n{\"id\":1,}", "produce orders --encode", "line 2: the value does not fit version 2 of subject orders-value: column 9")
	sh.Ends(t, 1, "{\n\"id\": 1\n}\n", "produce orders --encode", "Each record is one line")
	sh.Ends(t, 1, "id\nseven\n", "produce orders --encode --input csv", "--json-column")
	sh.Ends(t, 1, "", "consume orders --until end --where id=7", "may not be all matches", "only with --decode", "neither JSON nor decoded")
	sh.Ends(t, 0, "", "consume orders --last 1 --decode --where ID=7", "Did you mean id?")
	sh.Ends(t, 2, "", "produce plain --encode", "has no subject plain-value")
	sh.Ends(t, 2, "", "produce bills --message Order", "no message Order")
	sh.Ends(t, 2, "", "produce orders --message Order", "only Protobuf has messages")

	registry, err := subjects.New(subjects.Options{URLs: []string{node.Registry()}})
	if err == nil {
		defer registry.Close()
		_, err = registry.Register(t.Context(), "secret", subjects.Schema{Text: commandtest.OrderV1, RuleSet: json.RawMessage(`{"domainRules":[{"name":"pii","type":"ENCRYPT"}]}`)}, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	sh.Ends(t, 2, `{"id":1}`, "produce orders --subject secret", "sent in clear")
	sh.Ends(t, 0, `{"id":1}`, "produce orders --subject secret --force")
}

func testReasonOfAValidatingTopic(t *testing.T, sh *commandtest.Shell) {
	sh.Must(t, "", "topic", "alter", "users", "--config", "schema.validation.value=full")
	valid := "\x00\x00\x00\x00\x06{\"name\":\"a\"}\n"
	input := valid + valid + "\x00\x00\x00\x00\x06{\"name\":1}\n" + valid
	sh.Ends(t, 2, input, "produce users", "INVALID_RECORD: Topic users validates its records", "does not fit schema 6", "That is line 3 of the input")
	sh.Ends(t, 2, `{"name":"a"}`, "produce users", "--encode")
	sh.Must(t, input, "produce", "plain")
	sh.Ends(t, 2, "", "topic copy plain users", "does not fit schema 6", "That is offset 2 in partition 0 of the source")
}

func TestSchemasHaveTheLoginAndRightsOfTheirTopic(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	address := sh.StartWithACLs(t)
	sh.Must(t, `
topics: [{name: orders, partitions: 1, settings: {schema.validation.value: id}}]
users: [{name: shop, mechanisms: [SCRAM-SHA-512]}]
acls: [{user: shop, allow: [read, write], topic: orders}]
subjects: [{name: orders-value, schema: '`+commandtest.OrderV1+`'}, {name: hidden-value, schema: '"int"'}]
`, "apply", "-", "--password-dir", commandtest.PasswordDir(t, "shop"))
	login := " " + strings.Join(commandtest.LoginFlags(t, address, "shop"), " ")
	sh.Ends(t, 0, `{"id":1}`, "produce orders --encode"+login)
	sh.Ends(t, 0, "", "consume orders --until end --decode"+login, `{"id":1}`)
	sh.Ends(t, 2, "text", "produce orders"+login, "does not begin with the id of a schema", "That is line 1 of the input")
	sh.Ends(t, 2, "", "schema show hidden-value"+login, `needs the permission READ on the topic "hidden"`)
	sh.Ends(t, 2, `subjects: [{name: hidden-value, schema: '"int"'}]`, "apply -"+login, "standard input:1: look up the schema in subject hidden-value")
}

func testCSVGetsTheTypesOfTheSchema(t *testing.T, sh *commandtest.Shell) {
	const header = "id,zip,paid,rank,tags,day\n"
	for format, c := range map[string]struct{ schema, rank string }{
		"avro": {`{"type":"record","name":"R","fields":[{"name":"id","type":"int"},{"name":"zip","type":["int","string"]},
			{"name":"paid","type":"boolean"},{"name":"rank","type":["null","double"]},{"name":"tags","type":{"type":"array","items":"int"}},
			{"name":"day","type":{"type":"int","logicalType":"date"}}]}`, `"rank":null,`},
		"protobuf": {`syntax = "proto3"; message R { int32 id = 1; string zip = 2; bool paid = 3; optional double rank = 4; repeated int32 tags = 5; string day = 6; }`, ""},
		"json": {`{"type":"object","definitions":{"id":{"type":"integer"}},"properties":{"id":{"$ref":"#/definitions/id"},"paid":{"enum":[true,false]},
			"rank":{"oneOf":[{"type":"null"},{"type":"number"}]},"tags":{"type":"array"}}}`, `"rank":null,`},
	} {
		sh.Must(t, "", "topic", "create", format, "--partitions", "1")
		sh.Must(t, c.schema, "schema", "register", format+"-value", "-", "--type", format)
		produce := "produce --encode --input csv " + format
		sh.Ends(t, 0, header+"7,10115,TRUE,,[1],2026-12-20\n-8,,false,0.5,[2],2026-12-21\n", produce)
		sh.Ends(t, 0, "", "consume --until end --decode "+format,
			`{"id":7,"zip":"10115","paid":true,`+c.rank+`"tags":[1],"day":"2026-12-20"}`, `{"id":-8,"zip":"","paid":false,"rank":0.5,"tags":[2],`)
		sh.Ends(t, 1, header+",1,true,,[],2026-12-20\n", produce, `line 2: column id: "" does not fit`)
	}
	sh.Ends(t, 1, header+"7,1,true,,[],20261220\n", "produce avro --encode --input csv", "write a date as")
}
