// Package schemas turns keys and values of records into JSON text with the schemas that a schema
// registry has for them. It knows Avro, Protobuf and JSON Schema.
//
//	decoder, err := schemas.NewDecoder(schemas.Options{URLs: []string{"http://127.0.0.1:8081"}})
//	...
//	text, err := decoder.Decode(ctx, record.Value)
//
// The data must be in the format of Confluent's serializers, which most programs use: a zero byte,
// the id of the schema in four bytes, for Protobuf the place of the message in its file, and then
// the encoded data. In place of the id there may be the byte 1 and a GUID, and all before the encoded
// data may be in a header of the record: see [Part]. An [Error] says why data was not decoded.
//
// Faults of a schema that do not matter for reading are ignored: Avro's defaults, Protobuf's options.
// A logical type that does not fit its Avro type is ignored too.
//
// # Text
//
// Avro: a value of a union is printed alone, without the name of its type, unless [Options] ask for
// it. Timestamps and dates are texts as in RFC 3339, decimals are numbers, and bytes that are no
// text are in base64. Protobuf has its own standard mapping, and fields without a value are there
// with their defaults. For JSON Schema, the data is the text already. It is not checked against the
// schema.
//
// # Exact text
//
// That text is made for reading, and different data may have the same one. [Options.Warn] reports
// such data. With [Options.Exact], the text is made for the encoders in the packages below this one:
//
//   - a value of an Avro union with several types besides null is {"TYPE": value};
//   - Avro's bytes and fixed are {"@text": "..."} or {"@base64": "..."};
//   - a Protobuf message names its type in "@message", unless it is the only one at the top of its
//     file. "@indexes" has its path, if the writer has not counted the entries of maps;
//   - "@raw" has, in base64, the encoded fields of a message that its schema or JSON cannot express;
//   - "@value" has the content of such an Any, or a whole value of a well-known type.
//
// Values and types are kept, not bytes: the order of a map and the payload of a NaN may change.
//
// # What if
//
//   - a record is hostile, and a few of its bytes stand for much text or for many values: Decode
//     returns an error. The JSON text is limited to 256 MiB, and the memory for the values is
//     limited in proportion to the size of the record;
//   - the registry does not answer: Decode returns an error, and no request is sent for a while;
//   - the data only seems to have the id of a schema, as numbers that begin with a zero byte do:
//     after many ids that the registry does not have, no request is sent for a while.
package schemas
