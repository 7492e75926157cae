package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/security/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
)

// newRecordDecoder returns nil if the records are to be printed as they are. A registry in the file
// of --command-config is used only with --decode. The file may have been written for another
// program, and scripts that print records with such a file need the records as they are.
func newRecordDecoder(c *cli.Context) (*records.Decoder, error) {
	registryURLs := c.String("registry")
	if c.IsSet("registry") && strings.TrimSpace(registryURLs) == "" {
		return nil, errors.New("--registry is empty: want the URL of a schema registry")
	}
	if registryURLs == "" && !c.Bool("decode") {
		if c.Bool("union-branches") {
			return nil, errors.New("--union-branches needs --registry or --decode")
		}
		return nil, nil
	}
	properties, err := readProperties(c, c.String("command-config"))
	if err != nil {
		return nil, err
	}
	if registryURLs = cmp.Or(registryURLs, properties["schema.registry.url"]); registryURLs == "" {
		return nil, errors.New("--decode: where is the schema registry? Give --registry URL, or schema.registry.url in the file of --command-config")
	}
	options, err := registryOptions(registryURLs, properties)
	var out *records.Decoder
	if err == nil {
		options.UnionBranches = c.Bool("union-branches")
		note := func(text string) { fmt.Fprintln(c.App.ErrWriter, "kraftgo:", escape.Line(text)) }
		out, err = records.NewDecoder(options, c.String("partitioner") != "", note)
	}
	if err != nil {
		return nil, fmt.Errorf("schema registry: %w", err)
	}
	return out, nil
}

// registryOptions returns the options of a decoder for the registry at the addresses in registryURLs.
func registryOptions(registryURLs string, properties map[string]string) (schemas.Options, error) {
	o, err := clientlogin.RegistryOptions(registryURLs, properties)
	return schemas.Options{URLs: o.URLs, TLS: o.TLS, User: o.User, Password: o.Password, Token: o.Token}, err
}
