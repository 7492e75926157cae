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
}
