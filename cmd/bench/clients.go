package main

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/clientreport"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// clientsCommand measures a node with many clients that push the default metrics, each on a connection of its own.
func clientsCommand(args []string) (err error) {
	flags := flag.NewFlagSet("clients", flag.ContinueOnError)
	program := flags.String("kraftgo", "", "path of the kraftgo binary")
	count := flags.Int("clients", 10_000, "how many clients there are")
	if err := flags.Parse(args); err != nil {
		return err
	}
	b, err := startKraftgo(*program, "", -1, "dev", "--set", "client.metrics.enable=true",
		"--set", fmt.Sprint("max.connections=", *count+100), "--set", fmt.Sprint("max.connections.per.ip=", *count+100))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.stop()) }()
	fmt.Printf("| %d clients | memory of the node | its CPU |\n|---|---|---|\n", *count)
	pushers := make([]*pusher, *count)
	const interval = 30 * time.Second
	for _, phase := range []struct {
		name   string
		rounds int
		do     func(i int) error
	}{
		{"before they connect", 1, func(int) error { return nil }},
		{"while they connect", 1, func(i int) (err error) { pushers[i], err = dialPusher(b.addr, fmt.Sprint("client-", i)); return err }},
		{"asking for metadata every 30 s", 3, func(i int) error {
			return roundTrip(pushers[i].conn, pushers[i].id, message.KeyMetadata, &message.MetadataRequest{}, &message.MetadataResponse{})
		}},
		{"pushing every 30 s", 3, func(i int) error { return pushers[i].push() }},
	} {
		before, cpuErr := b.cpu()
		begin := time.Now()
		var group errgroup.Group
		for i := range phase.rounds * *count {
			pause(time.Until(begin.Add(interval * time.Duration(i) / time.Duration(*count))))
			group.Go(func() error { return phase.do(i % *count) })
		}
		err := group.Wait()
		after, afterErr := b.cpu()
		resident, memoryErr := b.resident()
		if err := errors.Join(err, cpuErr, afterErr, memoryErr); err != nil {
			return err
		}
		fmt.Printf("| %s | %.0f MB | %.1f %% of a core |\n", phase.name, float64(resident)/1e6, 100*(after-before)/since(begin))
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.addr))
	if err != nil {
		return err
	}
	defer client.Close()
	begin := time.Now()
	list, err := operate.NewClient(client).Clients(context.Background(), clientreport.Query{})
	pushing := slices.DeleteFunc(list.Clients, func(c clientreport.Client) bool { return len(c.MetricNames()) != len(clientreport.DefaultMetrics) })
	if err == nil && len(pushing) != *count {
		err = fmt.Errorf("only %d clients are listed with their metrics", len(pushing))
	}
	fmt.Printf("\nTheir list takes %.2f s.\n", since(begin))
	for _, p := range pushers {
		p.conn.Close()
	}
	return err
}

// pusher is a client that does nothing but push.
type pusher struct {
	conn         net.Conn
	id           string
	subscription message.GetTelemetrySubscriptionsResponse
}

func dialPusher(addr, id string) (*pusher, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	software := &message.APIVersionsRequest{ClientSoftwareName: "apache-kafka-java", ClientSoftwareVersion: "4.4.0"}
	return &pusher{conn: conn, id: id}, roundTrip(conn, id, message.KeyAPIVersions, software, &message.APIVersionsResponse{})
}

// roundTrip sends a request in the lowest version that has what the benchmark needs.
func roundTrip(conn net.Conn, clientID string, key wire.APIKey, request message.Request, response message.Response) error {
	var version int16
	if key == message.KeyAPIVersions {
		version = 3 // names the library
	}
	header := message.RequestHeader{Key: key, Version: version, ClientID: &clientID}
	frame := request.AppendTo(header.AppendTo(make([]byte, 4)), version)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	_, writeErr := conn.Write(frame)
	_, err := io.ReadFull(conn, frame[:4])
	if err = errors.Join(writeErr, err); err != nil {
		return err
	}
	frame = make([]byte, binary.BigEndian.Uint32(frame))
	if _, err = io.ReadFull(conn, frame); err == nil {
		_, frame, err = message.SplitResponse(frame, key, version)
	}
	return errors.Join(err, response.Decode(frame, version))
}

func (p *pusher) push() error {
	s := &p.subscription
	if s.ClientInstanceID.IsZero() {
		if err := roundTrip(p.conn, p.id, message.KeyGetTelemetrySubscriptions, &message.GetTelemetrySubscriptionsRequest{}, s); err != nil {
			return err
		}
	}
	request := &message.PushTelemetryRequest{ClientInstanceID: s.ClientInstanceID, SubscriptionID: s.SubscriptionID}
	// As Java does, it sends a message for each series, here three for each metric.
	for _, name := range slices.Repeat(s.RequestedMetrics, 3) {
		point := protowire.AppendFixed64(protowire.AppendTag(nested(make([]byte, 24), 7), 4, protowire.Fixed64Type), math.Float64bits(1.5))
		request.Metrics = append(request.Metrics, nested(append(nested([]byte(name), 1), nested(point, 5, 1)...), 1, 2, 2)...)
	}
	var response message.PushTelemetryResponse
	if err := roundTrip(p.conn, p.id, message.KeyPushTelemetry, request, &response); err != nil || response.ErrorCode == wire.ErrNone {
		return err
	}
	return response.ErrorCode
}

// nested returns content as a field of Protobuf within others, the outermost first.
func nested(content []byte, numbers ...protowire.Number) []byte {
	for _, n := range slices.Backward(numbers) {
		content = protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), content)
	}
	return content
}
