package avro

import (
	"bytes"
	"encoding/base64"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Skeleton implements [schema.Schema].
func (s *parsed) Skeleton(string) []byte {
	if text := appendSkeleton(nil, s.root, nil); len(text) <= schema.MaxSkeletonBytes {
		return text
	}
	return nil
}

// appendSkeleton appends a value of n, which is inside of values of the types in outer.
func appendSkeleton(out []byte, n *node, outer []*node) []byte {
	if len(out) > schema.MaxSkeletonBytes || len(outer) > schema.MaxSkeletonDepth || slices.Contains(outer, n) {
		return append(out, "null"...)
	}
	if n.logical != nil {
		return append(out, logicalSkeleton(n.logical.name)...)
	}
	outer = append(outer, n)
	isUsable := func(inner *node) bool { return inner.kind != kindNull && !slices.Contains(outer, inner) }
	switch n.kind {
	case kindBoolean:
		return append(out, "false"...)
	case kindInt, kindLong, kindFloat, kindDouble:
		return append(out, '0')
	case kindBytes, kindString:
		return append(out, `""`...)
	case kindFixed:
		return jsontext.AppendString(out, base64.StdEncoding.EncodeToString(make([]byte, min(n.size, schema.MaxSkeletonBytes))))
	case kindEnum:
		if len(n.symbols) > 0 {
			return jsontext.AppendString(out, n.symbols[0])
		}
	case kindMap:
		return append(out, "{}"...)
	case kindArray:
		if out = append(out, '['); isUsable(n.element) {
			out = appendSkeleton(out, n.element, outer)
		}
		return append(out, ']')
	case kindUnion:
		if i := slices.IndexFunc(n.branches, isUsable); i >= 0 {
			return appendSkeleton(out, n.branches[i], outer)
		}
	case kindRecord:
		return appendRecordSkeleton(out, n, outer)
	}
	return append(out, "null"...)
}

func appendRecordSkeleton(out []byte, n *node, outer []*node) []byte {
	out = append(out, '{')
	for _, f := range n.fields {
		if len(out) > schema.MaxSkeletonBytes {
			break
		}
		out = append(jsontext.AppendString(out, f.name), ':')
		// The defaults of other types are not written as Encode reads them.
		isPlain := f.node.logical == nil && (f.node.kind.isPrimitive() && f.node.kind != kindBytes || f.node.kind == kindEnum)
		if f.defaultValue.Exists() && (isPlain || f.defaultValue.Kind() == jsontext.Null && f.node.kind == kindUnion) {
			out = jsontext.Style{}.Append(out, f.defaultValue)
		} else {
			out = appendSkeleton(out, f.node, outer)
		}
		out = append(out, ',')
	}
	return append(bytes.TrimSuffix(out, []byte(",")), '}')
}

func logicalSkeleton(name string) string {
	switch name {
	case "decimal", "big-decimal":
		return "0"
	case "uuid":
		return `"00000000-0000-0000-0000-000000000000"`
	case "duration":
		return `"P0D"`
	}
	return `"` + time.Unix(0, 0).UTC().Format(timeTypes[name].layout) + `"`
}
