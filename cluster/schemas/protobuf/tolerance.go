package protobuf

import (
	"context"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Registries accept texts that protoc refuses, and clients send them. The functions here mend such
// a file before it is linked.

// metaNumber is the field number of metaOptions.
const metaNumber = 1088

var metaOptions = []string{"confluent.file_meta", "confluent.message_meta", "confluent.field_meta", "confluent.enum_meta", "confluent.enum_value_meta"}

// takeMapEntryOptions removes the option map_entry from all messages. It returns those that had it
// and can be written as a map, by their full names.
func takeMapEntryOptions(file *descriptorpb.FileDescriptorProto) map[protoreflect.FullName]*descriptorpb.DescriptorProto {
	entries := map[protoreflect.FullName]*descriptorpb.DescriptorProto{}
	candidates := map[*descriptorpb.DescriptorProto]bool{}
	walkElements(file, func(e element) {
		m, ok := e.proto.(*descriptorpb.DescriptorProto)
		if !ok {
			return
		}
		for nested := range MapEntries(m) {
			candidates[nested] = true
		}
		e.deleteOptions(func(o *descriptorpb.UninterpretedOption) bool {
			isMapEntry := len(o.Name) == 1 && !o.Name[0].GetIsExtension() && o.Name[0].GetNamePart() == "map_entry"
			if isMapEntry && o.GetIdentifierValue() == "true" && candidates[m] {
				entries[e.fullName()] = m
			}
			return isMapEntry
		})
	})
	return entries
}

// resolveOptions gives custom options their full names, and returns the imports, to which it may add
// metaFile. Unless the compiler is strict, it moves options without a definition from the file to u.
//
// Unlike protoc, it goes on to the outer scopes if only the first part of a name is found. Clients
// write (confluent.field_meta) also in a package such as io.confluent.examples.
func (c *compiler) resolveOptions(ctx context.Context, u *unit, parsed parser.Result, imports []*unit) (_ []*unit, err error) {
	file := parsed.FileDescriptorProto()
	own, visible := map[protoreflect.FullName]bool{}, map[string]bool{}
	walkElements(file, func(e element) {
		if f, ok := e.proto.(*descriptorpb.FieldDescriptorProto); ok && f.Extendee != nil {
			own[e.fullName()] = true
		}
	})
	for _, imported := range imports {
		addVisibleFiles(visible, imported.file)
	}
	isDefined := func(name protoreflect.FullName) bool {
		found, _ := c.files.FindDescriptorByName(name)
		f, ok := found.(protoreflect.FieldDescriptor)
		return own[name] || ok && f.IsExtension() && visible[f.ParentFile().Path()]
	}
	needsMeta := false
	u.undefinedOptions = map[protoreflect.FullName][]option{}
	walkElements(file, func(e element) {
		e.deleteOptions(func(o *descriptorpb.UninterpretedOption) bool {
			if len(o.Name) > schema.MaxDepth {
				err = reporter.Error(parsed.AST().NodeInfo(parsed.OptionNode(o)), tooLarge("the name of an option has more than %d parts", schema.MaxDepth))
				return false
			}
			first := o.Name[0]
			name := first.GetNamePart()
			if !first.GetIsExtension() {
				if isStandardOption(e, name) {
					return false
				}
			} else if full, ok := searchScopes(e.scopeName(), name, isDefined); ok {
				first.NamePart = new("." + string(full))
				return false
			} else if name = strings.TrimPrefix(name, "."); slices.Contains(metaOptions, name) {
				first.NamePart, needsMeta = new("."+name), true
				return false
			}
			if c.isStrict || e.name == "" && e.proto != file {
				return false // the linker reports it
			}
			node := parsed.OptionNode(o)
			value := strings.Join(appendTokens(nil, parsed.AST(), node.GetValue()), " ")
			u.undefinedOptions[e.fullName()] = append(u.undefinedOptions[e.fullName()],
				option{strings.Join(appendTokens(nil, parsed.AST(), node.GetName()), ""), value})
			return true
		})
	})
	if err == nil && needsMeta && !slices.Contains(file.Dependency, metaFile) {
		return c.addMetaImport(ctx, file, imports)
	}
	return imports, err
}

// addVisibleFiles adds the path of an imported file, and those that it imports publicly.
func addVisibleFiles(paths map[string]bool, file protoreflect.FileDescriptor) {
	if paths[file.Path()] {
		return
	}
	paths[file.Path()] = true
	for i := range file.Imports().Len() {
		if imported := file.Imports().Get(i); imported.IsPublic {
			addVisibleFiles(paths, imported.FileDescriptor)
		}
	}
}

func isStandardOption(e element, name string) bool {
	if _, isField := e.proto.(*descriptorpb.FieldDescriptorProto); isField && (name == "default" || name == "json_name") {
		return true
	}
	return e.options.ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(name)) != nil
}

// searchScopes returns the first full name that exists for a name, from a scope outwards.
func searchScopes(scope protoreflect.FullName, name string, exists func(protoreflect.FullName) bool) (protoreflect.FullName, bool) {
	name, isFull := strings.CutPrefix(name, ".")
	for ; scope != "" && !isFull; scope = scope.Parent() {
		if full := scope + "." + protoreflect.FullName(name); exists(full) {
			return full, true
		}
	}
	return protoreflect.FullName(name), exists(protoreflect.FullName(name))
}

// appendTokens appends the tokens of a node as they are written, except for the quoting of strings.
func appendTokens(tokens []string, tree *ast.FileNode, node ast.Node) []string {
	switch node := node.(type) {
	case ast.StringValueNode:
		return append(tokens, quote(node.AsString(), true))
	case *ast.CompoundIdentNode, *ast.FieldReferenceNode, *ast.NegativeIntLiteralNode, *ast.SignedFloatLiteralNode:
		var parts []string
		for _, child := range node.(ast.CompositeNode).Children() {
			parts = appendTokens(parts, tree, child)
		}
		return append(tokens, strings.Join(parts, ""))
	case ast.CompositeNode:
		for _, child := range node.Children() {
			tokens = appendTokens(tokens, tree, child)
		}
		return tokens
	}
	return append(tokens, tree.NodeInfo(node).RawText())
}

func (c *compiler) addMetaImport(ctx context.Context, file *descriptorpb.FileDescriptorProto, imports []*unit) ([]*unit, error) {
	meta, err := c.load(ctx, metaFile)
	file.Dependency = append(file.Dependency, metaFile)
	return append(imports, meta), err
}

// lacksMetaImport reports whether a descriptor has options with metaNumber, which nothing defines.
func (c *compiler) lacksMetaImport(file *descriptorpb.FileDescriptorProto) bool {
	isUsed, isDefined := false, slices.Contains(file.Dependency, metaFile)
	walkElements(file, func(e element) {
		if f, ok := e.proto.(*descriptorpb.FieldDescriptorProto); ok && f.Extendee != nil && f.GetNumber() == metaNumber {
			isDefined = true
		}
		options := e.options.ProtoReflect()
		if slices.Contains(fieldNumbers(options.GetUnknown()), metaNumber) {
			x := c.extensions[extensionKey{options.Descriptor().FullName(), metaNumber}]
			isUsed = isUsed || x == nil
		}
	})
	return isUsed && !isDefined
}

// fieldNumbers returns the numbers of encoded fields.
func fieldNumbers(data []byte) (numbers []protowire.Number) {
	for {
		number, _, size := protowire.ConsumeField(data)
		if size < 0 {
			return numbers
		}
		numbers, data = append(numbers, number), data[size:]
	}
}
