"""Confluent's serializers for Python. TestSerializers says what this program reads and prints."""

import sys
from pathlib import Path
from typing import Any

from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    json_format,
    message_factory,
)

url, authority, login, folder = sys.argv[1:]
client = SchemaRegistryClient({"url": url, "ssl.ca.location": authority, "basic.auth.user.info": login})


def schema_of(kind: str, extension: str, reference: str, version: int) -> Any:
    money = "money." + extension
    client.register_schema(money, Schema(Path(folder, money).read_text(), kind))
    return Schema(Path(folder, f"order{version}.{extension}").read_text(), kind, [SchemaReference(reference, money, 1)])


def order_class(version: int) -> Any:
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(Path(folder, f"order{version}.pb").read_bytes()).file:
        pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def context(topic: str) -> Any:
    return SerializationContext(topic, MessageField.VALUE)


for version in (1, 2):
    order: dict[str, Any] = {"id": version, "price": {"cents": 250}} | ({"note": "n"} if version == 2 else {})
    message_class = order_class(version)
    for topic, serializer, value in (
        ("avro", AvroSerializer(client, schema_of("AVRO", "avsc", "shop.Money", version)), order),
        ("json", JSONSerializer(schema_of("JSON", "json", "money.json", version), client), order),
        ("protobuf", ProtobufSerializer(message_class, client), json_format.ParseDict(order, message_class())),
    ):
        print("wrote", topic, serializer(value, context(topic)).hex())

readers = {
    "avro": AvroDeserializer(client),
    "json": JSONDeserializer(None, schema_registry_client=client),
    "protobuf": ProtobufDeserializer(order_class(2), {}, client),
}
for line in sys.stdin:
    topic, data = line.split()
    got = readers[topic](bytes.fromhex(data), context(topic))
    if topic == "protobuf":
        got = json_format.MessageToDict(got)
    print("read", got["id"], got["price"]["cents"], got.get("note") or "-")
