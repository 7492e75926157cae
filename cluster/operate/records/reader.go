package records

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// AnyPartition takes the place of a record's partition if the client is to choose the partition, by
// the key if there is one.
const AnyPartition = -1

// MaxLineBytes is the highest value of --max-line-bytes. No Kafka request may be larger.
const MaxLineBytes = 100 << 20

// Reader reads records from the lines of an input. A line ends with a line feed, which is not
// part of the record. The last line needs no line feed.
type Reader struct {
	lines *bufio.Reader
	limit int          // of a line, in bytes
	line  int64        // the number of the last line that was read; the first is 1
	Note  func(string) // prints a note for the user

	decoder jsontext.Decoder // of a JSON line; its memory is used again

	csv       *csvRows           // reads the lines instead; nil: the input is no CSV
	JSON      bool               // lines are JSON objects; false: they are raw
	Whole     bool               // all of the input is a single raw line, with its line feeds and any other bytes
	CRLF      bool               // a CR at the end of a raw line is not part of the record
	notedCR   bool               // the note about lines that end with CR LF was printed
	Separator []byte             // between key and value of a raw line; empty: the line is the value alone
	Null      []byte             // a raw value that is equal to this text is sent as null; nil: all raw values are sent as they are
	Key       []byte             // of records without a key of their own
	Headers   []kgo.RecordHeader // of all records; a JSON line may add more
	Partition int32              // of records whose line names none
	Encoder   *Encoder           // nil: keys and values are sent as they are written

	// Partitioner is the user's choice. The reader only notes a line that overrules it.
	Partitioner    Partitioner
	notedPartition bool
}

// NewReader returns a reader of raw lines of up to limit bytes.
func NewReader(in io.Reader, limit int) *Reader {
	return &Reader{lines: bufio.NewReaderSize(in, limit+1), limit: limit, Partition: AnyPartition, Note: func(string) {}}
}

// Skip reads n records and drops them. It is an error if the input has fewer.
func (r *Reader) Skip(n int64) error {
	next := func() error { _, err := r.nextLine(); return err }
	if r.csv != nil {
		next = func() error { _, err := r.csv.read(); return err }
	}
	for i := range n {
		if err := next(); errors.Is(err, io.EOF) {
			return fmt.Errorf("the input ends after %s, but %d %s acknowledged: is it the input that the progress file is about?",
				plural.Count(i, "record"), n, plural.Pick(n, "was", "were"))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// Next returns the next record, or io.EOF. The record stays valid when further lines are read.
func (r *Reader) Next() (*kgo.Record, error) {
	out, err := r.nextAsWritten()
	if err != nil || r.Encoder == nil {
		return out, err
	}
	if err := r.Encoder.Encode(out); err != nil {
		next := ""
		if r.csv != nil {
			next = ". Write numbers in CSV like 1234.5; --json-column names a column that is JSON whatever the schema says"
		} else if errors.Is(err, schema.ErrTextEnds) {
			next = ". Each record is one line; 'jq -c' writes JSON that way"
		}
		return nil, fmt.Errorf("line %d: %s%s", r.Line(), escape.Line(err.Error()), next)
	}
	return out, nil
}

// Line returns the number of the line of the last record. The first line is 1.
func (r *Reader) Line() int64 {
	if r.csv != nil {
		return int64(r.csv.rows.line)
	}
	return r.line
}

func (r *Reader) nextAsWritten() (*kgo.Record, error) {
	out := &kgo.Record{Key: r.Key, Headers: r.Headers[:len(r.Headers):len(r.Headers)], Partition: r.Partition}
	if r.csv != nil {
		if err := r.csv.next(out, r.Null, r.Encoder); err != nil {
			return nil, err
		}
		return out, nil
	}
	line, err := r.nextLine()
	if err != nil {
		return nil, err
	}
	if r.JSON {
		if err := r.readJSON(out, line); err != nil {
			return nil, fmt.Errorf("line %d: %w", r.line, err)
		}
		// The line wins, as it does over --partition, and as a record's partition does in every client.
		if !r.notedPartition && out.Partition != AnyPartition && r.Partitioner.Hashes(out.Key) {
			r.notedPartition = true
			r.Note(fmt.Sprintf("line %d names its partition, so --partitioner has no effect on it or on other such lines; \"jq -c 'del(.partition)'\" removes the field", r.line))
		}
		return out, nil
	}
	text := append([]byte{}, line...) // the only copy; key and value are parts of it
	if len(r.Separator) > 0 {
		key, value, ok := bytes.Cut(text, r.Separator)
		if !ok {
			return nil, fmt.Errorf("line %d: no key separator %q in it", r.line, r.Separator)
		}
		out.Key, text = key[:len(key):len(key)], value
	}
	out.Value, err = r.rawValue(text)
	if err != nil {
		return nil, err
	}
	if out.Value != nil {
		r.noteCR(line)
	} else if len(bytes.TrimSpace(out.Key)) < len(out.Key) {
		return nil, fmt.Errorf("line %d: the key %q of a tombstone begins or ends with a blank. Remove that, or use --input json to delete just this key", r.line, out.Key)
	}
	return out, nil
}

// rawValue returns the value for the text of a raw line, which is nil for a tombstone. What an editor
// adds unseen must not turn a tombstone into a live value.
func (r *Reader) rawValue(text []byte) ([]byte, error) {
	if r.Null == nil {
		return text, nil
	}
	if bytes.Equal(text, r.Null) || bytes.Equal(bytes.TrimSuffix(text, carriageReturn), r.Null) {
		return nil, nil
	}
	// Blanks may be meant, and a deletion cannot be taken back.
	untilCR, rest, _ := bytes.Cut(text, carriageReturn)
	switch {
	case !bytes.Equal(bytes.TrimSpace(untilCR), r.Null):
		return text, nil
	case len(bytes.TrimSpace(rest)) > 0:
		return nil, fmt.Errorf(`line %d has a CR after --null-value %q; if the lines end with CR alone, convert them with: tr '\r' '\n'`, r.line, r.Null)
	}
	return nil, fmt.Errorf("line %d: the value %q differs from --null-value %q only in blanks. Remove them to delete the key, or use --input json to send this value", r.line, text, r.Null)
}

// nextLine returns the next line, without its line feed. It skips lines that are no record. The
// line is valid until the next call.
func (r *Reader) nextLine() ([]byte, error) {
	if r.Whole {
		return r.readWhole()
	}
	for {
		line, err := r.lines.ReadSlice('\n')
		if err == nil {
			line = line[:len(line)-1]
		} else if errors.Is(err, io.EOF) && len(line) > 0 {
			err = nil
		}
		if err == nil || errors.Is(err, bufio.ErrBufferFull) {
			r.line++
		}
		if errors.Is(err, bufio.ErrBufferFull) || len(line) > r.limit {
			return nil, r.refuseLongLine(len(line), err)
		}
		if err != nil {
			return nil, err
		}
		if r.line == 1 {
			if line, err = r.removeByteOrderMark(line); err != nil {
				return nil, err
			}
		}
		if r.CRLF {
			line = bytes.TrimSuffix(line, carriageReturn)
		}
		if !r.isLeftOut(line) {
			return line, nil
		}
	}
}

// refuseLongLine returns the error for a line, whose first read has returned so many bytes and err. It
// reads the rest of the line to name its length.
func (r *Reader) refuseLongLine(length int, err error) error {
	for errors.Is(err, bufio.ErrBufferFull) && length <= MaxLineBytes {
		var more []byte
		more, err = r.lines.ReadSlice('\n')
		length += len(bytes.TrimSuffix(more, []byte("\n")))
	}
	next := fmt.Sprintf("it has %d. That is the command's own limit; raise it with --max-line-bytes %[1]d", length)
	if length > MaxLineBytes {
		next = fmt.Sprintf("it has more than %d, which is the most that the command can read", MaxLineBytes)
	}
	return fmt.Errorf("line %d is longer than %d bytes (--max-line-bytes): %s", r.line, r.limit, next)
}

// isLeftOut reports whether a line is blank, and cannot be a record.
func (r *Reader) isLeftOut(line []byte) bool {
	if len(bytes.TrimSpace(line)) > 0 {
		return false
	}
	if len(r.Separator) > 0 && !bytes.Contains(line, r.Separator) {
		return true
	}
	// A blank line is no JSON, but an empty one may stand for a tombstone.
	return r.JSON || r.Encoder != nil && r.Encoder.Value != nil && (r.Null == nil || len(r.Null) > 0)
}

// removeByteOrderMark removes the byte-order mark from the first line. Some editors write one, and
// it would become part of the first record. It is an error if the mark is that of UTF-16.
func (r *Reader) removeByteOrderMark(line []byte) ([]byte, error) {
	if isUTF16(line) {
		return nil, errors.New("line 1: the input is UTF-16; save it as UTF-8, or convert it with: iconv -f UTF-16 -t UTF-8")
	}
	rest, marked := bytes.CutPrefix(line, byteOrderMark)
	if marked && !r.JSON {
		r.Note("the input begins with a byte-order mark, which is left out")
	}
	return rest, nil
}

var (
	byteOrderMark  = []byte("\ufeff")
	carriageReturn = []byte("\r")
)

// isUTF16 reports whether text begins with the byte-order mark of UTF-16 and an ASCII character.
// The mark alone is not enough, since a record that is not text may begin with the same bytes.
func isUTF16(text []byte) bool {
	return len(text) >= 4 && (text[0] == 0xff && text[1] == 0xfe && text[2] != 0 && text[3] == 0 || text[0] == 0xfe && text[1] == 0xff && text[2] == 0 && text[3] != 0)
}

// noteCR prints a note for the first raw line whose record ends with a CR.
func (r *Reader) noteCR(line []byte) {
	if !r.notedCR && !r.CRLF && !r.Whole && bytes.HasSuffix(line, carriageReturn) {
		r.notedCR = true
		r.Note(fmt.Sprintf("line %d ends with CR, as lines of Windows do, and the CR is part of the record; with --crlf it is not", r.line))
	}
}
