package console

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestNamesInProblemsAreLinks(t *testing.T) {
	p := operate.Problem{
		Text:  "broker 12 lacks a.b-0 and a.bc. Share group jobs and this group wait for the broker that has a.b; see 'kraftgo topic describe a.b'",
		Group: "jobs", Partitions: []operate.TopicPartition{{Topic: "a.b"}},
	}
	got := ""
	for _, piece := range problemText(p) {
		if got += piece.Text; piece.URL != "" {
			got += "<" + piece.URL + ">"
		}
	}
	const want = "broker 12</broker?id=12> lacks a.b-0</topics/a.b> and a.bc. Share group jobs</group?name=jobs> and this group wait for the broker that has a.b</topics/a.b>; see kraftgo topic describe a.b"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
