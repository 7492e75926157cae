// Package protobuf is the Protobuf format of the schema registry. [Parse] reads a .proto text or a
// FileDescriptorProto in base64, and returns a schema that can be printed, compared with another
// one, and used to validate and encode records.
//
// # The printed form
//
// A text and its descriptor have the same printed form, so it has only what both have. It has no
// comments, no file name, no json_name that is the usual one, and no options with source retention,
// which protoc leaves out of generated code. Names of types are fully qualified. Options are in the
// order of their numbers. Oneofs follow the other fields, messages precede enums.
//
// Records name their message by its index, so messages keep their order. A map field and a group
// each declare a nested message too. Nested messages therefore stand between the fields where that
// is needed to keep their indexes.
//
// The serializer for Python counts the entry of a map among the messages. So does that for Java,
// which spells it as a message with the option map_entry. But the readers for Java and JavaScript do
// not count a map<>, and Go's refuses that option. So if such an entry precedes a message, an empty
// placeholder takes its index, and the map<> follows the messages. All readers then agree with the
// writer. The serializer for JavaScript skips entries, so its maps move without a placeholder. A
// map<> of a text stays where it is, since its writers disagree. This is the one case in which a
// text and its descriptor can be printed differently.
//
// No printed form can make that text unambiguous. Go gets its id for either order of its file, and
// JavaScript with use.latest.version writes the same bytes for one message as Go does for another.
//
// Python and JavaScript send descriptors, and name themselves in the header Confluent-Client-Version.
// Without it, a descriptor counts as Python's if it has no json_name, and otherwise as a text with
// map<>. In the registry, a descriptor also finds the text with map<>. Java's text does not.
//
// The normalized form also sorts imports, fields, enum values and reserved numbers and names, and
// has the options in the order of their names.
//
// # What if
//
//   - a text spells a map as a repeated message with the option map_entry, as the serializer for
//     Java does: it is read and printed as a map;
//   - a text has features, and no line for its syntax: it is of edition 2023;
//   - a text uses confluent.field_meta or a sibling without the import: the import is added;
//   - a text uses another option that nothing defines: a strict parse refuses it. Otherwise it is
//     printed as it is written. The descriptor lacks it, since it has no number;
//   - a reference has the name of a file that comes with Protobuf: the reference is ignored. A
//     reference does replace a file in confluent/ or google/type/;
//   - a schema is within the limits of package schema, but would take seconds to compile: Parse
//     estimates the work before each step, and returns [schema.ErrTooLarge];
//   - the writer has a value of an enum that the reader lacks: they are compatible, unless the field
//     is required. A reader with a closed enum, as in proto2, keeps the value as an unknown field;
//   - the index of a nested message depends on whether map entries count, on which serializers
//     disagree: Validate accepts a value of either message. Encode counts the entries.
package protobuf
