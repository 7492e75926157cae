package schemas

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
)

// mainFile is the name under which the compiler gets the schema itself. No import has this name,
// since the names of imports are paths, such as common/money.proto.
const mainFile = "the schema"

// protobufFiles gives the compiler a schema and its imports. The compiler asks from several
// goroutines.
type protobufFiles struct {
	sources map[string]string // by path

	mu      sync.Mutex
	missing []string // imports that were not found
	// implicitEntries has the types that stand for the map<> fields of the schema's text.
	implicitEntries map[protoreflect.FullName]bool
}

func newProtobufFiles(text string, needed []source) *protobufFiles {
	f := &protobufFiles{sources: map[string]string{}, implicitEntries: map[protoreflect.FullName]bool{}}
	for _, s := range needed {
		f.sources[s.name] = s.text
	}
	f.sources[mainFile] = text
	return f
}

// compile returns the schema with all its imports.
func (f *protobufFiles) compile(ctx context.Context) (protoreflect.FileDescriptor, error) {
	compiled, err := (&protocompile.Compiler{Resolver: f}).Compile(ctx, mainFile)
	if err == nil {
		return compiled[0], nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.missing) > 0 {
		slices.Sort(f.missing)
		err = fmt.Errorf("%w; these imports are not among the references of the schema: %s", err, strings.Join(f.missing, ", "))
	}
	return nil, err
}

// FindFileByPath implements [protocompile.Resolver]. The files that come with Protobuf are taken from
// the library, even if the registry has them too. A missing import counts as empty: often it defines
// only options.
func (f *protobufFiles) FindFileByPath(path string) (protocompile.SearchResult, error) {
	if file, ok := protobuf.StandardFile(path); ok {
		return protocompile.SearchResult{Desc: file}, nil
	}
	text, ok := f.sources[path]
	if !ok {
		text, ok = protobuf.BuiltinFile(path)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !ok {
		f.missing = append(f.missing, path)
	}
	file, err := f.read(path, text)
	return protocompile.SearchResult{Proto: file}, err
}

// read returns the descriptor of a file. Its text is the source, or the descriptor in base64, which
// Confluent's serializer for Python registers and some registries return as it is.
func (f *protobufFiles) read(path, text string) (*descriptorpb.FileDescriptorProto, error) {
	if data, err := base64.StdEncoding.DecodeString(text); err == nil {
		file := &descriptorpb.FileDescriptorProto{}
		if proto.Unmarshal(data, file) == nil {
			file.Name = &path
			addJSONNames(file.Extension, file.MessageType)
			return file, nil
		}
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, strings.NewReader(protobuf.WithEdition(text)), handler)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ResultFromAST(tree, false, handler) // validation would refuse map_entry
	if err != nil {
		return nil, err
	}
	file := parsed.FileDescriptorProto()
	for _, m := range file.MessageType {
		f.markMapEntries(protoreflect.FullName(file.GetPackage()).Append(protoreflect.Name(m.GetName())), m)
	}
	removeOptions(file.ProtoReflect())
	return file, nil
}

// addJSONNames gives the usual JSON names to fields without one, also in messages. The descriptors of
// Python have none, and the compiler would take them all for the same empty name.
func addJSONNames(fields []*descriptorpb.FieldDescriptorProto, messages []*descriptorpb.DescriptorProto) {
	for _, field := range fields {
		if field.JsonName == nil {
			field.JsonName = new(protobuf.JSONName(field.GetName()))
		}
	}
	for _, m := range messages {
		addJSONNames(slices.Concat(m.Field, m.Extension), m.NestedType)
	}
}

// markMapEntries finds the map entries in a message and below it. Confluent's registry writes a map as
// a repeated field of a message with the option map_entry, which a source file may not have.
func (f *protobufFiles) markMapEntries(name protoreflect.FullName, m *descriptorpb.DescriptorProto) {
	entries := protobuf.MapEntries(m)
	for _, nested := range m.NestedType {
		full := name.Append(protoreflect.Name(nested.GetName()))
		if nested.GetOptions().GetMapEntry() {
			f.implicitEntries[full] = true
		}
		hasOption := slices.ContainsFunc(nested.GetOptions().GetUninterpretedOption(), func(o *descriptorpb.UninterpretedOption) bool {
			return optionName(o) == "map_entry" && o.GetIdentifierValue() == "true"
		})
		if hasOption && entries[nested] {
			nested.Options.MapEntry = proto.Bool(true)
			for _, field := range nested.Field {
				field.Proto3Optional, field.OneofIndex = nil, nil
			}
			nested.OneofDecl = nil
		}
		f.markMapEntries(full, nested)
	}
}

// optionName returns the first part of the name of an option, or "" if an extension defines it.
func optionName(o *descriptorpb.UninterpretedOption) string {
	if slices.ContainsFunc(o.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension) {
		return ""
	}
	return o.Name[0].GetNamePart()
}

// readerOptions are the options on which the decoding or the JSON text depends.
var readerOptions = []string{"json_name", "features", "allow_alias"}

// removeOptions removes all other options from a descriptor and from those in it. The registry does
// not check options, and schemas use them without the import that defines them.
func removeOptions(descriptor protoreflect.Message) {
	descriptor.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.Name() == "uninterpreted_option":
			list, kept := value.List(), 0
			for i := range list.Len() {
				if slices.Contains(readerOptions, optionName(list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption))) {
					list.Set(kept, list.Get(i))
					kept++
				}
			}
			list.Truncate(kept)
		case field.Message() == nil:
		case field.IsList():
			for i := range value.List().Len() {
				removeOptions(value.List().Get(i).Message())
			}
		default:
			removeOptions(value.Message())
		}
		return true
	})
}
