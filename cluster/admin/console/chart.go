package console

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// point is a value at a time. It is NaN if nothing was measured.
type point struct {
	at    time.Time
	value float64
}

// chart is a line in a box of chartWidth by chartHeight.
type chart struct {
	Title, Now, Top string
	Since           string // the label of the left edge
	Line, Area      string // paths; empty while there are no points
	Link            link   // to what the last point is about; may be empty
	Points          string // for the script: x and the label of each point
}

const chartWidth, chartHeight = 600, 100

// newChart draws the points of the last hour. A shorter history fills the width, from a minute on.
func newChart(title string, points []point, format func(float64) string) chart {
	c := chart{Title: title, Now: "-"}
	if len(points) == 0 {
		return c
	}
	end := points[len(points)-1].at
	span := min(max(end.Sub(points[0].at), time.Minute), time.Hour)
	top := 0.0
	for _, p := range points {
		if p.value > top {
			top = p.value
		}
	}
	top = roundUp(top)
	c.Top, c.Since = format(top), fmt.Sprintf("%.0f min ago", span.Minutes())
	var line, area, labels, run strings.Builder
	var first, last float64 // x of the present run of points
	endRun := func() {
		if run.Len() > 0 {
			fmt.Fprintf(&line, "M%sh0", run.String())
			fmt.Fprintf(&area, "M%.1f,%d %s%.1f,%dz", first, chartHeight, run.String(), last, chartHeight)
			run.Reset()
		}
	}
	for i, p := range points {
		x, y := chartWidth*(1-float64(end.Sub(p.at))/float64(span)), chartHeight*(1-p.value/top)
		if math.IsNaN(y) || i > 0 && p.at.Sub(points[i-1].at) > 2*time.Minute {
			endRun()
		}
		if c.Now = "-"; math.IsNaN(y) || x < 0 {
			continue
		}
		if run.Len() == 0 {
			first = x
		}
		last, c.Now = x, format(p.value)
		fmt.Fprintf(&run, "%.1f,%.1f ", x, y)
		fmt.Fprintf(&labels, "%.1f|%s at %s;", x, c.Now, p.at.UTC().Format("15:04:05"))
	}
	endRun()
	c.Line, c.Area, c.Points = line.String(), area.String(), labels.String()
	return c
}

// roundUp returns a round number that is a little above x.
func roundUp(x float64) float64 {
	x = max(x*1.05, 1)
	unit := math.Pow(10, math.Floor(math.Log10(x)))
	for _, factor := range []float64{1, 1.5, 2, 3, 4, 5, 6, 8} {
		if factor*unit >= x {
			return factor * unit
		}
	}
	return 10 * unit
}

func (c chart) withLink(l link) chart {
	c.Link = l
	return c
}

// barChart has bars side by side, in a box of chartWidth by chartHeight.
type barChart struct {
	Title, Top  string
	Left, Right string // the labels of the edges
	Bars        []bar
}

type bar struct{ X, Y, Width, Height, Label string }

// newBarChart draws a bar for each count, of which there must be one at least. If there are more than the
// box has room for, a bar shows the highest of some neighbors.
func newBarChart(title string, counts []int64, name func(i int) string) barChart {
	const maxBars = chartWidth / 2
	top := roundUp(float64(slices.Max(counts)))
	c := barChart{Title: title, Top: "top line: " + formatAmount(top), Left: name(0), Right: name(len(counts) - 1)}
	perBar := (len(counts) + maxBars - 1) / maxBars
	room := chartWidth * float64(perBar) / float64(len(counts))
	format := func(x float64) string { return strconv.FormatFloat(x, 'f', 1, 64) }
	for first := 0; first < len(counts); first += perBar {
		neighbors := counts[first:min(first+perBar, len(counts))]
		count := slices.Max(neighbors)
		height := chartHeight * float64(count) / top
		if count > 0 {
			height = max(height, 1) // a single large record must be visible
		}
		label := name(first+slices.Index(neighbors, count)) + ": " + formatCount(count)
		c.Bars = append(c.Bars, bar{format(room * (float64(first/perBar) + 0.1)), format(chartHeight - height), format(0.8 * room), format(height), label})
	}
	return c
}
