package main

import (
	"encoding/binary"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"
)

// asUTF16 returns text as Windows saves it in UTF-16.
func asUTF16(text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = binary.LittleEndian.AppendUint16(out, unit)
	}
	return string(out)
}

func TestProduceReadsFilesOfSpreadsheetsAndShells(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t", "--partitions", "1")
	const ambiguous = "id;price,net\n1;2,50\n"
	if _, stderr, code := sh.command(ambiguous, "produce", "t", "--input", "csv"); code != 1 {
		t.Errorf("exit %d, %s; want 1 for an ambiguous separator", code, stderr)
	}
	if _, stderr, code := sh.command(ambiguous, "produce", "t", "--input", "csv", "--separator", ";"); code != 0 || !strings.Contains(stderr, "CSV with the separator ';' and the columns id, price,net") {
		t.Errorf("exit %d, %s; want 0, and a note with the separator", code, stderr)
	}
	sh.fails(t, 1, "want one ASCII character", "produce", "t", "--input", "csv", "--separator", ";;")
	sh.must(t, asUTF16(`{"value":"\u00fc","timestamp":"2023-11-14 22:13:20+0000"}`+"\r\n"+`{"value":"now","timestamp":null}`), "produce", "t", "--input", "json")
	got := sh.must(t, "", "consume", "t", "--from", "start", "--until", "end", "--format", `%v %T\n`)
	if !regexp.MustCompile(`^\{"id":"1","price,net":"2,50"\} \d{13}\n\x{fc} 1700000000000\nnow \d{13}\n$`).MatchString(got) {
		t.Errorf("got\n%swant the row and the two lines with their times", got)
	}
}

func TestAnEmptyKeyInCSVHasANote(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t")
	if _, stderr, code := sh.command("id,v\n1,a\n,b\n,c\n", "produce", "t", "--input", "csv", "--key-column", "id"); code != 0 || strings.Count(stderr, "empty key") != 1 || !strings.Contains(stderr, "line 3") {
		t.Errorf("exit %d, %s; want one note about the empty key in line 3", code, stderr)
	}
}
