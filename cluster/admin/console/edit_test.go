package console_test

import (
	"encoding/hex"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
)

var formFields = []*regexp.Regexp{
	regexp.MustCompile(`<input name="(\w+)"[^>]* value="([^"]*)"`), regexp.MustCompile(`<input type="checkbox" name="(\w+)" value="(1)" checked`),
	regexp.MustCompile(`(?s)<textarea name="(\w+)"[^>]*>\n(.*?)</textarea>`), regexp.MustCompile(`<select name="(\w+)">.*?<option value="(\w+)" selected`),
}

// formOf returns what a browser would send for the form of a page.
func formOf(r response) url.Values {
	form := url.Values{}
	for _, expression := range formFields {
		for _, m := range expression.FindAllStringSubmatch(r.body, -1) {
			form.Set(m[1], strings.ReplaceAll(html.UnescapeString(m[2]), "\n", "\r\n"))
		}
	}
	return form
}

// lastRecord returns the last record of a topic's first partition.
func (w *world) lastRecord(topic string) *kgo.Record {
	c := w.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(w.offset(operate.AtEnd, topic) - 1)}}))
	defer c.Close()
	return c.PollRecords(w.ctx, 1).Records()[0]
}

// edit writes a record, replaces a text in a field of its form, and returns the review.
func (u *user) edit(r *kgo.Record, field, old, replacement string) response {
	u.Helper()
	u.produce(r)
	link := u.linkOf(action{kind: "produce", page: fmt.Sprintf("/topics/%s/record?partition=0&offset=%d", r.Topic, r.Offset)})
	form := formOf(u.see(link, "Review"))
	if !strings.Contains(form.Get(field), old) {
		u.Fatalf("the form is %q, want %q in %s", form, old, field)
	}
	form.Set(field, strings.Replace(form.Get(field), old, replacement, 1))
	return u.do(link, form)
}

// wantWritten carries out a review, and compares the key, value and headers of the record.
func (u *user) wantWritten(review response, want *kgo.Record) {
	u.Helper()
	u.wantText(u.do("/apply", applyForm(u.wantText(review, http.StatusOK, "will be written"), "")), http.StatusOK, "was written")
	describe := func(r *kgo.Record) string {
		return fmt.Sprintf("%q (null: %v), %q, %q", r.Key, r.Key == nil, r.Value, r.Headers)
	}
	if got := u.lastRecord(want.Topic); describe(got) != describe(want) {
		u.Errorf("the record is %s, want %s", describe(got), describe(want))
	}
}

func TestEditedRecordsKeepWhatWasNotEdited(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	binary, plain := kgo.RecordHeader{Key: "binary", Value: []byte{0, 1}}, kgo.RecordHeader{Key: "plain", Value: []byte(hostile)}
	record := func(key, value string, headers ...kgo.RecordHeader) *kgo.Record {
		return &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(value), Headers: headers}
	}
	review := u.edit(record("a\nb", `{"n":12345678901234567890,"d":{"s":"FAILED"}}`, binary, plain), "value", `"s": "FAILED"`, `"s": "<img src=x>"`)
	u.lack(u.wantText(review, http.StatusOK, `d.s changes from "FAILED" to "<img src=x>"`), "Warning")
	u.wantWritten(review, record("a\nb", `{"n":12345678901234567890,"d":{"s":"<img src=x>"}}`, binary, plain))
	u.wantWritten(u.edit(record("", "one\r\n"+hostile, binary, plain), "headers", "plain", "other"), record("", "one\r\n"+hostile, binary, kgo.RecordHeader{Key: "other", Value: plain.Value}))
	u.wantWritten(u.edit(record("k", "\x00\x01\xff", binary), "keep", "1", ""), record("k", "\x00\x01\xff"))
	u.wantWritten(u.edit(record("k", "\x00\x01\xff"), "value", "01 ff", "02"), record("k", "\x00\x02"))
	u.wantText(u.edit(record("k", "one\r\ntwo"), "value", "one", "1"), http.StatusOK, "more than your edit may change")
	u.wantText(u.edit(record("k", "v"), "key", "k", "other"), http.StatusOK, "by the key")
	u.wantText(u.edit(&kgo.Record{Topic: "t", Key: []byte("k")}, "null", "1", "1"), http.StatusOK, "To confirm, type t")
	u.wantText(u.edit(record("k", `{"a":1,"b":2}`), "value", ",", ""), http.StatusUnprocessableEntity, "value: it is not JSON: line 3")
	u.wantText(u.edit(record("k", "\x00"), "value", "00", "0x"), http.StatusUnprocessableEntity, "value: it is not hex")
	u.wantText(u.edit(record("k", "v"), "valueas", "text", "schema"), http.StatusUnprocessableEntity, "not available now")
	large := record("k", strings.Repeat("x", 300<<10))
	w.produce(large)
	u.see(fmt.Sprint("/change/produce?topic=t&partition=0&offset=", large.Offset), "too large to edit")
}

func TestRecordsAreWrittenWithTheirSchemas(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	first := w.register("t-value", subjects.Schema{Text: orderSchema(cityField)})
	latest := w.register("t-value", subjects.Schema{Text: orderSchema(cityField, `{"name":"zip","type":"int","default":1}`)})
	key := w.register("t-key", subjects.Schema{Text: `"string"`})
	record := func(value []byte, headers ...kgo.RecordHeader) *kgo.Record {
		return &kgo.Record{Topic: "t", Value: value, Headers: headers}
	}

	const path = "/change/produce?topic=t"
	form := formOf(u.see(path, `{ "city": "", "zip": 1 }`, "JSON, encoded with t-value v2"))
	form.Set("key", "k")
	review := u.wantText(u.do(path, form), http.StatusOK, "value is encoded with version 2 of subject t-value", `{"city":"","zip":1}`)
	u.lack(review, "Warning")
	u.wantWritten(review, &kgo.Record{Topic: "t", Key: framed(key.ID, "\x02k"), Value: framed(latest.ID, "\x00\x02")})
	form.Set("value", `{"city":7}`)
	u.wantText(u.do(path, form), http.StatusUnprocessableEntity, "does not fit version 2 of subject t-value", "city")
	u.wantWritten(u.wantText(u.do(path, values("value", `{"city":7}`)), http.StatusOK, "Warning: the topic has the schema t-value"), record([]byte(`{"city":7}`)))
	u.wantText(u.do("/change/send-again?topic=t&partition=0&offset=1", values("target", "t")), http.StatusOK, "Warning: the topic has the schema t-value")

	u.wantWritten(u.edit(record(framed(first.ID, "\x08Oslo")), "value", "Oslo", "Rome"), record(framed(first.ID, "\x08Rome")))
	guid, err := hex.DecodeString("01" + strings.ReplaceAll(first.GUID, "-", ""))
	w.check(err)
	u.wantWritten(u.edit(record([]byte("\x08Oslo"), kgo.RecordHeader{Key: schemas.ValueSchemaHeader, Value: guid}), "value", "Oslo", "Rome"), record(framed(first.ID, "\x08Rome")))

	withHeader := record([]byte("\x08Oslo"), kgo.RecordHeader{Key: schemas.ValueSchemaHeader, Value: guid})
	u.wantWritten(u.edit(withHeader, "keep", "1", ""), record(framed(first.ID, "\x08Oslo")))
	u.wantText(u.edit(withHeader, "valueas", "own", "json"), http.StatusOK, "the header __value_schema_id is removed")
	float := w.register("float", subjects.Schema{Text: orderSchema(`{"name":"f","type":"float"}`)})
	u.wantText(u.edit(record(framed(float.ID, "\x00\x00\xc0\x3f")), "value", "1.5", "16777217"), http.StatusOK, "f changes from 1.5 to 16777216")
	w.produce(record(framed(first.ID, "\xc0\xcf\x24"+strings.Repeat("x", 300_000))))
	u.wantText(u.do("/topics/t/export?format=JSON+Lines&where=city+present", nil), http.StatusUnprocessableEntity, "at most 256 KiB")

	union := w.register("union", subjects.Schema{Text: `[` + orderSchema(cityField) + `,{"type":"record","name":"Return","fields":[` + cityField + `]}]`})
	u.wantWritten(u.edit(record(framed(union.ID, "\x02\x08Oslo")), "value", "Oslo", "Rome"), record(framed(union.ID, "\x02\x08Rome")))
	proto := w.register("proto", subjects.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message A { string city = 1; } message B { string city = 2; }`})
	u.wantWritten(u.edit(record(framed(proto.ID, "\x02\x02\x12\x04Oslo")), "value", "Oslo", "Rome"), record(framed(proto.ID, "\x02\x02\x12\x04Rome")))
	u.wantWritten(u.edit(record(framed(proto.ID, "\x00\x0a\x04Oslo\x48\x01")), "value", "Oslo", "Rome"), record(framed(proto.ID, "\x00\x0a\x04Rome\x48\x01")))
	u.wantWritten(u.edit(record(framed(first.ID, "\x04a\xff")), "value", "61 ff", "62 ff"), record(framed(first.ID, "\x04b\xff")))

	mixed := w.register("mixed", subjects.Schema{Text: orderSchema(cityField, `{"name":"m","type":{"type":"map","values":"null"}}`, `{"name":"n","type":["int","long"]}`, `{"name":"b","type":"bytes"}`)})
	unsorted := record(framed(mixed.ID, "\x08Oslo\x04\x02z\x02a\x00\x02\x02\x089f3c"))
	u.wantWritten(u.edit(unsorted, "value", "Oslo", "Rome"), record(framed(mixed.ID, "\x08Rome\x04\x02a\x02z\x00\x02\x02\x089f3c")))
	u.click(u.see(fmt.Sprint("/topics/t/record?partition=0&offset=", unsorted.Offset), "has a union", "look like base64"), "Show the exact text", `"n":{"long":1}`)

	_, ruled := w.fillSchemas()
	u.wantText(u.edit(record(framed(ruled.ID, "\x08Oslo\x00")), "value", "Oslo", "Rome"), http.StatusUnprocessableEntity, "has rules, which the console does not run")
}
