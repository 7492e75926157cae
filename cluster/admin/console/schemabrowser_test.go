//go:build !race

package console_test

import (
	"encoding/json"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

func TestBrowserRegistersASchemaWithTheUsersRights(t *testing.T) {
	chromium(t)
	t.Parallel()
	w := startWorld(t, 1, true, nil)
	w.createTopic("orders", 1, 1)
	w.fillSchemas()
	w.addUser("reader", "read topic orders")
	w.addUser("writer", "write topic orders")
	doc, _ := json.Marshal("</textarea></pre>" + hostile) // it is a string
	next := orderSchema(cityField, priceField, `{"name":"note","type":"string","default":"","doc":`+string(doc)+`}`)
	wantVersions := func(want int) {
		t.Helper()
		if got := w.countVersions("orders-value"); got != want {
			t.Fatalf("the subject has %d versions, want %d", got, want)
		}
	}
	const page = "/subject?name=orders-value"
	b := w.openBrowser()
	b.open(page)
	b.submit("form", values("user", "reader", "password", userPassword))
	wait.Until(t, "the reader has no link to the form", func() bool {
		b.open(page)
		b.want("hasCity")
		return b.eval(`document.querySelector("a[href*=register-schema]")`) == "null"
	})
	b.open(registerForm + "?subject=orders-value")
	b.submit("#change form", values("schema", next))
	b.follow("#change button", "Register")
	b.want("No ACL gives you this permission", `User:reader needs the permission WRITE on the topic "orders"`)
	wantVersions(2)

	b.follow("button", "Log out")
	b.submit("form", values("user", "writer", "password", userPassword))
	b.open(page)
	b.follow("a", "New version")
	b.submit("#change form", values("schema", orderSchema(`{"name":"zip","type":"int"}`)))
	b.want("does not allow this schema", "zip")
	b.submit("#change form", values("schema", next))
	b.follow("#change a", "Edit")
	b.submit("#change form", values())
	b.want("BACKWARD allows it", "Changes from version 2", `+      "name": "note"`, "</textarea></pre>", "kraftgo schema register orders-value FILE")
	wantVersions(2)
	b.follow("#change button", "Register")
	b.want("Registered the schema in orders-value", `"name": "note"`, "hasCity")
	wantVersions(3)
}
