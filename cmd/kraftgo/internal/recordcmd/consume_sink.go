package recordcmd

import (
	"bufio"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// recordSink gets the records that a run has chosen. It prints them, or copies them to another
// topic.
type recordSink interface {
	add(*kgo.Record)
	// flush is called after each poll, before the offsets of the added records are committed. It
	// returns nil when these offsets may be committed, or else the first error.
	flush() error
	// finish is called once, after the last record. It returns nil when all added records are
	// printed or copied, or else the first error.
	finish() error
	// close is called at the end of the run, also after an error.
	close()
}

// textSink writes records as text.
type textSink struct {
	out    *bufio.Writer
	format records.Format
	text   []byte // of the last record; its memory is used again
}

func newTextSink(out io.Writer, format records.Format) *textSink {
	return &textSink{out: bufio.NewWriterSize(out, 64<<10), format: format}
}

func (s *textSink) add(r *kgo.Record) {
	s.text = s.format(s.text[:0], r)
	s.out.Write(s.text) //nolint:errcheck // Flush returns it
}

func (s *textSink) finish() error { return s.flush() }
func (s *textSink) close()        {}

func (s *textSink) flush() error {
	if err := s.out.Flush(); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// forTerminal returns a format that escapes the control characters in keys, values and headers.
// Those that the user has put into the format stay.
func forTerminal(format records.Format, isJSON bool) records.Format {
	if isJSON {
		return func(dst []byte, r *kgo.Record) []byte { return append(dst, escape.JSON(string(format(nil, r)))...) }
	}
	visible := func(b []byte) []byte { return []byte(escape.Text(string(b))) }
	return func(dst []byte, r *kgo.Record) []byte {
		shown := *r
		shown.Key, shown.Value, shown.Headers = visible(r.Key), visible(r.Value), slices.Clone(r.Headers)
		for i, h := range r.Headers {
			shown.Headers[i] = kgo.RecordHeader{Key: escape.Text(h.Key), Value: visible(h.Value)}
		}
		return format(dst, &shown)
	}
}
