package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// recordDecoder replaces the keys and values of records by their JSON text, as far as a schema
// registry has their schemas.
type recordDecoder struct {
	decoder  *schemas.Decoder
	note     func(text string)
	noted    map[schemas.Reason]bool
	warnings []*schemas.Error // about the key or value that is being decoded
	// usesPartitioner says that --partitioner is set, so that the run reads only the partition of
	// --key. The run computes this partition from the text of --key, but clients compute it from the
	// bytes of the encoded key. If keys have a schema, the run may thus read the wrong partition, and
	// decode prints a note about this.
	usesPartitioner bool
}

// newRecordDecoder returns nil if the records are to be printed as they are. A registry in the file
// of --command-config is used only with --decode. The file may have been written for another
// program, and scripts that print records with such a file need the records as they are.
func newRecordDecoder(c *cli.Context) (*recordDecoder, error) {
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
	out := &recordDecoder{noted: map[schemas.Reason]bool{}, usesPartitioner: c.String("partitioner") != ""}
	out.note = func(text string) { fmt.Fprintln(c.App.ErrWriter, "kraftgo:", escape.Line(text)) }
	properties, err := readProperties(c, c.String("command-config"))
	if err != nil {
		return nil, err
	}
	if registryURLs = cmp.Or(registryURLs, properties["schema.registry.url"]); registryURLs == "" {
		return nil, errors.New("--decode: where is the schema registry? Give --registry URL, or schema.registry.url in the file of --command-config")
	}
	options, err := registryOptions(registryURLs, properties)
	if err == nil {
		options.UnionBranches = c.Bool("union-branches")
		options.Warn = func(warning *schemas.Error) { out.warnings = append(out.warnings, warning) }
		out.decoder, err = schemas.NewDecoder(options)
	}
	if err != nil {
		return nil, fmt.Errorf("schema registry: %w", err)
	}
	return out, nil
}

// decode replaces the key and the value of a record. What it cannot decode stays as it is. For each
// kind of reason it prints one note. It returns false if ctx has ended before the record was
// decoded.
func (s *recordDecoder) decode(ctx context.Context, r *kgo.Record) bool {
	if s == nil {
		return true
	}
	for _, part := range []struct {
		name, header string
		bytes        *[]byte
	}{{"key", schemas.KeySchemaHeader, &r.Key}, {"value", schemas.ValueSchemaHeader, &r.Value}} {
		if *part.bytes == nil {
			continue
		}
		in := schemas.Part{Data: *part.bytes, Subject: r.Topic + "-" + part.name}
		for _, h := range r.Headers {
			if h.Key == part.header { // the last one counts, as for Confluent's Java client
				in.SchemaHeader = h.Value
			}
		}
		text, err := s.decoder.DecodePart(ctx, in)
		s.noteWarnings(r, part.name)
		var reason *schemas.Error
		switch {
		case err == nil:
			*part.bytes = text
			if part.name == "key" && s.usesPartitioner {
				s.noteOnce("key", "keys have a schema, so the partition that --partitioner computes from the text of --key may be the wrong one; leave out --partitioner to find all records with the key")
			}
		case !errors.As(err, &reason):
			return false
		case part.name == "key" && reason.Reason == schemas.NoSchemaID: // most programs write plain keys
		default:
			s.noteOnce(reason.Reason, fmt.Sprintf("%s-%d: the %s at offset %d is printed as it is: %v. Others like it are not reported", r.Topic, r.Partition, part.name, r.Offset, err))
		}
	}
	return true
}

// noteWarnings prints a note for each new kind of warning about the key or value of a record.
func (s *recordDecoder) noteWarnings(r *kgo.Record, part string) {
	for _, warning := range s.warnings {
		if s.noted[warning.Reason] {
			continue
		}
		next := ""
		if warning.Reason == schemas.HiddenBranch {
			next = "; --union-branches shows it"
		}
		s.noteOnce(warning.Reason, fmt.Sprintf("%s-%d: the %s at offset %d: %v%s. Others like it are not reported", r.Topic, r.Partition, part, r.Offset, warning, next))
	}
	s.warnings = s.warnings[:0]
}

func (s *recordDecoder) noteOnce(reason schemas.Reason, text string) {
	if !s.noted[reason] {
		s.noted[reason] = true
		s.note(text)
	}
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
