package schedule

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

func recordWith(t *testing.T, key []byte, headers ...string) *batch.Record {
	var b batch.Builder
	b.Reset(batch.Template{})
	if err := b.Append(start, key, nil, headersOf(headers...)); err != nil {
		t.Fatal(err)
	}
	return &recordsOf(t, must(b.Finish()))[0]
}

func TestTimesAsProgramsPrintThem(t *testing.T) {
	const minute = 60_000 // start is 2027-01-15T08:00:00Z
	for _, c := range []struct {
		headers []string
		delay   wire.Timestamp
	}{
		{nil, 7},
		{[]string{"other", "x", HeaderCancel, "false"}, 7},
		{[]string{HeaderAfter, "60000"}, minute},
		{[]string{HeaderAfter, " 1500.2\n"}, 1501},
		{[]string{HeaderAfter, "-3"}, 0},
		{[]string{HeaderAfter, "1", HeaderAfter, "2"}, 2},
		{[]string{HeaderAt, "1800000060000"}, minute},
		{[]string{HeaderAt, "1.80000006E12"}, minute},
		{[]string{HeaderAt, "1700000000000"}, 0},
		{[]string{HeaderAt, "2027-01-15T08:01:00Z"}, minute},
		{[]string{HeaderAt, "2027-01-15T08:01Z"}, minute},
		{[]string{HeaderAt, "2027-01-15T10:01:00.000001+02:00"}, minute + 1},
		{[]string{HeaderAt, "2027-01-15 08:01:00.250000+00:00"}, minute + 250},
	} {
		got, err := ParseInstruction(recordWith(t, nil, c.headers...), start, 7)
		if err != nil || got.Due != start+c.delay || got.IsCancel {
			t.Errorf("%q: got %+v and %v, want a delay of %d", c.headers, got, err, c.delay)
		}
	}
}

func TestARefusalNamesTheHeaderAndItsForm(t *testing.T) {
	key := []byte("k")
	for _, c := range []struct {
		key     []byte
		headers []string
		want    string
	}{
		{key, nil, "has no time; give it the header " + HeaderAfter},
		{key, []string{HeaderAt, "1800000060"}, HeaderAt + ` has "1800000060", which is before the year 2000`},
		{key, []string{HeaderAt, "1800000060000000"}, "want milliseconds since 1970"},
		{key, []string{HeaderAt, "2027-01-15T08:01:00"}, "a time with a zone"},
		{key, []string{HeaderAfter, "\x00\x00\xea\x60"}, `has "\x00\x00\xea` + "`\"; want milliseconds as text"},
		{key, []string{HeaderAfter, "NaN"}, "want milliseconds as text"},
		{key, []string{HeaderAfter, ""}, "want milliseconds as text"},
		{key, []string{HeaderAfter, "1", HeaderAt, "1800000060000"}, "has both headers"},
		{key, []string{"kraftgo.deliver.after", "1"}, `"kraftgo.deliver.after" is unknown`},
		{key, []string{HeaderAfter, "1", HeaderID, ""}, HeaderID + " is empty"},
		{nil, []string{HeaderAfter, "1", HeaderID, "a"}, "needs a key"},
		{key, []string{HeaderCancel, "true"}, "needs the key and the header " + HeaderID},
		{key, []string{HeaderCancel, "", HeaderID, "a", HeaderAfter, "1"}, "the text true or false"},
		{key, []string{HeaderCancel, "no", HeaderID, "a"}, "want the text true"},
	} {
		if _, err := ParseInstruction(recordWith(t, c.key, c.headers...), start, NoDelay); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got the error %v, want one with %q", c.headers, err, c.want)
		}
	}
}

func FuzzInstruction(f *testing.F) {
	f.Add("2027-01-15T08:01Z", true)
	f.Add("1e3", false)
	f.Fuzz(func(t *testing.T, text string, isTime bool) {
		name := HeaderAfter
		if isTime {
			name = HeaderAt
		}
		got, err := ParseInstruction(recordWith(t, nil, name, text), start, NoDelay)
		if err == nil && (got.Due < start || got.Due > start+2*latestTime) {
			t.Errorf("%s=%q is due at %d", name, text, got.Due)
		}
	})
}
