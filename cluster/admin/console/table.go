package console

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

const rowsPerPage = 50

// table has all rows of a list, until arrange has left those of one page.
type table struct {
	Columns []column
	Rows    [][]cell
	Empty   string // shown if there are no rows
	Summary string
	Pages   []link
	// complete fills in cells of the rows that are shown, which would cost too much for all. It may be nil.
	complete func(ctx context.Context, rows [][]cell)
	isFixed  bool // its page is the response to a form, so it cannot have links for sorting and paging
}

type column struct {
	Name      string
	IsNumber  bool
	URL, Sort string // the link that sorts by it; "ascending" or "descending" if the table is sorted by it
	isPartial bool   // table.complete fills it in, so it cannot sort
}

type cell struct {
	Text, URL string
	Tone      string // "", "muted", "mono", or for a badge "good", "warning", "critical", "note"
	Meter     string // a share from 0 to 1
	Links     []link // only in the last column
	IsTime    bool   // Text is from formatTime, and the script may show it in another zone
	number    float64
	isPartial bool // number is a sum that lacks some of its parts
	// These are set if Text is shortened. Filters search in searched, and sorting compares sorted.
	searched, sorted string
}

func (c cell) IsBadge() bool { return c.Tone != "" && c.Tone != "muted" && c.Tone != "mono" }

// newTable returns a table with some columns. A name begins with # for numbers, and with ~ before that for a
// column that table.complete fills in.
func newTable(empty string, names ...string) *table {
	t := &table{Empty: empty}
	for _, name := range names {
		var c column
		name, c.isPartial = strings.CutPrefix(name, "~")
		c.Name, c.IsNumber = strings.CutPrefix(name, "#")
		t.Columns = append(t.Columns, c)
	}
	return t
}

func (t *table) add(cells ...cell) { t.Rows = append(t.Rows, cells) }

// tableQuery is the state of a table in its page's URL. Its parameters begin with the part's id.
type tableQuery struct {
	Name, Filter string  // the parameter of the filter, and its value
	Others       []field // all other parameters, for the filter's form
	url          *url.URL
	prefix       string
	sortedBy     string
}

func readTableQuery(u *url.URL, id string) *tableQuery {
	values := u.Query()
	q := &tableQuery{url: u, prefix: id + ".", Name: id + ".filter", Filter: values.Get(id + ".filter"), sortedBy: values.Get(id + ".sort")}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if name != q.Name && name != id+".page" && name != "done" {
			q.Others = append(q.Others, field{Name: name, Value: values.Get(name)})
		}
	}
	return q
}

// maxSortedBytes is how much of a key or value decides the order. A table keeps that much of thousands.
const maxSortedBytes = 4 << 10

// dataCell shows the beginning of some data, and is filtered and sorted by more of it. It keeps only what
// this query needs, since the data may have megabytes. The query may be nil.
func (q *tableQuery) dataCell(data []byte, limit int, tone string) cell {
	s := newSnippet(data, limit)
	c := cell{Text: s.Text, Tone: cmp.Or(s.Tone, tone)}
	if q == nil {
		return c
	}
	if words := strings.Fields(strings.ToLower(q.Filter)); len(words) > 0 {
		lower := bytes.ToLower(data)
		words = slices.DeleteFunc(words, func(word string) bool { return !bytes.Contains(lower, []byte(word)) })
		c.searched = strings.Join(append(words, strings.TrimSuffix(c.Text, " ...")), " ")
	}
	if q.sortedBy != "" {
		c.sorted = "=" + string(data[:min(len(data), maxSortedBytes)]) // not empty, which would stand for the text
	}
	return c
}

// arrange filters, sorts and pages the rows.
func (t *table) arrange(ctx context.Context, q *tableQuery) {
	all := len(t.Rows)
	if t.isFixed {
		if all > 2*rowsPerPage {
			t.Rows, t.Summary = slices.Clone(t.Rows[:2*rowsPerPage]), fmt.Sprintf("The first %d of %s", 2*rowsPerPage, formatCount(int64(all)))
		}
		return
	}
	for _, word := range strings.Fields(strings.ToLower(q.Filter)) {
		t.Rows = slices.DeleteFunc(t.Rows, func(row []cell) bool {
			for i, c := range row {
				if !t.Columns[i].IsNumber && !t.Columns[i].isPartial && strings.Contains(strings.ToLower(cmp.Or(c.searched, c.Text)), word) {
					return false
				}
			}
			return true
		})
	}
	if all > 0 && len(t.Rows) == 0 {
		t.Empty = "Nothing matches the filter."
	}
	t.sort(q)
	matching := len(t.Rows)
	number, _ := strconv.Atoi(q.url.Query().Get(q.prefix + "page")) // 0 after an error
	last := max(1, (matching+rowsPerPage-1)/rowsPerPage)
	number = min(max(number, 1), last)
	t.Rows = t.Rows[(number-1)*rowsPerPage : min(number*rowsPerPage, matching)]
	if last > 1 {
		t.Summary = fmt.Sprintf("%s to %s of %s", formatCount(int64((number-1)*rowsPerPage+1)), formatCount(int64(min(number*rowsPerPage, matching))), formatCount(int64(matching)))
		for i, to := range []int{1, number - 1, number + 1, last} {
			l := link{Text: []string{"First", "Previous", "Next", "Last"}[i]}
			if to != number && to >= 1 && to <= last {
				l.URL = changeParams(q.url, q.prefix+"page", strconv.Itoa(to))
			}
			t.Pages = append(t.Pages, l)
		}
	}
	if t.complete != nil && len(t.Rows) > 0 {
		t.complete(ctx, t.Rows)
	}
}

// sort orders the rows by the column that the URL names; with a minus before the name, the largest first.
func (t *table) sort(q *tableQuery) {
	by, isDescending := strings.CutPrefix(q.sortedBy, "-")
	for i := range t.Columns {
		c := &t.Columns[i]
		name := strings.ToLower(c.Name)
		if c.isPartial || name == "" {
			continue
		}
		if name == by && isDescending || name != by && !c.IsNumber {
			c.URL = changeParams(q.url, q.prefix+"sort", name, q.prefix+"page", "")
		} else {
			c.URL = changeParams(q.url, q.prefix+"sort", "-"+name, q.prefix+"page", "")
		}
		if name != by {
			continue
		}
		sign := 1
		if c.Sort = "ascending"; isDescending {
			c.Sort, sign = "descending", -1
		}
		slices.SortStableFunc(t.Rows, func(a, b []cell) int {
			return sign * cmp.Or(cmp.Compare(a[i].number, b[i].number), strings.Compare(cmp.Or(a[i].sorted, a[i].Text), cmp.Or(b[i].sorted, b[i].Text)))
		})
	}
}

var unknown = cell{Text: "-", Tone: "muted", number: math.Inf(-1)}

func text(s string) cell { return cell{Text: s} }

// nameList shows the first names of a list, and is filtered and sorted by all.
func nameList(names []string) cell {
	all := strings.Join(names, ", ")
	return cell{Text: operate.FormatNames(names), searched: all, sorted: all}
}

func badge(s, tone string) cell {
	return cell{Text: s, Tone: tone, number: float64(slices.Index([]string{"critical", "warning", "note", "good"}, tone))}
}

func count[N int | int32 | int64](n N) cell {
	return cell{Text: formatCount(int64(n)), number: float64(n)}
}

// plainNumber is for ids and offsets, which people copy.
func plainNumber[N int32 | int64](n N) cell {
	return cell{Text: strconv.FormatInt(int64(n), 10), number: float64(n)}
}

func size(bytes int64) cell { return cell{Text: formatBytes(float64(bytes)), number: float64(bytes)} }

func age(millis int64) cell {
	return cell{Text: formatMillis(float64(millis)), number: float64(millis)}
}

func optional(n *int64, format func(int64) cell) cell {
	if n == nil {
		return unknown
	}
	return format(*n)
}

// partialSum marks a sum of which only some terms are known.
func partialSum(sum cell, known, all int) cell {
	if known == 0 {
		return unknown
	}
	if known < all {
		sum.Text = "at least " + sum.Text
		sum.isPartial = true
	}
	return sum
}

func meter(part, whole int64, label string) cell {
	share := min(max(float64(part)/float64(max(whole, 1)), 0), 1)
	return cell{Text: label, Meter: strconv.FormatFloat(share, 'f', 3, 64), number: share}
}

func links(list ...link) cell { return cell{Links: list} }
