package console

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/scan"
)

// An export is refused if it would have to read more than maxExportedOffsets. If it passes one of the other limits,
// its connection is broken off, so that the browser reports a failure and keeps no file that looks whole.
const (
	maxExportedOffsets = 10_000_000
	maxExportBytes     = 1 << 30
	exportTimeout      = 5 * time.Minute
)

var errExporting = errors.New("another export or download runs; try again when it has ended")

const jsonLines, decodedLines, commaSeparated = "JSON Lines", "Decoded JSON Lines", "CSV"

func exportRecords(v *visit) {
	if !v.mayExport() {
		return
	}
	topic, format := v.r.PathValue("topic"), v.param("format")
	if format != jsonLines && format != decodedLines && format != commaSeparated {
		p, _ := v.newTopicPage("Records")
		p.Parts = []*part{{ID: "export", Title: "Export", IsStatic: true, load: func(ctx context.Context) (*content, error) { return v.exportForm(ctx, topic) }}}
		v.show(p)
		return
	}
	ctx, cancel := context.WithTimeout(v.r.Context(), exportTimeout)
	defer cancel()
	e, err := v.planExport(ctx, topic)
	if err == nil && !v.console.exports.take(ctx) {
		err = errExporting
	}
	if err != nil {
		refuse(v.w, statusOf(err), "The records cannot be exported", explain(v.withGrants(readGrant, nil, err)))
		return
	}
	defer v.console.exports.release()
	setDeadline(v.w, exportTimeout)
	v.beginFile(topic + map[string]string{jsonLines: ".jsonl", decodedLines: "-decoded.jsonl", commaSeparated: ".csv"}[format])
	out := &countingWriter{Writer: v.w}
	if err := v.writeExport(ctx, e, format, out); err != nil && out.bytes == 0 {
		v.w.Header().Del("Content-Disposition")
		refuse(v.w, statusOf(err), "The records cannot be exported", explain(v.withGrants(readGrant, nil, err)))
	} else if err != nil {
		v.console.opts.Log.Warn("an export of the console was broken off", "topic", topic, "user", v.user, "reason", err)
		panic(http.ErrAbortHandler)
	}
}

type export struct {
	recordQuery
	topic   kadm.TopicDetail
	ranges  []logRange
	offsets int64
}

func (v *visit) planExport(ctx context.Context, topic string) (e export, err error) {
	if e.recordQuery, err = v.recordQuery(); err != nil {
		return e, err
	}
	if e.topic, err = v.topic(ctx, topic); err != nil {
		return e, err
	}
	var notes []string
	if e.ranges, notes, err = v.ranges(ctx, e.topic, e.recordQuery); len(notes) > 0 {
		return e, errors.New(strings.Join(notes, " "))
	}
	for _, r := range e.ranges {
		e.offsets += r.end - r.start
	}
	if e.offsets > maxExportedOffsets {
		err = fmt.Errorf("the export would read %s, and the console reads at most %s; choose a later From or one partition, or run: %s",
			counted(e.offsets, "record"), formatCount(maxExportedOffsets), v.exportCommand(ctx, e))
	}
	return e, err
}

func (v *visit) exportCommand(ctx context.Context, e export) string {
	flags := slices.Clone(e.flags)
	if len(e.filter.Where) > 0 {
		version, _ := v.latestVersion(ctx, e.topic.Topic, valuePart) // zero after an error
		if c := v.console.configured; version.Number != 0 && c != nil {
			flags = append(flags, flag("registry", strings.ReplaceAll(c.String(), ", ", ",")))
		} else if version.Number != 0 {
			flags = append(flags, "--decode")
		}
	}
	if e.until == nil {
		flags = append(flags, "--until end")
	}
	return v.command("consume", []string{e.topic.Topic}, append(flags, "--format json")...)
}

func (v *visit) exportForm(ctx context.Context, topic string) (*content, error) {
	e, err := v.planExport(ctx, topic)
	f := &form{Action: v.r.URL.EscapedPath(), IsQuery: true, Button: "Download", Fields: []field{{Name: "format", Label: "Format", Options: []string{jsonLines, commaSeparated, decodedLines}}}}
	for _, name := range queryParams {
		hidden := field{Name: name, Kind: "hidden", Value: v.param(name)}
		if name == "keyas" {
			hidden.Value = e.formats.key // see searchDecoder
		}
		f.Fields = append(f.Fields, hidden)
	}
	decoded := "it has decoded data, and"
	if v.console.configured == nil {
		// The page of a search has looked at decoded data, and the file should get the same records.
		decode := field{Name: "decode", Label: "Decode with the cluster's schemas, for the search and for CSV", Kind: "checkbox"}
		if !e.filter.IsEmpty() {
			decode.Value = "1"
		}
		f.Fields, decoded = append(f.Fields, decode), "it has"
	}
	chosen := counted(e.offsets, "record")
	if !e.filter.IsEmpty() {
		chosen = "those of " + chosen + " that match your search"
	}
	command := ""
	if e.formats.areGuessed() { // the command has no formats
		command = v.exportCommand(ctx, e)
	}
	return &content{
		Text: fmt.Sprintf("The file gets %s, the oldest of each partition first. It may have 1 GiB, and take five minutes. JSON Lines has the exact bytes, "+
			"and 'kraftgo produce --input json' reads it. CSV is for spreadsheets: %s an apostrophe before what would be a formula. "+
			"Decoded JSON Lines has keys and values as the pages show them, for tools such as jq.", chosen, decoded),
		Command: command, Form: f,
	}, err
}

type countingWriter struct {
	io.Writer
	bytes int64
}

func (w *countingWriter) Write(b []byte) (int, error) {
	if w.bytes += int64(len(b)); w.bytes > maxExportBytes {
		return 0, errors.New("the file would have more than 1 GiB")
	}
	return w.Writer.Write(b)
}

// searchDecoder returns the function that decodes a record before the filter of an export gets it. A program
// that requests a plain export with none of where, keyas and valueas gets no guessed formats.
func (v *visit) searchDecoder(ctx context.Context, d *decoder, e export, format string, usesSchemas bool) func(*kgo.Record) recordSchemas {
	switch {
	case format != decodedLines && e.filter.IsEmpty():
	case format == decodedLines || len(e.filter.Where) > 0 || !e.formats.areGuessed() || usesSchemas && v.param("keyas") != "":
		return func(r *kgo.Record) recordSchemas { return d.decodeAs(ctx, r, e.formats) }
	case usesSchemas:
		return func(r *kgo.Record) recordSchemas { return d.decode(ctx, r) }
	}
	return func(*kgo.Record) recordSchemas { return recordSchemas{} }
}

func (v *visit) writeExport(ctx context.Context, e export, format string, to io.Writer) (err error) {
	out := bufio.NewWriterSize(to, 64<<10)
	lines := json.NewEncoder(out)
	if lines.SetEscapeHTML(false); format == commaSeparated {
		_, err = out.WriteString("\ufeffpartition,offset,time,key,value,headers,base64\r\n")
	}
	d, release := v.takeDecoder(e.topic.Topic)
	defer release()
	decodes := v.console.configured != nil || v.param("decode") != ""
	decodeForSearch := v.searchDecoder(ctx, d, e, format, decodes)
	sc := v.newScanner(e.topic, e.isCommitted)
	sc.FindsOutcomes = format == decodedLines
	visit := func(r *kgo.Record) bool {
		if !e.isInTime(r) {
			return true
		}
		key, value := r.Key, r.Value
		d.failure = nil
		names := decodeForSearch(r)
		// The file must not seem complete without a record whose fields could not be read.
		if len(e.filter.Where) > 0 && !errors.As(d.failure, new(formatError)) {
			err = cmp.Or(err, d.failure)
			if err == nil && d.doubt != nil && e.isUndecoded(r, valuePart, names.value) {
				err = fmt.Errorf("the filter cannot read offset %d of partition %d: %w", r.Offset, r.Partition, d.doubt)
			}
		}
		if err = cmp.Or(err, ctx.Err()); err != nil || !e.filter.MatchesWithin(ctx, r) && !matchesAsStored(ctx, &e.filter, r, names, key, value) {
			return err == nil
		}
		if format != decodedLines {
			r.Key, r.Value = key, value
		}
		switch format {
		case decodedLines:
			err = lines.Encode(decodedRecord(r, key, value, sc.Outcome))
		case commaSeparated:
			if decodes {
				d.decode(ctx, r)
			}
			_, err = out.WriteString(csvRow(r))
		default:
			line := jsonRecord(r)
			line.Topic, line.Offset, line.Timestamp = r.Topic, &r.Offset, records.JSONValue(itoa(r.Timestamp.UnixMilli()))
			err = lines.Encode(line)
		}
		return err == nil
	}
	var spans []*scan.Span
	for _, r := range e.ranges {
		spans = append(spans, &scan.Span{Partition: r.Partition, Leader: r.Leader, Next: r.start, Floor: r.start, End: r.end, Limit: 1 << 20, Visit: visit})
	}
	for err == nil {
		if spans = slices.DeleteFunc(spans, func(s *scan.Span) bool { return s.Next >= s.End }); len(spans) == 0 {
			if err = ctx.Err(); err != nil { // the last match may have been cut short
				return err
			}
			return out.Flush()
		}
		sc.Fetch(ctx, spans)
		for _, s := range spans {
			err = cmp.Or(err, s.Err, sc.Skipped)
		}
	}
	return err
}

// jsonRecord returns a record as 'kraftgo produce --input json' takes it, without its time.
func jsonRecord(r *kgo.Record) (line records.JSONRecord) {
	if r.Partition != records.AnyPartition {
		line.Partition = &r.Partition
	}
	line.Key, line.KeyBase64 = records.BytesJSON(r.Key)
	line.Value, line.ValueBase64 = records.BytesJSON(r.Value)
	for _, h := range r.Headers {
		header := records.JSONHeader{Key: h.Key}
		header.Value, header.ValueBase64 = records.BytesJSON(h.Value)
		line.Headers = append(line.Headers, header)
	}
	return line
}

// decodedLine is a line of an export in the format decodedLines.
type decodedLine struct {
	records.JSONRecord
	Transaction scan.Outcome `json:"transaction,omitempty"`
}

// decodedRecord returns a decoded record, in which JSON is not a string. Text such as 42 stays a string.
func decodedRecord(r *kgo.Record, storedKey, storedValue []byte, o scan.Outcome) decodedLine {
	line := jsonRecord(r)
	line.Topic, line.Offset, line.Timestamp = r.Topic, &r.Offset, records.JSONValue(itoa(r.Timestamp.UnixMilli()))
	isJSON := func(data, stored []byte) bool {
		return (beginsLikeJSON(data) || !bytes.Equal(data, stored)) && utf8.Valid(data) && json.Valid(data)
	}
	if isJSON(r.Key, storedKey) {
		line.Key = r.Key
	}
	if isJSON(r.Value, storedValue) {
		line.Value = r.Value
	}
	return decodedLine{line, o}
}

// csvRow returns a record for a spreadsheet. The last cell names the cells that are in base64.
func csvRow(r *kgo.Record) string {
	cells, encoded := []string{itoa(r.Partition), itoa(r.Offset), csvCell(r.Timestamp.UTC().Format("2006-01-02T15:04:05.000Z"))}, []string{}
	for i, data := range [][]byte{r.Key, r.Value} {
		text := string(data)
		if !isText(data) {
			text, encoded = base64.StdEncoding.EncodeToString(data), append(encoded, []string{"key", "value"}[i])
		}
		if cells = append(cells, csvCell(text)); data == nil {
			cells[len(cells)-1] = ""
		}
	}
	headers := ""
	if len(r.Headers) > 0 {
		headers = asJSON(jsonRecord(&kgo.Record{Headers: r.Headers}).Headers)
	}
	return strings.Join(append(cells, csvCell(headers), strings.Join(encoded, " ")), ",") + "\r\n"
}

var (
	// formulaStart matches where a spreadsheet may begin a formula. One that expects semicolons or tabs splits
	// a line there, and ignores quotes that do not begin a cell.
	formulaStart = regexp.MustCompile(`(^|[;\t\r\n])([ "]*[=+@-])`)
	plainDecimal = regexp.MustCompile(`^-\d+(\.\d+)?$`)
)

func csvCell(text string) string {
	if strings.ContainsAny(text, "=+@-") && !plainDecimal.MatchString(text) {
		text = formulaStart.ReplaceAllString(text, "$1'$2")
	}
	if text != "" && strings.ContainsAny(text[:1], "\t\r\n") {
		text = "'" + text
	}
	return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
}
