package protobuf

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// Schema is what [Parse] returns.
type Schema struct {
	file         protoreflect.FileDescriptor
	types        *dynamicpb.Types // of file and all its imports
	messages     nestedMessages   // at the top of file
	forms        [mapsFirst + 1]printedForms
	survey       mapSurvey
	isDescriptor bool
	descriptor   []byte
	memoryBytes  int
}

// Parse returns a [*Schema]. The text of s and those of its references are each a .proto text or a
// FileDescriptorProto in base64. Imports come from the references and the built-in files only.
func Parse(ctx context.Context, s schema.Source) (_ schema.Schema, err error) {
	// The compiler is made for trusted input, and reports some faults by a panic.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", errCompilerPanic, cause)
		}
	}()
	referenceBytes, err := checkSizes(s)
	if err != nil {
		return nil, err
	}
	if cleanText(s.Text) == "" {
		return nil, errors.New("line 1, column 1: the schema is empty")
	}
	c := newCompiler(s)
	main, err := c.compile(ctx, mainFile, s.Text)
	if err != nil {
		return nil, err
	}
	if main.isDescriptor && s.Counting != "" {
		main.counting = s.Counting
	}
	out := &Schema{file: main.file, types: dynamicpb.NewTypes(c.files), descriptor: main.descriptor, isDescriptor: main.isDescriptor}
	out.survey.add(main, main.file)
	// The printed forms are stored and parsed again, so they must be within the limits too.
	maxBytes := min(schema.MaxTextBytes, schema.MaxTotalBytes-referenceBytes)
	for layout := range mapsFirst + 1 {
		if layout != mapsInPlace && !out.survey.hasMapBesideMessage {
			out.forms[layout] = out.forms[mapsInPlace]
		} else if out.forms[layout], err = c.printForms(main, layout, maxBytes); err != nil {
			return nil, err
		}
	}
	if out.messages, err = buildMessages(main.file, c.extensions); err != nil {
		return nil, err
	}
	out.memoryBytes = baseMemoryBytes + c.memoryBytes
	return out, nil
}

func (c *compiler) printForms(u *unit, layout mapLayout, maxBytes int) (forms printedForms, err error) {
	for i, text := range []*string{&forms.plain, &forms.normalized} {
		p := printer{compiler: c, unit: u, isNormalized: i == 1, maps: layout, maxBytes: maxBytes}
		if *text, err = p.print(); err != nil {
			return forms, err
		}
		rest := budget{tokens: c.budget.tokens - u.textTokens}
		if err := rest.scan(*text); err != nil {
			return forms, fmt.Errorf("in the printed form of the schema: %w", err)
		}
		c.memoryBytes += len(*text)
	}
	return forms, nil
}

var errCompilerPanic = errors.New("the schema could not be compiled")

// baseMemoryBytes is what the smallest schema holds.
const baseMemoryBytes = 1 << 10

// cleanText removes a byte order mark and the white space at the end. Lines and columns stay.
func cleanText(text string) string {
	return strings.TrimRight(textfile.Decode(text), " \t\r\n")
}

// Format implements [schema.Schema].
func (*Schema) Format() schema.Format { return schema.Protobuf }

// Text implements [schema.Schema].
func (s *Schema) Text() string { return s.forms[mapsWithPlaceholders].plain }

// NormalizedText implements [schema.Schema].
func (s *Schema) NormalizedText() string { return s.forms[mapsWithPlaceholders].normalized }

// Serialized returns the FileDescriptorProto in base64. The name of the file is "default".
func (s *Schema) Serialized() string { return base64.StdEncoding.EncodeToString(s.descriptor) }

// Name implements [schema.Schema]. It returns "" for a file without messages.
func (s *Schema) Name() string {
	if s.file.Messages().Len() == 0 {
		return ""
	}
	return string(s.file.Messages().Get(0).FullName())
}

// MemoryBytes implements [schema.Schema].
func (s *Schema) MemoryBytes() int { return s.memoryBytes }
