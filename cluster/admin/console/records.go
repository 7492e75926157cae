package console

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
	"github.com/kraftgo/kraftgo/cluster/operate/scan"
)

const (
	pageBudget   = 3 * time.Second
	searchBudget = time.Second // of one step
	// maxExpressionSteps bounds what a regular expression can cost for each byte of a record.
	maxExpressionSteps = 300
)

// recordList is a page of records, or a step of a search or a tail.
type recordList struct {
	Rows     []recordRow
	Empty    string
	Status   string
	Progress string // of a search, from 0 to 1
	Pages    []link
	Search   string // the URL of a search's next step
	Tail     string // that of a tail's
	Gap      string // what a tail has left out between these rows and the earlier ones; "": nothing
	Columns  []link // the fields in place of the value, each with the URL that hides it
	Views    []link // to other columns
	Query    string // of the list, for the rows that the script opens
	Paths    string // of Columns, as the parameter columns takes them
	shown    string // the columns that the next step must keep; "": it may choose them
	seen     string // see searchSurvey
}

// ValueSpan returns how many columns the value of a row without cells takes.
func (l *recordList) ValueSpan() int { return len(l.Columns) + 1 }

// Span returns how many columns the list has.
func (l *recordList) Span() int { return l.ValueSpan() + 6 }

type recordRow struct {
	Partition              int32
	Offset                 int64
	Time, URL, Size        string
	Key, Value             snippet
	KeySchema, ValueSchema link
	Headers                int
	Outcome                scan.Outcome
	Cells                  []snippet // for recordList.Columns; nil: the row shows Value
	head                   []byte    // see fieldColumns.fill
	isHeadCut              bool
	schemas                recordSchemas
	millis                 int64
}

// newRecordRow shows the value from a little before the text in the parameter wanted.
func newRecordRow(r *kgo.Record, size int, wanted []byte) recordRow {
	value := newSnippet(r.Value, 300)
	if at := bytes.Index(r.Value, wanted); at > 30 {
		value = newSnippet(r.Value[len(cutText(r.Value, at-15)):], 300)
		value.Text = "... " + value.Text
	}
	return recordRow{Partition: r.Partition, Offset: r.Offset, millis: r.Timestamp.UnixMilli(), Size: formatBytes(float64(size)), Key: newSnippet(r.Key, 120), Value: value, Headers: len(r.Headers)}
}

func recordURL(page, topic string, partition int32, offset int64, more ...string) string {
	return withParams("/topics/"+topic+"/"+page, append([]string{"partition", itoa(partition), "offset", itoa(offset)}, more...)...)
}

// recordQuery says which records of a topic a URL asks for.
type recordQuery struct {
	from        *operate.Position // nil: the newest first
	until       *operate.Position // the first record that is left out; nil: the end
	partitions  []int32           // nil: all
	filter      records.Filter
	isCommitted bool
	formats     chosenFormats
	flags       []string // of 'kraftgo consume' for the same
	// beginsAtFixedTime is not set for a time ago, which moves on between the pages of a list.
	beginsAtFixedTime bool
}

// queryParams are the parameters of a recordQuery.
var queryParams = []string{"from", "until", "partition", "key", "value", "header", "where", "keyas", "valueas", "committed"}

var errBackwardRange = errors.New("the range ends before it begins; swap From and Until")

func (v *visit) recordQuery() (q recordQuery, err error) {
	if q.partitions, q.flags, err = parsePartition(v.param("partition")); err != nil {
		return q, err
	}
	if text := strings.TrimSpace(v.param("from")); text != "" && text != "newest" {
		from, word, err := parseReadPosition(text)
		if err != nil {
			return q, err
		}
		q.from, q.flags = &from, append(q.flags, flag("from", word))
		q.beginsAtFixedTime = from.Kind == operate.AtTime && text[0] != '-'
	}
	if text := strings.TrimSpace(v.param("until")); text != "" {
		until, word, err := parseReadPosition(text)
		if err != nil {
			return q, fmt.Errorf("until: %w", err)
		}
		q.until, q.flags = &until, append(q.flags, flag("until", word))
	}
	if q.from != nil && q.until != nil && q.from.Kind == q.until.Kind && q.from.Value > q.until.Value {
		return q, errBackwardRange
	}
	if q.filter.Where, err = fields.Parse(v.param("where")); err != nil {
		return q, fmt.Errorf("where: %w", err)
	}
	if len(q.filter.Where) > 0 {
		q.flags = append(q.flags, flag("where", v.param("where")))
	}
	if q.formats, err = readFormats(v.r.URL.Query()); err != nil {
		return q, err
	}
	if q.isCommitted = v.param("committed") != ""; q.isCommitted {
		q.flags = append(q.flags, "--isolation read_committed")
	}
	for _, name := range []string{"key", "value", "header"} {
		text, header := v.param(name), ""
		if text == "" {
			continue
		}
		if q.flags = append(q.flags, flag(name, text)); name == "header" {
			var hasValue bool
			if header, text, hasValue = strings.Cut(text, "="); !hasValue {
				return q, errors.New("header: want NAME=TEXT or NAME=/EXPRESSION/; NAME=// finds any value")
			}
		}
		if err := checkExpression(text); err != nil {
			return q, fmt.Errorf("%s: %w", name, err)
		}
		pattern, err := records.ParsePattern(name, text, name == "value")
		switch {
		case err != nil:
			return q, err
		case name == "key":
			q.filter.Key = pattern
		case name == "value":
			q.filter.Value = pattern
		default:
			q.filter.Headers = []records.HeaderPattern{{Name: header, Value: pattern}}
		}
	}
	return q, nil
}

// checkExpression refuses a pattern that is a long regular expression, such as /(.?){1000}x/.
func checkExpression(pattern string) error {
	if len(pattern) > 3 && pattern[0] == '/' && strings.HasSuffix(pattern, "/i") {
		return errors.New("to ignore case, write /(?i)text/")
	}
	if len(pattern) < 2 || pattern[0] != '/' || pattern[len(pattern)-1] != '/' {
		return nil
	}
	if len(pattern) <= 4*maxExpressionSteps {
		parsed, err := syntax.Parse(pattern[1:len(pattern)-1], syntax.Perl)
		if err != nil || stepsOf(parsed) <= maxExpressionSteps {
			return err
		}
	}
	return errors.New("the expression is too long for the console; shorten it, or use 'kraftgo consume'")
}

// stepsOf estimates the size of an expression's program. Compiling a large one would itself take much memory.
func stepsOf(e *syntax.Regexp) int {
	steps := 0
	for _, sub := range e.Sub {
		steps += stepsOf(sub)
	}
	switch e.Op {
	case syntax.OpLiteral:
		return len(e.Rune)
	case syntax.OpRepeat:
		return steps*max(e.Min, e.Max, 1) + max(e.Max-e.Min, 1)
	}
	return steps + 1
}

// logRange is the part of a partition that a query covers.
type logRange struct {
	kadm.PartitionDetail
	start, end int64
	logStart   int64
	// isStartMoved says that the query's offset lies outside the log.
	isStartMoved bool
}

// movedStartNotes returns a note if the query's offset lies outside some of the logs.
func movedStartNotes(ranges []logRange) []string {
	var moved []int32
	for _, r := range ranges {
		if r.isStartMoved {
			moved = append(moved, r.Partition)
		}
	}
	if moved == nil {
		return nil
	}
	return []string{fmt.Sprintf("The offset is outside the log of %s, so the records begin at its nearer end: %s.", counted(len(moved), "partition"), operate.FormatIDs(moved[:min(len(moved), 20)]))}
}

// ranges returns those of the partitions whose leaders answer. The notes name the others.
func (s *session) ranges(ctx context.Context, t kadm.TopicDetail, q recordQuery) (out []logRange, notes []string, _ error) {
	if q.partitions != nil {
		p, ok := t.Partitions[q.partitions[0]]
		if !ok {
			return nil, nil, fmt.Errorf("there is no partition %d; the topic has 0 to %d", q.partitions[0], len(t.Partitions)-1)
		}
		t.Partitions = kadm.PartitionDetails{p.Partition: p}
	}
	topics := kadm.TopicDetails{t.Topic: t}
	starts, ends, notes := s.bounds(ctx, topics, q.isCommitted)
	// locate returns the offsets of a position, which may be outside of the log.
	locate := func(p *operate.Position, otherwise offsets) offsets {
		switch {
		case p == nil:
			return otherwise
		case p.Kind == operate.AtStart:
			return starts
		case p.Kind == operate.AtEnd:
			return ends
		case p.Kind == operate.AtTime:
			found, _ := s.listOffsets(ctx, topics, max(p.Value, 0), q.isCommitted) // has the same notes
			for at, offset := range found {
				if offset < 0 {
					found[at] = ends[at]
				}
			}
			return found
		}
		found := offsets{}
		for at := range ends {
			found[at] = p.Value
		}
		return found
	}
	froms, untils := locate(q.from, starts), locate(q.until, ends)
	if q.endsAtTime() {
		failures, err := s.passEarlierRecords(ctx, t, q.until.Value, untils, ends)
		if err != nil {
			return nil, nil, err
		}
		notes = append(notes, failures...)
	}
	var missing []int32
	hasBackward, hasForward := false, false
	for _, p := range t.Partitions.Sorted() {
		start, hasStart := starts.of(t.Topic, p.Partition)
		end, hasEnd := ends.of(t.Topic, p.Partition)
		from, hasFrom := froms.of(t.Topic, p.Partition)
		until, hasUntil := untils.of(t.Topic, p.Partition)
		if hasStart && hasEnd && hasFrom && hasUntil {
			isStartMoved := q.from != nil && q.from.Kind == operate.AtOffset && (from < start || from > end)
			from, end = min(max(from, start), end), min(max(until, start), end)
			hasBackward, hasForward = hasBackward || from > end, hasForward || from < end
			out = append(out, logRange{p, min(from, end), end, start, isStartMoved})
		} else {
			missing = append(missing, p.Partition)
		}
	}
	// From and Until may be of two kinds, such as an offset and a time.
	if hasBackward && !hasForward && len(missing) == 0 && q.from.Kind != q.until.Kind {
		return nil, nil, errBackwardRange
	}
	if len(missing) > 0 {
		notes = append(notes, fmt.Sprintf("The records of %s are missing, since no leader answers: %s.", counted(len(missing), "partition"), operate.FormatIDs(missing[:min(len(missing), 20)])))
	}
	return out, notes, nil
}

func recordsPage(v *visit) {
	p, topic := v.newTopicPage("Records")
	path := "/topics/" + topic
	query := listParams(v.r.URL.Query())
	live := link{Text: "Live tail", URL: withParams(path+"/records", append(slices.Clone(query), "from", "", "until", "", "live", "1")...)}
	if v.param("live") != "" {
		live = link{Text: "Stop the tail", URL: withParams(path+"/records", query...), Style: "current"}
	}
	p.Actions = []link{live, {"Write a record", changeURL("produce", "topic", topic), "primary"}}
	if !v.console.opts.ForbidsExport {
		p.Actions = slices.Insert(p.Actions, 1, link{Text: "Export", URL: withParams(path+"/export", query...)})
	}
	f := &form{Action: path + "/records", IsQuery: true, Button: "Show", Fields: []field{
		{Name: "where", Label: "Where", Example: "status = FAILED and data.amount > 100", Hint: "Where takes a field with =, !=, <, <=, >, >=, contains, present or absent. A search is case-sensitive, unless it is like /(?i)text/."},
		{Name: "from", Label: "From", Kind: "time", Example: "newest", Hint: "From and Until take " + positionHint},
		{Name: "until", Label: "Until", Kind: "time", Example: "end"}, {Name: "partition", Label: "Partition", Kind: "number", Example: "all"},
		{Name: "key", Label: "Key is", Example: "text or /regex/"}, {Name: "value", Label: "Value contains", Example: "text or /regex/"},
		{Name: "header", Label: "Header", Example: "name=text"}, {Name: "columns", Label: "Columns", Example: "id, data.status"},
		{Name: "keyas", Label: "Key as", Choices: formatChoices()}, {Name: "valueas", Label: "Value as", Choices: formatChoices()},
		{Name: "committed", Label: "Committed only", Kind: "checkbox"},
	}}
	for i := range f.Fields {
		f.Fields[i].Value = v.param(f.Fields[i].Name)
	}
	p.Parts = []*part{
		{ID: "query", IsStatic: true, load: fixed(&content{Form: f})},
		{ID: "records", IsStatic: true, load: func(ctx context.Context) (*content, error) { return v.recordList(ctx, topic) }},
	}
	v.show(p)
}

func (s *session) newScanner(t kadm.TopicDetail, isCommitted bool) *scan.Scanner {
	return &scan.Scanner{Client: s.kafka, Topic: t, Timeout: 2 * brokerTimeout, IsCommitted: isCommitted}
}

// outcomeNotes returns what a page says about a record with an outcome.
func outcomeNotes(o scan.Outcome) []string {
	switch o {
	case scan.Aborted:
		return []string{"This record's transaction was aborted. Consumers with read_committed never get the record."}
	case scan.Undecided:
		return []string{"Whether this record is committed is not known yet: its transaction, or an earlier one in its partition, is open."}
	}
	return nil
}

var errBusy = errors.New("the console reads as many records as it may at a time; try again in a moment")

// recordList reads a page, or a step of a search or a tail.
func (v *visit) recordList(ctx context.Context, topic string) (*content, error) {
	q, err := v.recordQuery()
	if err != nil {
		return nil, err
	}
	t, err := v.topic(ctx, topic)
	if err != nil {
		return nil, err
	}
	at, err := v.readListPlace(t)
	if err != nil {
		return nil, err
	}
	ranges, notes, err := v.ranges(ctx, t, q)
	if err != nil {
		return nil, err
	}
	columns, err := v.fieldColumns(len(ranges))
	if err != nil {
		return nil, err
	}
	b := &browse{Scanner: v.newScanner(t, q.isCommitted), isBackward: q.from == nil, isSearch: !q.filter.IsEmpty()}
	b.FindsOutcomes = true
	turn, budget := v.console.reads, pageBudget
	if b.isSearch {
		turn, budget = v.console.searches, searchBudget
	}
	if !turn.take(ctx) {
		return nil, errBusy
	}
	defer turn.release()
	d, release := v.takeDecoder(topic)
	defer release()
	survey := v.newSurvey(&q, d)
	wanted := []byte(v.param("value"))
	b.match = func(r *kgo.Record) *recordRow {
		if !q.isInTime(r) || ctx.Err() != nil { // an expression may take long for a large batch
			return nil
		}
		if !survey.mayMatch(ctx, r) {
			return nil
		}
		size := len(r.Key) + len(r.Value)
		key, value := r.Key, r.Value
		names := d.decodeAs(ctx, r, q.formats)
		survey.add(r, names)
		if !q.filter.MatchesWithin(ctx, r) && !matchesAsStored(ctx, &q.filter, r, names, key, value) {
			columns.passOver(r.Value)
			return nil
		}
		row := newRecordRow(r, size, wanted)
		row.schemas, row.Outcome = names, b.Outcome
		columns.fill(&row, r.Value)
		return &row
	}
	var total int64
	for _, r := range ranges {
		low, high := max(r.start, at.after[r.Partition]), r.end
		if offset, ok := at.position[r.Partition]; ok && b.isBackward {
			high = min(high, offset)
		} else if ok {
			low = max(r.logStart, offset) // not r.start, which has moved on if it is a time ago
		}
		b.addLane(r.Partition, r.Leader, low, high)
		total += r.end - min(r.start, low)
	}
	rows, isOrdered := b.run(ctx, rowsPerPage, budget)
	failures, err := b.problem()
	if b.isSearch && ctx.Err() != nil {
		err = errors.New("a step of this search takes too long; simplify the expression, or use 'kraftgo consume'")
	}
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	if notes = slices.Concat(notes, movedStartNotes(ranges), failures, survey.notes(), v.decodingNotes(d.failure)); !isOrdered && !b.isSearch {
		notes = append(notes, "There was not time to read all partitions, so records of the next page may belong before these.")
	}
	for i := range rows {
		rows[i].Time, rows[i].URL = formatTime(rows[i].millis), recordURL("record", topic, rows[i].Partition, rows[i].Offset, v.formatParams()...)
	}
	v.labelRows(ctx, d, rows)
	columns.finish(rows)
	list := &recordList{Rows: rows, Empty: "There are no records here.", seen: survey.seen()}
	v.describeColumns(list, columns, b.isSearch)
	v.describeOpening(list, columns)
	if v.param("live") != "" && b.isBackward {
		v.describeTail(list, b, ranges, at)
	} else {
		v.describePage(list, b, at, total)
	}
	list.Empty = survey.withHints(list.Empty)
	return &content{Notes: notes, Records: list}, nil
}

func (v *visit) describeTail(list *recordList, b *browse, ranges []logRange, at listPlace) {
	for i, l := range b.lanes {
		if l.Err == nil {
			at.after[l.Partition] = max(ranges[i].end, at.after[l.Partition])
		}
	}
	list.Empty, list.Status = "Waiting for records.", "Live"
	if left := b.left(); left > 0 && v.param("after") != "" {
		list.Gap = "The tail has skipped the records at " + counted(left, "offset") + " here, since it shows only the newest."
	}
	if at.isRecreated {
		list.Gap = strings.TrimSpace(list.Gap + " The topic was deleted and created again here. The records below are those of the old topic.")
	}
	list.Tail = changeParams(v.r.URL, "after", v.encodeCursor(at.after), "id", at.topicID, "shown", list.shown, "seen", list.seen)
}

func (v *visit) describePage(list *recordList, b *browse, at listPlace, total int64) {
	position := at.position
	for _, l := range b.lanes {
		if position[l.Partition] = l.low; b.isBackward {
			position[l.Partition] = l.high
		}
	}
	first, more := link{Text: "Newest"}, link{Text: "Older"}
	if list.Status = "Newest first"; !b.isBackward {
		list.Status, first.Text, more.Text = "Oldest first", "First", "Newer"
	}
	if v.param("cursor") != "" {
		first.URL = changeParams(v.r.URL, "cursor", "", "id", "", "shown", "")
	}
	left := b.left()
	if left > 0 {
		more.URL = changeParams(v.r.URL, "cursor", v.encodeCursor(position), "id", at.topicID, "shown", list.shown, "seen", list.seen)
	}
	if b.isSearch {
		list.Status = fmt.Sprintf("Searched %s of %s", formatCount(total-left), counted(total, "record"))
		list.Progress, list.Search, more.Text = meter(total-left, total, "").Meter, more.URL, "Find more"
		if list.Empty = "No record matches."; left > 0 {
			list.Empty = "No match so far."
		}
	}
	list.Pages = []link{first, more}
}
