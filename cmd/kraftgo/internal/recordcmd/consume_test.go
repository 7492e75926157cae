package recordcmd

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
)

// If records of several partitions have the same timestamp, each run prints the same ones.
func TestLastRecordsAreTheSameInEachRun(t *testing.T) {
	t.Parallel()
	found := map[string]map[int32][]*kgo.Record{"t": {}}
	for p := range int32(10) {
		found["t"][p] = []*kgo.Record{{Partition: p, Timestamp: time.UnixMilli(1)}}
	}
	for range 20 {
		if got := newest(found, 2); got[0].Partition != 1 || got[1].Partition != 0 {
			t.Fatalf("got the records of partitions %d and %d, want 1 and 0", got[0].Partition, got[1].Partition)
		}
	}
}

func TestATerminalGetsRecordsAndJSONEscaped(t *testing.T) {
	t.Parallel()
	name := []byte(strings.ReplaceAll(texttest.PlainHostileName, "\n", ""))
	record := &kgo.Record{Key: name, Value: name, Headers: []kgo.RecordHeader{{Key: string(name), Value: name}}}
	for _, text := range []string{"raw", "json", `%k %v %h\n`} {
		format, err := records.ParseFormat(text)
		if err != nil {
			t.Fatal(err)
		}
		before := format(nil, record)
		texttest.CheckStaysText(t, "format "+text, string(forTerminal(format, text == "json")(nil, record)))
		if after := format(nil, record); !bytes.Equal(before, after) {
			t.Errorf("the record has become %q, want it unchanged", after)
		}
	}
	var out strings.Builder
	var value string
	if _, err := io.WriteString(terminal.JSONWriter{Terminal: &out}, "\"\u009b\"\n"); err != nil || json.Unmarshal([]byte(out.String()), &value) != nil || value != "\u009b" {
		t.Errorf("got %q, %v; want the same JSON value", out.String(), err)
	}
	texttest.CheckStaysText(t, "JSON", out.String())
}
