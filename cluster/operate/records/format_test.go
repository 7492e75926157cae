package records

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// 'kraftgo consume' prints a record in each format of --format.
func TestRecordFormats(t *testing.T) {
	r := &kgo.Record{
		Topic: "t", Partition: 3, Offset: 7, Timestamp: time.UnixMilli(1234), Key: []byte("k"), Value: []byte("v"),
		Headers: []kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "b"}},
	}
	for _, c := range []struct{ format, want string }{
		{"raw", "v\n"},
		{`%t-%p@%o %T %k=%v [%h]\n`, "t-3@7 1234 k=v [a=1,b=]\n"},
		{`100%%\t%v\\\r\0`, "100%\tv\\\r\x00"},
		{"json", `{"topic":"t","partition":3,"offset":7,"timestamp":1234,"key":"k","value":"v","headers":[{"key":"a","value":"1"},{"key":"b","value":null}]}` + "\n"},
	} {
		format, err := ParseFormat(c.format)
		if err != nil {
			t.Errorf("%s: %v", c.format, err)
		} else if got := string(format(nil, r)); got != c.want {
			t.Errorf("%s:\ngot  %q\nwant %q", c.format, got, c.want)
		}
	}
	for _, text := range []string{"", "plain", "%", "%v\\", "%x", `\q`} {
		if _, err := ParseFormat(text); err == nil {
			t.Errorf("%q was accepted as a format, want an error", text)
		}
	}
}

// The format writes by hand what JSONRecord declares.
func TestJSONFormatIsAJSONRecord(t *testing.T) {
	for _, r := range []*kgo.Record{
		{},
		{Topic: "t", Partition: 1, Offset: 2, Key: []byte{}, Value: []byte("a\"\n"), Headers: []kgo.RecordHeader{{Key: "h"}, {Key: "i", Value: []byte{0xff}}}},
		{Key: []byte{0xff}, Value: []byte{0xfe}},
	} {
		line := JSONRecord{Topic: r.Topic, Partition: &r.Partition, Offset: &r.Offset, Timestamp: fmt.Append(nil, r.Timestamp.UnixMilli())}
		line.Key, line.KeyBase64 = BytesJSON(r.Key)
		line.Value, line.ValueBase64 = BytesJSON(r.Value)
		for _, h := range r.Headers {
			header := JSONHeader{Key: h.Key}
			header.Value, header.ValueBase64 = BytesJSON(h.Value)
			line.Headers = append(line.Headers, header)
		}
		if want, err := json.Marshal(line); string(appendJSON(nil, r)) != string(want)+"\n" {
			t.Errorf("got %s, want %s (%v)", appendJSON(nil, r), want, err)
		}
	}
}
