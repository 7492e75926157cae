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
// # What if
//
//   - a record is hostile, and a few of its bytes stand for much text or for many values: Decode
//     returns an error. The JSON text is limited to 256 MiB, and the memory for the values is
//     limited in proportion to the size of the record;
//   - the registry does not answer: Decode returns an error, and no request is sent for a while;
//   - the data only seems to have the id of a schema, as numbers that begin with a zero byte do:
//     after many ids that the registry does not have, no request is sent for a while.
package schemas
