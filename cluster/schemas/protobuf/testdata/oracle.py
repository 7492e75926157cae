"""Answers the questions of protoc_test.go with protoc and its runtime: a JSON line for each line of input."""

import ast
import base64
import json
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import Any

import grpc_tools  # type: ignore[import-untyped]
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.confluent import meta_pb2
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    message_factory,
    unknown_fields,
)
from google.protobuf.message import DecodeError
from grpc_tools import protoc

STANDARD_FILES = Path(grpc_tools.__file__).parent / "_proto"
VARINT, DELIMITED = 0, 2


def compile_files(folder: Path, files: dict[str, str]) -> list[Any]:
    """Returns the descriptors of main.proto and its imports, each after those that it needs."""
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    out = folder / "descriptors"
    flags = [f"-I{folder}", f"-I{STANDARD_FILES}", "--include_imports", "--include_source_info", f"-o{out}"]
    if protoc.main(["protoc", *flags, f"--python_out={folder}", "main.proto"]) != 0:
        sys.exit(f"protoc refuses {files}")
    return list(descriptor_pb2.FileDescriptorSet.FromString(out.read_bytes()).file)


def generated_descriptor(folder: Path) -> bytes:
    """Returns the descriptor in the generated code, which is what Confluent's serializer registers."""
    code = (folder / "main_pb2.py").read_text(encoding="utf-8")
    call = next(line for line in code.splitlines() if "AddSerializedFile(" in line)
    return bytes(ast.literal_eval(call.partition("AddSerializedFile")[2]))


def count_unknown_fields(message: Any, faults: list[str], counts: Counter[str]) -> None:
    """Reports the unknown fields whose numbers the message has, at any depth."""
    unknowns: Any = unknown_fields.UnknownFieldSet(message)
    for unknown in unknowns:
        field = message.DESCRIPTOR.fields_by_number.get(unknown.field_number)
        if field is None:
            continue
        is_map = field.message_type is not None and field.message_type.GetOptions().map_entry
        enum = field.message_type.fields_by_number[2].enum_type if is_map else field.enum_type
        # The rules let an enum gain and lose values. A closed one keeps other numbers as unknown fields.
        if enum is not None and enum.is_closed and unknown.wire_type == (DELIMITED if is_map else VARINT):
            counts["closed"] += 1
        else:
            faults.append(f"{field.full_name} is an unknown field")
    for field, value in message.ListFields():
        if field.message_type is None:
            continue
        if field.message_type.GetOptions().map_entry:
            inner = list(value.values()) if field.message_type.fields_by_number[2].message_type else []
        else:
            inner = list(value) if field.is_repeated else [value]
        for item in inner:
            count_unknown_fields(item, faults, counts)


def read_values(descriptors: list[Any], values: list[dict[str, str]]) -> tuple[list[str], int]:
    """Returns what went wrong in reading values, and the count of numbers that closed enums lacked."""
    pool = descriptor_pool.DescriptorPool()
    for descriptor in descriptors:
        pool.Add(descriptor)
    faults: list[str] = []
    counts: Counter[str] = Counter()
    for value in values:
        message = message_factory.GetMessageClass(pool.FindMessageTypeByName(value["Message"]))()
        try:
            message.ParseFromString(base64.b64decode(value["Data"]))
        except DecodeError as error:
            faults.append(f"{value}: {error}")
        if not message.IsInitialized():
            faults.append(f"{value}: a required field is missing")
        count_unknown_fields(message, faults, counts)
    return faults, counts["closed"]


def load_tags(serialized: str) -> list[str]:
    """Loads a schema as Confluent's deserializer does, and returns the tags in its first message."""
    registry = SchemaRegistryClient.new_client({"url": "mock://"})
    deserializer: Any = ProtobufDeserializer(descriptor_pb2.FileDescriptorProto, {}, registry)
    file, pool = deserializer._get_parsed_schema(Schema(serialized, "PROTOBUF"))
    first = next(iter(pool.FindFileByName(file.name).message_types_by_name.values()))
    meta = meta_pb2.DESCRIPTOR.extensions_by_name["field_meta"]
    return [tag for field in first.fields for tag in field.GetOptions().Extensions[meta].tags]


def answer(folder: Path, question: dict[str, Any]) -> dict[str, Any]:
    descriptors = compile_files(folder, question["Files"])
    faults, closed = read_values(descriptors, question["Values"] or [])
    return {
        "Descriptors": {d.name: base64.b64encode(d.SerializeToString()).decode() for d in descriptors},
        "Generated": base64.b64encode(generated_descriptor(folder)).decode(),
        "Faults": faults,
        "ClosedEnumNumbers": closed,
        "Tags": load_tags(question["Serialized"]) if question["Serialized"] else [],
    }


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        for line in sys.stdin:
            print(json.dumps(answer(Path(scratch), json.loads(line))), flush=True)
