//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// orderSchemas describe the same order in each format.
var orderSchemas = map[schema.Format]string{
	schema.Avro: `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"customer","type":"string"},{"name":"note","type":"string"},
		{"name":"items","type":{"type":"array","items":{"type":"record","name":"Item","fields":[{"name":"sku","type":"string"},{"name":"count","type":"int"},{"name":"price","type":"double"}]}}}]}`,
	schema.Protobuf: `syntax = "proto3"; message Order { int64 id = 1; string customer = 2; string note = 3; repeated Item items = 4; } message Item { string sku = 1; int32 count = 2; double price = 3; }`,
	schema.JSON: `{"type":"object","required":["id","customer"],"properties":{"id":{"type":"integer"},"customer":{"type":"string"},"note":{"type":"string"},
		"items":{"type":"array","items":{"type":"object","properties":{"sku":{"type":"string"},"count":{"type":"integer"},"price":{"type":"number"}}}}}}`,
}

// schemasCommand measures what the validation of records costs a broker.
func schemasCommand(args []string) error {
	flags := flag.NewFlagSet("schemas", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	runs := flags.Int("runs", 5, "runs of each validation")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *runs < 1 {
		return errors.New("-runs must be above 0")
	}
	return inTempDir("", func(dir string) error { return measureValidation(*binary, dir+"/v", *runs) })
}

// measureValidation prints the broker's CPU for a record with each kind of validation. The records are not synced.
func measureValidation(program, dir string, runs int) (err error) {
	b, err := startKraftgo(program, dir, 0, "init", "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.stop()) }()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.addr))
	if err != nil {
		return err
	}
	defer client.Close()
	filler := &ballast{}
	defer filler.remove()
	fmt.Print("\n| records | off, us: min / median / max | id | full | id / off |\n|---|---|---|---|---|\n")
	for _, c := range []struct {
		format schema.Format
		codec  compress.Codec
	}{{schema.Avro, compress.None}, {schema.Protobuf, compress.None}, {schema.JSON, compress.None}, {schema.Avro, compress.LZ4}} {
		var costs [3][]float64
		var ratios []float64
		size := 0
		for run := range runs {
			for _, i := range []int{run % 2, 1 - run%2, 2} {
				var cost float64
				if err = filler.fill(); err == nil {
					cost, size, err = b.validationCost(client, c.format, c.codec, []string{"off", "id", "full"}[i])
				}
				if err != nil {
					return err
				}
				costs[i] = append(costs[i], cost)
			}
			ratios = append(ratios, costs[1][run]/costs[0][run])
		}
		fmt.Printf("| %s, %d B, %s | %s | %s | %s | %s |\n", c.format, size, c.codec, formatSpread(costs[0]), formatSpread(costs[1]), formatSpread(costs[2]), formatSpread(ratios))
	}
	return nil
}

// orderBatch returns a batch of 16 KiB before its compression, as Java's producer makes them by default.
func orderBatch(format schema.Format, codec compress.Codec, id int32) (_ batch.Header, recordBytes int, _ error) {
	s, err := compatibility.Parse(context.Background(), schema.Source{Format: format, Text: orderSchemas[format]})
	var b batch.Builder
	b.Reset(batch.Template{Codec: codec})
	for n, size := 0, 0; err == nil && size < 16<<10; n, size = n+1, size+recordBytes {
		item := fmt.Sprintf(`{"sku":"sku-%08d","count":%d,"price":%d.5}`, n*7919, 1+n%9, n)
		var message []int
		var data []byte
		message, data, err = s.Encode("", fmt.Appendf(nil, `{"id":%d,"customer":"customer-%06d@example.com","note":"Please leave the parcel with the neighbour at number %d.","items":[%s]}`,
			1_000_000+n, n*104729%1_000_000, n, strings.Repeat(item+",", 3)+item))
		value := binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
		if format == schema.Protobuf {
			value = protobuf.AppendMessagePath(value, message)
		}
		recordBytes, err = len(value)+len(data), errors.Join(err, b.Append(wire.Timestamp(time.Now().UnixMilli()), nil, append(value, data...), nil))
	}
	raw, finishErr := b.Finish()
	return raw, recordBytes, errors.Join(err, finishErr)
}

// validationCost writes to a new topic until the broker has used a second of CPU, and returns the microseconds for a record.
func (b *broker) validationCost(client *kgo.Client, format schema.Format, codec compress.Codec, kind string) (_ float64, recordBytes int, _ error) {
	b.topics++
	ctx, topic := context.Background(), fmt.Sprint("t", b.topics)
	v, err := subjects.Through(client).Client().Register(ctx, topic+"-value", subjects.Schema{Type: string(format), Text: orderSchemas[format]}, false)
	if err != nil {
		return 0, 0, err
	}
	records, recordBytes, err := orderBatch(format, codec, v.ID)
	if err != nil {
		return 0, 0, err
	}
	const partitions = 12
	created, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 1, map[string]*string{"schema.validation.value": &kind, "durability": new("replicated"), "file.delete.delay.ms": new("0")}, topic)
	if err != nil {
		return 0, 0, err
	}
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: created.ID}}}
	for p := range int32(partitions) {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: records})
	}
	pause(200 * time.Millisecond) // the partitions open
	before, err := b.cpu()
	used, sent := 0.0, 0
	for ; err == nil && used < 1; sent++ {
		var response *kmsg.ProduceResponse
		if response, err = request.RequestWith(ctx, client.SeedBrokers()[0]); err == nil {
			for _, p := range response.Topics[0].Partitions {
				err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		if err == nil && sent%20 == 19 {
			used, err = b.cpu()
			used -= before
		}
	}
	err = errors.Join(err, b.deleteTopic(topic))
	pause(time.Second) // the files are removed, which no run is to pay for
	return used * 1e6 / float64(sent*partitions*int(records.Count())), recordBytes, err
}
