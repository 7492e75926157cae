package protobuf

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// The compiler cannot be interrupted, and the size of a text does not bound its time or memory. The
// limits here do. They are checked before the step whose cost they bound.
const (
	// maxTokens limits the words, strings and signs of a schema with its imports. A plain field has
	// five. Some count more: see extraTokens.
	maxTokens = 300_000
	// maxSteps limits the work that grows faster than the text. A step takes a few nanoseconds.
	maxSteps = 100_000_000
	// maxWordBytes limits a name or a number, and maxScopeBytes the names of all blocks around a
	// place. The compiler copies those into the full name of each element.
	maxWordBytes  = 512
	maxScopeBytes = 2048
	// bytesPerToken is how many copied bytes count as a token.
	bytesPerToken = 64
	// commentSteps is the cost of a comment.
	commentSteps = 100
)

// extraTokens has the additional cost of the signs that open a message, a map or options.
var extraTokens = [256]int{'{': 4, '<': 10, '(': 4, '[': 4}

func tooLarge(format string, args ...any) error {
	return fmt.Errorf("%w: %s", schema.ErrTooLarge, fmt.Sprintf(format, args...))
}

// checkSizes checks the limits of package schema that need no parsing.
func checkSizes(s schema.Source) (referenceBytes int, _ error) {
	if len(s.Text) > schema.MaxTextBytes {
		return 0, tooLarge("its text has more than %d bytes", schema.MaxTextBytes)
	}
	if len(s.References) > schema.MaxReferences {
		return 0, tooLarge("it has more than %d references", schema.MaxReferences)
	}
	for _, r := range s.References {
		if len(r.Text) > schema.MaxTextBytes {
			return 0, tooLarge("the reference %q has more than %d bytes", r.Name, schema.MaxTextBytes)
		}
		referenceBytes += len(r.Text)
	}
	if referenceBytes+len(s.Text) > schema.MaxTotalBytes {
		return 0, tooLarge("with its references it has more than %d bytes", schema.MaxTotalBytes)
	}
	return referenceBytes, nil
}

// budget counts what one call of Parse has spent.
type budget struct {
	tokens int
	steps  float64 // products of counts could overflow an integer
}

func (b *budget) check() error {
	if b.tokens > maxTokens {
		return tooLarge("with its imports it has more than %d words and signs; split it into independent schemas", maxTokens)
	}
	if b.steps > maxSteps {
		return tooLarge("it would take too long to compile; use fewer imports, options or extensions in one file")
	}
	return nil
}

// scan counts the tokens of a text, and checks its depth and the length of its names. It leaves
// all faults of syntax to the parser.
func (b *budget) scan(text string) error {
	var (
		scopes      = []int{0} // for each open bracket, the length of the names that lead to it
		longestWord int        // since the last bracket or semicolon
		// The parser copies the options of an extensions statement for each of its ranges. ranges is
		// their number so far, or 0 outside of such a statement, whose depth is rangesDepth.
		ranges, rangesDepth int
	)
	for at := 0; at < len(text); {
		start, char := at, text[at]
		var isToken bool
		if at, isToken = skipToken(text, at); !isToken {
			if char == '/' {
				b.steps += commentSteps
			}
			continue
		}
		b.tokens += 1 + extraTokens[char]
		if ranges > 1 && len(scopes) > rangesDepth {
			b.tokens += (ranges - 1) * (1 + (at-start)/bytesPerToken)
		}
		switch {
		case isWordByte(char):
			longestWord = max(longestWord, at-start)
			if ranges == 0 && text[start:at] == "extensions" && startsWithDigit(text, at) {
				ranges, rangesDepth = 1, len(scopes)
			}
		case char == '{' || char == '[' || char == '<' || char == '(':
			scopes, longestWord = append(scopes, scopes[len(scopes)-1]+longestWord), 0
		case char == '}' || char == ']' || char == '>' || char == ')':
			scopes, longestWord = scopes[:max(1, len(scopes)-1)], 0
		case char == ',' && ranges > 0 && len(scopes) == rangesDepth:
			ranges++
		case char == ';':
			longestWord = 0
			if len(scopes) <= rangesDepth {
				ranges = 0
			}
		}
		var err error
		switch {
		case len(scopes)-1 > schema.MaxDepth:
			err = tooLarge("its brackets are nested more than %d deep", schema.MaxDepth)
		case longestWord > maxWordBytes:
			err = tooLarge("a name or number has more than %d characters", maxWordBytes)
		case scopes[len(scopes)-1] > maxScopeBytes:
			err = tooLarge("a full name has more than %d characters", maxScopeBytes)
		default:
			err = b.check()
		}
		if err != nil {
			return errorAt(text, start, err)
		}
	}
	return b.check()
}

// wrapLines breaks long lines after statements, list items, strings and comments. The compiler
// counts columns from the start of the line for each comment, reserved name and warning, which takes
// seconds in a long one. breaks has the offsets of the added line breaks in wrapped.
func wrapLines(text string) (wrapped string, breaks []int) {
	const maxLineBytes = 200
	var out strings.Builder
	lineStart, copied := 0, 0
	for at := 0; at < len(text); {
		char := text[at]
		at, _ = skipToken(text, at)
		switch {
		case text[at-1] == '\n':
			lineStart = at
		case at-lineStart > maxLineBytes && (strings.IndexByte(`;,{}"'`, char) >= 0 || char == '/' && strings.HasSuffix(text[:at], "*/")):
			out.WriteString(text[copied:at])
			breaks, lineStart, copied = append(breaks, out.Len()), at, at
			out.WriteByte('\n')
		}
	}
	return out.String() + text[copied:], breaks
}

// startsWithDigit reports whether the next token from an offset on is a number.
func startsWithDigit(text string, at int) bool {
	for at < len(text) {
		end, isToken := skipToken(text, at)
		if isToken {
			return '0' <= text[at] && text[at] <= '9'
		}
		at = end
	}
	return false
}

// skipToken returns the end of the token, comment or blank that starts at an offset.
func skipToken(text string, at int) (end int, isToken bool) {
	char, rest := text[at], text[at:]
	switch {
	case char == ' ' || '\t' <= char && char <= '\r':
		return at + 1, false
	case isWordByte(char):
		for at < len(text) && isWordByte(text[at]) {
			at++
		}
		return at, true
	case char == '"' || char == '\'':
		for at++; at < len(text) && text[at] != char && text[at] != '\n'; at++ {
			if text[at] == '\\' {
				at++
			}
		}
		return min(at+1, len(text)), true
	case strings.HasPrefix(rest, "//"):
		_, after, _ := strings.Cut(rest, "\n")
		return len(text) - len(after), false
	case strings.HasPrefix(rest, "/*"):
		_, after, _ := strings.Cut(rest[2:], "*/")
		return len(text) - len(after), false
	}
	return at + 1, true
}

func isWordByte(c byte) bool {
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
}

// scanDescriptor counts the fields in a part of an encoded descriptor as tokens. It returns false
// if data is malformed or nested too deep.
func (b *budget) scanDescriptor(part protoreflect.MessageDescriptor, data []byte, depth int) bool {
	for len(data) > 0 && b.tokens <= maxTokens {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return false
		}
		b.tokens++
		switch f := part.Fields().ByNumber(number); {
		case f == nil: // a custom option, which may have a message in every second byte
			b.tokens += size / 2
		case f.Message() != nil && wireType == protowire.BytesType:
			b.tokens += 2
			_, _, tagSize := protowire.ConsumeTag(data)
			value, _ := protowire.ConsumeBytes(data[tagSize:])
			if depth == schema.MaxDepth || !b.scanDescriptor(f.Message(), value, depth+1) {
				return false
			}
		}
		data = data[size:]
	}
	return true
}

// census has the counts of a file from which the cost of linking it follows.
type census struct {
	packageParts       int
	elements           int // messages, fields, enum values and so on
	nameBytes          int // of the full names of all elements
	searches           int // for a name in the imports
	scopeSteps         int // to build the names that are searched
	extensions, ranges int
	memberPairs        int // of a field with a oneof or nested message, which the linker tries all
	defaults           int // that are names, and are searched in an enum
	optionValues       int // options, and messages in them
	widestType         int // the most fields or values in a type
	hasComplexOption   bool
}

func takeCensus(file *descriptorpb.FileDescriptorProto) census {
	c := census{packageParts: strings.Count(file.GetPackage(), ".") + 2}
	c.hasComplexOption = file.GetPackage() == "google.protobuf" // it may define the standard options anew
	walkElements(file, func(e element) {
		c.elements++
		c.nameBytes += e.nameBytes()
		switch d := e.proto.(type) {
		case *descriptorpb.DescriptorProto:
			c.widestType = max(c.widestType, len(d.Field))
			c.memberPairs += len(d.Field) * len(d.OneofDecl)
			if file.Edition != nil {
				c.memberPairs += len(d.Field) * len(d.NestedType)
			}
		case *descriptorpb.EnumDescriptorProto:
			c.widestType = max(c.widestType, len(d.Value))
		case *descriptorpb.DescriptorProto_ExtensionRange:
			c.ranges += 1 + len(d.GetOptions().GetUninterpretedOption())
		case *descriptorpb.MethodDescriptorProto:
			c.addSearch(e, d.GetInputType())
			c.addSearch(e, d.GetOutputType())
		case *descriptorpb.FieldDescriptorProto:
			c.addSearch(e, d.GetTypeName())
			if d.Extendee != nil {
				c.addSearch(e, d.GetExtendee())
				c.extensions++
				c.hasComplexOption = c.hasComplexOption || d.TypeName != nil && strings.HasSuffix(d.GetExtendee(), "Options")
			}
		}
		for _, option := range e.uninterpretedOptions() {
			if len(option.Name) == 0 { // a descriptor is not checked yet
				continue
			}
			if option.IdentifierValue != nil && option.Name[0].GetNamePart() == "default" {
				c.defaults++
			}
			value := option.GetAggregateValue()
			c.optionValues += len(option.Name) + strings.Count(value, " ")/2
			c.searches += (c.packageParts + 1) * strings.Count(value, "[")
			for _, part := range option.Name {
				if part.GetIsExtension() {
					c.addSearch(e, part.GetNamePart())
					c.searches += 2 // when the option is interpreted
				}
			}
		}
	})
	return c
}

// addSearch counts the search for a name. A relative name is tried in each scope around e.
func (c *census) addSearch(e element, name string) {
	switch {
	case name == "":
	case name[0] == '.':
		c.searches++
	default:
		c.searches += c.packageParts + 1
		c.scopeSteps += (len(e.scope) + c.packageParts) * (16 + (e.nameBytes()+len(name))/4)
		c.nameBytes += e.nameBytes() // the name is replaced by a full one
	}
}

// searchCost is what a search for a name costs in a file and in those that it imports publicly. It
// visits a file once for each way to it.
type searchCost struct{ visits, steps float64 }

// visitSteps is the cost of looking up a name in one file.
const visitSteps = 20

// add counts a search in the import with an index. The linker finds the import in a list, and on
// each visit looks through the files on the way there.
func (s *searchCost) add(index int, imported searchCost) {
	s.visits += imported.visits
	s.steps += float64(index) + imported.steps + imported.visits
}

// charge adds the cost of linking a file to the budget, and returns that of a search in the file
// when it is imported.
func (c *compiler) charge(name string, file *descriptorpb.FileDescriptorProto, imports []*unit) (searchCost, error) {
	own, exported := searchCost{1, visitSteps}, searchCost{1, visitSteps + float64(len(imports))}
	for i, imported := range imports {
		own.add(i, imported.searchCost)
	}
	for _, i := range file.PublicDependency {
		if i >= 0 && int(i) < len(imports) {
			exported.add(int(i), imports[i].searchCost)
		}
	}
	counts := takeCensus(file)
	// The options of Confluent have small types, and often stand at each field of a wide message.
	if _, isReference := c.sources[name]; name != metaFile || isReference {
		c.hasComplexOption = c.hasComplexOption || counts.hasComplexOption
	}
	c.widestType = max(c.widestType, counts.widestType)
	c.ranges += counts.ranges
	c.budget.tokens += counts.nameBytes / bytesPerToken
	c.budget.steps += float64(counts.searches+1)*own.steps + float64(counts.scopeSteps) + 4*float64(counts.extensions)*float64(c.ranges)
	c.budget.steps += 2*float64(counts.memberPairs) + 2*float64(counts.defaults)*float64(c.widestType)
	if c.hasComplexOption { // all fields of a type are checked for each value of it
		c.budget.steps += 4 * float64(counts.optionValues) * float64(c.widestType)
	}
	c.memoryBytes += 750*counts.elements + 2*counts.nameBytes
	return exported, c.budget.check()
}
