//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheHeadlineTableHasMediansRangesAndSettings(t *testing.T) {
	var table headlineTable
	for _, v := range []float64{250.4, 0.123, 7.26} {
		table.add("pause", "a=1", ours, v)
	}
	table.add("rate", "b=2", tunedKafka, 3)
	table.add("pause", "a=1", kafka, 0)
	want := "| figure | kraftgo | Kafka | Kafka with one setting |\n|---|---|---|---|\n" +
		"| pause | 7.3 (0.12 to 250) | 0 | |\n" +
		"| rate | | | 3 with `b=2` |\n"
	if got := table.markdown(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestTheSidesOfTheHeadlineAreChecked(t *testing.T) {
	program, missing := os.Args[0], filepath.Join(t.TempDir(), "missing")
	for _, c := range []struct{ heap, older, wantErr string }{
		{heap: "256m"},
		{heap: "1G", older: program},
		{heap: "256MB", wantErr: "-heap"},
		{heap: "256m", older: missing, wantErr: missing},
	} {
		h := headline{smallHeap: c.heap, binaries: map[side]string{ours: program, older: c.older}}
		err := h.checkSides()
		if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%+v: got the error %v", c, err)
		}
	}
}
