//go:build linux

package main

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// preparedConn sends requests that are encoded once, and reads only a few fields of the responses.
// So it leaves most of the CPU time to the broker. The requests have versions whose responses have
// these fields at fixed places.
type preparedConn struct {
	conn   net.Conn
	reader *bufio.Reader
	body   []byte // of the last response, behind the correlation id
}

// dialPrepared connects to a broker, with TLS if authority names a file.
func dialPrepared(addr, authority string) (*preparedConn, error) {
	conn, err := net.DialTimeout("tcp", addr, 30*time.Second)
	if err != nil {
		return nil, err
	}
	if authority != "" {
		config, _, err := tlskeys.ClientConfig(tlskeys.Settings{"ssl.truststore.location": authority})
		if err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		config.ServerName, _, _ = net.SplitHostPort(addr)
		encrypted := tls.Client(conn, config)
		if err := encrypted.Handshake(); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		conn = encrypted
	}
	return &preparedConn{conn: conn, reader: bufio.NewReaderSize(conn, 2048)}, nil
}

// withConnection calls f with a new connection, and closes it.
func withConnection(addr, authority string, f func(*preparedConn) error) error {
	c, err := dialPrepared(addr, authority)
	if err != nil {
		return err
	}
	return errors.Join(f(c), c.conn.Close())
}

func prepare(q kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, q, 1)
}

// exchange sends a request, and returns the body of the response, which is valid until the next call.
func (c *preparedConn) exchange(request []byte) ([]byte, error) {
	if _, err := c.conn.Write(request); err != nil {
		return nil, err
	}
	return c.receive()
}

// receive returns the body of the next response, which is valid until the next call.
func (c *preparedConn) receive() ([]byte, error) {
	head, err := c.reader.Peek(8)
	if err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(head)) - 4
	_, _ = c.reader.Discard(8) // cannot fail after Peek
	c.body = slices.Grow(c.body[:0], size)[:size]
	_, err = io.ReadFull(c.reader, c.body)
	return c.body, err
}

func errorAt(b []byte) error { return kerr.ErrorForCode(int16(binary.BigEndian.Uint16(b))) }

// batchOfOne returns a batch with one record.
func batchOfOne(value []byte, producer int64, epoch int16, sequence int32) []byte {
	return batchOf([]kmsg.Record{{Value: value}}, producer, epoch, sequence)
}

func batchOf(records []kmsg.Record, producer int64, epoch int16, sequence int32) []byte {
	var encoded []byte
	for i, record := range records {
		record.OffsetDelta = int32(i)
		record.Length = int32(len(record.AppendTo(nil)) - 1) // without the one byte of the length 0
		encoded = record.AppendTo(encoded)
	}
	now := time.Now().UnixMilli()
	header := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: producer, ProducerEpoch: epoch, FirstSequence: sequence, NumRecords: int32(len(records)), Records: encoded}
	header.LastOffsetDelta = header.NumRecords - 1
	batch := header.AppendTo(nil)
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}

// prepareProduce returns a request with one record, and acks=all.
func prepareProduce(topic string, partition int32, value []byte) []byte {
	batch := batchOfOne(value, -1, -1, -1)
	return prepare(&kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}},
	}})
}

// A Produce response ends with the error code, the offset, the time, the log start and the throttle time.
const produceErrorFromEnd, produceOffsetFromEnd = 30, 28

func (c *preparedConn) produce(request []byte) error {
	body, err := c.exchange(request)
	if err != nil {
		return err
	}
	return errorAt(body[len(body)-produceErrorFromEnd:])
}

// lastOffset returns the offset of the record that produce has just written.
func (c *preparedConn) lastOffset() int64 {
	return int64(binary.BigEndian.Uint64(c.body[len(c.body)-produceOffsetFromEnd:]))
}

func (c *preparedConn) commit(request []byte) error {
	body, err := c.exchange(request)
	if err != nil {
		return err
	}
	return errorAt(body[len(body)-2:])
}

// preparedFetch is a Fetch request of version 4 for partition 0. It ends with the offset, and the
// limit for the partition.
type preparedFetch []byte

func prepareFetch(topic string, offset int64) preparedFetch {
	return prepare(&kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 50 << 20, Topics: []kmsg.FetchRequestTopic{
		{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: offset, PartitionMaxBytes: 1 << 20}}},
	}})
}

func (f preparedFetch) offset() int64 { return int64(binary.BigEndian.Uint64(f[len(f)-12:])) }

// fetch returns the whole batches of a response and the high watermark. It moves the request on behind the batches.
func (c *preparedConn) fetch(request preparedFetch) (records []byte, end int64, err error) {
	body, err := c.exchange(request)
	if err != nil {
		return nil, 0, err
	}
	partition := body[10+int(binary.BigEndian.Uint16(body[8:]))+8:] // behind the throttle time, the topic and the index
	if err := errorAt(partition); err != nil {
		return nil, 0, err
	}
	if aborted := int32(binary.BigEndian.Uint32(partition[18:])); aborted > 0 {
		return nil, 0, fmt.Errorf("the topic has %d aborted transactions, want none", aborted)
	}
	records = partition[26:]
	whole := 0
	for rest := records; len(rest) >= 27; rest = records[whole:] {
		size := 12 + int(binary.BigEndian.Uint32(rest[8:]))
		if size > len(rest) {
			break
		}
		binary.BigEndian.PutUint64(request[len(request)-12:], binary.BigEndian.Uint64(rest)+uint64(binary.BigEndian.Uint32(rest[23:]))+1)
		whole += size
	}
	return records[:whole], int64(binary.BigEndian.Uint64(partition[2:])), nil
}
