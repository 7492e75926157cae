package schemas

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
)

// protobufDecoder decodes data that has a Protobuf schema.
type protobufDecoder struct {
	file  protoreflect.FileDescriptor            // defines the message types of the data
	types *dynamicpb.Types                       // of file and all its imports
	sizes map[protoreflect.MessageDescriptor]int // what emptySize has returned for each type
	// implicitEntries has the types that stand for the map<> fields of the schema's text.
	implicitEntries map[protoreflect.FullName]bool
	hasUnknown      bool // measure has met a field that the schema does not have
	output          output
}

func newProtobufDecoder(ctx context.Context, text string, needed []source, o output) (decodeFunc, error) {
	sources := newProtobufFiles(text, needed)
	file, err := sources.compile(ctx)
	if err != nil {
		return nil, err
	}
	files := &protoregistry.Files{}
	if file, err = registerFile(files, file); err != nil {
		return nil, err
	}
	d := &protobufDecoder{file: file, types: dynamicpb.NewTypes(files), sizes: map[protoreflect.MessageDescriptor]int{}, implicitEntries: sources.implicitEntries, output: o}
	return d.decode, nil
}

// registerFile adds a file and all its imports to files, where the Protobuf library looks up types. It returns the
// library's own form of the file, since the compiler's resolves a field's features anew for each value.
func registerFile(files *protoregistry.Files, file protoreflect.FileDescriptor) (protoreflect.FileDescriptor, error) {
	if known, err := files.FindFileByPath(file.Path()); err == nil {
		return known, nil
	}
	for i := range file.Imports().Len() {
		if _, err := registerFile(files, file.Imports().Get(i).FileDescriptor); err != nil {
			return nil, err
		}
	}
	if own, err := protodesc.NewFile(protodesc.ToFileDescriptorProto(file), files); err == nil { // the library is stricter
		file = own
	}
	return file, files.RegisterFile(file)
}

// decode is a [decodeFunc].
func (d *protobufDecoder) decode(data []byte) ([]byte, error) {
	path, data, ok := protobuf.CutMessagePath(data)
	if !ok {
		return nil, errors.New("it does not say which message of the schema it is")
	}
	message, err := d.unmarshalAt(path, data)
	if err != nil {
		return nil, err
	}
	if d.output.isExact {
		return d.exactText(message, path)
	}
	if descriptor := message.Descriptor(); descriptor != d.file.Messages().Get(0) {
		d.output.warn(HiddenMessage, "it is the message "+string(descriptor.FullName())+" and not the first one of its schema, which the text does not say")
	}
	text, err := d.marshal(message)
	if err != nil {
		var value any
		if value, err = d.messageValue(message, 0); err == nil {
			text, err = d.output.appendAvro(nil, value)
		}
		if err != nil {
			return nil, err
		}
		d.output.warn(IrregularValue, "it has a value for which Protobuf's JSON has no text, such as a Timestamp out of range or an Any of an unknown type. That value is printed as its plain fields")
	}
	return decodeJSON(text) // the library puts blanks into the text at random
}

// unmarshalAt returns data as the message at a path. The serializers do not agree on paths: that for
// Java counts the messages in the text of the schema, and the others also the entries of map<> fields.
// If that makes a difference, the data decides.
func (d *protobufDecoder) unmarshalAt(path []int, data []byte) (protoreflect.Message, error) {
	inText, inDescriptor := d.find(path, d.implicitEntries), d.find(path, nil)
	if inDescriptor != nil && (inDescriptor == inText || inDescriptor.IsMapEntry()) {
		inDescriptor = nil
	}
	if inText == nil {
		inText, inDescriptor = inDescriptor, nil
	}
	if inText == nil {
		return nil, fmt.Errorf("it is message %v of the schema, which does not exist", path)
	}
	message, fits, err := d.unmarshal(inText, data)
	if inDescriptor != nil {
		switch other, otherFits, otherErr := d.unmarshal(inDescriptor, data); {
		case otherErr != nil || fits && !otherFits:
		case err != nil || otherFits && !fits:
			message, fits, err = other, otherFits, nil
		case d.output.prefersCountedEntries:
			message = other
			d.output.warn(AmbiguousType, fmt.Sprintf("it is printed as %s. It is a %s if the serializer did not count the entries of maps as messages, like that for JavaScript", inDescriptor.FullName(), inText.FullName()))
		default:
			d.output.warn(AmbiguousType, fmt.Sprintf("it is printed as %s. It is a %s if the serializer counted the entries of maps as messages, as those for Python and Go do", inText.FullName(), inDescriptor.FullName()))
		}
	}
	if err == nil && !fits && !d.output.isExact {
		d.output.warn(UnknownFields, "it has fields that its schema does not have, and these are left out")
	}
	return message, err
}

// unmarshal returns data as a message of a type, and whether the type has all its fields.
func (d *protobufDecoder) unmarshal(descriptor protoreflect.MessageDescriptor, data []byte) (_ protoreflect.Message, fits bool, _ error) {
	message := dynamicpb.NewMessage(descriptor)
	if err := d.fill(message, data); err != nil {
		return nil, false, err
	}
	d.hasUnknown = false
	if _, err := d.measure(message, 0, 0); err != nil {
		return nil, false, err
	}
	return message, !d.hasUnknown, nil
}

// fill decodes data into a message. The library panics if an entry of a map has a second key with
// another wire type.
func (d *protobufDecoder) fill(message proto.Message, data []byte) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("it is malformed: %v", cause)
		}
	}()
	return proto.UnmarshalOptions{Resolver: d.types, AllowPartial: true}.Unmarshal(data, message)
}

// find returns the message at a path, or nil. The path begins with the place of a message in the file.
// Each further number is the place of a message within the one before it. The messages in skipped do
// not count.
func (d *protobufDecoder) find(path []int, skipped map[protoreflect.FullName]bool) protoreflect.MessageDescriptor {
	messages := d.file.Messages()
	var out protoreflect.MessageDescriptor
	for _, place := range path {
		out = nil
		for i := 0; i < messages.Len() && place >= 0; i++ {
			if !skipped[messages.Get(i).FullName()] {
				out, place = messages.Get(i), place-1
			}
		}
		if out == nil || place >= 0 {
			return nil
		}
		messages = out.Messages()
	}
	return out
}
