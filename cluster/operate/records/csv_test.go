package records

import (
	"encoding/binary"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode/utf16"
)

// readCSV returns the keys and values of all records with bars between them, or else the error.
func readCSV(in io.Reader, o CSVOptions) string {
	r := NewReader(in, 1000)
	r.Null = []byte("NULL")
	var err error
	if r.csv, err = newCSVRows(r.lines, r.limit, o, r.Note); err != nil {
		return err.Error()
	}
	var got []string
	for {
		record, err := r.Next()
		if errors.Is(err, io.EOF) {
			return strings.Join(got, "|")
		} else if err != nil {
			return err.Error()
		}
		if record.Key != nil {
			got = append(got, fmt.Sprintf("%s %s", record.Key, record.Value))
		} else {
			got = append(got, string(record.Value))
		}
	}
}

// Each row of CSV becomes a JSON object. This holds for the kinds of CSV that spreadsheets write in
// different countries.
func TestCSVInput(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"id,name,amount\n1,Ann,2.5\n2,\"O\"\"Brien, B\",3\n", `1 {"id":"1","name":"Ann","amount":2.5}|2 {"id":"2","name":"O\"Brien, B","amount":3}`},
		{"\ufeffid;amount\r\n\"a\r\nb\";1\r\n\r\n", `a` + "\r\n" + `b {"id":"a\r\nb","amount":1}`},
		{"\ufeffid;amount", ""},
		{"id\tamount\n<\u00fc>\tNULL\n", "<\u00fc> {\"id\":\"<\u00fc>\",\"amount\":null}"},
		{"id,amount\n", ""},
		{"", "the input is empty; want a first row with the names of the columns"},
		{"id,id\n", `two columns are called "id"`},
		{"id,,amount\n1,x,2\n", `line 2: column 2 has "x", and no name in the first row; name it there, or remove the rows above the names`},
		{"ID,amount\n", `there is no column "id"; the first row has ID, amount`},
		{"id,amount\n1\n", "line 2: want 2 fields, as in the first row, got 1; the first row must name the columns, and a field that contains the separator ',' must be in quotation marks"},
		{"id,amount\n1,x\n", `line 2: column amount has "x", which is no JSON`},
		{"id,amount\n\xff,1\n", "line 2: column id: it is not UTF-8: save the input as UTF-8"},
		{"id,amount\n\"" + strings.Repeat("x", 2000) + "\n", "line 2: the row is longer than 1000 bytes (--max-line-bytes); is a quotation mark missing?"},
		{"i\x00d\x00", "the first row has NUL bytes; save the input as CSV in UTF-8"},
	} {
		result := readCSV(strings.NewReader(c.text), CSVOptions{KeyColumn: "id", JSONColumns: []string{"amount"}})
		if result != c.want {
			t.Errorf("%.60q gives\n%s\nwant\n%s", c.text, result, c.want)
		}
	}
}

// A row is read as soon as it has come, although the input has not ended.
func TestCSVFromAnOpenPipe(t *testing.T) {
	in, out := io.Pipe()
	defer in.Close()
	go func() { _, _ = out.Write([]byte("id;name\n1;Ann\n")) }() // ends at the latest when the test calls in.Close
	type result struct {
		value string
		err   error
	}
	results := make(chan result, 1)
	go func() { // ends at the latest when the test calls in.Close
		r := NewReader(in, 1<<20)
		var err error
		if r.csv, err = newCSVRows(r.lines, r.limit, CSVOptions{}, r.Note); err != nil {
			results <- result{err: err}
			return
		}
		record, err := r.Next()
		results <- result{string(record.Value), err}
	}()
	select {
	case got := <-results:
		if want := `{"id":"1","name":"Ann"}`; got.value != want || got.err != nil {
			t.Errorf("got %s, error %v; want %s", got.value, got.err, want)
		}
	case <-time.After(30 * time.Second):
		t.Fatal("no record after 30 s; want the first row while the pipe is open")
	}
}

// Files that differ only in how they were saved give the same records, in whatever pieces they come.
func TestCSVAsPeopleSaveIt(t *testing.T) {
	const want = `{"id":"1","name":"Ann"}|{"id":"2","name":"Bo"}`
	for _, text := range []string{
		"id,name\r1,Ann\r2,Bo\r",
		"id,name\r\r\n1,Ann\r\r\n2,Bo\r\r\n",
		"id|name\n1|Ann\n2|Bo",
		"sep=;\r\nid;name\r\n1;Ann\r\n2;Bo\r\n",
		"\ufeff\"sep=:\"\nid:name\n1:Ann\n2:Bo\n",
		"\"id\";\"name\"\n\"1\";\"Ann\"\n2;Bo\n",
		"id, name\n1, Ann\n2, \"Bo\" \n",
		"\"id\", \"name\"\n1, Ann\n2, Bo\n",
		"id | name\n1  | Ann \n2  | Bo  \n",
		"id,\tname\n1,\tAnn\n2,\tBo\n",
		"id;name;\n1;Ann;\n2;Bo\n",
		"\n;\nid;name\n1;Ann\n;\n \n2;Bo\n;\n",
		",id,name\n,1,Ann\n,2,Bo\n",
		"id,name\n1,Ann\n\ufeffid,name\n2,Bo\n",
		asUTF16("id\tname\r\n1\tAnn\r\n2\tBo\r\n"),
	} {
		for _, in := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			if got := readCSV(in, CSVOptions{}); got != want {
				t.Errorf("%q gives\n%s\nwant\n%s", text, got, want)
			}
		}
	}
}

func TestCSVSeparatorIsFoundOrRefused(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"id;price, net\r\n1;2,50\r\n", `{"id":"1","price, net":"2,50"}`},
		{"id;\"price,net\"\n1;2,50\n", `{"id":"1","price,net":"2,50"}`},
		{"id;price,net\n1;2,50\n2;3\n", `{"id":"1","price,net":"2,50"}|{"id":"2","price,net":"3"}`},
		{"id\tname, first\n1\tDoe, Jo\n", `{"id":"1","name, first":"Doe, Jo"}`},
		{"id,x,a;b\n1,2,3;4\n", `{"id":"1","x":"2","a;b":"3;4"}`},
		{"id;price,net\n1;2,50\n", "the separator could be ',' or ';'; name it with --separator"},
		{"id;last, first\n1;Doe, Jo\n", "the separator could be"},
		{",a\n0,x\n", `{"column1":"0","a":"x"}`},
		{"a,b\n1, x \n2,y\rz\n\"\",\"\"\n", `{"a":"1","b":" x "}|{"a":"2","b":"y\rz"}|{"a":"","b":""}`},
		// One column.
		{"tags\na;b\nc;d\n \ntags\n", `{"tags":"a;b"}|{"tags":"c;d"}|{"tags":" "}|{"tags":"tags"}`},
		{"tags\na;b\n1;2\nc\n", `{"tags":"a;b"}|{"tags":"1;2"}|{"tags":"c"}`},
		{"a|b\nx\ny|z\n", `{"a|b":"x"}|{"a|b":"y|z"}`},
		{"\"a;b\"\n2,50\n", `{"a;b":"2,50"}`},
		{"price\n2,50\n", "line 2: want 1 field,"},
		// A title above the names.
		{"Orders\nid;name\n1;Ann\n", "seems to begin in line 2"},
		{"Orders\nMay\n\nid\tname\na\tAnn\n", "seems to begin in line 4"},
		{"Orders;\nid;name\n1;Ann\n", `line 2: column 2 has "name", and no name`},
		{"a,b\n1,Doe, Jo\n", "line 2: want 2 fields"},
		{"a,b\n\"1\n\",2\n3,5\" disk\n", "line 4: a quotation mark is in the middle of a field"},
		{"a,b\n1,\"x\n", "line 2: a quotation mark is not closed"},
		{"\ufeffa,b\n1,\xfc\n", "not UTF-8"},
	} {
		got := readCSV(strings.NewReader(c.text), CSVOptions{})
		if c.want[0] == '{' && got != c.want || !strings.Contains(got, c.want) {
			t.Errorf("%q gives\n%s\nwant\n%s", c.text, got, c.want)
		}
	}
}

// The scanner reads what package encoding/csv reads, and no input makes the reader panic.
func FuzzCSV(f *testing.F) {
	for _, seed := range []string{"a,b\n1,\"x\"\"\n\"\n\n,", "sep=;\na;b", "t\n\na\tb\n1\t2", "\ta;\t,|\r1", "\xff\xfea"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		readCSV(strings.NewReader(text), CSVOptions{})
		standard := csv.NewReader(strings.NewReader(text))
		standard.FieldsPerRecord = -1
		rows, err := standard.ReadAll()
		if err != nil || strings.Contains(text, "\r") {
			return
		}
		scanner := newCSVScanner(strings.NewReader(text), ',', len(text))
		for _, want := range rows {
			if got, err := scanner.row(); err != nil || !slices.EqualFunc(got, want, func(f csvField, text string) bool { return f.text == text }) {
				t.Fatalf("%q: got the row %v, %v; want %q", text, got, err, want)
			}
		}
		if got, err := scanner.row(); !errors.Is(err, io.EOF) {
			t.Errorf("%q: got the row %v, %v; want the end", text, got, err)
		}
	})
}

// asUTF16 returns text as Windows saves it in UTF-16.
func asUTF16(text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = binary.LittleEndian.AppendUint16(out, unit)
	}
	return string(out)
}
