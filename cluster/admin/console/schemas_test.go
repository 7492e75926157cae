package console_test

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
)

const (
	hostileSubject = "common/100% " + hostile
	moneySchema    = `{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}`
	cityField      = `{"name":"city","type":"string"}`
	priceField     = `{"name":"price","type":["null","Money"],"default":null}`
)

func orderSchema(fields ...string) string {
	return `{"type":"record","name":"Order","fields":[` + strings.Join(fields, ",") + `]}`
}

func (w *world) registry() *subjects.Client { return subjects.Through(w.kafka).Client() }

func (w *world) register(subject string, s subjects.Schema) (v subjects.Version) {
	w.Helper()
	w.eventually("a schema is registered", func() (err error) {
		v, err = w.registry().Register(w.ctx, subject, s, false)
		return err
	})
	return v
}

// fillSchemas registers two versions of orders-value. The second has metadata and rules, and refers to hostileSubject.
func (w *world) fillSchemas() (first, second subjects.Version) {
	quoted, _ := json.Marshal(hostile) // it is a string
	w.register(hostileSubject, subjects.Schema{Text: moneySchema})
	return w.register("orders-value", subjects.Schema{Text: orderSchema(cityField)}), w.register("orders-value", subjects.Schema{
		Text:       orderSchema(cityField, strings.Replace(priceField, "{", `{"doc":`+string(quoted)+",", 1)),
		References: []subjects.Reference{{Name: "Money", Subject: hostileSubject, Version: 1}},
		Metadata:   json.RawMessage(`{"properties":{"owner":` + string(quoted) + `}}`),
		RuleSet:    json.RawMessage(`{"domainRules":[{"name":"hasCity","kind":"CONDITION","mode":"WRITE","type":"CEL","expr":"size(message.city) > 0"}]}`),
	})
}

func framed(id int32, data string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), data...)
}

// lack fails the test if a response has one of some texts, in its markup or in its text.
func (u *user) lack(r response, texts ...string) {
	u.Helper()
	for _, text := range texts {
		if strings.Contains(r.body, text) || strings.Contains(r.text(), text) {
			u.Errorf("%s has %q, want none: %s", r.path, text, r.text())
		}
	}
}

// see requests a page once, and wants some texts in it.
func (u *user) see(path string, texts ...string) response {
	u.Helper()
	return u.wantText(u.do(path, nil), http.StatusOK, texts...)
}

// click requests the first link of a response that has a text.
func (u *user) click(r response, label string, texts ...string) response {
	u.Helper()
	paths := r.find(`<a [^>]*href="([^"]*)"[^>]*>` + label)
	if len(paths) == 0 {
		u.Fatalf("%s has no link %q: %s", r.path, label, r.text())
	}
	return u.see(paths[0], texts...)
}

func TestSchemasOfTheCluster(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, map[string]string{"offsets.topic.replication.factor": "1", "registry.require.alter": "true"})
	admin := w.logIn("admin", w.password)
	admin.see("/schemas", "There are no subjects", "kraftgo schema register")
	first, second := w.fillSchemas()
	w.createTopic("orders", 1, 1, "schema.validation.value=count-full", "confluent.key.schema.validation=true")
	w.createTopic("copies", 1, 1)
	w.addUser("reader", "read topic orders")
	w.addUser("outsider", "read topic copies")
	reader, outsider := w.logIn("reader", userPassword), w.logIn("outsider", userPassword)
	for name, run := range map[string]func(){
		"pages":   func() { admin.browseSchemas(first, second) },
		"list":    admin.listSubjects,
		"check":   admin.checkSchemas,
		"records": func() { admin.decodeRecords(outsider, first) },
		"rights": func() {
			page := reader.see("/subject?name=orders-value", "hasCity")
			reader.click(page, "common/100%", `"cents"`, "No ACL gives you this permission")
			reader.lack(reader.see("/schemas", "orders-value"), "common/")
			outsider.lack(outsider.see("/subject?name=orders-value&version=1", "kraftgo acl grant outsider read topic orders"), "city")
			outsider.lack(outsider.wantText(outsider.do("/subject/check?name=orders-value", values("type", "Avro", "schema", `"int"`)), http.StatusOK, "No ACL gives"), "Order")
		},
	} {
		t.Run(name, func(sub *testing.T) {
			w.T = sub
			defer func() { w.T = t }()
			run()
		})
	}
	// These change the subjects, so they come last.
	outsider.lack(outsider.see(registerForm+"?subject=orders-value", "kraftgo acl grant outsider write topic orders"), "city")
	admin.registerSchemas()
	w.registerWithAlter()
}

func (u *user) browseSchemas(first, second subjects.Version) {
	topic := u.see("/topics/orders", "refuses keys that name no schema of its subject (confluent.key.schema.validation=true)", "counts, but accepts, values", "orders-value Avro 2 2")
	u.lack(u.see("/topics/copies", "There is no subject copies-key or copies-value"), "The topic refuses", "The topic counts")
	page := u.click(topic, "orders-value", "Version 2 the latest", second.GUID, `"name": "price"`, `"owner"`, "hasCity", "BACKWARD that of the registry", "READWRITE",
		"kraftgo schema show orders-value 2 -b")
	u.click(page, "Topic<", "Partitions")
	u.lack(u.click(page, "Show<", "the latest is 2", first.GUID), "price")
	money := u.click(page, "common/100%", hostileSubject, `"cents"`, fmt.Sprintf("Schemas that refer to it Id Subject Version %d orders-value 2", second.ID))
	u.click(money, "Compare<", "only one version")
	diff := u.click(page, "Compare with 1", "From version 1 to version 2", "kraftgo schema diff orders-value 1 2")
	if added := diff.find(`class="good">([^<]*)`); !slices.Contains(added, "+reference Money="+hostileSubject+":1\n") {
		u.Errorf("the added lines are %q, want the reference among them", added)
	}
	u.see("/subject/diff?name=orders-value&old=2&new=1", `- "name": "price"`)
	u.see("/subject/diff?name=orders-value&old=2", "do not differ")
	byID := u.click(page, "Id<", `"name": "price"`, "Versions that have it Subject Version orders-value 2", hostileSubject, fmt.Sprint("kraftgo schema show --id ", second.ID))
	u.click(byID, "orders-value", "Version 2 the latest")
	for path, text := range map[string]string{
		"/schema?id=" + strings.ToUpper(first.GUID): `"name": "city"`, "/schema?id=99999": "not found", "/schema?id=../subjects": "neither an id", "/schema": "Id or GUID",
		"/subject?name=orders": "The Schemas page lists", "/subject": "which subject?", "/subject?name=orders-value&version=7": "Version 7 not found",
		"/subject/diff?name=orders-value&new=x": "not a whole number",
	} {
		u.see(path, text)
	}
}

func (u *user) listSubjects() {
	var many subjects.Import
	for i := range 60 {
		many.Versions = append(many.Versions, subjects.Version{Subject: fmt.Sprintf("many-%02d", i), Number: 3, ID: 5000, Schema: subjects.Schema{Type: "JSON", Text: "{}"}})
	}
	u.check(u.registry().Do(u.ctx, http.MethodPost, "/kraftgo/import", many, nil))
	u.check(u.registry().SetLevel(u.ctx, "many-58", "FULL"))
	_, err := u.registry().DeleteSubject(u.ctx, "many-59", false)
	u.check(err)
	page := u.see("/schemas?subjects.filter=MANY", "1 to 50 of 59", "many-00 JSON Schema 1 3 5000 BACKWARD")
	u.lack(page, "many-50", "orders-value")
	page = u.click(page, "Next", "many-58 JSON Schema 1 3 5000 FULL")
	u.lack(page, "many-59")
	u.click(u.click(page, "Show deleted", "many-59 JSON Schema deleted"), "many-59", "deleted; its id stays readable")
	u.see("/schemas?subjects.sort=-subject", "Compatibility orders-value Avro")
}

func (u *user) checkSchemas() {
	url, tokens := u.serveOwn(console.Options{IsReadOnly: true})
	u = u.newUser(url)
	u.do("/?token="+<-tokens, nil)
	const path = "/subject/check?name=orders-value"
	filled := u.see(path, "Would the subject accept").find(`(?s)<textarea[^>]*>\n(.*?)</textarea>`)
	check := func(schema, references string, texts ...string) {
		u.Helper()
		r := u.wantText(u.do(path, values("type", "Avro", "schema", schema, "references", references)), http.StatusOK, texts...)
		if kept := r.find(`(?s)<textarea[^>]*>\n(.*?)</textarea>`); !slices.Equal(kept, []string{schema, references}) {
			u.Errorf("the form has %q after the check, want what was sent", kept)
		}
	}
	compatible := orderSchema(cityField, `{"name":"note","type":"string","default":""}`)
	check(filled[0], filled[1], "has this schema already, as version 2", "kraftgo schema check FILE --subject orders-value --type avro --reference")
	check(compatible+strings.Repeat(" ", 100<<10), "", "Yes: the schema is valid")
	check(orderSchema(`{"name":"city","type":"int"}`, `{"name":"zip","type":"int"}`), "", "does not allow this schema", "Reason", "zip")
	check(hostile, "", "cannot use this schema", "Invalid schema")
	check(compatible, "Money="+hostile, "is not of the form NAME=SUBJECT:VERSION")
	check(compatible, "Money=missing:1", "cannot use this schema", "missing")
	check("", "", "it is empty")
	u.check(u.registry().SetMode(u.ctx, "orders-value", "READONLY", false))
	check(compatible, "", "Not now", "READONLY")
	u.check(u.registry().SetMode(u.ctx, "orders-value", "", false))
	if numbers, err := u.registry().Numbers(u.ctx, "orders-value"); len(numbers) != 2 {
		u.Errorf("the subject has the versions %v (%v) after the checks, want two", numbers, err)
	}
}

// decodeRecords needs an outsider who may read the topic copies, and no subject.
func (u *user) decodeRecords(outsider *user, order subjects.Version) {
	guid, err := hex.DecodeString("01" + strings.ReplaceAll(order.GUID, "-", ""))
	u.check(err)
	u.produce(
		&kgo.Record{Topic: "copies", Value: framed(order.ID, "\x08Oslo")},
		&kgo.Record{Topic: "copies", Value: []byte("\x08Rome"), Headers: []kgo.RecordHeader{{Key: schemas.ValueSchemaHeader, Value: guid}}},
		&kgo.Record{Topic: "copies", Key: framed(77777, "abcd"), Value: framed(order.ID, "\xff")},
		&kgo.Record{Topic: "copies", Value: framed(77777, strings.Repeat("x", 300<<10))},
		&kgo.Record{Topic: "orders", Value: framed(order.ID, "\x08Bern")},
		&kgo.Record{Topic: "orders", Value: []byte("\x08Riga"), Headers: []kgo.RecordHeader{{Key: schemas.ValueSchemaHeader, Value: guid}}},
	)
	label := fmt.Sprint("orders-value v1, id ", order.ID)
	list := u.see("/topics/copies/records", label+` {"city":"Oslo"}`, "GUID "+order.GUID[:8]+` {"city":"Rome"}`, "00 00 01 2f d1 61 62 63")
	u.lack(list, "shown as it is")
	u.click(list, label, "the latest is 2")
	u.click(list, "GUID", `"name": "city"`)
	u.see("/topics/orders/records", fmt.Sprintf(`v1, id %d {"city":"Bern"}`, order.ID), "v1, GUID "+order.GUID[:8]+` {"city":"Riga"}`)
	u.click(u.see("/topics/copies/record?partition=0&offset=0", `"city" : "Oslo"`), label, order.GUID)
	u.lack(u.see("/topics/copies/record?partition=0&offset=2", "Binary"), "shown as it is", "Decoded")

	outsider.lack(outsider.see("/topics/copies/records", "08 4f 73 6c 6f"), "city", "orders-value", "shown as it is")
	outsider.lack(outsider.see("/topics/copies/record?partition=0&offset=0", "Binary", "a schema that you may not read"), "city", "orders-value")

	const export = "/topics/copies/export?format="
	u.lack(u.see(export+"CSV", "AAAAA"), "city")
	u.see(export+"CSV&decode=1", `""city"":""Oslo""`)
	u.lack(u.do(export+"JSON+Lines&value=city", nil), "offset")
	u.lack(u.see(export+"JSON+Lines&value=city&decode=1&until=2", `"offset":0`), "city")
	if form := u.do("/topics/copies/export?value=city", nil); !strings.Contains(form.body, `name="decode" value="1" checked`) {
		u.Errorf("the export of a search does not offer to decode as the search did: %s", form.text())
	}
	u.produce(&kgo.Record{Topic: "copies", Value: framed(order.ID, strings.Repeat("x", 300<<10))})
	u.see("/topics/copies/records", "decodes at most 256 KiB")
}

func TestAConfiguredRegistryIsShownToUsersWhoMayDescribeTheCluster(t *testing.T) {
	t.Parallel()
	version := fmt.Sprintf(`{"subject":"secret-value","version":4,"id":7,"schema":%q}`, orderSchema(cityField))
	answers := map[string]string{
		"/subjects": `["secret-value"]`, "/subjects/secret-value/versions": "[4]", "/subjects/secret-value/versions/4": version, "/schemas/ids/7": version,
		"/schemas/ids/7/versions": `[{"subject":"secret-value","version":4}]`, "/config": `{"compatibilityLevel":"FORWARD"}`,
	}
	var registrations atomic.Int32
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && r.URL.Path == "/subjects/fresh/versions" {
			registrations.Add(1)
			fmt.Fprint(w, `{"id":8}`)
			return
		}
		answer, ok := answers[r.URL.Path]
		if _, password, _ := r.BasicAuth(); password != "hunter2" || !ok {
			w.WriteHeader(http.StatusNotFound)
			answer = `{"error_code":40401,"message":"Not found."}`
		}
		fmt.Fprint(w, answer)
	}))
	defer registry.Close()
	w := startWorld(t, 1, true, map[string]string{"console.schema.registry.url": strings.Replace(registry.URL, "//", "//node:hunter2@", 1)})
	w.createTopic("t", 1, 1)
	w.produce(&kgo.Record{Topic: "t", Value: framed(7, "\x08Oslo")})
	w.addUser("reader", "read topic t")
	w.addUser("operator", "read topic t", "describe cluster")
	reader, operator := w.logIn("reader", userPassword), w.logIn("operator", userPassword)

	operator.lack(operator.see("/schemas", registry.URL, "secret-value Avro 1 4 7 FORWARD"), "hunter2")
	page := operator.click(operator.see("/topics/t/records", `{"city":"Oslo"}`), "secret-value v4, id 7", `"name": "city"`, "--registry "+registry.URL)
	operator.lack(page, "hunter2", `role="alert"`)

	reader.lack(reader.see("/topics/t/records", `id 7 {"city":"Oslo"}`), "secret", "/schema?")
	for _, path := range []string{"/schemas", "/schema?id=7", "/subject?name=secret-value&version=4", "/subject/diff?name=secret-value", "/subject/check?name=secret-value", "/topics/t"} {
		reader.lack(reader.see(path, "kraftgo acl grant reader describe cluster"), "city", "FORWARD")
	}
	reader.wantText(reader.do("/subject/check?name=secret-value", values("type", "Avro", "schema", `"int"`)), http.StatusOK, "describe cluster")

	// Not even a super user writes with the node's login. That of 'kraftgo console' is the user's own.
	fresh := values("subject", "fresh", "type", "Avro", "schema", `"int"`)
	admin := w.logIn("admin", w.password)
	for _, path := range []string{"/schemas", "/subject?name=secret-value", "/topics/t"} {
		admin.lack(admin.see(path), registerForm)
	}
	admin.lack(admin.wantText(admin.do(registerForm, fresh), http.StatusUnprocessableEntity, "only reads there"), `name="plan"`)
	url, tokens := w.serveOwn(console.Options{Registry: &schemas.Options{URLs: []string{registry.URL}, User: "me", Password: "hunter2"}})
	own := w.newUser(url)
	own.do("/?token="+<-tokens, nil)
	own.wantText(own.do("/apply", applyForm(own.do(registerForm, fresh), "")), http.StatusOK, "with the id 8")
	if n := registrations.Load(); n != 1 {
		t.Errorf("the registry got %d registrations, want 1", n)
	}
}
