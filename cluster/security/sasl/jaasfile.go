package sasl

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// ParseJAASFile returns the login modules in a JAAS file, by the names of their sections. Errors
// have only line numbers in them, since any word may be a part of a password.
func ParseJAASFile(text string) (map[string][]Login, error) {
	if len(text) > maxJAASBytes {
		return nil, fmt.Errorf("it has %d bytes, and may have at most %d", len(text), maxJAASBytes)
	}
	sections := map[string][]Login{}
	text = textfile.Decode(text)
	rest := skipSpaceAndComments(text)
	faultAt := func(want string) error {
		return fmt.Errorf("line %d: want %s", 1+strings.Count(text[:len(text)-len(rest)], "\n"), want)
	}
	for rest != "" {
		name, afterName, err := jaasWord(rest, "{};")
		body, isSection := strings.CutPrefix(skipSpaceAndComments(afterName), "{")
		if err != nil || name == "" || !isSection || sections[name] != nil {
			return nil, faultAt("a section of the form NAME { ... }; with a name of its own")
		}
		for rest = skipSpaceAndComments(body); !strings.HasPrefix(rest, "}"); {
			length, err := statementLength(rest)
			var login Login
			if err == nil {
				login, err = ParseJAAS(rest[:length])
			}
			if err != nil {
				return nil, faultAt(`a login module of the form CLASS required name="value" ...; or the } that ends the section`)
			}
			sections[name], rest = append(sections[name], login), skipSpaceAndComments(rest[length:])
		}
		rest = skipSpaceAndComments(strings.TrimPrefix(skipSpaceAndComments(rest[1:]), ";"))
	}
	return sections, nil
}

// statementLength returns the length of the first login module in text, with its semicolon.
func statementLength(text string) (int, error) {
	for rest := text; ; {
		switch rest = skipSpaceAndComments(rest); {
		case rest == "":
			return 0, errors.New("the semicolon is missing")
		case rest[0] == ';':
			return len(text) - len(rest) + 1, nil
		case rest[0] == '=':
			rest = rest[1:]
		default:
			var err error
			if _, rest, err = jaasWord(rest, "=;"); err != nil {
				return 0, err
			}
		}
	}
}

// Format returns the login as a value of sasl.jaas.config, with its passwords.
func (l Login) Format() string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	var text strings.Builder
	text.WriteString(l.Module + " required")
	for _, name := range slices.Sorted(maps.Keys(l.Options)) {
		fmt.Fprintf(&text, ` "%s"="%s"`, escape(name), escape(l.Options[name]))
	}
	return text.String() + ";"
}
