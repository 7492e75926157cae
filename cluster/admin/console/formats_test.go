package console_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

func TestBinaryFormatsAreGuessedOrChosen(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	const long, uuid = "\x00\x00\x00\x00\x00\x00\x00\x2a", "\x12\x3e\x45\x67\xe8\x9b\x42\xd3\xa4\x56\x42\x66\x14\x17\x40\x00"
	id := w.register("other", subjects.Schema{Text: orderSchema(cityField)}).ID
	pack := func(text string) []byte { return append([]byte{0x81, 0xa1, 's', 0xd9, byte(len(text))}, text...) }
	w.produce(
		&kgo.Record{Topic: "t", Key: []byte(long), Value: pack(hostile)},
		&kgo.Record{Topic: "t", Key: []byte(uuid), Value: []byte("\xa1\x61s\x62ok")},
		&kgo.Record{Topic: "t", Key: []byte("ABCD"), Value: framed(id, "\x08Oslo")},
		&kgo.Record{Topic: "t", Key: []byte("\xff"), Value: []byte("{\n\"s\": 1}")},
	)
	const path = "/topics/t/records?columns=.&"
	u.see(path, `int64? 42 MessagePack? {"s":"<img src=x`, `UUID? 123e4567-e89b-42d3-a456-426614174000 CBOR? {"s":"ok"}`, "ABCD")
	u.lack(u.see(path+"keyas=stored&valueas=stored", "00 00 00 00 00 00 00 2a"), "int64?", "city")
	chosen := u.see(path+"keyas=int32", "int32 1094861636", "it is no int32: its length is")
	u.see(chosen.find(`href="(/topics/t/record\?[^"]*offset=2[^"]*)"`)[0], "Decoded, 4 B int32", "41 42 43 44")
	u.lack(u.see(path+"key=other&valueas=int32"), "it is no int32") // no value is decoded
	u.see(path+"keyas=%3Cimg+src%3Dx", "there is no format")
	for query, want := range map[string]string{"key=42": "0:0", "key=/\\*$/": "0:0", "key=/^123e4567-/": "0:1", "where=s%3Dok": "0:1", "key=1094861636&keyas=int32": "0:2"} {
		page := u.see(path + query)
		if got := page.find(`href="/topics/t/record\?[^"]*offset=(\d)`); !slices.Equal(got, []string{want[2:]}) {
			t.Errorf("%s finds the offsets %v, want %s", query, got, want)
		}
		form := u.click(page, "Export", "match your search")
		export := "/topics/t/export?format=JSON+Lines&decode=1&" + query + "&keyas=" + form.find(`name="keyas" value="(\w*)"`)[0]
		if got := u.do(export, nil).find(`"offset":(\d)`); !slices.Equal(got, []string{want[2:]}) {
			t.Errorf("the export of %s has the offsets %v, want %s", query, got, want)
		}
	}

	u.lack(u.see("/topics/t/export?format=CSV&decode=1", "AAAAAAAAACo=", "city"), "123e4567")
	if r := u.do("/topics/t/export?format=JSON+Lines&decode=1&key=42", nil); r.body != "" {
		t.Errorf("an export without a format in its URL has %s, want a search in the stored keys", r.body)
	}
	lines := u.do("/topics/t/export?format=Decoded+JSON+Lines", nil).find(`("key.*)`)
	if want := []string{`"key":"123e4567-e89b-42d3-a456-426614174000","value":{"s":"ok"}}`, `"key":"ABCD","value":{"city":"Oslo"}}`, `"keyBase64":"/w==","value":{"s":1}}`}; len(lines) != 4 ||
		!strings.HasPrefix(lines[0], `"key":42,"value":{"s":"<img`) || !slices.Equal(lines[1:], want) {
		t.Errorf("the decoded export has %q, want the key 42 and then %q", lines, want)
	}

	record := func(key, value string) *kgo.Record {
		return &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(value)}
	}
	u.wantWritten(u.edit(record(long, "\x81\xa1s\xa2no"), "value", "no", "yes"), record(long, "\x81\xa1s\xa3yes"))
	u.wantWritten(u.edit(record(long, "v"), "key", "42", "43"), record(long[:7]+"\x2b", "v"))
	u.wantWritten(u.edit(record(long, "\x82\xa1b\xc4\x01\xff\xa1s\xa2no"), "value", "no", "yes"), record(long, "\x82\xa1b\xc4\x01\xff\xa1s\xa3yes"))
	u.wantText(u.edit(record(long, "v"), "key", "42", "x"), http.StatusUnprocessableEntity, "key: it is no int64: want a whole number")

	w.commit(hostileGroup, "t", 3)
	u.want("/topics/__consumer_offsets/records?where=offset%3D3&columns=offset", `OffsetCommit {"group":"group`, "3 version ")
}

func TestAbortedRecordsAreMarked(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, false, map[string]string{"transaction.state.log.replication.factor": "1"})
	w.createTopic("t", 1, 1)
	w.check(w.openTransaction("a", "t").EndTransaction(w.ctx, kgo.TryAbort))
	u := w.newUser(w.url)
	u.want("/topics/t/records", "0 0 aborted")
	w.check(w.openTransaction("b", "t").EndTransaction(w.ctx, kgo.TryCommit))
	u.want("/topics/t/records?committed=1", "0 2 null")
	w.openTransaction("c", "t")
	w.produce(&kgo.Record{Topic: "t", Value: []byte("plain")})
	for _, query := range []string{"", "from=start", "value=/./"} {
		u.see("/topics/t/records?"+query, "0 0 aborted null", "0 2 null", "0 4 undecided null", "0 5 null plain")
	}
	u.see("/topics/t/record?partition=0&offset=0&list=", "transaction was aborted")
	u.lack(u.see("/topics/t/record?partition=0&offset=2", "in a transaction"), "aborted")
	u.see("/topics/t/record?partition=0&offset=4", "not known yet")
	u.wantText(u.do("/change/send-again?topic=t&partition=0&offset=0", values("target", "t")), http.StatusOK, "transaction was aborted")
	u.wantText(u.do("/change/produce?topic=t&partition=0&offset=0", values("value", "v")), http.StatusOK, "transaction was aborted")
	if got := u.do("/topics/t/export?format=Decoded+JSON+Lines", nil).find(`"offset":(\d).*"transaction":`); !slices.Equal(got, []string{"0", "4"}) {
		t.Errorf("the decoded export marks the offsets %v, want 0 and 4", got)
	}
}

func TestDeadLettersAreDecoded(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.fillQueue()
	value := framed(w.register("jobs-value", subjects.Schema{Text: orderSchema(cityField)}).ID, "\x08Oslo")
	w.produce(letter("jobs", 1, value))
	one := action{kind: "resend", page: withQuery("/dead-letters", "group", hostileShare, "letters.filter", "city"), row: `{"city":"Oslo"}`, form: values("target", "jobs")}
	review := u.wantText(u.review(u.linkOf(one), one), http.StatusOK, `{"city":"Oslo"}`)
	u.wantText(u.do("/apply", applyForm(review, "")), http.StatusOK, "Sent 1 record")
	if got := w.lastRecord("jobs").Value; !slices.Equal(got, value) {
		t.Errorf("the letter was sent as %q, want its stored bytes", got)
	}
}
