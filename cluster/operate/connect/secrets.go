package connect

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/bundle"
)

// Each plugin names its settings as it likes. So beside the names that [bundle.Secrets] knows, every
// name counts that ends like that of a key or a login. To hide a harmless value costs little.
var secretNameEnd = regexp.MustCompile(`(?i)(?:key|keys|keytab|pass|auth|authorization|headers|license|signature|sas)(?:[._-]?(?:file|json|base64|pem|content))?$`)

// secretsOf returns the texts of a configuration that no trace may show.
func secretsOf(config map[string]string) (secrets []string) {
	values := bundle.Secrets(config)
	for name, value := range config {
		if secretNameEnd.MatchString(name) && value != "true" && value != "false" {
			values = append(values, value)
		}
	}
	for _, value := range values {
		secrets = append(secrets, value)
		secrets = append(secrets, partsOf(value)...)
	}
	return secrets
}

// minPartBytes keeps the ordinary words of a long secret, such as PRIVATE, readable elsewhere in a trace.
const minPartBytes = 12

// partsOf returns the parts that a plugin may quote after it has parsed a secret: the lines of a key, or
// the secret fields of a key file in JSON.
func partsOf(secret string) (parts []string) {
	var fields map[string]string
	_ = json.Unmarshal([]byte(secret), &fields) // it fills in the strings of an object, and nothing else
	for word := range strings.FieldsSeq(secret) {
		if len(word) >= minPartBytes {
			parts = append(parts, word)
		}
	}
	return append(parts, secretsOf(fields)...)
}
