package schemas

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// avroSimplifier reduces schemas to what a reader needs. Registries have schemas whose defaults,
// aliases or logical types are wrong. Confluent's deserializers ignore these faults, and the library
// would refuse the whole schema.
type avroSimplifier struct {
	// hasAmbiguousUnion says that a union has several types whose values may look the same.
	hasAmbiguousUnion bool
}

// simplify returns the text of the reduced schema.
func (s *avroSimplifier) simplify(text string) (string, error) {
	var schema any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&schema); err != nil {
		return "", fmt.Errorf("it is not JSON: %w", err)
	}
	out, err := json.Marshal(s.schema(schema))
	return string(out), err
}

func (s *avroSimplifier) schema(schema any) any {
	switch schema := schema.(type) {
	case []any:
		var seen jsonKinds
		for i := range schema {
			schema[i] = s.schema(schema[i])
			kinds := printedKinds(schema[i])
			s.hasAmbiguousUnion = s.hasAmbiguousUnion || seen&kinds != 0
			seen |= kinds
		}
	case map[string]any:
		return s.object(schema)
	}
	return schema
}

func (s *avroSimplifier) object(schema map[string]any) any {
	if _, isName := schema["type"].(string); !isName && schema["type"] != nil {
		return s.schema(schema["type"])
	}
	out := map[string]any{}
	for name, value := range schema {
		switch name {
		case "type", "name", "namespace", "symbols", "size":
			if value != nil {
				out[name] = value
			}
		case "items", "values":
			out[name] = s.schema(value)
		case "fields":
			list, _ := value.([]any)
			for i, item := range list {
				if field, ok := item.(map[string]any); ok {
					list[i] = map[string]any{"name": field["name"], "type": s.schema(fieldType(field))}
				}
			}
			out[name] = value
		}
	}
	if logical, _ := schema["logicalType"].(string); fitsLogicalType(logical, schema) {
		out["logicalType"] = logical
		if logical == "decimal" {
			out["precision"], out["scale"] = avroInteger(schema["precision"]), avroInteger(schema["scale"])
		}
	}
	return out
}

// fieldType returns the type of a field, with the attributes that some writers put on the field
// instead of on its type.
func fieldType(field map[string]any) any {
	kind, _ := field["type"].(string)
	if attribute := avroContents[kind]; attribute != "" && field[attribute] != nil {
		return field
	}
	if field["logicalType"] == nil {
		return field["type"]
	}
	branches, isUnion := field["type"].([]any)
	if !isUnion {
		return withLogicalType(field["type"], field)
	}
	if i := slices.IndexFunc(branches, func(b any) bool { return avroKind(b) != "null" }); i >= 0 {
		branches[i] = withLogicalType(branches[i], field)
	}
	return branches
}

// avroContents has the attribute that each complex type needs.
var avroContents = map[string]string{"record": "fields", "error": "fields", "enum": "symbols", "array": "items", "map": "values", "fixed": "size"}

// withLogicalType returns a schema with the logical type of a field, unless it has one of its own.
func withLogicalType(schema any, field map[string]any) any {
	if _, isName := schema.(string); isName && !isNamedAvroType(schema) {
		schema = map[string]any{"type": schema}
	}
	if object, ok := schema.(map[string]any); ok {
		for _, name := range []string{"logicalType", "precision", "scale"} {
			if object[name] == nil {
				object[name] = field[name]
			}
		}
	}
	return schema
}

// avroKinds are the types that have no name of their own.
var avroKinds = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string", "array", "map"}

func isNamedAvroType(schema any) bool { return !slices.Contains(avroKinds, avroKind(schema)) }

// avroKind returns the name of a type, or a word such as record.
func avroKind(schema any) string {
	if object, ok := schema.(map[string]any); ok {
		schema = object["type"]
	}
	name, _ := schema.(string)
	return name
}

// avroInteger returns the value of an attribute: 0 if it is missing, and -1 if it is no integer.
func avroInteger(value any) int {
	if value == nil {
		return 0
	}
	n, err := strconv.ParseInt(fmt.Sprint(value), 10, 32)
	if err != nil {
		return -1
	}
	return int(n)
}

// fitsLogicalType reports whether Avro's specification allows a logical type for a schema. If not, it
// says to read the underlying type.
func fitsLogicalType(logical string, schema map[string]any) bool {
	kind, size := schema["type"], avroInteger(schema["size"])
	switch logical {
	case "date", "time-millis":
		return kind == "int"
	case "uuid":
		return kind == "string" || kind == "fixed" && size == 16
	case "duration":
		return kind == "fixed" && size == 12
	case "big-decimal":
		return kind == "bytes"
	case "decimal":
		precision, scale := avroInteger(schema["precision"]), avroInteger(schema["scale"])
		hasRoom := kind == "bytes" || kind == "fixed" && float64(precision) <= float64(8*size-1)*math.Log10(2)
		return hasRoom && precision > 0 && scale >= 0 && scale <= precision
	}
	return avroTimes[logical] != nil && kind == "long"
}
