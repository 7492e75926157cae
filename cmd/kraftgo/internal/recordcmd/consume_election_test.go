package recordcmd

import (
	"context"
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

// electing answers requests for metadata about a topic t, whose partition has no leader until a time.
func electing(electedAt time.Time) func(kmsg.Request) kmsg.Response {
	return func(request kmsg.Request) kmsg.Response {
		if request.Key() != kmsg.Metadata.Int16() {
			return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.Metadata), MaxVersion: 8}}}
		}
		partition := kmsg.MetadataResponseTopicPartition{Leader: 1, Replicas: []int32{1}}
		if time.Now().Before(electedAt) {
			partition.Leader = -1
		}
		return &kmsg.MetadataResponse{
			Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: 1}},
			Topics:  []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{partition}}},
		}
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
				return dialFake(electing(electedAt)), nil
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
