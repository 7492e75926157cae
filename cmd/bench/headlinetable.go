//go:build linux

package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// side is what a column of the headline table has measured.
type side int

const (
	ours       side = iota
	unsynced        // kraftgo with Kafka's guarantee: it does not wait for the disk
	kafka           // with its defaults
	tunedKafka      // with one setting
	older           // an older kraftgo
	sides
)

func (s side) String() string {
	return [sides]string{"kraftgo", "kraftgo with `durability=replicated`", "Kafka", "Kafka with one setting", "the older kraftgo"}[s]
}

// headlineTable has its rows in the order of their first values.
type headlineTable []*headlineRow

type headlineRow struct {
	label   string
	setting string           // of tunedKafka
	values  [sides][]float64 // one for each run
}

// add adds the value of one run.
func (t *headlineTable) add(label, setting string, s side, value float64) {
	i := slices.IndexFunc(*t, func(r *headlineRow) bool { return r.label == label })
	if i < 0 {
		i = len(*t)
		*t = append(*t, &headlineRow{label: label})
	}
	row := (*t)[i]
	row.values[s] = append(row.values[s], value)
	if s == tunedKafka {
		row.setting = setting
	}
}

// markdown returns the table. It has a column for each side that was measured.
func (t headlineTable) markdown() string {
	var columns []side
	for s := range sides {
		if slices.ContainsFunc(t, func(r *headlineRow) bool { return len(r.values[s]) > 0 }) {
			columns = append(columns, s)
		}
	}
	var text strings.Builder
	text.WriteString("| figure |")
	for _, s := range columns {
		fmt.Fprintf(&text, " %s |", s)
	}
	fmt.Fprintf(&text, "\n|---|%s\n", strings.Repeat("---|", len(columns)))
	for _, row := range t {
		fmt.Fprintf(&text, "| %s |", row.label)
		for _, s := range columns {
			fmt.Fprintf(&text, "%s |", row.cell(s))
		}
		text.WriteString("\n")
	}
	return text.String()
}

// cell returns the median and the range of a side, after a space.
func (r *headlineRow) cell(s side) string {
	if len(r.values[s]) == 0 {
		return ""
	}
	low, middle, high := spread(r.values[s])
	text := " " + rounded(middle)
	if low != high {
		text += fmt.Sprintf(" (%s to %s)", rounded(low), rounded(high))
	}
	if s == tunedKafka {
		text += " with `" + r.setting + "`"
	}
	return text
}

// rounded leaves out the decimals that are below the noise of a measurement.
func rounded(v float64) string {
	decimals := 2
	switch {
	case v >= 100 || v == math.Trunc(v):
		decimals = 0
	case v >= 1:
		decimals = 1
	}
	return strconv.FormatFloat(v, 'f', decimals, 64)
}
