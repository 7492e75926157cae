package console

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"mime"
	"net/http"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate/scan"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (v *visit) recordParams() (partition int32, offset int64, _ error) {
	p, err := parseNumber("partition", v.param("partition"), 0, 1<<31-1)
	offset, offsetErr := parseNumber("offset", v.param("offset"), 0, 1<<62)
	return int32(p), offset, cmp.Or(err, offsetErr)
}

// storedRecord is a record as it is in its log.
type storedRecord struct {
	*kgo.Record
	outcome scan.Outcome
}

// readRecord returns a copy of the record that the URL names. The caller must have a turn of reads or exports.
func (v *visit) readRecord(ctx context.Context, topic string) (found *storedRecord, _ error) {
	partition, offset, err := v.recordParams()
	if err != nil {
		return nil, err
	}
	t, err := v.topic(ctx, topic)
	if err != nil {
		return nil, err
	}
	ranges, notes, err := v.ranges(ctx, t, recordQuery{partitions: []int32{partition}})
	if len(ranges) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("%s", append(notes, "")[0]))
	}
	if r := ranges[0]; offset < r.start || offset >= r.end {
		return nil, fmt.Errorf("there is no record at offset %d: partition %d begins at %d, and its next record gets %d", offset, partition, r.start, r.end)
	}
	s := &scan.Span{Partition: partition, Leader: ranges[0].Leader, Next: offset, Begin: offset, Floor: offset, End: offset + 1, Limit: 1}
	sc := v.newScanner(t, false)
	sc.FindsOutcomes = true
	s.Visit = func(r *kgo.Record) bool {
		found = &storedRecord{outcome: sc.Outcome}
		found.Record = &kgo.Record{Topic: topic, Partition: partition, Offset: offset, Timestamp: r.Timestamp, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value), Headers: slices.Clone(r.Headers)}
		for i := range found.Headers {
			found.Headers[i].Value = bytes.Clone(found.Headers[i].Value)
		}
		return false
	}
	for s.Next < s.End && s.Err == nil {
		sc.Fetch(ctx, []*scan.Span{s})
	}
	if found == nil {
		return nil, cmp.Or(s.Err, sc.Skipped, fmt.Errorf("there is no record at offset %d: compaction has removed it, or it is a transaction marker", offset))
	}
	return found, nil
}

// withRecord calls use with the URL's record. It keeps its turn meanwhile, since the record may be large.
func (v *visit) withRecord(ctx context.Context, topic string, use func(*storedRecord) error) error {
	if !v.console.reads.take(ctx) {
		return errBusy
	}
	defer v.console.reads.release()
	r, err := v.readRecord(ctx, topic)
	if err != nil {
		return err
	}
	return use(r)
}

func recordPage(v *visit) {
	p, topic := v.newTopicPage("Records")
	place := []string{"partition", v.param("partition"), "offset", v.param("offset")}
	place = slices.Clip(append(place, v.formatParams()...))
	p.Actions = []link{
		{Text: "Records from here", URL: withParams("/topics/"+topic+"/records", append(v.formatParams(), "partition", place[1], "from", "offset:"+place[3])...)},
		{Text: "Edit and send again", URL: changeURL("produce", append(place, "topic", topic)...)},
		{Text: "Send again", URL: changeURL("send-again", append(place, "topic", topic)...)},
	}
	if v.r.URL.Query().Has("list") {
		v.showOpenedRecord(p, topic, place)
		return
	}
	ids, titles := []string{"place", "key", "value", "headers"}, []string{"", "Key", "Value", "Headers"}
	describe := v.describeRecord
	if v.param("header") != "" {
		p.Actions = []link{{Text: "The record", URL: withParams("/topics/"+topic+"/record", place...)}}
		titles, describe, place = []string{"", "Header name", "Header value"}, v.describeHeader, append(place, "header", v.param("header"))
	}
	views := shared(func(ctx context.Context) (out [4]*content, err error) {
		err = v.withRecord(ctx, topic, func(r *storedRecord) (err error) {
			out, err = describe(ctx, r)
			return err
		})
		return out, err
	})
	for i, title := range titles {
		x := &part{ID: ids[i], Title: title, IsBare: i == 0, IsStatic: true}
		x.load = with(views, func(_ context.Context, all [4]*content) (*content, error) { return all[i], nil })
		if (x.ID == "key" || x.ID == "value") && !v.console.opts.ForbidsExport {
			x.Actions = []link{{Text: "Download", URL: withParams("/topics/"+topic+"/download", append(slices.Clone(place), "part", x.ID)...)}}
		}
		p.Parts = append(p.Parts, x)
	}
	v.show(p)
}

// describeRecord returns the contents for a record's place, key, value and headers.
func (v *visit) describeRecord(ctx context.Context, r *storedRecord) ([4]*content, error) {
	chosen, err := readFormats(v.r.URL.Query())
	if err != nil {
		return [4]*content{}, err
	}
	d := v.newDecoder(r.Topic) // one that was used before does not remember why it lacks a schema
	storedKey, storedValue := r.Key, r.Value
	names := d.decodeAs(ctx, r.Record, chosen)
	key, value := newDataView(r.Key, storedKey, nil), newDataView(r.Value, storedValue, v.filterLinks(r.Topic))
	value.Link = recordURL("record", r.Topic, r.Partition, r.Offset, v.formatParams()...)
	labels := v.labelSchemas(ctx, d, []schemaName{names.key, names.value})
	key.setLabel(labels[names.key])
	value.setLabel(labels[names.value])
	v.addWarnings(key, d, r.Record, keyPart)
	v.addWarnings(value, d, r.Record, valuePart)
	headers := newTable("It has none.", "Name", "Value", "")
	q := readTableQuery(v.r.URL, "headers")
	for i, h := range r.Headers {
		headers.add(q.dataCell([]byte(h.Key), 200, ""), q.dataCell(h.Value, 1000, "mono"),
			links(link{Text: "Show all", URL: recordURL("record", r.Topic, r.Partition, r.Offset, "header", itoa(i))}))
	}
	return [4]*content{
		{Notes: append(outcomeNotes(r.outcome), v.decodingNotes(cmp.Or(d.failure, d.doubt))...), Facts: []fact{
			{Label: "Partition", Value: itoa(r.Partition)}, {Label: "Offset", Value: itoa(r.Offset)},
			{Label: "Size", Value: formatBytes(float64(len(storedKey) + len(storedValue)))}, {Label: "Time (UTC)", Value: formatTime(r.Timestamp.UnixMilli()), Tone: "mono", IsTime: true},
		}},
		{Data: key}, {Data: value}, {Table: headers},
	}, nil
}

// addWarnings says what the decoded text of a part hides, and offers the text that shows it.
func (v *visit) addWarnings(view *dataView, d *decoder, r *kgo.Record, p recordPart) {
	for _, warning := range d.warnings[p.name] {
		view.Warnings = append(view.Warnings, "Note: "+warning.Error()+".")
		if warning.Reason.NeedsExact() {
			view.ExactURL = recordURL("record", r.Topic, r.Partition, r.Offset, append(v.formatParams(), p.name+"as", asExact)...)
		}
	}
}

// chosenHeader returns the header whose number, from 0, is in the URL.
func (v *visit) chosenHeader(r *storedRecord) (kgo.RecordHeader, error) {
	i, err := parseNumber("header", v.param("header"), 0, 1<<31-1)
	if err != nil || i >= int64(len(r.Headers)) {
		return kgo.RecordHeader{}, cmp.Or(err, fmt.Errorf("there is no header %d: the record has %s", i, counted(len(r.Headers), "header")))
	}
	return r.Headers[i], nil
}

// describeHeader returns the contents for the place, name and value of the URL's header.
func (v *visit) describeHeader(_ context.Context, r *storedRecord) ([4]*content, error) {
	h, err := v.chosenHeader(r)
	return [4]*content{
		{Facts: []fact{{Label: "Partition", Value: itoa(r.Partition)}, {Label: "Offset", Value: itoa(r.Offset)}}},
		{Data: newDataView([]byte(h.Key), []byte(h.Key), nil)}, {Data: newDataView(h.Value, h.Value, nil)},
	}, err
}

// mayExport answers the request, and returns false, if the console offers no files.
func (v *visit) mayExport() bool {
	if v.console.opts.ForbidsExport {
		refuse(v.w, http.StatusForbidden, "This console exports no records", "It was started with console.export.enable=false, or with --no-export.")
	}
	return !v.console.opts.ForbidsExport
}

// beginFile makes the response a download. A browser never shows or runs that.
func (v *visit) beginFile(name string) {
	v.w.Header().Set("Content-Type", "application/octet-stream")
	v.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
}

func downloadRecord(v *visit) {
	if !v.mayExport() {
		return
	}
	ctx, cancel := context.WithTimeout(v.r.Context(), partTimeout)
	defer cancel()
	if !v.console.exports.take(ctx) { // a slow browser must not keep a turn of reads
		refuse(v.w, http.StatusServiceUnavailable, "The console is busy", errExporting.Error())
		return
	}
	defer v.console.exports.release()
	r, err := v.readRecord(ctx, v.r.PathValue("topic"))
	prefix := ""
	if err == nil && v.param("header") != "" {
		var h kgo.RecordHeader
		h, err = v.chosenHeader(r)
		r.Key, r.Value, prefix = []byte(h.Key), h.Value, "header-"
	}
	if err != nil {
		refuse(v.w, statusOf(err), "The record cannot be read", explain(v.withGrants(readGrant, nil, err)))
		return
	}
	part, data := "value", r.Value
	if v.param("part") == "key" {
		part, data = "key", r.Key
	}
	v.beginFile(fmt.Sprintf("%s-%d-%d-%s.bin", r.Topic, r.Partition, r.Offset, prefix+part))
	_, _ = v.w.Write(data) // fails if the browser is gone
}

func statusOf(err error) int {
	if lacksRight(err) {
		return http.StatusForbidden
	}
	return http.StatusUnprocessableEntity
}
