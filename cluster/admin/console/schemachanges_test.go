package console_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

const (
	registerForm = "/change/register-schema"
	noteField    = `{"name":"note","type":"string","default":""}`
)

func (w *world) countVersions(subject string) int {
	numbers, _ := w.registry().Numbers(w.ctx, subject) // empty after an error
	return len(numbers)
}

func (w *world) schemaActions() []action {
	return []action{{
		kind: "register-schema", page: "/schemas", needs: "kraftgo", form: values("subject", "payments", "type", "Avro", "schema", moneySchema),
		isDone: func() bool { return w.countVersions("payments") == 1 },
	}}
}

// registerSchemas needs a user with all rights, and the subjects of fillSchemas.
func (u *user) registerSchemas() {
	const path = registerForm + "?subject=orders-value"
	review := func(schema string) response { return u.do(path, values("type", "Avro", "schema", schema)) }
	refused := func(r response, schema string, texts ...string) {
		u.Helper()
		u.wantText(r, http.StatusUnprocessableEntity, texts...)
		if kept := r.find(`(?s)<textarea[^>]*>\n(.*?)</textarea>`); len(kept) == 0 || kept[0] != schema {
			u.Errorf("the form has %q, want what was sent", kept)
		}
	}
	u.click(u.see("/topics/orders"), "Register a schema", `"name": "price"`, "Money="+hostileSubject+":1")
	for schema, text := range map[string]string{
		orderSchema(`{"name":"zip","type":"int"}`): "does not allow", hostile: "Invalid schema", "": "it is empty",
	} {
		refused(review(schema), schema, text)
	}
	next := orderSchema(cityField, noteField)
	refused(u.do(registerForm, values("type", "Avro", "schema", next)), next, "which subject?")
	u.check(u.registry().SetMode(u.ctx, "orders-value", "READONLY", false))
	refused(review(next), next, "READONLY")
	u.check(u.registry().SetMode(u.ctx, "orders-value", "", false))

	other := orderSchema(noteField)
	stale := review(other)
	plan := u.wantText(review(next+strings.Repeat(" ", 100<<10)), http.StatusOK, "follows version 2", "BACKWARD allows", "rules stay", `+ "name": "note"`, "-reference Money")
	u.lack(plan, "hasCity")
	u.wantText(u.do("/apply", applyForm(plan, "")), http.StatusOK, "Registered the schema", "Version 3 the latest", "hasCity")
	u.confirm(stale, "", http.StatusConflict, newReview, "follows version 3")
	refused(review(next), next, "already, as version 3")

	u.register("events", subjects.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message E { int32 a = 1; }`})
	u.check(u.registry().SetLevel(u.ctx, "events", "NONE"))
	plan = u.do(registerForm, values("subject", "events", "type", "Protobuf", "schema", "syntax=\"proto3\";\r\nmessage E{int32 a=1;bool b=2;}"))
	u.wantText(plan, http.StatusOK, "nothing was checked")
	if got := plan.find(`<span class="(?:good|critical)">([^<]*)`); !slices.Equal(got, []string{"+  bool b = 2;\n"}) {
		u.Errorf("the changed lines are %q, want only the new field", got)
	}
	_, err := u.registry().DeleteSubject(u.ctx, "events", false)
	u.check(err)
	plan = u.do(registerForm, values("subject", "events", "type", "JSON Schema", "schema", "{}"))
	u.wantText(u.do("/apply", applyForm(plan, "")), http.StatusOK, "Version 2 the latest", "JSON Schema")
}

// registerWithAlter needs a cluster with registry.require.alter=true.
func (w *world) registerWithAlter() {
	w.addUser("producer", "write topic copies")
	w.addUser("owner", "read,alter topic copies")
	register := func(u *user) response {
		link := u.linkOf(action{kind: "register-schema", page: "/topics/copies"})
		return u.do("/apply", applyForm(u.do(link, values("type", "Avro", "schema", moneySchema)), ""))
	}
	producer, owner := w.logIn("producer", userPassword), w.logIn("owner", userPassword)
	producer.wantText(register(producer), http.StatusUnprocessableEntity, "registry.require.alter=true")
	owner.wantText(register(owner), http.StatusOK, "Version 1 the latest")
}

func TestAPastedSchemaIsRecognizedWhateverTypeIsChosen(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, map[string]string{"offsets.topic.replication.factor": "1"})
	u := w.logIn("admin", w.password)
	form := values("type", "Avro", "schema", "syntax = \"proto3\";\r\nmessage Order { string id = 1; }")
	review := u.wantText(u.do("/change/register-schema?subject=s", form), http.StatusOK, "Protobuf", "--type protobuf")
	u.wantText(u.do("/apply", applyForm(review, "")), http.StatusOK, "Registered")
	u.wantText(u.do("/subject/check?name=s", form), http.StatusOK, "has this schema already")
	for text, flag := range map[string]string{
		`{"type":"object","properties":{"id":{"type":"string"}}}`:      "--type json",
		`/* Orders */ syntax = "proto3"; message O { string id = 1; }`: "--type protobuf",
		`{"type":"string"}`: "--type avro",
	} {
		u.wantText(u.do("/change/register-schema?subject=new", values("type", "Avro", "schema", text)), http.StatusOK, flag)
	}
}
