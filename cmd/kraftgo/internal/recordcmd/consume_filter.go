package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/analysis"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
	"github.com/kraftgo/kraftgo/cluster/operate/records/formats"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// readFilter returns the filter that the flags describe.
func readFilter(c *cli.Context) (f records.Filter, err error) {
	if c.IsSet("key") {
		if f.Key, err = records.ParsePattern("--key", c.String("key"), false); err != nil {
			return f, err
		}
	}
	if c.IsSet("value") {
		if f.Value, err = records.ParsePattern("--value", c.String("value"), true); err != nil {
			return f, err
		}
	}
	if f.Where, err = readWhere(c); err != nil {
		return f, err
	}
	pairs, err := cmdline.ReadPairs(c, "header")
	for _, h := range pairs {
		value, patternErr := records.ParsePattern("--header", h.Value, false)
		err = errors.Join(err, patternErr)
		f.Headers = append(f.Headers, records.HeaderPattern{Name: h.Key, Value: value})
	}
	return f, err
}

// readWhere returns the conditions of all flags --where.
func readWhere(c *cli.Context) (all fields.Filter, _ error) {
	if !c.IsSet("where") { // 'topic copy' does not have the flag
		return nil, nil
	}
	for _, text := range cmdline.RepeatedValues(c, "where") {
		f, err := fields.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("--where: %w", err)
		}
		if len(f) == 0 {
			return nil, errors.New("--where is empty: want a condition such as 'status = FAILED'")
		}
		all = append(all, f...)
	}
	if len(all) > fields.MaxConditions {
		return nil, fmt.Errorf("--where: all together may have %d conditions; leave some out", fields.MaxConditions)
	}
	for _, warning := range all.Warnings() {
		output.PrintNote(c, "warning: --where: %s For the timestamps of records, use --from and --until, as in --from -1h.", warning)
	}
	return all, nil
}

// choose decodes a record as far as the filter needs, and all of it if it matches. It keeps track of why records may
// not match. ok is false if ctx has ended before that was known.
func (r *consumeRun) choose(ctx context.Context, record *kgo.Record) (matches, ok bool) {
	if record.Attrs.IsControl() {
		return false, true
	}
	if !r.schemas.DecodeKey(ctx, record) {
		return false, false
	}
	r.guess(&record.Key)
	if !r.filter.MayMatch(context.Background(), record) {
		return false, true
	}
	if !r.schemas.DecodeValue(ctx, record) {
		return false, false
	}
	r.guess(&record.Value)
	r.survey.Add(record.Value)
	if r.noteSchemas != nil && r.schemas == nil && records.BeginsWithSchemaID(record.Value) {
		r.noteSchemas()
	}
	return r.filter.Matches(record), true
}

// guess replaces a key or value by its text, if it seems to be in a binary format and the run has --guess. It
// must follow the decoding with a schema, whose data may have the size of a number.
func (r *consumeRun) guess(data *[]byte) {
	if !r.guesses {
		return
	}
	if format, text := formats.Guess(*data); format != nil {
		*data = text
	}
}

// noteSurvey says at the end of a run why --where may have missed records.
func (r *consumeRun) noteSurvey(c *cli.Context) {
	if n := r.survey.NotJSON; n > 0 {
		output.PrintNote(c, "note: --where has passed over %s that %s neither JSON nor decoded to it", plural.Count(n, "value"), plural.Pick(n, "was", "were"))
	}
	for _, hint := range r.survey.Hints() {
		output.PrintNote(c, "note: --where: %s", hint)
	}
}

// readKeyToFind checks --partitioner, and returns the key whose partition is to be read. It returns
// nil if the flag is not set.
func readKeyToFind(c *cli.Context, f records.Filter, topics int) ([]byte, error) {
	partitioner, err := cmdline.ReadPartitioner(c)
	key, isExact := f.Key.Exact()
	switch {
	case partitioner == nil:
		return nil, err
	case c.Command.Name == "copy": // its flag is about the target, and all of the source is read
		return nil, nil
	case c.Bool("guess"):
		return nil, errors.New("--partitioner hashes the text of --key, and with --guess that may not be the stored key: give only one of them")
	case !isExact:
		return nil, errors.New("--partitioner needs --key with the whole key")
	case topics != 1 || c.Bool("regex") || c.IsSet("partition") || c.IsSet("group"):
		return nil, errors.New("--partitioner needs exactly one topic, and cannot be used together with --regex, --partition or --group")
	}
	return key, nil
}

// narrowToKey limits the run to the partition of r.keyToFind, unless the key may be in another one.
func (r *consumeRun) narrowToKey(c *cli.Context, s *connection.Session, topic kadm.TopicDetail) {
	if doubt := analysis.DoubtSearch(s.Ctx, s.Client, topic.Topic, r.partitioner, r.schemas != nil); doubt != "" {
		output.PrintNote(c, "note: all partitions are searched, since %s", doubt)
		return
	}
	r.partitions = []int32{records.Partitioners[r.partitioner](r.keyToFind, len(topic.Partitions))}
}

// searchProgress prints every few seconds how far a search is.
type searchProgress struct {
	searched int
	noted    time.Time // when the last line was printed, or the search began
}

const searchNoteInterval = 5 * time.Second

// note is called after each part of the search. The parameter records is how many records this part
// had, and found is how many were found in all parts so far.
func (p *searchProgress) note(c *cli.Context, records, found int) {
	p.searched += records
	switch now := time.Now(); {
	case p.noted.IsZero():
		p.noted = now
	case now.Sub(p.noted) >= searchNoteInterval:
		p.noted = now
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: %s searched, %d found\n", plural.Count(p.searched, "record"), found)
	}
}
