package recordcmd

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/registries"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// readDecodeFlags sets r.schemas if the user has named a registry, and r.usesOwnRegistry for
// --decode without one. A registry in the file of --command-config is used only with --decode. The
// file may have been written for another program, and scripts that print records with such a file
// need the records as they are.
func (r *consumeRun) readDecodeFlags(c *cli.Context) error {
	if !c.IsSet("registry") && !c.Bool("decode") {
		for _, flag := range []string{"union-branches", "exact"} {
			if c.Bool(flag) {
				return fmt.Errorf("--%s needs --registry or --decode", flag)
			}
		}
		return nil
	}
	properties, err := props.Read(c, c.String("command-config"))
	if err != nil {
		return err
	}
	urls, err := registries.URLs(c, properties)
	if r.usesOwnRegistry = urls == ""; r.usesOwnRegistry {
		return err
	}
	options, err := registries.DecoderOptions(urls, properties)
	if err == nil {
		r.schemas, err = newRecordDecoder(c, options)
	}
	if err != nil {
		return fmt.Errorf("schema registry: %w", err)
	}
	return nil
}

// connectOwnRegistry sets r.schemas if the run uses the cluster's own registry. The session must
// stay open for the whole run.
func (r *consumeRun) connectOwnRegistry(c *cli.Context, s *connection.Session) (err error) {
	if !r.usesOwnRegistry {
		return nil
	}
	transport := subjects.Through(s.Client)
	// After other errors, the decoder tries again and reports them.
	if _, _, err := transport(s.Ctx, http.MethodGet, "/", nil); errors.Is(err, subjects.ErrNoRegistry) {
		return errors.New("--decode: where is the schema registry? This cluster has none of its own. Give --registry URL, or schema.registry.url in the file of --command-config")
	}
	r.schemas, err = newRecordDecoder(c, schemas.Options{Transport: transport})
	return err
}

func newRecordDecoder(c *cli.Context, options schemas.Options) (*records.Decoder, error) {
	options.UnionBranches = c.Bool("union-branches")
	options.Exact = c.Bool("exact")
	note := func(text string) { fmt.Fprintln(c.App.ErrWriter, "kraftgo:", escape.Line(text)) }
	return records.NewDecoder(options, note)
}

// withDecodeHint returns a format that also names --decode, at the first record that seems to need it.
func withDecodeHint(c *cli.Context, format records.Format) records.Format {
	hint := sync.OnceFunc(func() {
		output.PrintNote(c, "note: records seem to have a schema (Avro, Protobuf or JSON Schema); --decode prints them as JSON")
	})
	isSchemaHeader := func(h kgo.RecordHeader) bool {
		return h.Key == schemas.KeySchemaHeader || h.Key == schemas.ValueSchemaHeader
	}
	return func(dst []byte, r *kgo.Record) []byte {
		if records.BeginsWithSchemaID(r.Value) || records.BeginsWithSchemaID(r.Key) || slices.ContainsFunc(r.Headers, isSchemaHeader) {
			hint()
		}
		return format(dst, r)
	}
}
