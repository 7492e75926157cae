package main

import (
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
)

// JSON and records go to a file or a pipe as they are. Only a terminal gets them escaped.

// jsonOutput returns the standard output for JSON. Each write must have whole characters.
func jsonOutput(c *cli.Context) io.Writer {
	if isTerminal(c.App.Writer) {
		return terminalJSON{c.App.Writer}
	}
	return c.App.Writer
}

// terminalJSON escapes the control characters that JSON may have.
type terminalJSON struct{ terminal io.Writer }

// Write implements [io.Writer].
func (w terminalJSON) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.terminal, escape.JSON(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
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
