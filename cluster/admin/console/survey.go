package console

import (
	"context"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
)

// searchSurvey collects why a search may miss records that the user expects.
type searchSurvey struct {
	query        *recordQuery
	decoder      *decoder
	fields       *fields.Survey
	hasUndecoded bool
}

// newSurvey goes on from the parameter seen, which the earlier steps of the search have set.
func (v *visit) newSurvey(q *recordQuery, d *decoder) *searchSurvey {
	s := &searchSurvey{query: q, decoder: d, fields: fields.NewSurvey(q.filter.Where)}
	s.fields.Seen, _ = strconv.ParseUint(v.param("seen"), 16, 64) // 0 in the first step
	return s
}

// mayMatch is [recordQuery.mayMatch].
func (s *searchSurvey) mayMatch(ctx context.Context, r *kgo.Record) bool {
	may, isUndecoded := s.query.mayMatch(ctx, r, func(r *kgo.Record) recordSchemas { return s.decoder.decodeAs(ctx, r, s.query.formats) })
	s.hasUndecoded = s.hasUndecoded || isUndecoded
	return may
}

// mayMatch reports whether a record's key and headers match, so that its value is worth decoding, and whether the
// filter needs a key that it cannot read. It leaves the record as it is.
func (q *recordQuery) mayMatch(ctx context.Context, r *kgo.Record, decode func(*kgo.Record) recordSchemas) (may, isUndecoded bool) {
	if q.filter.Key == nil {
		return q.filter.MayMatch(ctx, r), false
	}
	alone, filter := *r, records.Filter{Key: q.filter.Key, Headers: q.filter.Headers}
	alone.Value = nil
	names := decode(&alone)
	return filter.MayMatch(ctx, &alone) || matchesAsStored(ctx, &filter, &alone, names, r.Key, nil), q.isUndecoded(&alone, keyPart, names.key)
}

// add is called with each record that may match, after it was decoded.
func (s *searchSurvey) add(r *kgo.Record, names recordSchemas) {
	filter := &s.query.filter
	if (filter.Value != nil || len(filter.Where) > 0) && s.query.isUndecoded(r, valuePart, names.value) {
		s.hasUndecoded = true
	} else {
		s.fields.Add(r.Value)
	}
}

// isUndecoded reports whether a part seems to name a schema, and the console has failed to decode it.
func (q *recordQuery) isUndecoded(r *kgo.Record, p recordPart, name schemaName) bool {
	if name.isSet() || *p.of(r) == nil || !isAutomatic(q.formats.of(p)) {
		return false
	}
	id, guid := p.withSchemaHeader(r).SchemaID()
	return id != 0 || guid != ""
}

// notes have no counts, so that the script shows those of all steps only once.
func (s *searchSurvey) notes() (notes []string) {
	const undecoded = "The search could not decode some data, and may have missed matches in it"
	switch {
	case !s.hasUndecoded:
	case s.decoder.doubt != nil:
		notes = append(notes, undecoded+": "+s.decoder.doubt.Error())
	case s.decoder.failure != nil: // it has its own note
		notes = append(notes, undecoded+".")
	default:
		notes = append(notes, undecoded+": it seems to name a schema that the registry lacks, or that it does not fit.")
	}
	if s.fields.NotJSON > 0 {
		notes = append(notes, `Where has skipped values that are not JSON. "Value contains" searches these too.`)
	}
	return append(notes, s.query.filter.Where.Warnings()...)
}

// seen returns the parameter for the next step.
func (s *searchSurvey) seen() string {
	return strings.TrimPrefix(strconv.FormatUint(s.fields.Seen, 16), "0")
}

// withHints adds to the text of an empty list. Unlike a note, each step replaces that text.
func (s *searchSurvey) withHints(empty string) string {
	return strings.Join(append([]string{empty}, s.fields.Hints()...), " ")
}
