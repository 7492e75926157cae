package console_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestShortenedTextIsWithinReach(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	long := strings.Repeat("at Listener.handle ", 200)
	w.produce(&kgo.Record{Topic: "t", Headers: []kgo.RecordHeader{{Key: "first", Value: []byte(long + "the root cause")}, {Key: "second", Value: []byte(long + "another cause")}}})
	const record = "/topics/t/record?partition=0&offset=0"
	header := u.want(u.want(record, "first").find(`href="([^"]*header=0[^"]*)"`)[0], "the root cause")
	if got := u.do(header.find(`href="([^"]*part=value[^"]*)"`)[0], nil).body; got != long+"the root cause" {
		t.Errorf("the download of a header is %q", got)
	}
	u.wantText(u.do(record+"&header=2", nil), http.StatusOK, "there is no header 2")
	if got := u.want(record+"&headers.sort=value", "first").find(`>(first|second)<`); got[0] != "second" {
		t.Errorf("by their values, the headers have the order %v, want the second before the first", got)
	}
	for _, topic := range []string{"a", "b", "c", "hidden"} {
		w.createTopic(topic, 1, 1)
		w.commit("wide", topic, 0)
	}
	u.want("/groups?groups.filter=hidden", "wide", "and 1 more")
}
