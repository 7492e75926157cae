package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const barePartitions = 6

// bareLoop is the least that takes the load of 'bench produce': it checks the CRC of each batch,
// appends the batch to a file, and answers. It has one topic of any name, and keeps no offsets.
type bareLoop struct {
	port  int32
	files [barePartitions]*os.File
	mu    sync.Mutex // guards the contents of files
}

// bareLoopCommand runs a bareLoop with its files in the directory args[0], until it is killed. Its
// first line has its address, as the ready line of kraftgo has.
func bareLoopCommand(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: bench bare-loop DIRECTORY")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	b := &bareLoop{port: int32(listener.Addr().(*net.TCPAddr).Port)}
	for i := range b.files {
		if b.files[i], err = os.OpenFile(fmt.Sprint(args[0], "/", i), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600); err != nil {
			return err
		}
	}
	fmt.Println("client=" + listener.Addr().String())
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			if err := b.serve(conn); !errors.Is(err, io.EOF) {
				fmt.Fprintln(os.Stderr, "bare loop:", err)
			}
		}()
	}
}

// serve answers the requests of the clients of this program, whose headers have no tagged fields.
func (b *bareLoop) serve(conn net.Conn) error {
	in := bufio.NewReader(conn)
	var frame, out []byte
	for {
		var size [4]byte
		if _, err := io.ReadFull(in, size[:]); err != nil {
			return err
		}
		n := int(binary.BigEndian.Uint32(size[:]))
		frame = slices.Grow(frame[:0], n)[:n]
		if _, err := io.ReadFull(in, frame); err != nil {
			return err
		}
		q := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		q.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		body := frame[10+binary.BigEndian.Uint16(frame[8:]):]
		out = append(append(out[:0], size[:]...), frame[4:8]...)
		if q.IsFlexible() {
			if body = body[1:]; q.Key() != kmsg.ApiVersions.Int16() {
				out = append(out, 0)
			}
		}
		a := q.ResponseKind()
		if err := q.ReadFrom(body); err != nil {
			return err
		}
		if err := b.answer(q, a); err != nil {
			return err
		}
		out = a.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := conn.Write(out); err != nil {
			return err
		}
	}
}

func (b *bareLoop) answer(q kmsg.Request, response kmsg.Response) (err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch a := response.(type) {
	case *kmsg.ProduceResponse:
		return b.produce(q.(*kmsg.ProduceRequest), a)
	case *kmsg.ApiVersionsResponse:
		for key, version := range map[kmsg.Key]int16{kmsg.Produce: 9, kmsg.Metadata: 9, kmsg.ApiVersions: 3, kmsg.CreateTopics: 5, kmsg.DeleteTopics: 4, kmsg.InitProducerID: 3} {
			a.ApiKeys = append(a.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
	case *kmsg.MetadataResponse:
		a.Brokers, a.ControllerID = []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: b.port}}, 0
		for _, t := range q.(*kmsg.MetadataRequest).Topics {
			topic := kmsg.MetadataResponseTopic{Topic: t.Topic}
			for i := range int32(barePartitions) {
				topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: i})
			}
			a.Topics = append(a.Topics, topic)
		}
	case *kmsg.CreateTopicsResponse:
		a.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: q.(*kmsg.CreateTopicsRequest).Topics[0].Topic}}
	case *kmsg.DeleteTopicsResponse:
		a.Topics = []kmsg.DeleteTopicsResponseTopic{{Topic: &q.(*kmsg.DeleteTopicsRequest).TopicNames[0]}}
		for _, f := range b.files {
			err = errors.Join(err, f.Truncate(0))
		}
	case *kmsg.InitProducerIDResponse:
		a.ProducerID = 1
	}
	return err
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (b *bareLoop) produce(q *kmsg.ProduceRequest, a *kmsg.ProduceResponse) error {
	const crcAt = 17 // in a batch; the CRC covers all that follows it
	for _, t := range q.Topics {
		topic := kmsg.ProduceResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			if crc32.Checksum(p.Records[crcAt+4:], castagnoli) != binary.BigEndian.Uint32(p.Records[crcAt:]) {
				return errors.New("a batch has a wrong CRC")
			}
			if _, err := b.files[p.Partition].Write(p.Records); err != nil {
				return err
			}
			topic.Partitions = append(topic.Partitions, kmsg.ProduceResponseTopicPartition{Partition: p.Partition})
		}
		a.Topics = append(a.Topics, topic)
	}
	return nil
}
