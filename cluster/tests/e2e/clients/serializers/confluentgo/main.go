// Command confluentgo uses Confluent's serializers for Go. TestSerializers says what it reads and prints.
package main

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

type order struct {
	ID    int `json:"id" avro:"id"`
	Price struct {
		Cents int `json:"cents" avro:"cents"`
	} `json:"price" avro:"price"`
	Note string `json:"note,omitempty" avro:"note"`
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func readFile(name string) []byte { return must(os.ReadFile(filepath.Join(os.Args[4], name))) }

func newMessage(version int) *dynamicpb.Message {
	var set descriptorpb.FileDescriptorSet
	check(proto.Unmarshal(readFile(fmt.Sprintf("order%d.pb", version)), &set))
	return dynamicpb.NewMessage(must(must(protodesc.NewFiles(&set)).FindDescriptorByName("shop.Order")).(protoreflect.MessageDescriptor))
}

func register(c schemaregistry.Client, topic, kind, extension, reference string, version int) int {
	money := "money." + extension
	must(c.Register(money, schemaregistry.SchemaInfo{SchemaType: kind, Schema: string(readFile(money))}, false))
	return must(c.Register(topic+"-value", schemaregistry.SchemaInfo{
		SchemaType: kind, Schema: string(readFile(fmt.Sprintf("order%d.%s", version, extension))), References: []schemaregistry.Reference{{Name: reference, Subject: money, Version: 1}},
	}, false))
}

func main() {
	user, password, _ := strings.Cut(os.Args[3], ":")
	config := schemaregistry.NewConfigWithBasicAuthentication(os.Args[1], user, password)
	config.SslCaLocation = os.Args[2]
	c := must(schemaregistry.NewClient(config))
	forProtobuf := protobuf.NewSerializerConfig()
	if len(os.Args) > 5 && os.Args[5] == "latest" {
		forProtobuf.AutoRegisterSchemas, forProtobuf.UseLatestVersion = false, true
	}
	for version := 1; version <= 2; version++ {
		o := order{ID: version, Note: map[int]string{2: "n"}[version]}
		o.Price.Cents = 250
		forAvro, forJSON := avrov2.NewSerializerConfig(), jsonschema.NewSerializerConfig()
		forAvro.AutoRegisterSchemas, forAvro.UseSchemaID = false, register(c, "avro", "AVRO", "avsc", "shop.Money", version)
		forJSON.AutoRegisterSchemas, forJSON.UseSchemaID, forJSON.EnableValidation = false, register(c, "json", "JSON", "json", "money.json", version), true
		message := newMessage(version)
		check(protojson.Unmarshal(must(json.Marshal(o)), message))
		fmt.Printf("wrote avro %x\n", must(must(avrov2.NewSerializer(c, serde.ValueSerde, forAvro)).Serialize("avro", &o)))
		fmt.Printf("wrote json %x\n", must(must(jsonschema.NewSerializer(c, serde.ValueSerde, forJSON)).Serialize("json", &o)))
		fmt.Printf("wrote protobuf %x\n", must(must(protobuf.NewSerializer(c, serde.ValueSerde, forProtobuf)).Serialize("protobuf", message)))
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		topic, text, _ := strings.Cut(lines.Text(), " ")
		var o order
		switch data := must(hex.DecodeString(text)); topic {
		case "avro":
			check(must(avrov2.NewDeserializer(c, serde.ValueSerde, avrov2.NewDeserializerConfig())).DeserializeInto(topic, data, &o))
		case "json":
			check(must(jsonschema.NewDeserializer(c, serde.ValueSerde, jsonschema.NewDeserializerConfig())).DeserializeInto(topic, data, &o))
		default:
			d := must(protobuf.NewDeserializer(c, serde.ValueSerde, protobuf.NewDeserializerConfig()))
			d.MessageFactory = func(_, name string) (any, error) {
				if name != "shop.Order" {
					return nil, fmt.Errorf("the record is read as %s, want shop.Order", name)
				}
				return newMessage(2), nil
			}
			check(json.Unmarshal(must(protojson.Marshal(must(d.Deserialize(topic, data)).(proto.Message))), &o))
		}
		fmt.Println("read", o.ID, o.Price.Cents, cmp.Or(o.Note, "-"))
	}
}
