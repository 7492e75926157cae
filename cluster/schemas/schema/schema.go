// Package schema is what the formats of a schema registry have in common: the text of a schema with
// those that it refers to, the limits on both, and what a parsed schema can do. The packages avro,
// protobuf and jsonschema implement it, and package compatibility chooses among them.
package schema

import (
	"context"
	"errors"
)

// Format is the language of a schema, by its name in the REST API.
type Format string

// The formats.
const (
	Avro     Format = "AVRO"
	Protobuf Format = "PROTOBUF"
	JSON     Format = "JSON"
)

// The limits of a schema.
const (
	// MaxTextBytes limits one text, and MaxTotalBytes a text together with all that it refers to.
	MaxTextBytes  = 1 << 20
	MaxTotalBytes = 4 << 20
	// MaxReferences limits the schemas that one refers to, directly or through others.
	MaxReferences = 500
	// MaxDepth limits how deep the brackets of a text, and the values of a record, are nested.
	MaxDepth = 200
	// MaxSkeletonBytes and MaxSkeletonDepth limit the result of [Schema.Skeleton].
	MaxSkeletonBytes = 32 << 10
	MaxSkeletonDepth = 24
)

// ErrTooLarge is wrapped by the error for a schema that is past a limit.
var ErrTooLarge = errors.New("the schema is too large")

// Source is the text of a schema, with the texts that it refers to.
type Source struct {
	Format Format
	Text   string
	// References has the direct and the indirect references, each name once. A reference stands after
	// those that it needs itself.
	References []Reference
	// IsStrict also refuses faults that registries commonly accept, such as an Avro default of the wrong type.
	IsStrict bool
	// Counting matters only if Text is a Protobuf descriptor.
	Counting Counting `json:"-"`
}

// Counting says whether a client counts the entries of Protobuf's maps in the indexes of nested messages.
type Counting string

// The ways to count. The zero value says that it is not known.
const (
	CountsEntries Counting = "counts"
	SkipsEntries  Counting = "skips"
)

// Reference is a text by the name under which a schema refers to it: the full name of an Avro type, the path
// of a Protobuf import, or the URL in a $ref.
type Reference struct{ Name, Text string }

// Schema is a parsed schema. It does not change, and its methods may be called at the same time.
type Schema interface {
	Format() Format
	// Text returns the schema in its printed form, without the texts of its references. Two texts are the same
	// schema if their printed forms are equal. Registries store hashes of this form, so it must never change.
	Text() string
	// NormalizedText is Text with properties sorted and names qualified. It must never change either.
	NormalizedText() string
	// Essence returns Text or NormalizedText without what clients change when they print a schema again: the
	// spelling of numbers, whether Avro's references are written out, and the places of Protobuf's maps. It is
	// only for comparisons, and is never stored. The error is that of ctx, or wraps ErrTooLarge.
	Essence(ctx context.Context, isNormalized bool) (string, error)
	// Name returns the full name of the Avro record or of the first Protobuf message, or the title of a JSON Schema.
	Name() string
	// ProblemsReading returns the reasons why this schema cannot read all that another one of its format can
	// write, or nil. It returns at most MaxProblems. The error is that of ctx, or wraps ErrTooLarge.
	ProblemsReading(ctx context.Context, writer Schema) ([]Problem, error)
	// Validate returns an error that names the place and the reason unless data is one whole value of the schema.
	// data has no id before it. message is the path of a Protobuf message in its file, and nil for other formats.
	// The time is in proportion to len(data), and the memory is at most ValidationBytes(len(data)).
	Validate(message []int, data []byte) error
	// Scrutinize is Validate with further checks: of patterns that need backtracking, of the values of required enums,
	// and of formats on request. With a nil Scrutiny it is Validate. Its error may wrap ErrUnchecked.
	Scrutinize(how *Scrutiny, message []int, data []byte) error
	// ValidationBytes returns how much memory Validate and Scrutinize may use for data of a size.
	ValidationBytes(size int) int
	// Encode turns one JSON text, as package schemas prints it, into a value of the schema. messageName chooses a
	// Protobuf message; "": the first one.
	Encode(messageName string, text []byte) (message []int, data []byte, err error)
	// CheckColumn returns an error if a JSON text from a column of a table cannot be the value of the top-level field
	// with that name. For a string, an error means that Encode refuses it too. What it cannot decide is left to Encode.
	CheckColumn(messageName, field string, text []byte) error
	// Skeleton returns a JSON text for Encode with an empty or default value in each field, for a user to fill in.
	// It need not be valid. It is nil if it would have more than MaxSkeletonBytes.
	Skeleton(messageName string) []byte
	// MemoryBytes estimates how much memory the parsed schema holds.
	MemoryBytes() int
}

// MaxProblems limits the result of [Schema.ProblemsReading].
const MaxProblems = 20

// Problem is one reason why a reader's schema cannot read what a writer's schema can write. Which of the two is the
// new one depends on the level of compatibility, so the texts speak of the reader and the writer.
type Problem struct {
	// Place is the path to the field, such as "shop.Order.items[].price".
	Place string
	// Reason is a clause in lower case, such as "the reader has this field without a default, and the writer lacks it".
	Reason string
	// Advice says how to mend it, such as "give the field a default".
	Advice string
}

// String returns the problem in one line.
func (p Problem) String() string { return p.Place + ": " + p.Reason + "; " + p.Advice }
