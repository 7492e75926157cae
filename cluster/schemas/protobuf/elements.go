package protobuf

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// element is a part of a file that can have options, before the file is linked.
type element struct {
	proto proto.Message
	// scope has the package, if there is one, and the names of the elements around this one. It is
	// valid during a visit only.
	scope   []string
	name    string // "" for the file and for a range of extensions
	options optionsMessage
}

// optionsMessage is FileOptions, FieldOptions or one of their siblings. It may be a nil pointer.
type optionsMessage interface {
	proto.Message
	GetUninterpretedOption() []*descriptorpb.UninterpretedOption
}

// walkElements visits a file and all its elements.
func walkElements(file *descriptorpb.FileDescriptorProto, visit func(element)) {
	scope := make([]string, 0, 8)
	if file.GetPackage() != "" {
		scope = append(scope, file.GetPackage())
	}
	visit(element{file, scope, "", file.Options})
	walkTypes(scope, file.MessageType, file.EnumType, file.Extension, visit)
	for _, s := range file.Service {
		visit(element{s, scope, s.GetName(), s.Options})
		for _, m := range s.Method {
			visit(element{m, append(scope, s.GetName()), m.GetName(), m.Options})
		}
	}
}

func walkTypes(scope []string, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto,
	fields []*descriptorpb.FieldDescriptorProto, visit func(element)) {
	for _, f := range fields {
		visit(element{f, scope, f.GetName(), f.Options})
	}
	for _, e := range enums {
		visit(element{e, scope, e.GetName(), e.Options})
		for _, v := range e.Value {
			visit(element{v, scope, v.GetName(), v.Options})
		}
	}
	for _, m := range messages {
		visit(element{m, scope, m.GetName(), m.Options})
		inner := append(scope, m.GetName())
		for _, o := range m.OneofDecl {
			visit(element{o, inner, o.GetName(), o.Options})
		}
		for _, r := range m.ExtensionRange {
			visit(element{r, inner, "", r.Options})
		}
		walkTypes(inner, m.NestedType, m.EnumType, slices.Concat(m.Field, m.Extension), visit)
	}
}

// scopeName returns the full name of the message, service or package that e is declared in.
func (e element) scopeName() protoreflect.FullName {
	return protoreflect.FullName(strings.Join(e.scope, "."))
}

// fullName returns the full name of e, or "" if it has no name.
func (e element) fullName() protoreflect.FullName {
	if e.name == "" {
		return ""
	}
	return e.scopeName().Append(protoreflect.Name(e.name))
}

// nameBytes returns the length of the full name without building it.
func (e element) nameBytes() int {
	size := len(e.name)
	for _, part := range e.scope {
		size += len(part) + 1
	}
	return size
}

func (e element) uninterpretedOptions() []*descriptorpb.UninterpretedOption {
	return e.options.GetUninterpretedOption()
}

// deleteOptions removes the uninterpreted options for which shouldDelete returns true.
func (e element) deleteOptions(shouldDelete func(*descriptorpb.UninterpretedOption) bool) {
	if len(e.uninterpretedOptions()) == 0 {
		return
	}
	kept := slices.DeleteFunc(e.uninterpretedOptions(), shouldDelete)
	options := e.options.ProtoReflect()
	options.Mutable(options.Descriptor().Fields().ByName("uninterpreted_option")).List().Truncate(len(kept))
}

// JSONName returns the name that a field has in JSON unless it has the option json_name.
func JSONName(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// MapEntries returns the nested messages that have the name and the fields that Protobuf would give
// to the entries of a field of their parent.
func MapEntries(parent *descriptorpb.DescriptorProto) map[*descriptorpb.DescriptorProto]bool {
	if len(parent.NestedType) == 0 {
		return nil
	}
	names := map[string]int{}
	for _, field := range parent.Field {
		if field.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED {
			names[JSONName("_"+field.GetName())+"Entry"]++
		}
	}
	entries := map[*descriptorpb.DescriptorProto]bool{}
	for _, m := range parent.NestedType {
		if len(m.Field) == 2 && m.Field[0].GetNumber() == 1 && m.Field[1].GetNumber() == 2 && names[m.GetName()] == 1 {
			entries[m] = true
		}
	}
	return entries
}

// list is a list of package protoreflect.
type list[T any] interface {
	Len() int
	Get(int) T
}

func collect[T any](l list[T]) []T {
	out := make([]T, l.Len())
	for i := range out {
		out[i] = l.Get(i)
	}
	return out
}

// container is a file or a message.
type container interface {
	protoreflect.Descriptor
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

// allExtensions returns the extensions that are declared in c, at any depth.
func allExtensions(c container) []protoreflect.FieldDescriptor {
	out := collect(c.Extensions())
	for i := range c.Messages().Len() {
		out = append(out, allExtensions(c.Messages().Get(i))...)
	}
	return out
}

// isGroup reports whether a field is written with the keyword group, which also declares its type.
func isGroup(f protoreflect.FieldDescriptor) bool {
	return f.Kind() == protoreflect.GroupKind && f.Syntax() == protoreflect.Proto2
}

// realOneof returns the oneof of a field, or nil. An optional field of proto3 is not in a real one.
func realOneof(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o
	}
	return nil
}
