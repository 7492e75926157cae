package schemas

import "github.com/twmb/avro"

// This file decides where the value of an Avro union needs a tag: the name of its type.

// jsonKinds is a set of kinds of JSON values. It lacks those that only one type of a union can have.
type jsonKinds uint8

const (
	jsonNumber jsonKinds = 1 << iota
	jsonString
	jsonObject
)

// printedKinds returns how the values of a simplified schema may be printed.
func printedKinds(schema any) jsonKinds {
	if object, ok := schema.(map[string]any); ok && object["logicalType"] != nil {
		return jsonNumber | jsonString
	}
	switch avroKind(schema) {
	case "null", "boolean", "array":
		return 0
	case "int", "long":
		return jsonNumber
	case "float", "double": // NaN is a string
		return jsonNumber | jsonString
	case "string", "bytes", "enum", "fixed":
		return jsonString
	case "map", "record", "error":
		return jsonObject
	}
	return jsonNumber | jsonString | jsonObject // the name of a type that is defined elsewhere
}

// dropsTags reports whether the library tags more values than the text is to have tags.
func (d *avroDecoder) dropsTags() bool { return d.output.isExact && !d.output.unionBranches }

// dropNeedlessTags removes the tags of optional values, which are most unions. All other unions
// keep theirs, also if only one branch fits now: after an edit, another one might. It does not
// look into records, since the decoder has called it for their fields.
func dropNeedlessTags(node *avro.SchemaNode, value any) any {
	switch v := value.(type) {
	case []any:
		for i := 0; node.Items != nil && i < len(v); i++ {
			v[i] = dropNeedlessTags(node.Items, v[i])
		}
	case map[string]any:
		for key, item := range v {
			if node.Values == nil {
				return unionValue(node.Branches, key, item)
			}
			v[key] = dropNeedlessTags(node.Values, item)
		}
	}
	return value
}

// unionValue returns a value with its tag if it needs one.
func unionValue(branches []avro.SchemaNode, tag string, value any) any {
	choices := 0
	for i := range branches {
		if branches[i].Type == tag {
			value = dropNeedlessTags(&branches[i], value)
		}
		if branches[i].Type != "null" {
			choices++
		}
	}
	members, _ := value.(map[string]any)
	if record, ok := value.(avroRecord); ok {
		members = record.values
	}
	// An encoder could take a member with the name of a branch for a tag.
	_, hasOwnTag := members[tag]
	_, hasNullTag := members["null"]
	if choices > 1 || hasOwnTag || hasNullTag {
		return map[string]any{tag: value}
	}
	return value
}
