package standincmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// This file has the tools with which scripts ask whether brokers are there.

// printClusterID is 'kafka-cluster cluster-id'.
func printClusterID(c *cli.Context, a arguments) error {
	if !slices.Equal(a.words, []string{"cluster-id"}) {
		return fmt.Errorf("%w anything but cluster-id", errUnsupported)
	}
	s, err := connect(c, a)
	if err != nil {
		return err
	}
	defer s.Close()
	cluster, err := s.Admin.BrokerMetadata(s.Ctx)
	if err != nil {
		return err
	}
	fmt.Fprintln(c.App.Writer, "Cluster ID:", escape.Line(cluster.Cluster))
	return nil
}

// awaitBrokers is 'cub kafka-ready'.
func awaitBrokers(c *cli.Context, a arguments) error {
	if len(a.words) != 3 || a.words[0] != "kafka-ready" {
		return fmt.Errorf("%w anything but kafka-ready -b HOST:PORT BROKERS SECONDS", errUnsupported)
	}
	want, brokersErr := strconv.Atoi(a.words[1])
	seconds, secondsErr := strconv.ParseUint(a.words[2], 10, 31)
	if brokersErr != nil || secondsErr != nil {
		return fmt.Errorf("kafka-ready %q %q: want the numbers of brokers and of seconds", a.words[1], a.words[2])
	}
	settings, err := clientSettings(c, a)
	if err != nil {
		return err
	}
	var found kadm.BrokerDetails
	repeat(c.Context, time.Duration(seconds)*time.Second, func() bool {
		var s *connection.Session
		if s, err = connection.OpenWith(c.Context, settings, connection.ReachTimeout); err == nil {
			defer s.Close()
			found, err = s.Admin.ListBrokers(s.Ctx)
		}
		return err == nil && len(found) >= want
	})
	if len(found) < want {
		fmt.Fprintf(c.App.ErrWriter, "Expected %d brokers but found only %d.\n", want, len(found))
		return cmp.Or(err, fmt.Errorf("only the brokers %v are there; the logs of the others say why", found.NodeIDs()))
	}
	return err
}

// printAPIVersions is kafka-broker-api-versions. Like that tool, it does not wait for a broker, and
// succeeds even if a broker cannot be reached at its advertised address.
func printAPIVersions(c *cli.Context, a arguments) error {
	settings, err := clientSettings(c, a)
	if err != nil {
		return err
	}
	s, err := connection.OpenWith(c.Context, settings, connection.ReachTimeout)
	if err != nil {
		return err
	}
	defer s.Close()
	// The metadata comes from the bootstrap server, since only its address is known to work here.
	var brokers []kmsg.MetadataResponseBroker
	for _, seed := range s.Client.SeedBrokers() {
		var response *kmsg.MetadataResponse
		if response, err = (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(s.Ctx, seed); err == nil {
			brokers = response.Brokers
			break
		}
	}
	for _, b := range brokers {
		name := fmt.Sprintf("%s:%d (id: %d rack: %s isFenced: false)", b.Host, b.Port, b.NodeID, *cmp.Or(b.Rack, new("null")))
		fmt.Fprintf(c.App.Writer, "%s -> %s\n", escape.Line(name), describeAPIs(s, b.NodeID))
	}
	return err
}

func describeAPIs(s *connection.Session, broker int32) string {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "kraftgo", "client"
	response, err := request.RequestWith(s.Ctx, s.Client.Broker(int(broker)))
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return "ERROR: " + escape.Line(err.Error())
	}
	var lines []string
	for _, api := range response.ApiKeys {
		versions := strconv.Itoa(int(api.MinVersion))
		if api.MaxVersion > api.MinVersion {
			versions += fmt.Sprint(" to ", api.MaxVersion)
		}
		name := cmp.Or(message.Name(wire.APIKey(api.ApiKey)), "UNKNOWN")
		lines = append(lines, fmt.Sprintf("\t%s(%d): %s [usable: %d]", name, api.ApiKey, versions, api.MaxVersion))
	}
	return "(\n" + strings.Join(lines, ",\n") + "\n)"
}
