package recordcmd

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
)

// serveElection answers requests for metadata about a topic t, whose partition has no leader until a time.
// A real node cannot be made to elect at a chosen moment.
func serveElection(conn net.Conn, electedAt time.Time) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		var response kmsg.Response = &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.Metadata), MaxVersion: 8}}}
		if kmsg.Key(binary.BigEndian.Uint16(request)) == kmsg.Metadata {
			partition := kmsg.MetadataResponseTopicPartition{Leader: 1, Replicas: []int32{1}}
			if time.Now().Before(electedAt) {
				partition.Leader = -1
			}
			response = &kmsg.MetadataResponse{
				Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: 1}},
				Topics:  []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{partition}}},
			}
		}
		response.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
		body := response.AppendTo(request[4:8]) // after the correlation id
		conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}
}

func TestARunWaitsAMomentForAnElection(t *testing.T) {
	for _, c := range []struct {
		topic    string
		isRegex  bool
		election time.Duration
		leader   int32
	}{
		{"t", false, time.Second, 1},
		{"^t.*$", true, time.Second, 1},
		{"t", false, time.Hour, -1},
		{"^t.*$", true, time.Hour, -1},
	} {
		synctest.Test(t, func(t *testing.T) {
			electedAt := time.Now().Add(c.election)
			client, err := kgo.NewClient(kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				go serveElection(far, electedAt)
				return near, nil
			}))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			s := &connection.Session{Ctx: t.Context(), Client: client, Admin: kadm.NewClient(client), Cluster: operate.NewClient(client)}
			details, err := (&consumeRun{topics: []string{c.topic}, regex: c.isRegex}).lookUpLeaders(s)
			if err != nil || len(details) != 1 || details[0].Partitions[0].Leader != c.leader {
				t.Errorf("want %+v; got the topics %+v and the error %v", c, details, err)
			}
		})
	}
}
