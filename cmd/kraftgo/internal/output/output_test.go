package output

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

type countingWriter struct {
	strings.Builder
	writes int
}

func (w *countingWriter) Write(p []byte) (int, error) {
	w.writes++
	return w.Builder.Write(p)
}

func TestATableIsWrittenInLargePieces(t *testing.T) {
	var out countingWriter
	table := NewTable(cli.NewContext(&cli.App{Writer: &out}, nil, nil))
	for range 1000 {
		table.AddRow("a", "", 7)
		table.StartTable()
	}
	if err := table.Flush(); err != nil || out.writes != 1 || out.String() != strings.Repeat("a  -  7\n\n", 1000) {
		t.Errorf("got %d writes, %v, and %.30q; want all rows in one", out.writes, err, out.String())
	}
}
