package tests

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// With --details, the list and the description of topics also show how many records there are, how
// large they are, and when the first and the last were written. The description also shows
// settings, and where they come from.
func TestTopicDetails(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, map[string]string{"log.retention.hours": "100"})
	sh.Must(t, "", "topic", "create", "t", "--partitions", "2", "--config", "max.message.bytes=50000")
	sh.Must(t, "", "topic", "create", "empty")
	sh.Must(t, `{"value":"a","timestamp":"2026-01-02T03:04:05Z"}`+"\n"+`{"value":"b","timestamp":"2026-01-03T03:04:05Z"}`, "produce", "t", "--input", "json", "--partition", "1")
	var topics []struct {
		Topic          string
		Records, Bytes int64
		First, Last    *time.Time
	}
	if err := json.Unmarshal([]byte(sh.Must(t, "", "topic", "list", "--details", "--format", "json")), &topics); err != nil {
		t.Fatal(err)
	}
	first, last := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), time.Date(2026, 1, 3, 3, 4, 5, 0, time.UTC)
	if len(topics) != 2 || topics[0].Records != 0 || topics[0].First != nil || topics[0].Last != nil {
		t.Fatalf("the topics are %+v, want an empty one and t", topics)
	}
	if got := topics[1]; got.Records != 2 || got.Bytes == 0 || got.First == nil || !got.First.Equal(first) || got.Last == nil || !got.Last.Equal(last) {
		t.Errorf("t is %+v, want 2 records from %s to %s", got, first, last)
	}
	got := sh.Must(t, "", "topic", "describe", "t", "--details")
	for _, want := range []string{"max.message.bytes 50000 topic", "retention.ms 360000000 file", "\n0 0 0 0 0 - -\n", "\n1 0 2 2 ", "PARTITION BROKER DIRECTORY\n", "\n1 1 /"} {
		if !strings.Contains(strings.Join(strings.FieldsFunc(got, func(r rune) bool { return r == ' ' }), " "), want) {
			t.Errorf("the description is\n%s\nwant %q in it", got, want)
		}
	}
	if plain := sh.Must(t, "", "topic", "describe", "t"); strings.Contains(plain, "SETTING") {
		t.Errorf("without --details, the description is\n%s\nwant no table of settings in it", plain)
	}
}

func TestTheDetailsOfTopicsReadTheirSettingsOnce(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "u")
	_, log, code := sh.Run("", "topic", "describe", "t", "u", "--details", "--verbose")
	if n := strings.Count(log, "response to DescribeConfigs"); code != 0 || n != 1 {
		t.Errorf("exit %d after %d requests for settings, want 0 after one", code, n)
	}
}
