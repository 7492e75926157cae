//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
)

// cloudColumn is a figure of 'bench clouddisk'.
type cloudColumn int

const (
	producedRate cloudColumn = iota
	diskShare
	requestRate
	bytesPerByte
	iosPerMB
	medianLatency
	tailLatency
	brokerCPU
	idleCPU
	leftDirty
	stolenCPU
	consumedRate
	diskReadRate
	demotionsSoFar
	refusedBatches
	cloudColumns
)

var cloudFormats = [cloudColumns]struct{ heading, format string }{
	producedRate:   {"MB/s", "%.1f"},
	diskShare:      {"% of the disk", "%.0f"},
	requestRate:    {"requests/s", "%.0f"},
	bytesPerByte:   {"bytes per byte", "%.2f"},
	iosPerMB:       {"I/Os per MB", "%.1f"},
	medianLatency:  {"p50 ms", "%.1f"},
	tailLatency:    {"p99 ms", "%.1f"},
	brokerCPU:      {"broker CPU %", "%.0f"},
	idleCPU:        {"idle CPU %", "%.0f"},
	leftDirty:      {"MB left dirty", "%.0f"},
	stolenCPU:      {"stolen CPU %", "%.0f"},
	consumedRate:   {"consumed MB/s", "%.1f"},
	diskReadRate:   {"disk reads MB/s", "%.1f"},
	demotionsSoFar: {"demotions so far", "%.0f"},
	refusedBatches: {"refused batches", "%.0f"},
}

// cell returns the median of the values, and their range.
func (c cloudColumn) cell(values ...float64) string {
	if len(values) == 0 {
		return ""
	}
	format := func(v float64) string { return fmt.Sprintf(cloudFormats[c].format, v) }
	low, middle, high := spread(values)
	if format(low) == format(high) {
		return format(middle)
	}
	return fmt.Sprintf("%s (%s to %s)", format(middle), format(low), format(high))
}

// cloudFigures has those figures that apply to one run.
type cloudFigures map[cloudColumn]float64

func (f cloudFigures) String() string {
	var parts []string
	for c := range cloudColumns {
		if value, applies := f[c]; applies {
			parts = append(parts, cloudFormats[c].heading+" "+c.cell(value))
		}
	}
	return strings.Join(parts, ", ")
}

type cloudKey struct{ fileSystem, load, program string }

type cloudLine struct {
	cloudKey
	values [cloudColumns][]float64 // one for each run
}

// cloudTable has its lines in the order of their first runs.
type cloudTable []*cloudLine

func (t *cloudTable) add(key cloudKey, f cloudFigures) {
	i := slices.IndexFunc(*t, func(l *cloudLine) bool { return l.cloudKey == key })
	if i < 0 {
		i = len(*t)
		*t = append(*t, &cloudLine{cloudKey: key})
	}
	line := (*t)[i]
	for c, value := range f {
		line.values[c] = append(line.values[c], value)
	}
}

// markdown returns the table, without the columns that apply to no line.
func (t cloudTable) markdown() string {
	var text strings.Builder
	text.WriteString("| file system | load | program |")
	var columns []cloudColumn
	for c := range cloudColumns {
		if slices.ContainsFunc(t, func(l *cloudLine) bool { return len(l.values[c]) > 0 }) {
			columns = append(columns, c)
			fmt.Fprintf(&text, " %s |", cloudFormats[c].heading)
		}
	}
	fmt.Fprintf(&text, "\n|---|---|---|%s\n", strings.Repeat("---|", len(columns)))
	for _, line := range t {
		fmt.Fprintf(&text, "| %s | %s | %s |", line.fileSystem, line.load, line.program)
		for _, c := range columns {
			fmt.Fprintf(&text, " %s |", c.cell(line.values[c]...))
		}
		text.WriteString("\n")
	}
	return text.String()
}
