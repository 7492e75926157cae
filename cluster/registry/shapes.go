package registry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// Clients decode metadata and rules into fixed types, and fail on the whole schema if that is not
// possible. Unknown fields pass, since newer clients add some.

// shape returns an error unless the decoded JSON at a place has some form.
type shape func(place string, value any) error

var (
	textShape     = scalarShape[string]("a string")
	metadataShape = objectShape(map[string]shape{
		"tags": mapShape(listShape(textShape)), "properties": mapShape(textShape), "sensitive": listShape(textShape),
	})
	rulesShape = listShape(objectShape(map[string]shape{
		"name": textShape, "doc": textShape, "type": textShape, "expr": textShape, "onSuccess": textShape, "onFailure": textShape,
		"kind": wordShape("TRANSFORM", "CONDITION"),
		"mode": wordShape("UPGRADE", "DOWNGRADE", "UPDOWN", "WRITE", "READ", "WRITEREAD"),
		"tags": listShape(textShape), "params": mapShape(textShape), "disabled": scalarShape[bool]("true or false"),
	}))
	ruleSetShape = objectShape(map[string]shape{
		"migrationRules": rulesShape, "domainRules": rulesShape, "encodingRules": rulesShape, "enableAt": textShape,
	})
)

// checkShapes checks the metadata and the rules of a request. Each may be missing.
func checkShapes(metadata, ruleSet json.RawMessage) error {
	return cmp.Or(metadataShape.check("metadata", metadata), ruleSetShape.check("ruleSet", ruleSet))
}

// checkShapes checks the metadata and the rules that a configuration gives to new versions.
func (c *config) checkShapes() error {
	return cmp.Or(
		metadataShape.check("defaultMetadata", c.DefaultMetadata), metadataShape.check("overrideMetadata", c.OverrideMetadata),
		ruleSetShape.check("defaultRuleSet", c.DefaultRuleSet), ruleSetShape.check("overrideRuleSet", c.OverrideRuleSet))
}

func (s shape) check(name string, raw json.RawMessage) error {
	decoded, err := decodeObject(raw)
	if err != nil {
		return err
	}
	return s(name, decoded)
}

func wrongShape(place, wanted string) error {
	return failure(subjects.CodeInvalidSchema, "%s must be %s, or else clients cannot read the schema.", place, wanted)
}

func scalarShape[T any](wanted string) shape {
	return func(place string, value any) error {
		if _, ok := value.(T); !ok {
			return wrongShape(place, wanted)
		}
		return nil
	}
}

func wordShape(words ...string) shape {
	return func(place string, value any) error {
		if word, _ := value.(string); !slices.Contains(words, word) {
			return wrongShape(place, "one of "+strings.Join(words, ", "))
		}
		return nil
	}
}

func listShape(item shape) shape {
	return func(place string, value any) error {
		list, ok := value.([]any)
		if !ok {
			return wrongShape(place, "an array")
		}
		for i, v := range list {
			if err := item(fmt.Sprintf("%s[%d]", place, i), v); err != nil {
				return err
			}
		}
		return nil
	}
}

// mapShape is an object with any keys.
func mapShape(entry shape) shape {
	return membersShape(func(place, key string, value any) error { return entry(fmt.Sprintf("%s[%.100q]", place, key), value) })
}

// objectShape is an object whose fields may be missing or null.
func objectShape(fields map[string]shape) shape {
	return membersShape(func(place, key string, value any) error {
		if fields[key] == nil || value == nil {
			return nil
		}
		return fields[key](place+"."+key, value)
	})
}

func membersShape(member func(place, key string, value any) error) shape {
	return func(place string, value any) error {
		members, ok := value.(object)
		if !ok {
			return wrongShape(place, "an object")
		}
		for _, key := range slices.Sorted(maps.Keys(members)) {
			if err := member(place, key, members[key]); err != nil {
				return err
			}
		}
		return nil
	}
}
