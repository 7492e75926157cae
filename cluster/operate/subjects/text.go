package subjects

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Format returns the type of a schema, also if that is left out.
func (s Schema) Format() schema.Format { return cmp.Or(schema.Format(s.Type), schema.Avro) }

// Indented returns the text for people to read, with a line feed at its end. Registries store Avro
// and JSON Schema in one line. Protobuf, and a text that is not JSON, keep their layout.
func (s Schema) Indented() string {
	text := strings.TrimSpace(s.Text)
	var out bytes.Buffer
	if s.Format() != schema.Protobuf && isIndentable(text) && json.Indent(&out, []byte(text), "", "  ") == nil {
		text = out.String()
	}
	return text + "\n"
}

// maxIndentBytes limits the blanks that Indented adds. Each line has two for each level of
// brackets, so 1 MiB of short values at a deep level would get hundreds of MiB.
const maxIndentBytes = 8 << 20

// isIndentable reports whether JSON is within schema.MaxDepth and maxIndentBytes.
func isIndentable(text string) bool {
	depth, deepest, blanks, isInString := 0, 0, 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			isInString = !isInString
		case isInString:
		case c == '{' || c == '[':
			depth++
			deepest, blanks = max(deepest, depth), blanks+4*depth // the closing bracket has a line too
		case c == '}' || c == ']':
			depth--
		case c == ',':
			blanks += 2 * depth
		}
	}
	return deepest <= schema.MaxDepth && blanks <= maxIndentBytes
}

// Diff returns the lines in which two schemas differ, in the unified format, or "" if there are
// none. It compares the indented texts, the types, the references, the metadata and the rules.
func Diff(oldName string, old Schema, nextName string, next Schema) string {
	before, after := old.comparedText(), next.comparedText()
	if old.Format() != next.Format() {
		before, after = "type "+string(old.Format())+"\n"+before, "type "+string(next.Format())+"\n"+after
	}
	lines := string(diff.Diff(oldName, []byte(before), nextName, []byte(after)))
	return strings.TrimPrefix(lines, "diff "+oldName+" "+nextName+"\n")
}

func (s Schema) comparedText() string {
	var lines []string
	for _, r := range s.References {
		lines = append(lines, fmt.Sprintf("reference %s=%s:%d\n", r.Name, r.Subject, r.Version))
	}
	slices.Sort(lines)
	if len(s.Metadata) > 0 {
		lines = append(lines, "metadata "+Schema{Text: string(s.Metadata)}.Indented())
	}
	if len(s.RuleSet) > 0 {
		lines = append(lines, "rules "+Schema{Text: string(s.RuleSet)}.Indented())
	}
	return strings.Join(lines, "") + s.Indented()
}

// ParseType returns the type of a schema by its name, in upper or lower case.
func ParseType(name string) (schema.Format, error) {
	switch strings.ToLower(name) {
	case "avro":
		return schema.Avro, nil
	case "protobuf", "proto":
		return schema.Protobuf, nil
	case "json", "jsonschema", "json-schema":
		return schema.JSON, nil
	}
	return "", fmt.Errorf("there is no type of schema %q: want avro, protobuf or json", name)
}

// ErrUnknownType says that neither the name of a file nor its content shows the type of its schema.
var ErrUnknownType = errors.New("its content does not show whether it is Avro, Protobuf or JSON Schema")

// FromFile returns the schema in the text of a file, which has no byte-order mark. If format is "",
// it follows from the extension of the name, or else from the text.
func FromFile(name string, text []byte, format schema.Format) (Schema, error) {
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), "\n")
	if i := slices.IndexFunc(lines, func(line string) bool { return !utf8.ValidString(line) || strings.Contains(line, "\x00") }); i >= 0 {
		return Schema{}, fmt.Errorf("line %d is not UTF-8 text; save the file as UTF-8", i+1)
	}
	s := Schema{Text: strings.Join(lines, "\n")}
	if strings.TrimSpace(s.Text) == "" {
		return s, errors.New("it is empty: want the text of a schema")
	}
	if s.Type = string(cmp.Or(format, formatOfExtension[strings.ToLower(filepath.Ext(name))], formatOfText(s.Text))); s.Type == "" {
		return s, ErrUnknownType
	}
	return s, nil
}

// formatOfExtension lacks .json, which files of Avro have too.
var formatOfExtension = map[string]schema.Format{".avsc": schema.Avro, ".proto": schema.Protobuf}

var (
	protobufStart  = regexp.MustCompile(`(?m)(^|\*/)\s*((syntax|edition)\s*=|(package|message|enum)\s+[\w.]+\s*[;{]|import\s+(public\s+)?")`)
	avroKeyword    = regexp.MustCompile(`"(fields|symbols|logicalType)"\s*:|"type"\s*:\s*"(record|enum|fixed|map|int|long|float|double|bytes)"`)
	jsonKeyword    = regexp.MustCompile(`"(\$\w+|properties|additionalProperties|oneOf|anyOf|allOf|enum|const|pattern|(min|max)(Length|Items))"\s*:|"type"\s*:\s*"(object|integer|number)"`)
	avroOnlyTypes  = []any{"record", "error", "enum", "fixed", "map", "int", "long", "float", "double", "bytes"}
	jsonOnlyTypes  = []any{"object", "integer", "number"}
	jsonOnlyFields = []string{"$schema", "$id", "$ref", "$defs", "properties"}
)

// formatOfText returns "" for a text that may be of two formats, such as {"type":"string"}. It also
// recognizes most texts with a mistake, so that the parser can say where that is.
func formatOfText(text string) schema.Format {
	var value any
	err := json.Unmarshal([]byte(text), &value)
	object, isObject := value.(map[string]any)
	kind, _ := object["type"].(string)
	_, isBool := value.(bool)
	switch isAvro, isJSON := avroKeyword.MatchString(text), jsonKeyword.MatchString(text); {
	case err != nil && protobufStart.MatchString(text):
		return schema.Protobuf
	case isBool:
		return schema.JSON
	case err == nil && !isObject, slices.Contains(avroOnlyTypes, any(kind)):
		return schema.Avro
	case slices.Contains(jsonOnlyTypes, any(kind)), slices.ContainsFunc(jsonOnlyFields, func(key string) bool { return object[key] != nil }):
		return schema.JSON
	case isAvro && !isJSON:
		return schema.Avro
	case isJSON && !isAvro:
		return schema.JSON
	}
	return ""
}

// Source returns a schema with the texts of all that it refers to, as a parser needs it.
func (c *Client) Source(ctx context.Context, s Schema) (schema.Source, error) {
	out := schema.Source{Format: s.Format(), Text: s.Text}
	isSeen := map[string]bool{}
	var add func(references []Reference) error
	add = func(references []Reference) error {
		for _, r := range references {
			if isSeen[r.Name] {
				continue
			}
			if isSeen[r.Name] = true; len(isSeen) > schema.MaxReferences {
				return fmt.Errorf("%w: it refers to more than %d others", schema.ErrTooLarge, schema.MaxReferences)
			}
			v, err := c.Version(ctx, r.Subject, r.Version)
			if err != nil {
				return fmt.Errorf("the reference %s to version %d of subject %s: %w", r.Name, r.Version, r.Subject, err)
			}
			if err := add(v.References); err != nil {
				return err
			}
			out.References = append(out.References, schema.Reference{Name: r.Name, Text: v.Text})
		}
		return nil
	}
	err := add(s.References)
	return out, err
}

// OtherKeys returns the keys of a configuration besides that of the level, sorted. The API removes
// a level only together with them.
func (c Config) OtherKeys() (keys []string) {
	for key, value := range c {
		if key != LevelKey && string(value) != "null" && string(value) != "false" {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// Live returns the versions that are not deleted, the oldest first.
func (s Subject) Live() []ShortVersion {
	return slices.DeleteFunc(slices.Clone(s.Versions), func(v ShortVersion) bool { return v.IsDeleted })
}
