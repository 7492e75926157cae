"""Writes a record of each kind with Confluent's serializers, which register the schemas.

Arguments: BOOTSTRAP REGISTRY. The topics avro, json and protobuf get a record each.
"""

import datetime
import decimal
import sys

from confluent_kafka import Producer
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2

registry = SchemaRegistryClient({"url": sys.argv[2]})
producer = Producer({"bootstrap.servers": sys.argv[1]})
MADE = datetime.datetime(2024, 10, 4, 12, 30, tzinfo=datetime.timezone.utc)


def send(topic, key, value, key_serializer, value_serializer):
    encoded = [s(v, SerializationContext(topic, f)) for s, v, f in ((key_serializer, key, MessageField.KEY), (value_serializer, value, MessageField.VALUE))]
    producer.produce(topic, key=encoded[0], value=encoded[1])


def avro():
    money = '{"type":"record","name":"Money","namespace":"bank","fields":[{"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}]}'
    registry.register_schema("money", Schema(money, "AVRO"))
    order = """{"type":"record","name":"Order","fields":[
        {"name":"id","type":"long"},
        {"name":"made","type":{"type":"long","logicalType":"timestamp-millis"}},
        {"name":"price","type":["null","bank.Money"]},
        {"name":"note","type":["null","string"]}]}"""
    schema = Schema(order, "AVRO", [SchemaReference("bank.Money", "money", 1)])
    value = {"id": 1, "made": MADE, "price": {"amount": decimal.Decimal("12.50")}, "note": None}
    send("avro", "k1", value, AvroSerializer(registry, '"string"'), AvroSerializer(registry, schema))


def json():
    schema = '{"title":"Order","type":"object","properties":{"id":{"type":"integer"}}}'
    send("json", {"id": 2}, {"id": 2, "note": "a < b"}, JSONSerializer(schema, registry), JSONSerializer(schema, registry))


def protobuf():
    """The message is the second one of its file, and in another one. Its file imports two others."""
    kind = descriptor_pb2.FieldDescriptorProto
    pool = descriptor_pool.Default()
    money = descriptor_pb2.FileDescriptorProto(name="common/money.proto", package="common", syntax="proto3")
    money.message_type.add(name="Money").field.add(name="cents", json_name="cents", number=1, type=kind.TYPE_INT64, label=kind.LABEL_OPTIONAL)
    pool.Add(money)
    shop = descriptor_pb2.FileDescriptorProto(name="shop.proto", package="shop", syntax="proto3", dependency=["common/money.proto", "google/protobuf/timestamp.proto"])
    shop.message_type.add(name="First")
    order = shop.message_type.add(name="Shop").nested_type.add(name="Order")
    order.field.add(name="order_id", json_name="orderId", number=1, type=kind.TYPE_INT32, label=kind.LABEL_OPTIONAL)
    order.field.add(name="price", json_name="price", number=2, type=kind.TYPE_MESSAGE, type_name=".common.Money", label=kind.LABEL_OPTIONAL)
    order.field.add(name="made", json_name="made", number=3, type=kind.TYPE_MESSAGE, type_name=".google.protobuf.Timestamp", label=kind.LABEL_OPTIONAL)
    pool.Add(shop)
    message = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Shop.Order"))
    value = message(order_id=3, price={"cents": 250}, made=timestamp_pb2.Timestamp(seconds=int(MADE.timestamp())))
    serializer = ProtobufSerializer(message, registry, {"use.deprecated.format": False})
    send("protobuf", value, value, serializer, serializer)


avro()
json()
protobuf()
if producer.flush(30) > 0:
    sys.exit("records were not acknowledged")
