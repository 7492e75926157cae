package bundle

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// leftOut takes the place of a secret. It must not have a blank. The reason is that a later pattern
// may find leftOut where it expects a value. For the pattern, a value ends at a blank, so it would
// replace only the part of leftOut before the blank.
const leftOut = "(left-out)"

// secretName matches names of settings and options whose value may be a secret.
const secretName = `[\w.-]*(?:password|passwd|pwd|passphrase|secret|credential|token|hmac|user\.info|` +
	`(?:api|private|access|account|signing|encryption|keystore)[._-]?key|connection[._-]?string)[\w.-]*`

// secretPatterns match secrets in a text. The groups of each are kept: what is before the secret,
// and what is behind it.
var secretPatterns = []*regexp.Regexp{
	// A private key, or the part of one with which a text begins or ends.
	regexp.MustCompile(`()(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\z)`),
	regexp.MustCompile(`()(?s)\A.*-----END [A-Z ]*PRIVATE KEY-----`),
	// A login of Java's clients. The rest of the line belongs to it.
	regexp.MustCompile(`(?i)(jaas[._-]?config["']?\s*[=:]).*`),
	regexp.MustCompile(`(?i)(\w+LoginModule\s+(?:required|requisite|sufficient|optional)).*`),
	// The name and password in an address, and the header of a login over HTTP.
	regexp.MustCompile(`(://)[^/\s"'@]+@`),
	regexp.MustCompile(`(?i)(jdbc:oracle:\w+:)[^\s@]+@`),
	regexp.MustCompile(`(?i)(\bauthorization["']?\s*:).*`),
	regexp.MustCompile(`(?i)(\b(?:basic|bearer)\s+)[a-z0-9+/=._~-]{8,}`),
	// A token of 'kraftgo cluster token', and one of OAuth.
	regexp.MustCompile(`()\bkraftgo\d+\.[\w-]{8,}`),
	regexp.MustCompile(`()\beyJ[\w-]{5,}\.[\w-]+(?:\.[\w-]*)?`),
	// "NAME": "VALUE", NAME=VALUE, --NAME VALUE. The quotes stay, so that JSON stays JSON.
	regexp.MustCompile(`(?i)(` + secretName + `["']?\s*[=:]\s*")(?:[^"\\]|\\.)*(")`),
	regexp.MustCompile(`(?i)(` + secretName + `["']?\s*[=:]\s*')[^']*(')`),
	regexp.MustCompile(`(?i)(` + secretName + `["']?\s*[=:]\s*)[^\s,;&"']+`),
	regexp.MustCompile(`(?i)(--` + secretName + `\s+)(?:"[^"]*"|'[^']*'|[^\s"']+)`),
}

// HideSecrets returns client properties without the secrets in their values. All names of
// properties stay.
func HideSecrets(properties map[string]string) map[string]string {
	return newRedactor(nil).cleanSettings(properties)
}

// HideSecretsIn returns a text without some known secrets, and without what looks like one.
func HideSecretsIn(text string, known []string) string {
	return string(newRedactor(known).clean([]byte(text)))
}

// Secrets returns the values of client properties that HideSecrets hides because of their names.
func Secrets(properties map[string]string) []string {
	var out []string
	for name, value := range properties {
		if isSecret(name) && value != "" {
			out = append(out, value)
		}
	}
	return out
}

// redactor removes secrets from texts.
type redactor struct {
	known   []string
	cleaned *sync.Map // the results of cleanValue
}

// newRedactor returns a redactor that also removes the known secrets, wherever they are. Those that
// are so short that they can be parts of other words are not looked for.
func newRedactor(known []string) redactor {
	const shortest = 4
	known = slices.DeleteFunc(slices.Clone(known), func(s string) bool { return len(s) < shortest })
	for _, s := range known {
		if quoted := strconv.Quote(s); quoted != `"`+s+`"` { // as JSON and logs have it
			known = append(known, quoted[1:len(quoted)-1])
		}
	}
	slices.SortFunc(known, func(a, b string) int { return len(b) - len(a) }) // the longest first, since a shorter one may be a part of it
	return redactor{known, &sync.Map{}}
}

// clean returns a text without the secrets in it.
func (r redactor) clean(text []byte) []byte {
	// For the patterns, a value ends at one of the characters below. If a secret has such a
	// character, they would remove only its beginning. So the known secrets with such characters
	// are removed first. The other known secrets are removed only after the patterns were applied.
	// The reason is that a secret may be a word by which a pattern finds values, such as
	// "password".
	text = r.remove(text, func(secret string) bool { return strings.ContainsAny(secret, " \t\n,;&\"'/@") })
	for _, p := range secretPatterns {
		text = p.ReplaceAll(text, []byte("${1}"+leftOut+"${2}"))
	}
	return r.removeKnown(text)
}

// cleanValue is clean for a short text that recurs. The patterns read only about a megabyte per second.
func (r redactor) cleanValue(value string) string {
	clean, ok := r.cleaned.Load(value)
	if !ok {
		clean = string(r.clean([]byte(value)))
		r.cleaned.Store(value, clean)
	}
	return clean.(string)
}

// cleanMetrics is clean for the text format of Prometheus, in which only the labels have texts of users.
func (r redactor) cleanMetrics(metrics []byte) []byte {
	out := make([]byte, 0, len(metrics))
	for line := range bytes.Lines(metrics) {
		name, rest, _ := bytes.Cut(line, []byte("{"))
		if labels, value, ok := bytes.CutLast(rest, []byte("}")); ok {
			out = fmt.Appendf(out, "%s{%s}%s", name, r.cleanValue(string(labels)), value)
		} else {
			out = append(out, line...)
		}
	}
	return r.removeKnown(out)
}

// removeKnown returns a text without the known secrets. It keeps what only looks like one.
func (r redactor) removeKnown(text []byte) []byte {
	return r.remove(text, func(string) bool { return true })
}

// remove returns a text without the known secrets for which chosen returns true.
func (r redactor) remove(text []byte, chosen func(secret string) bool) []byte {
	out := string(text)
	for _, secret := range r.known {
		if chosen(secret) {
			out = strings.ReplaceAll(out, secret, leftOut)
		}
	}
	return []byte(out)
}

var secretSettingRegexp = regexp.MustCompile(`(?i)^(?:` + secretName + `|.*jaas.*)$`)

// isSecret reports whether the value of a setting is a secret. A setting that kraftgo does not
// know, such as that of a plugin, counts as secret if its name looks like that of a secret.
func isSecret(name string) bool {
	key := cmp.Or(config.Lookup(config.Broker, name), config.Lookup(config.Topic, name))
	return key == nil && secretSettingRegexp.MatchString(name) || key != nil && key.Type == config.Password
}

// cleanSettings returns the settings of a broker or topic, or the properties of a client, without
// secrets. The properties of a client have the values of passwords, such as ssl.key.password.
// Brokers have settings with the same names, but do not return their values.
func (r redactor) cleanSettings(settings map[string]string) map[string]string {
	out := make(map[string]string, len(settings))
	for name, value := range settings {
		if isSecret(name) && value != "" {
			value = leftOut
		}
		out[name] = r.cleanValue(value)
	}
	return out
}
