package operate

import (
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// serveOldRequests answers the requests of a client that uses no flexible versions. The function fill completes each response.
func serveOldRequests(c net.Conn, fill func(kmsg.Request, kmsg.Response)) {
	defer c.Close()
	for {
		var size uint32
		if binary.Read(c, binary.BigEndian, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(c, frame); err != nil {
			return
		}
		request := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		request.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		if request.ReadFrom(frame[10+binary.BigEndian.Uint16(frame[8:]):]) != nil {
			return
		}
		response := request.ResponseKind()
		fill(request, response)
		body := response.AppendTo(frame[4:8:8]) // behind the correlation id
		_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}
}

// Two brokers have one address. The first two questions for the new topic get the answer that it does not exist.
func TestCreateTopicsWaitsForBrokersWhoseMetadataLags(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var asked atomic.Int32
	fill := func(request kmsg.Request, response kmsg.Response) {
		switch a := response.(type) {
		case *kmsg.ApiVersionsResponse:
			a.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Metadata.Int16(), MaxVersion: 4}, {ApiKey: kmsg.CreateTopics.Int16(), MaxVersion: 2}}
		case *kmsg.CreateTopicsResponse:
			a.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: "t"}}
		case *kmsg.MetadataResponse:
			port := int32(l.Addr().(*net.TCPAddr).Port)
			a.Brokers, a.ControllerID = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: port}, {NodeID: 2, Host: "127.0.0.1", Port: port}}, 1
			for _, topic := range request.(*kmsg.MetadataRequest).Topics {
				a.Topics = []kmsg.MetadataResponseTopic{{Topic: topic.Topic, Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)}}
				if asked.Add(1) <= 2 {
					a.Topics[0].ErrorCode, a.Topics[0].Partitions = kerr.UnknownTopicOrPartition.Code, nil
				}
			}
		}
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go serveOldRequests(c, fill)
		}
	}()
	client, err := kgo.NewClient(kgo.SeedBrokers(l.Addr().String()), kgo.MaxVersions(kversion.V2_0_0()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if refusals, err := NewClient(client).CreateTopics(t.Context(), NewTopic{Partitions: 1, Replicas: 1}, "t"); err != nil || refusals["t"] != nil {
		t.Fatal(refusals, err)
	}
	if n := asked.Load(); n != 4 {
		t.Errorf("the brokers were asked for the topic %d times, want 4: until both know it", n)
	}
}
