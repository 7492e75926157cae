package protobuf

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// mainFile is the name of the schema itself. Confluent's deserializers give it the same one.
const mainFile = "default"

// compiler compiles a schema and its imports, one file at a time in the caller's goroutine.
type compiler struct {
	sources  map[string]string // the references, by path
	isStrict bool

	units      map[string]*unit // by path; nil while the file is being compiled
	symbols    *linker.Symbols
	files      *protoregistry.Files
	packages   map[protoreflect.FullName]bool // those of files, and their parents
	extensions map[extensionKey]protoreflect.FieldDescriptor

	budget      budget
	memoryBytes int // that files holds
	// These sum up the census of all files so far.
	ranges, widestType int
	hasComplexOption   bool
}

type extensionKey struct {
	message protoreflect.FullName
	number  protoreflect.FieldNumber
}

// unit is a compiled file.
type unit struct {
	// linked is for the compiler. file is the same for the runtime, where it is smaller and faster.
	linked     linker.File
	file       protoreflect.FileDescriptor
	descriptor []byte
	imports    []fileImport
	// undefinedOptions has the options that nothing defines, by the full name of their element. That
	// of the file is "".
	undefinedOptions map[protoreflect.FullName][]option
	textTokens       int
	searchCost       searchCost
	// writtenEntries has the map entries that a text spells as messages.
	writtenEntries map[protoreflect.FullName]*descriptorpb.DescriptorProto
	counting       schema.Counting // of a descriptor
	isDescriptor   bool
}

// fileImport is an import statement. Its modifier is "", "public " or "weak ".
type fileImport struct{ modifier, path string }

func errorAt(text string, offset int, cause error) error {
	before := text[:offset]
	return &schema.PlacedError{Line: 1 + strings.Count(before, "\n"), Column: 1 + utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:]), Cause: cause}
}

// referenceError is a fault in an imported file.
type referenceError struct {
	path  string
	cause error
}

func (e *referenceError) Error() string {
	return fmt.Sprintf("in the reference %q: %v", e.path, e.cause)
}

func (e *referenceError) Unwrap() error { return e.cause }

func newCompiler(s schema.Source) *compiler {
	c := &compiler{
		sources: map[string]string{}, isStrict: s.IsStrict, units: map[string]*unit{}, symbols: &linker.Symbols{}, files: &protoregistry.Files{},
		packages: map[protoreflect.FullName]bool{}, extensions: map[extensionKey]protoreflect.FieldDescriptor{},
	}
	for _, r := range s.References {
		c.sources[r.Name] = r.Text
	}
	return c
}

// load returns an imported file.
func (c *compiler) load(ctx context.Context, path string) (*unit, error) {
	if u, ok := c.units[path]; ok {
		if u == nil {
			return nil, fmt.Errorf("the import %q leads back to this file", path)
		}
		return u, nil
	}
	if file, ok := StandardFile(path); ok {
		return c.loadStandard(ctx, file)
	}
	text, ok := c.sources[path]
	if !ok {
		text, ok = BuiltinFile(path)
	}
	if !ok {
		return nil, fmt.Errorf("the import %q is not among the references of the schema; register that file, and %s with this name", path, schema.AddReference)
	}
	u, err := c.compile(ctx, path, text)
	if err != nil && !errors.As(err, new(*referenceError)) {
		err = &referenceError{path, err}
	}
	return u, err
}

func (c *compiler) loadStandard(ctx context.Context, file protoreflect.FileDescriptor) (*unit, error) {
	var imports linker.Files
	for _, imported := range collect(file.Imports()) {
		u, err := c.load(ctx, imported.Path())
		if err != nil {
			return nil, err
		}
		imports = append(imports, u.linked)
	}
	linked, err := linker.NewFile(file, imports)
	if err != nil {
		return nil, err
	}
	c.memoryBytes += 4 << 10 // the file is shared, but its names are indexed
	u := &unit{linked: linked, file: file, searchCost: searchCost{1, visitSteps}}
	return u, c.register(u)
}

// register makes a file known to those that are compiled after it.
func (c *compiler) register(u *unit) error {
	c.units[u.file.Path()] = u
	for name := u.file.Package(); name != ""; name = name.Parent() {
		c.packages[name] = true
	}
	for _, x := range allExtensions(u.file) {
		c.extensions[extensionKey{x.ContainingMessage().FullName(), x.Number()}] = x
	}
	return c.files.RegisterFile(u.file)
}

// compile compiles a text or a descriptor. A descriptor is first turned into a text. So both pass
// the same checks, and no descriptor is accepted that has no printed form.
func (c *compiler) compile(ctx context.Context, path, text string) (*unit, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.units[path] = nil
	text = cleanText(text)
	data, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil || len(data) == 0 || data[0] == 0xff { // slashes are base64 too, but begin no descriptor
		return c.compileWithEdition(ctx, path, text)
	}
	var u *unit
	file := &descriptorpb.FileDescriptorProto{}
	if text, err = c.printDescriptor(ctx, path, data, file); err == nil {
		u, err = c.compileText(ctx, path, text)
	}
	if err == nil {
		u.isDescriptor = true
		u.counting = countingOfDescriptor(file)
		return u, nil
	}
	if errors.As(err, new(*referenceError)) {
		return nil, err
	}
	if placed := new(schema.PlacedError); errors.As(err, &placed) { // the caller has never seen that text
		err = placed.Cause
	}
	return nil, fmt.Errorf("in the base64 descriptor: %w", err)
}

func (c *compiler) compileText(ctx context.Context, path, text string) (_ *unit, err error) {
	wrapped, breaks := wrapLines(text)
	defer func() {
		if positioned, ok := err.(reporter.ErrorWithPos); ok {
			err = positioned.Unwrap()
			if at := positioned.GetPosition(); at.Line > 0 {
				added, _ := slices.BinarySearch(breaks, at.Offset)
				err = errorAt(text, min(at.Offset-added, len(text)), err)
			}
		}
	}()
	before := c.budget.tokens
	if err := c.budget.scan(text); err != nil {
		return nil, err
	}
	u := &unit{textTokens: c.budget.tokens - before}
	parsed, err := parseText(path, wrapped)
	if err != nil {
		return nil, err
	}
	file := parsed.FileDescriptorProto()
	imports, err := c.loadImports(ctx, file, parsed.AST())
	if err != nil {
		return nil, err
	}
	if u.searchCost, err = c.charge(path, file, imports); err != nil {
		return nil, err
	}
	u.writtenEntries = takeMapEntryOptions(file)
	if imports, err = c.resolveOptions(ctx, u, parsed, imports); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if u.linked, err = c.link(u, parsed, imports); err != nil {
		return nil, err
	}
	for _, entry := range u.writtenEntries {
		entry.OneofDecl = nil
		for _, field := range entry.Field {
			field.Proto3Optional, field.OneofIndex = nil, nil
		}
	}
	return u, c.finish(u, file)
}

// parseSyntax returns the syntax tree of a .proto text, or its first error.
func parseSyntax(path, text string) (_ *ast.FileNode, err error) {
	handler := reporter.NewHandler(nil)
	// The parser goes on after an error, and can panic at an incomplete statement.
	defer func() {
		if cause := recover(); cause != nil {
			err = cmp.Or(handler.Error(), fmt.Errorf("%w: %v", errCompilerPanic, cause))
		}
	}()
	return parser.Parse(path, strings.NewReader(text), handler)
}

// isExplicitMapEntry reports whether the compiler objects to the option map_entry, which registries
// accept. The compiler has no type for this error.
func isExplicitMapEntry(err reporter.ErrorWithPos) bool {
	return strings.HasSuffix(err.Unwrap().Error(), "map_entry option should not be set explicitly; use map type instead")
}

// parseText parses a text, and checks all that needs no imports.
func parseText(path, text string) (parser.Result, error) {
	tree, err := parseSyntax(path, text)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ResultFromAST(tree, true, reporter.NewHandler(reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		if isExplicitMapEntry(err) {
			return nil
		}
		return err
	}, nil)))
	if errors.Is(err, reporter.ErrInvalidSource) { // all errors were ignored
		err = nil
	}
	return parsed, err
}

// loadImports returns the imports of a file. tree has its text, or is nil.
func (c *compiler) loadImports(ctx context.Context, file *descriptorpb.FileDescriptorProto, tree *ast.FileNode) ([]*unit, error) {
	var imports []*unit
	for _, path := range file.Dependency {
		u, err := c.load(ctx, path)
		if err == nil {
			imports = append(imports, u)
			continue
		}
		if tree != nil && !errors.As(err, new(*referenceError)) {
			for _, declaration := range tree.Decls {
				if statement, ok := declaration.(*ast.ImportNode); ok && statement.Name.AsString() == path {
					return nil, reporter.Error(tree.NodeInfo(statement.Name), err)
				}
			}
		}
		return nil, err
	}
	return imports, nil
}

func (c *compiler) link(u *unit, parsed parser.Result, imports []*unit) (linker.File, error) {
	var files linker.Files
	for _, imported := range imports {
		files = append(files, imported.linked)
	}
	handler := reporter.NewHandler(nil)
	linked, err := linker.Link(parsed, files, c.symbols, handler)
	if err != nil {
		return nil, err
	}
	if _, err := options.InterpretOptions(linked, handler); err != nil {
		return nil, err
	}
	// The linker refuses a field whose type is a map entry, unless it is written as a map. But the
	// validation must know the maps, which may have the features of strings.
	for _, entry := range u.writtenEntries {
		entry.Options.MapEntry = new(true)
	}
	if err := linked.ValidateOptions(handler, c.symbols); err != nil {
		return nil, err
	}
	linked.RemoveAST()
	return linked, handler.Error()
}

// finish builds the file of the runtime from a linked descriptor.
func (c *compiler) finish(u *unit, linked *descriptorpb.FileDescriptorProto) (err error) {
	if u.descriptor, err = (proto.MarshalOptions{Deterministic: true}).Marshal(linked); err != nil {
		return err
	}
	// The options of linked point into the compiler's files, and would keep all of them in memory.
	file := &descriptorpb.FileDescriptorProto{}
	if err := proto.Unmarshal(u.descriptor, file); err != nil {
		return err
	}
	if u.file, err = protodesc.NewFile(file, c.files); err != nil {
		return err
	}
	u.imports = importsOf(file)
	c.memoryBytes += 1<<10 + 2*len(u.descriptor)
	return c.register(u)
}

func importsOf(file *descriptorpb.FileDescriptorProto) []fileImport {
	imports := make([]fileImport, len(file.Dependency))
	for i, path := range file.Dependency {
		imports[i].path = path
	}
	mark := func(indexes []int32, modifier string) {
		for _, i := range indexes {
			if i >= 0 && int(i) < len(imports) {
				imports[i].modifier = modifier
			}
		}
	}
	mark(file.WeakDependency, "weak ")
	mark(file.PublicDependency, "public ")
	return imports
}

// printDescriptor returns the text of an encoded FileDescriptorProto, which it decodes into file.
func (c *compiler) printDescriptor(ctx context.Context, path string, data []byte, file *descriptorpb.FileDescriptorProto) (string, error) {
	data = withoutSourceInfo(data)
	// The tokens are charged when the text is compiled.
	trial := c.budget
	isWellFormed := trial.scanDescriptor(file.ProtoReflect().Descriptor(), data, 0)
	if err := trial.check(); err != nil {
		return "", err
	}
	if !isWellFormed || proto.Unmarshal(data, file) != nil {
		return "", errors.New("it is no FileDescriptorProto, and no .proto text either")
	}
	if err := checkEdition(file); err != nil {
		return "", err
	}
	file.Name = &path
	imports, err := c.loadImports(ctx, file, nil)
	if err != nil {
		return "", err
	}
	if c.lacksMetaImport(file) {
		if imports, err = c.addMetaImport(ctx, file, imports); err != nil {
			return "", err
		}
	}
	tokens, memoryBytes := c.budget.tokens, c.memoryBytes
	if _, err := c.charge(path, file, imports); err != nil {
		return "", err
	}
	c.budget.tokens, c.memoryBytes = tokens, memoryBytes
	u := &unit{imports: importsOf(file)}
	if u.file, err = protodesc.NewFile(file, c.files); err != nil {
		return "", err
	}
	p := printer{compiler: c, unit: u, maxBytes: schema.MaxTextBytes}
	return p.print()
}

// checkEdition refuses a descriptor of an edition that the compiler cannot read, or whose fields
// would mean something else in its text. For some file names, package protodesc ends the process
// if it does not know the edition.
func checkEdition(file *descriptorpb.FileDescriptorProto) (err error) {
	if file.GetSyntax() != "editions" {
		return nil
	}
	if file.GetEdition() != descriptorpb.Edition_EDITION_2023 {
		return fmt.Errorf("%v is not supported; use edition 2023, proto2 or proto3", file.GetEdition())
	}
	walkElements(file, func(e element) {
		f, _ := e.proto.(*descriptorpb.FieldDescriptorProto)
		if err == nil && (f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED || f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP) {
			err = fmt.Errorf("%s is required or a group, which an edition says with features", e.fullName())
		}
	})
	return err
}

// withoutSourceInfo removes the positions and comments from an encoded descriptor, in place.
func withoutSourceInfo(data []byte) []byte {
	const sourceInfoNumber = 9
	out := data[:0]
	for len(data) > 0 {
		number, _, size := protowire.ConsumeField(data)
		if size < 0 {
			break
		}
		if number != sourceInfoNumber {
			out = append(out, data[:size]...)
		}
		data = data[size:]
	}
	return append(out, data...)
}
