package e2e

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// One address opens more connections than the node has descriptors. Then the logs need more files
// than the node has kept free.
func TestLeakedConnectionsDoNotEndANode(t *testing.T) {
	tier.NeedsLinux(t, "loopback addresses other than 127.0.0.1")
	tier.Second(t)
	t.Parallel()
	p := startNodeWithPrefix(t, []string{"sh", "-c", `ulimit -n 512 && exec "$@"`, "sh"})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	earlier := goodClient(ctx, t, "good", kgo.SeedBrokers(p.clientAddr))
	earlier()
	leak := func(address string) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
		for range 550 {
			if c, err := dialer.DialContext(ctx, "tcp", address); err == nil {
				t.Cleanup(func() { c.Close() })
			}
		}
	}
	leak(p.clientAddr)
	wait.Until(t, "the health names the address", func() bool {
		out, _ := runKraftgo(t, "cluster", "health", "-b", p.clientAddr)
		return strings.Contains(out, "127.0.0.2")
	})
	leak(p.adminAddr)
	probe, err := (&http.Client{Timeout: time.Minute}).Get("http://" + p.adminAddr + "/healthz")
	if err != nil {
		t.Fatalf("a probe got %v, want a response", err)
	}
	probe.Body.Close()

	later, err := kgo.NewClient(kgo.SeedBrokers(p.clientAddr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer later.Close()
	const partitions = 120
	if _, err := kadm.NewClient(later).CreateTopic(ctx, partitions, 1, nil, "wide"); err != nil {
		t.Fatal(err)
	}
	var records []*kgo.Record
	for i := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: "wide", Partition: i})
	}
	if err := later.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	earlier()
}
