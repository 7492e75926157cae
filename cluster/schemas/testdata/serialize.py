"""Writes serialized.json: records from Confluent's serializers, with their schemas and their JSON.

    pip install -r requirements.txt && python serialize.py

The JSON of a Protobuf record is that of Google's library for Python.
"""

import base64
import datetime
import decimal
import importlib
import json
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import grpc_tools  # type: ignore[import-untyped]
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import json_format, message_factory
from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message
from google.type import money_pb2  # type: ignore[import-untyped]
from grpc_tools import protoc

GOOGLE_TYPES = Path(money_pb2.__file__).parent

registry = SchemaRegistryClient.new_client({"url": "mock://"})
records: list[dict[str, Any]] = []
answers: dict[str, Any] = {}  # of the registry, by path
sources: dict[str, str] = {}  # the text of Protobuf schemas, by path


def add(name: str, make: Callable[[dict[str, Any]], Any], value: object, want: object, source: str = "") -> None:
    """Serializes a value twice: with the id of the schema before it, and with the GUID in a header."""
    confs: list[dict[str, Any]] = [{}, {"schema.id.serializer": header_schema_id_serializer}]
    for conf in confs:
        headers: list[tuple[str, Any]] = []
        data = make(conf)(value, SerializationContext(name, MessageField.VALUE, headers))
        header = base64.b64encode(headers[0][1]).decode() if headers else None
        records.append({"name": name, "data": base64.b64encode(data).decode(), "header": header, "want": want})
    registered = registry.get_latest_version(f"{name}-value")
    for path in (f"/schemas/ids/{registered.schema_id}", f"/schemas/guids/{registered.guid}"):
        answers[path] = registered.schema.to_dict()
        if source:
            sources[path] = source
    for reference in registered.schema.references or []:
        assert reference.subject and reference.version
        found = registry.get_version(reference.subject, reference.version)
        answers[f"/subjects/{reference.subject}/versions/{reference.version}"] = found.schema.to_dict()


def add_avro(name: str, schema: object, value: object, want: object, references: list[Any] | None = None) -> None:
    text = Schema(json.dumps(schema), "AVRO", references or [])
    add(name, lambda conf: AvroSerializer(registry, text, conf=conf), value, want)


def record(name: str, **fields: object) -> dict[str, object]:
    return {"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, t in fields.items()]}


def add_avro_records() -> None:
    add_avro("bytes", {"type": "bytes"}, b"\x40" + b"x" * 32, "@" + "x" * 32)  # begins like a length
    amount = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
    made = {"type": "long", "logicalType": "timestamp-micros"}
    add_avro(
        "logical-types",
        record("Order", amount=amount, made=made, note=["null", "string"]),
        {"amount": decimal.Decimal("-12.50"), "made": datetime.datetime(2024, 10, 4, tzinfo=datetime.UTC), "note": "a"},
        {"amount": -12.5, "made": "2024-10-04T00:00:00Z", "note": "a"},
    )
    add_avro(
        "unfit-logical-types",
        record("Odd", a={"type": "int", "logicalType": "timestamp-millis"}, b={"type": "long", "logicalType": "date"}),
        {"a": 5, "b": 6},
        {"a": 5, "b": 6},
    )
    add_avro("union", [record("Created", id="int"), record("Deleted", id="int")], ("Deleted", {"id": 1}), {"id": 1})
    registry.register_schema("part", Schema(json.dumps(record("shop.Part", n="int")), "AVRO"))
    whole = {"part": {"n": 1}}
    add_avro("reference", record("Whole", part="shop.Part"), whole, whole, [SchemaReference("shop.Part", "part", 1)])


def compile_proto(name: str, source: str) -> Any:
    """Returns the module that protoc makes of a schema."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, f"{name}.proto").write_text(source)
        paths = [folder, GOOGLE_TYPES.parent.parent, Path(grpc_tools.__file__).parent / "_proto"]
        if protoc.main(["protoc", *(f"-I{p}" for p in paths), f"--python_out={folder}", f"{name}.proto"]) != 0:
            sys.exit(f"protoc refuses {name}.proto")
        sys.path.append(folder)
        return importlib.import_module(f"{name}_pb2")


def add_protobuf(name: str, message: Message, source: str) -> None:
    want = json_format.MessageToDict(message, always_print_fields_with_no_presence=True)
    add(name, lambda conf: ProtobufSerializer(type(message), registry, conf), message, want, source)


def fill(message: Message) -> None:
    """Gives each field a value that differs from those of its neighbours."""
    for field in message.DESCRIPTOR.fields:
        value = field.name if field.type == FieldDescriptor.TYPE_STRING else field.number
        if field.message_type:
            fill(getattr(message, field.name))
        elif field.enum_type:
            getattr(message, field.name).extend(v.number for v in field.enum_type.values)
        elif field.is_repeated:
            getattr(message, field.name).append(value)
        else:
            setattr(message, field.name, value)


def add_google_types() -> None:
    """Adds a record with all types of google/type, whose files the serializer does not register."""
    imports, fields = "", []
    for path in sorted(GOOGLE_TYPES.glob("*.proto")):
        file = importlib.import_module(f"google.type.{path.stem}_pb2").DESCRIPTOR
        imports += f'import "{file.name}"; '
        fields += [t.full_name for t in file.message_types_by_name.values()]
        fields += [f"repeated {t.full_name}" for t in file.enum_types_by_name.values()]
    body = " ".join(f"{kind} f{i} = {i};" for i, kind in enumerate(fields, 1))
    source = f'syntax = "proto3"; {imports}message All {{ {body} }}'
    message = compile_proto("all_types", source).All()
    fill(message)
    add_protobuf("google-types", message, source)


def add_protobuf_records() -> None:
    source = """syntax = "proto3"; package shop;
message First { int32 n = 1; }
message Order {
  map<string, int64> line_counts = 1; map<int32, First> firsts = 2; optional string note = 3 [json_name = "remark"];
  message Address { string city = 1; string street = 2; }
  message Discount { double percent = 1; }
}"""
    shop = compile_proto("shop", source)
    add_protobuf("first", shop.First(n=1), source)
    add_protobuf("empty", shop.First(), source)
    add_protobuf("maps", shop.Order(line_counts={"a": 2}, firsts={7: shop.First(n=3)}, note=""), source)
    for name, values in (("Address", {"city": "a", "street": "b"}), ("Discount", {"percent": 2.5})):
        nested = message_factory.GetMessageClass(shop.Order.DESCRIPTOR.nested_types_by_name[name])
        add_protobuf(f"{name}-after-maps", nested(**values), source)


def main() -> None:
    add_avro_records()
    add_protobuf_records()
    add_google_types()
    add("json", lambda conf: JSONSerializer('{"title":"T","type":"object"}', registry, conf=conf), {"a": [1]}, {"a": [1]})
    text = json.dumps({"records": records, "answers": answers, "sources": sources}, separators=(",", ":"))
    for start in ('{"name":', '"/schemas/', '"/subjects/'):  # a line for each record and schema
        text = text.replace(f",{start}", f",\n{start}")
    Path(__file__).with_name("serialized.json").write_text(text + "\n")


if __name__ == "__main__":
    main()
