package tests

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
)

func TestProduceReadsFilesOfSpreadsheetsAndShells(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1")
	const ambiguous = "id;price,net\n1;2,50\n"
	if _, stderr, code := sh.Run(ambiguous, "produce", "t", "--input", "csv"); code != 1 {
		t.Errorf("exit %d, %s; want 1 for an ambiguous separator", code, stderr)
	}
	if _, stderr, code := sh.Run(ambiguous, "produce", "t", "--input", "csv", "--separator", ";"); code != 0 || !strings.Contains(stderr, "CSV with the separator ';' and the columns id, price,net") {
		t.Errorf("exit %d, %s; want 0, and a note with the separator", code, stderr)
	}
	sh.Fails(t, 1, "want one ASCII character", "produce", "t", "--input", "csv", "--separator", ";;")
	sh.Must(t, texttest.AsUTF16(`{"value":"\u00fc","timestamp":"2023-11-14 22:13:20+0000"}`+"\r\n"+`{"value":"now","timestamp":null}`), "produce", "t", "--input", "json")
	got := sh.Must(t, "", "consume", "t", "--from", "start", "--until", "end", "--format", `%v %T\n`)
	if !regexp.MustCompile(`^\{"id":"1","price,net":"2,50"\} \d{13}\n\x{fc} 1700000000000\nnow \d{13}\n$`).MatchString(got) {
		t.Errorf("got\n%swant the row and the two lines with their times", got)
	}
}

func TestAnEmptyKeyInCSVHasANote(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	if _, stderr, code := sh.Run("id,v\n1,a\n,b\n,c\n", "produce", "t", "--input", "csv", "--key-column", "id"); code != 0 || strings.Count(stderr, "empty key") != 1 || !strings.Contains(stderr, "line 3") {
		t.Errorf("exit %d, %s; want one note about the empty key in line 3", code, stderr)
	}
}
