package main

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/security/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
)

// readDecodeFlags sets r.schemas if the user has named a registry, and r.usesOwnRegistry for
// --decode without one. A registry in the file of --command-config is used only with --decode. The
// file may have been written for another program, and scripts that print records with such a file
// need the records as they are.
func (r *consumeRun) readDecodeFlags(c *cli.Context) error {
	if !c.IsSet("registry") && !c.Bool("decode") {
		if c.Bool("union-branches") {
			return errors.New("--union-branches needs --registry or --decode")
		}
		return nil
	}
	properties, err := readProperties(c, c.String("command-config"))
	if err != nil {
		return err
	}
	urls, err := registryURLs(c, properties)
	if r.usesOwnRegistry = urls == ""; r.usesOwnRegistry {
		return err
	}
	options, err := registryOptions(urls, properties)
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
func (r *consumeRun) connectOwnRegistry(c *cli.Context, s *session) (err error) {
	if !r.usesOwnRegistry {
		return nil
	}
	transport := subjects.Through(s.client)
	// After other errors, the decoder tries again and reports them.
	if _, _, err := transport(s.ctx, http.MethodGet, "/", nil); errors.Is(err, subjects.ErrNoRegistry) {
		return errors.New("--decode: where is the schema registry? This cluster has none of its own. Give --registry URL, or schema.registry.url in the file of --command-config")
	}
	r.schemas, err = newRecordDecoder(c, schemas.Options{Transport: transport})
	return err
}

func newRecordDecoder(c *cli.Context, options schemas.Options) (*records.Decoder, error) {
	options.UnionBranches = c.Bool("union-branches")
	note := func(text string) { fmt.Fprintln(c.App.ErrWriter, "kraftgo:", escape.Line(text)) }
	return records.NewDecoder(options, c.String("partitioner") != "", note)
}

// registryOptions returns the options of a decoder for the registry at the addresses in registryURLs.
func registryOptions(registryURLs string, properties map[string]string) (schemas.Options, error) {
	o, err := clientlogin.RegistryOptions(registryURLs, properties)
	return schemas.Options{URLs: o.URLs, TLS: o.TLS, User: o.User, Password: o.Password, Token: o.Token}, err
}
