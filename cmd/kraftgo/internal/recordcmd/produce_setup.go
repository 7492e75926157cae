package recordcmd

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// newInput opens the input of 'kraftgo produce', and returns a reader with the options that the
// flags say. The caller calls closeInput when it has read the input.
func newInput(c *cli.Context) (r *input, closeInput func(), err error) {
	limit := c.Int("max-line-bytes")
	if limit < 1 || limit > records.MaxLineBytes {
		return nil, nil, fmt.Errorf("--max-line-bytes %d: want 1 to %d", limit, records.MaxLineBytes)
	}
	syntax := c.String("input")
	if err := checkInputFlags(c, syntax); err != nil {
		return nil, nil, err
	}
	if c.IsSet("key-separator") && c.String("key-separator") == "" {
		return nil, nil, fmt.Errorf("--key-separator is empty")
	}
	headers, err := cmdline.ReadPairs(c, "header")
	if err != nil {
		return nil, nil, err
	}
	if n := c.Int("partition"); c.IsSet("partition") && (n < 0 || n > 1<<31-1) {
		return nil, nil, fmt.Errorf("--partition %d: want a number from 0", n)
	}
	mayHaveKeys := syntax == "json" || slices.ContainsFunc([]string{"key", "key-separator", "key-column"}, c.IsSet)
	ofTimer, err := timerHeaders(c, mayHaveKeys)
	if err != nil {
		return nil, nil, err
	}
	in, closeInput := c.App.Reader, func() {}
	if cancelsOneKey(c) {
		in = strings.NewReader("\n")
	}
	if name := c.String("file"); name != "" {
		f, err := os.Open(name)
		if err != nil {
			return nil, nil, fmt.Errorf("--file: %w", err)
		}
		in, closeInput = f, func() { f.Close() } //nolint:errcheck // it was only read
	}
	if modeOf(in)&os.ModeNamedPipe != 0 {
		in = pipeReader{in}
	}
	text, isEncoded := in, encodedValue.isWanted(c)
	if syntax == "json" || syntax != "csv" && isEncoded {
		text = textfile.NewReader(in)
	}
	r = &input{Reader: records.NewReader(text, limit), isFile: isFile(in), mayHaveKeys: mayHaveKeys, isCancel: c.Bool("cancel")}
	r.Note = func(text string) { fmt.Fprintln(c.App.ErrWriter, "kraftgo:", text) }
	r.Whole = syntax == "whole"
	r.CRLF = c.Bool("crlf") || isEncoded
	r.JSON, r.Separator = syntax == "json", []byte(c.String("key-separator"))
	if c.IsSet("null-value") {
		r.Null = []byte(c.String("null-value"))
	}
	if c.IsSet("key") {
		r.Key = []byte(c.String("key"))
	}
	for _, h := range headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: []byte(h.Value)})
	}
	r.Headers = append(r.Headers, ofTimer...)
	if c.IsSet("partition") {
		r.Partition = int32(c.Int("partition"))
	}
	if syntax == "csv" {
		if err := r.setCSV(c); err != nil {
			closeInput()
			return nil, nil, err
		}
	}
	return r, closeInput, nil
}

// signalGrace is how long a signal may take to reach the command's code.
const signalGrace = 50 * time.Millisecond

// pipeReader reports the end of a pipe after signalGrace. Ctrl-C also ends the program that writes to the
// pipe. If that end came first, the command would send half a record, or commit half its input.
type pipeReader struct{ io.Reader }

// Read implements [io.Reader].
func (p pipeReader) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	if err == io.EOF {
		time.Sleep(signalGrace)
	}
	return n, err
}

// input is the input of 'kraftgo produce'.
type input struct {
	*records.Reader
	isFile      bool // the input is a regular file, and not a pipe or a terminal
	mayHaveKeys bool
	isCancel    bool // each record cancels a timer
}

// nameRecord returns the words for the record in a line.
func (r *input) nameRecord(line int64) string {
	if r.Whole {
		return "the record"
	}
	return fmt.Sprintf("the record in line %d", line)
}

// setCSV makes the reader read CSV, as the flags say.
func (r *input) setCSV(c *cli.Context) (err error) {
	o := records.CSVOptions{KeyColumn: c.String("key-column"), JSONColumns: cmdline.RepeatedValues(c, "json-column")}
	if c.IsSet("separator") {
		if o.Separator, err = records.ParseSeparator(c.String("separator")); err != nil {
			return err
		}
	}
	return r.UseCSV(o)
}

// inputsOfFlags has the flags that are allowed only with some values of --input, each with a list
// of these values.
var inputsOfFlags = map[string]string{"key-separator": "raw", "null-value": "raw csv", "crlf": "raw", "separator": "csv", "key-column": "csv", "json-column": "csv", "max-line-bytes": "raw json csv"}

// checkInputFlags returns an error if --input has another value than those in its help, or if a
// flag does not go with it.
func checkInputFlags(c *cli.Context, input string) error {
	if input != "raw" && input != "json" && input != "csv" && input != "whole" {
		return fmt.Errorf("--input %s: want raw, json, csv or whole", input)
	}
	for _, name := range slices.Sorted(maps.Keys(inputsOfFlags)) {
		if inputs := strings.Fields(inputsOfFlags[name]); c.IsSet(name) && !slices.Contains(inputs, input) {
			return fmt.Errorf("--%s is for --input %s, and --input is %s", name, strings.Join(inputs, " and "), input)
		}
	}
	return nil
}

// codecs are the values of --compression.
var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// produceOptions returns the client's options for producing, from the flags.
func produceOptions(c *cli.Context, reader *input) ([]kgo.Opt, error) {
	var out []kgo.Opt
	switch acks := c.String("acks"); acks {
	case "all", "-1":
		out = append(out, kgo.RequiredAcks(kgo.AllISRAcks()))
	case "1":
		out = append(out, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		out = append(out, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, fmt.Errorf("--acks %s: want all, 1 or 0", acks)
	}
	codec, ok := codecs[c.String("compression")]
	if !ok {
		return nil, fmt.Errorf("--compression %s: want none, gzip, snappy, lz4 or zstd", c.String("compression"))
	}
	out = append(out, kgo.ProducerBatchCompression(codec))
	if rate := c.Float64("rate"); c.IsSet("rate") && !(rate > 0) {
		return nil, fmt.Errorf("--rate %v: want more than 0", rate)
	}
	if timeout := c.Duration("timeout"); timeout <= 0 {
		return nil, fmt.Errorf("--timeout %s: want more than 0", timeout)
	}
	partitioner, err := cmdline.ReadPartitioner(c)
	if err != nil {
		return nil, err
	}
	if partitioner != nil && c.IsSet("partition") {
		return nil, errors.New("--partition and --partitioner: give only one of them")
	}
	reader.Partitioner = partitioner
	return out, nil
}

// progressLine shows at a terminal how far a run is. It prints one line, and overwrites that line
// each time. It prints nothing if standard error is no terminal, or if the user types the records
// at the terminal.
type progressLine struct {
	w     io.Writer
	on    bool // false: it prints nothing
	width int  // of the longest line so far
}

func newProgressLine(c *cli.Context) *progressLine {
	return &progressLine{w: c.App.ErrWriter, on: terminal.Is(c.App.ErrWriter) && (c.IsSet("file") || !terminal.Is(c.App.Reader))}
}

func (m *progressLine) print(p *produceRun) {
	if !m.on {
		return
	}
	_, total := p.acked.counts()
	line := fmt.Sprintf("%s read, %d acknowledged, %.0f s", plural.Count(p.sent.Load(), "record"), total, time.Since(p.started).Seconds())
	fmt.Fprintf(m.w, "\r%-*s", m.width, line)
	m.width = max(m.width, len(line))
}

// clear removes the line, so that other text can be printed in its place.
func (m *progressLine) clear() {
	if m.width > 0 {
		fmt.Fprintf(m.w, "\r%*s\r", m.width, "")
	}
}

func isFile(stream any) bool {
	_, opened := stream.(*os.File)
	return opened && modeOf(stream).IsRegular()
}

// modeOf returns the mode of a stream; 0 if it is not a file of the operating system.
func modeOf(stream any) os.FileMode {
	if f, ok := stream.(*os.File); ok {
		if info, err := f.Stat(); err == nil {
			return info.Mode()
		}
	}
	return 0
}
