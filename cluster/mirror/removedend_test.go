package mirror_test

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// trimmingProxy stands before a node, and leaves the last batches out of fetch responses. The node
// then looks like Kafka before 4.0, whose cleaner can remove the last batches of a log.
type trimmingProxy struct {
	net.Listener
	to          string
	removedFrom atomic.Int64 // the offset from which batches are left out; 0: none is
}

// newSourceBehindProxy returns a site with one node, which advertises the address of the proxy.
func newSourceBehindProxy(t *testing.T) (*site, *trimmingProxy) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	p := &trimmingProxy{Listener: listener}
	s := newSite(t, 1, map[string]string{"advertised.listeners": "PLAINTEXT://" + p.Addr().String()}, func(c *cluster.Config) { p.to = c.Settings["listeners"] })
	go func() {
		for c, err := p.Accept(); err == nil; c, err = p.Accept() {
			go p.serve(c)
		}
	}()
	return s, p
}

func readFrame(c net.Conn) ([]byte, error) {
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(c, frame)
	return frame, err
}

func writeFrame(c net.Conn, frame []byte) error {
	_, err := c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err
}

func (p *trimmingProxy) serve(client net.Conn) {
	defer client.Close()
	server, err := net.Dial("tcp", p.to)
	if err != nil {
		return
	}
	defer server.Close()
	for {
		request, err := readFrame(client)
		if err != nil || writeFrame(server, request) != nil {
			return
		}
		response, err := readFrame(server)
		if err != nil {
			return
		}
		if key, version := binary.BigEndian.Uint16(request), binary.BigEndian.Uint16(request[2:]); kmsg.Key(key) == kmsg.Fetch {
			const headerBytes = 5 // the correlation id, and no tagged fields
			fetched := kmsg.FetchResponse{Version: int16(version)}
			if fetched.ReadFrom(response[headerBytes:]) != nil {
				return
			}
			p.trim(&fetched)
			response = fetched.AppendTo(response[:headerBytes:headerBytes])
		}
		if writeFrame(client, response) != nil {
			return
		}
	}
}

func (p *trimmingProxy) trim(response *kmsg.FetchResponse) {
	from := p.removedFrom.Load()
	for _, t := range response.Topics {
		for i := range t.Partitions {
			a, size := &t.Partitions[i], 0
			for h, err := batch.Parse(a.RecordBatches); err == nil && (from == 0 || int64(h.BaseOffset()) < from); h, err = batch.Parse(a.RecordBatches[size:]) {
				size += len(h)
			}
			a.RecordBatches = a.RecordBatches[:size]
		}
	}
}

func TestCompactedSourceWithoutItsLastBatches(t *testing.T) {
	t.Parallel()
	source, proxy := newSourceBehindProxy(t)
	target := newSite(t, 1, nil)
	source.create("t", 1, "cleanup.policy=compact", "delete.retention.ms=50")
	source.write("t", "kept=1")
	source.write("t", "gone=1")
	source.write("t", "gone")
	proxy.removedFrom.Store(1)
	target.mirror(source, operate.MirrorOptions{})
	target.awaitText("start 0: 0:kept=1 stable 3 end 3", func() string { return target.contents("t", false) })
	if text := target.differences(); text != "" {
		t.Errorf("verify finds %q, want nothing", text)
	}
	target.cutOver()
	if offset := target.write("t", "own=1"); offset != 3 {
		t.Errorf("a record gets offset %d, want 3, where the source ends", offset)
	}
}

func TestTombstoneAmongTheRemovedLastBatchesStopsThePartition(t *testing.T) {
	t.Parallel()
	source, proxy := newSourceBehindProxy(t)
	target := newSite(t, 1, nil)
	source.create("t", 1, "cleanup.policy=compact", "delete.retention.ms=50")
	source.write("t", "kept=1")
	source.write("t", "gone=1")
	target.mirror(source, operate.MirrorOptions{})
	target.awaitEqual(source, "t")
	target.pause()
	source.write("t", "gone")
	proxy.removedFrom.Store(1)
	target.resume()
	target.awaitText("1 keys that are deleted there have a value here, the first at offset 1", target.status)
	if text := target.contents("t", false); !strings.Contains(text, "1:gone=1") {
		t.Errorf("the topic has %s, want that it keeps its records", text)
	}
}
