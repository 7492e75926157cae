package props

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file translates the client properties of librdkafka, which kcat and the clients for Python,
// .NET and Rust use, into those of Kafka's Java clients.

// librdkafkaAliases has librdkafka's names for which Java has another name, with the same values.
var librdkafkaAliases = map[string]string{
	"metadata.broker.list": "bootstrap.servers", "sasl.mechanisms": "sasl.mechanism",
	"request.required.acks": "acks", "compression.codec": "compression.type",
}

// librdkafkaOffsets has librdkafka's further values of auto.offset.reset.
var librdkafkaOffsets = map[string]string{"smallest": "earliest", "beginning": "earliest", "largest": "latest", "end": "latest"}

// librdkafkaLine matches the lines with a name, password or path under a key that only librdkafka
// has. Its files have no escapes, so a backslash in such a line is a backslash.
var librdkafkaLine = regexp.MustCompile(`(?m)(?:^|\r|\x{feff})[ \t]*(?:sasl\.(?:username|password|oauthbearer\.client\.(?:id|secret)|kerberos\.(?:keytab|principal))|(?:https\.ca|ssl\.(?:ca|certificate|key))\.location)[ \t]*=[^\r\n]*`)

// escapeLibrdkafkaLines returns the text of a client's file with those lines in Java's syntax.
func escapeLibrdkafkaLines(text []byte) []byte {
	return librdkafkaLine.ReplaceAllFunc(text, func(line []byte) []byte {
		return bytes.ReplaceAll(bytes.TrimRight(line, " \t"), []byte(`\`), []byte(`\\`))
	})
}

// FormatClientProperty returns a line that ReadClientFile reads as the given value.
func FormatClientProperty(key, value string) string {
	if librdkafkaLine.MatchString(key+"=") && !strings.ContainsAny(value, "\r\n") {
		return key + "=" + value + "\n"
	}
	return config.FormatProperty(key, value)
}

// clientProperties are properties that are being translated.
type clientProperties map[string]string

// take removes a property, and returns its value.
func (p clientProperties) take(key string) string {
	value := p[key]
	delete(p, key)
	return value
}

// set sets a property to a value that comes from librdkafka's property source, unless the value is
// empty. It returns an error if the property has another value already.
func (p clientProperties) set(key, value, source string) error {
	if value == "" {
		return nil
	}
	if p[key] != "" && strings.TrimSpace(p[key]) != strings.TrimSpace(value) {
		return fmt.Errorf("%s and %s mean the same, and have different values; remove one", source, key)
	}
	p[key] = value
	return nil
}

// rename replaces the keys of names by their values.
func (p clientProperties) rename(names map[string]string) (err error) {
	for _, source := range slices.Sorted(maps.Keys(names)) {
		err = errors.Join(err, p.set(names[source], p.take(source), source))
	}
	return err
}

// translateLibrdkafka replaces the properties that need more than another name.
func (p clientProperties) translateLibrdkafka() error {
	if offset := librdkafkaOffsets[p["auto.offset.reset"]]; offset != "" {
		p["auto.offset.reset"] = offset
	}
	if strings.EqualFold(p["ssl.endpoint.identification.algorithm"], "none") {
		p["ssl.endpoint.identification.algorithm"] = ""
	}
	return cmp.Or(p.translateKeys(), p.translateLogin())
}

func (p clientProperties) translateKeys() error {
	if err := p.rename(map[string]string{"ssl.ca.pem": "ssl.truststore.certificates", "ssl.certificate.pem": "ssl.keystore.certificate.chain", "ssl.key.pem": "ssl.keystore.key"}); err != nil {
		return err
	}
	if !strings.HasSuffix(strings.ToUpper(p["security.protocol"]), "SSL") {
		maps.DeleteFunc(p, func(key, _ string) bool {
			return key == "ssl.certificate.location" || key == "ssl.key.location" || key == "ssl.ca.location"
		})
		return nil // as librdkafka does, the command does not need the files
	}
	for _, file := range [][2]string{{"ssl.ca.location", "ssl.truststore.certificates"}, {"ssl.certificate.location", "ssl.keystore.certificate.chain"}, {"ssl.key.location", "ssl.keystore.key"}} {
		source, key := file[0], file[1]
		path := p.take(source)
		// A file for both kinds of clients has a store for Java too.
		if store := key[:strings.Index(key, "store.")] + "store.location"; path == "" || path == "probe" || p[store] != "" {
			continue
		}
		text, err := readPEMFiles(path)
		if err != nil {
			return fmt.Errorf("%s: %w", source, err)
		}
		if err := p.set(key, text, source); err != nil {
			return err
		}
	}
	return nil
}

// readPEMFiles returns the PEM text in a file, or in all files of a directory.
func readPEMFiles(path string) (string, error) {
	text, err := os.ReadFile(path)
	if entries, dirErr := os.ReadDir(path); dirErr == nil {
		text, err = nil, nil
		for _, e := range entries {
			if content, _ := os.ReadFile(filepath.Join(path, e.Name())); bytes.Contains(content, []byte("-----BEGIN CERTIFICATE")) {
				text = append(append(text, content...), '\n')
			}
		}
	}
	if err == nil && !bytes.Contains(text, []byte("-----BEGIN ")) {
		err = fmt.Errorf("%s has no key or certificate in PEM", path)
	}
	return string(text), err
}

// translateLogin makes sasl.jaas.config of librdkafka's properties for a login.
func (p clientProperties) translateLogin() error {
	options := map[string]string{}
	for source, option := range map[string]string{
		"sasl.username": "username", "sasl.password": "password",
		"sasl.oauthbearer.client.id": "clientId", "sasl.oauthbearer.client.secret": "clientSecret", "https.ca.location": "ssl.truststore.location",
		"sasl.kerberos.keytab": "keyTab", "sasl.kerberos.principal": "principal",
	} {
		if value := p.take(source); value != "" && !(source == "https.ca.location" && value == "probe") {
			options[option] = value
		}
	}
	for _, extension := range config.SplitList(p.take("sasl.oauthbearer.extensions")) {
		name, value, _ := strings.Cut(extension, "=")
		options["extension_"+name] = value
	}
	if len(options) == 0 {
		return nil
	}
	if given := p["sasl.jaas.config"]; given != "" { // a file for both kinds of clients
		login, err := sasl.ParseJAAS(given)
		for _, option := range []string{"username", "password"} {
			if err == nil && options[option] != "" && options[option] != login.Options[option] {
				return fmt.Errorf("sasl.%s and sasl.jaas.config have different logins; remove one", option)
			}
		}
		return nil
	}
	if options["principal"] != "" {
		p["sasl.mechanism"], p["sasl.kerberos.service.name"] = cmp.Or(p["sasl.mechanism"], sasl.GSSAPI), cmp.Or(p["sasl.kerberos.service.name"], "kafka")
		options["useTicketCache"] = fmt.Sprint(options["keyTab"] == "")
	}
	p["sasl.jaas.config"] = clientlogin.JAASConfig("librdkafka", p["sasl.mechanism"], options)
	return nil
}
