package registry

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// The metadata and the rules of a schema are for clients. The registry stores them, and merges them with those of the configuration.

const maxContractBytes = 256 << 10

// object is decoded metadata, or a decoded set of rules.
type object = map[string]any

// decodeObject returns nil for a missing value and for null.
func decodeObject(raw json.RawMessage) (out object, _ error) {
	if len(raw) == 0 {
		return nil, nil
	}
	if len(raw) > maxContractBytes {
		return nil, failure(subjects.CodeTooLarge, "Metadata and a set of rules have at most %d KiB each.", maxContractBytes>>10)
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	if decoder.Decode(&out) != nil {
		return nil, failure(subjects.CodeInvalidSchema, "Invalid schema: metadata and ruleSet must be JSON objects.")
	}
	return out, nil
}

// withoutEmpty returns a value without the fields that are null or empty, which clients send or leave out as they like.
func withoutEmpty(v any) any {
	switch v := v.(type) {
	case object:
		out := object{}
		for name, field := range v {
			if field = withoutEmpty(field); field != nil {
				out[name] = field
			}
		}
		if len(out) == 0 {
			return nil
		}
		return out
	case []any:
		if len(v) == 0 {
			return nil
		}
		out := make([]any, len(v))
		for i := range v {
			out[i] = withoutEmpty(v[i])
		}
		return out
	}
	return v
}

// isSameObject reports whether two stored values mean the same.
func isSameObject(a, b json.RawMessage) bool {
	x, _ := decodeObject(a) // both were decoded before
	y, _ := decodeObject(b)
	return reflect.DeepEqual(withoutEmpty(x), withoutEmpty(y))
}

// mergeObjects returns some objects as one, or nil if that is empty. A later one takes precedence: over the entries of a
// map with the same key, and over the rules of a list with the same name.
func mergeObjects(layers ...json.RawMessage) (json.RawMessage, error) {
	merged := object{}
	for _, layer := range layers {
		o, err := decodeObject(layer)
		if err != nil {
			return nil, err
		}
		for name, value := range o {
			if value != nil {
				merged[name] = mergeValues(merged[name], value)
			}
		}
	}
	if withoutEmpty(merged) == nil {
		return nil, nil
	}
	raw, err := json.Marshal(merged)
	if err == nil && len(raw) > maxContractBytes {
		_, err = decodeObject(raw)
	}
	return raw, err
}

func mergeValues(earlier, later any) any {
	switch later := later.(type) {
	case object:
		if earlier, ok := earlier.(object); ok {
			maps.Copy(earlier, later)
			return earlier
		}
	case []any:
		if earlier, ok := earlier.([]any); ok {
			replaced := map[string]bool{}
			for _, item := range later {
				replaced[itemName(item)] = true
			}
			return append(slices.DeleteFunc(earlier, func(item any) bool { return replaced[itemName(item)] }), later...)
		}
	}
	return later
}

// itemName returns the name of a rule, or else the item as JSON.
func itemName(item any) string {
	if rule, ok := item.(object); ok && rule["name"] != nil {
		item = rule["name"]
	}
	text, _ := json.Marshal(item) // it was JSON
	return string(text)
}
