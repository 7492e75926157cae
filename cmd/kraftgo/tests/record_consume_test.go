package tests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// 'kraftgo consume' finds records by key, value and header. It ends at the place that --until
// names, and with --last it prints only the last records.
func TestSearch(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "3")
	var input strings.Builder
	for i := range 300 {
		fmt.Fprintf(&input, `{"key":"k%d","value":"{\"number\": %d}","timestamp":%d,"headers":[{"key":"trace","value":"%d"}]}`+"\n", i%30, i, 1_000_000+i, i%7)
	}
	sh.Must(t, input.String(), "produce", "t", "--input", "json")
	find := func(want string, args ...string) {
		t.Helper()
		got := sh.Must(t, "", append([]string{"consume", "t", "--format", `%v `}, args...)...)
		got = strings.ReplaceAll(strings.ReplaceAll(got, `{"number": `, ""), "}", "")
		if commandtest.Sorted(strings.ReplaceAll(got, " ", "\n")) != commandtest.Sorted(strings.ReplaceAll(want, " ", "\n")) {
			t.Errorf("%v: got %q, want %q", args, got, want)
		}
	}
	find("7 37 67 97 127 157 187 217 247 277 ", "--until", "end", "--key", "k7")
	find("7 37 67 97 127 157 187 217 247 277 ", "--until", "end", "--key", "k7", "--partitioner", "Murmur2")
	find("299 ", "--until", "end", "--value", "299")
	find("70 77 ", "--until", "end", "--value", `/ 7[0-9]\}/`, "--header", "trace=0")
	find("7 37 ", "--until", "1970-01-01T00:16:40.060Z", "--key", "k7")
	find("277 247 ", "--last", "2", "--key", "k7")
	find("127 157 ", "--last", "2", "--key", "k7", "--until", "1970-01-01T00:16:40.160Z")
	if got := sh.Must(t, "", "consume", "t", "--last", "3", "--format", `%D %v\n`); !strings.Contains(got, time.UnixMilli(1_000_297).Format("2006-01-02T15:04:05.000Z07:00")+` {"number": 297}`) || strings.Count(got, "\n") != 3 {
		t.Errorf("the last records are\n%s\nwant those with the numbers 297 to 299", got)
	}
	find("298 299 ", "--until", "end", "--where", "number > 297")
	find("37 ", "--until", "end", "--where", "number >= 8 and other absent", "--where", "number<67", "--key", "k7")
	find("8 9 ", "--last", "2", "--where", "number < 10")
	sh.Fails(t, 1, "--where: at the end: want a value", "consume", "t", "--where", "number >")
	sh.Fails(t, 1, "--where is empty", "consume", "t", "--where", " ")
	sh.Fails(t, 1, "--where does not go with --share", "consume", "t", "--where", "a = 1", "--share", "g")
	find("", "--last", "5", "--key", "none")
	sh.Fails(t, 1, "want a number from 1", "consume", "t", "--last", "0")
	sh.Fails(t, 1, "--partitioner needs --key", "consume", "t", "--partitioner", "crc32")
	sh.Fails(t, 1, "want murmur2", "consume", "t", "--partitioner", "md5", "--key", "a")
	sh.Fails(t, 1, "missing closing", "consume", "t", "--value", "/(/")
	sh.Fails(t, 1, "want start, end", "consume", "t", "--until", "soon")
}

func TestDoubtfulResultsGetANoteAndStayAsTheyAre(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	const avro, long, event = "\x00\x00\x00\x00\x01\x0e\n", "\x00\x00\x00\x00\x00\x00\x00\x07\n", `{"ts":"2001-01-01"}` + "\n"
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1")
	sh.Must(t, avro+avro+long+event, "produce", "t")
	for _, c := range []struct {
		flags, stdout, note string
		count               int
	}{
		{"--until offset:2", avro + avro, "--decode prints", 1},
		{"--last 2", long + event, "--decode prints", 0},
		{"--from offset:2 --until end --where ts>-1h", event, "ts > -1h compares texts", 1},
	} {
		stdout, stderr, code := sh.Run("", strings.Fields("consume t "+c.flags)...)
		if code != 0 || stdout != c.stdout || strings.Count(stderr, c.note) != c.count {
			t.Errorf("%s: got exit %d, %q and %q; want 0, %q, and %d times %q", c.flags, code, stdout, stderr, c.stdout, c.count, c.note)
		}
	}
}
