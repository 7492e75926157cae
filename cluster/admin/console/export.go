package console

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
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
			counted(e.offsets, "offset"), formatCount(maxExportedOffsets), cmp.Or(v.exportCommand(ctx, e), "kraftgo consume"))
	}
	return e, err
}

// exportCommand returns the command that finds the same records, or "" if there is none.
func (v *visit) exportCommand(ctx context.Context, e export) string {
	searchesData := e.filter.Key != nil || e.filter.Value != nil || len(e.filter.Where) > 0
	if !e.formats.areGuessed() || searchesData && e.topic.IsInternal { // the command decodes neither
		return ""
	}
	flags := slices.Clone(e.flags)
	if searchesData {
		flags = append(flags, "--guess")
	}
	if searchesData && v.hasSchemas(ctx, e) {
		if c := v.console.configured; c != nil {
			flags = append(flags, flag("registry", strings.ReplaceAll(c.String(), ", ", ",")))
		} else {
			flags = append(flags, "--decode")
		}
	}
	if e.until == nil {
		flags = append(flags, "--until end")
	}
	return v.command("consume", []string{e.topic.Topic}, append(flags, "--format json")...)
}

// hasSchemas reports whether a topic has a subject, or its newest records have a schema of another subject.
func (v *visit) hasSchemas(ctx context.Context, e export) (found bool) {
	const maxPartitions, offsetsOfEach = 16, 10
	for _, p := range []recordPart{keyPart, valuePart} {
		if version, _ := v.latestVersion(ctx, e.topic.Topic, p); version.Number != 0 { // zero after an error
			return true
		}
	}
	if !v.console.reads.take(ctx) {
		return false
	}
	defer v.console.reads.release()
	d, release := v.takeDecoder(e.topic.Topic)
	defer release()
	visit := func(r *kgo.Record) bool {
		found = found || d.decode(ctx, r) != recordSchemas{}
		return !found
	}
	var spans []*scan.Span
	for _, r := range e.ranges {
		if from := max(r.start, r.end-offsetsOfEach); from < r.end && len(spans) < maxPartitions {
			spans = append(spans, &scan.Span{Partition: r.Partition, Leader: r.Leader, Next: from, Floor: from, End: r.end, Limit: 64 << 10, Visit: visit})
		}
	}
	v.newScanner(e.topic, false).Fetch(ctx, spans)
	return found
}

func (v *visit) exportForm(ctx context.Context, topic string) (*content, error) {
	e, err := v.planExport(ctx, topic)
	if err != nil {
		return nil, err
	}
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
	chosen := "the records at " + counted(e.offsets, "offset")
	if !e.filter.IsEmpty() {
		chosen += " that match your search"
	}
	return &content{
		Text: fmt.Sprintf("The file gets %s, the oldest of each partition first. It may have 1 GiB, and take five minutes. Only JSON Lines is exact: it has the stored bytes, "+
			"and 'kraftgo produce --input json' reads it. CSV is for spreadsheets: %s an apostrophe before what would be a formula, also after a semicolon, tab or line break within a value. "+
			"Decoded JSON Lines has keys and values as the pages show them, for tools such as jq.", chosen, decoded),
		Command: v.exportCommand(ctx, e), Form: f,
	}, nil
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

// searchDecoder returns the function that decodes a record before the filter of an export gets it, or nil. A program
// that requests a plain export with none of where, keyas and valueas gets no guessed formats.
func (v *visit) searchDecoder(ctx context.Context, d *decoder, e export, format string, usesSchemas bool) func(*kgo.Record) recordSchemas {
	switch {
	case format != decodedLines && e.filter.IsEmpty():
	case format == decodedLines || len(e.filter.Where) > 0 || !e.formats.areGuessed() || usesSchemas && v.param("keyas") != "":
		return func(r *kgo.Record) recordSchemas { return d.decodeAs(ctx, r, e.formats) }
	case usesSchemas:
		return func(r *kgo.Record) recordSchemas { return d.decode(ctx, r) }
	}
	return nil
}

// checkDecoded returns an error if a record may have failed the filter only because its key or value was not decoded.
// A file must not seem complete without that record.
func (e *export) checkDecoded(ctx context.Context, d *decoder, r *kgo.Record, names recordSchemas) error {
	rest, part := e.filter, ""
	if rest.Key != nil && e.isUndecoded(r, keyPart, names.key) {
		rest.Key, part = nil, keyPart.name
	}
	if (rest.Value != nil || len(rest.Where) > 0) && e.isUndecoded(r, valuePart, names.value) {
		rest.Value, rest.Where, part = nil, nil, valuePart.name
	}
	if part == "" || !rest.MatchesWithin(ctx, r) {
		return nil
	}
	reason := cmp.Or(d.failure, d.doubt, errors.New("it seems to name a schema that the registry lacks, or that it does not fit"))
	return fmt.Errorf("the search cannot read the %s at offset %d of partition %d: %w. Leave the record out with From or Until, or choose the format stored to search its bytes",
		part, r.Offset, r.Partition, reason)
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
		var names recordSchemas
		if decodeForSearch != nil {
			if may, isUndecoded := e.mayMatch(ctx, r, decodeForSearch); !may && !isUndecoded {
				err = cmp.Or(err, ctx.Err())
				return err == nil
			}
			names = decodeForSearch(r)
		}
		matches := e.filter.MatchesWithin(ctx, r) || matchesAsStored(ctx, &e.filter, r, names, key, value)
		if !matches && decodeForSearch != nil {
			err = cmp.Or(err, e.checkDecoded(ctx, d, r, names))
		}
		if err = cmp.Or(err, ctx.Err()); err != nil || !matches {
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
