package jsonschema

import (
	"bytes"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// maxSkeletonParts limits the subschemas that decide one value of a skeleton.
const maxSkeletonParts = 32

// Skeleton implements [schema.Schema]. It takes the first alternative of anyOf, oneOf and enum, and
// ignores patterns and ranges.
func (s *parsed) Skeleton(string) []byte {
	if text := appendSkeleton(nil, s.root, nil, 0); len(text) <= schema.MaxSkeletonBytes {
		return text
	}
	return nil
}

// skeletonParts returns a node, and the subschemas that the skeleton's value for it should match too.
func skeletonParts(n *node) []*node {
	parts := []*node{n}
	for i := 0; i < len(parts); i++ {
		p := parts[i]
		for _, list := range [][]*node{p.allOf, p.anyOf[:min(len(p.anyOf), 1)], p.oneOf[:min(len(p.oneOf), 1)]} {
			parts = append(parts, list[:min(len(list), maxSkeletonParts-len(parts))]...)
		}
	}
	return parts
}

// appendSkeleton appends a value of n. The parameter outer has the parts of the objects around it.
func appendSkeleton(out []byte, n *node, outer []*node, depth int) []byte {
	var excluded typeSet
	var items *node
	parts, hasProperties := skeletonParts(n), false
	for _, p := range parts {
		if p.values != nil && len(p.values.list) > 0 {
			return jsontext.Style{}.Append(out, p.values.list[0])
		}
		if excluded, hasProperties = excluded|p.excluded, hasProperties || len(p.properties) > 0; p.items != nil {
			items = p.items
		}
	}
	switch types := typeAny &^ excluded; {
	case depth > schema.MaxSkeletonDepth:
	case types&typeObject != 0 && (hasProperties || types&^typeNull == typeObject):
		return appendObjectSkeleton(out, parts, append(outer, parts...), depth)
	case types&typeArray != 0 && (items != nil || types&^typeNull == typeArray):
		if out = append(out, '['); items != nil && items != never && !isRecursive(items, outer) {
			out = appendSkeleton(out, items, outer, depth+1)
		}
		return append(out, ']')
	case types&typeString != 0:
		return append(out, `""`...)
	case types&typeNumber != 0:
		return append(out, '0')
	case types&typeBoolean != 0:
		return append(out, "false"...)
	}
	return append(out, "null"...)
}

func isRecursive(n *node, outer []*node) bool {
	return slices.ContainsFunc(skeletonParts(n), func(p *node) bool { return len(p.properties) > 0 && slices.Contains(outer, p) })
}

func appendObjectSkeleton(out []byte, parts, outer []*node, depth int) []byte {
	out = append(out, '{')
	written := map[string]bool{}
	for _, part := range parts {
		for _, p := range part.properties {
			if len(out) > schema.MaxSkeletonBytes {
				return out
			}
			if p.node == nil || p.node == never || written[p.name] {
				continue
			}
			out, written[p.name] = append(jsontext.AppendString(out, p.name), ':'), true
			if isRecursive(p.node, outer) {
				out = append(out, "null,"...)
			} else {
				out = append(appendSkeleton(out, p.node, outer, depth+1), ',')
			}
		}
	}
	return append(bytes.TrimSuffix(out, []byte(",")), '}')
}
