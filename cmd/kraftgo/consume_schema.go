package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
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

// registryOptions returns the options for the registry at the addresses in registryURLs. The
// properties are those of Confluent's serializers, with or without the prefix "schema.registry." in
// their names.
func registryOptions(registryURLs string, properties map[string]string) (o schemas.Options, err error) {
	property := func(name string) string {
		return strings.TrimSpace(cmp.Or(properties["schema.registry."+name], properties[name]))
	}
	for _, address := range strings.Split(registryURLs, ",") {
		if address = strings.TrimSpace(address); address != "" {
			o.URLs = append(o.URLs, address)
		}
	}
	switch source := strings.ToUpper(property("basic.auth.credentials.source")); source {
	case "", "URL", "USER_INFO":
		if info := property("basic.auth.user.info"); info != "" && source != "URL" {
			o.User, o.Password, _ = strings.Cut(info, ":")
		}
	case "SASL_INHERIT":
		login, err := sasl.ParseJAAS(properties["sasl.jaas.config"])
		if err != nil {
			return o, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		o.User, o.Password = login.Options["username"], login.Options["password"]
	default:
		return o, fmt.Errorf("basic.auth.credentials.source=%s is not supported: want URL, USER_INFO or SASL_INHERIT", source)
	}
	switch source := strings.ToUpper(property("bearer.auth.credentials.source")); source {
	case "", "STATIC_TOKEN":
		o.Token = property("bearer.auth.token")
	default:
		return o, fmt.Errorf("bearer.auth.credentials.source=%s is not supported: want STATIC_TOKEN, with the token in bearer.auth.token", source)
	}
	if strings.Contains(registryURLs, "https://") {
		o.TLS, _, err = tlskeys.ClientConfig(registryTLS(properties))
	}
	return o, err
}

// registryTLS returns the properties ssl.* for the registry. These are the ones that are given as
// schema.registry.ssl.*. If there are none, it returns the properties for the brokers. It does not
// mix the two. Otherwise, the type in ssl.truststore.type for the brokers could be applied to the
// trust store for the registry, which may be of another type.
func registryTLS(properties map[string]string) map[string]string {
	own := map[string]string{}
	for name, value := range properties {
		if name, ok := strings.CutPrefix(name, "schema.registry."); ok && strings.HasPrefix(name, "ssl.") {
			own[name] = value
		}
	}
	if len(own) > 0 {
		return own
	}
	return properties
}
