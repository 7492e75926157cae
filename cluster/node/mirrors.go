package node

import (
	"context"
	"errors"
	"net"

	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cluster/mirror"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
)

// openMirrors starts the mirrors, which need the partitions, the coordinators and the handlers of requests.
func (n *Node) openMirrors(handlers *api.Broker) {
	o := mirror.Options{
		Broker: n.dir.Broker, Log: n.log, Settings: handlers.Settings, Secrets: n.connections.secrets, Partitions: n.partitions.manager,
		Groups: n.coordinators.groups, Controller: n.controlPlane.controller, ProducerIDs: n.coordinators.producerIDs,
		Await: n.metadata.WaitPublished, Call: n.connections.client.Mirror, CreateTopics: handlers.AutoCreateTopics, MemoryBytes: memory.Limit(),
		Registry: handlers.Registry.Transport(), Duties: n.duties,
	}
	if dial := n.testHooks.Dial; dial != nil {
		o.Dial = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	}
	s := mirror.New(n.run.ctx, o)
	handlers.Mirrors = func(ctx context.Context, request string, by api.MirrorCaller) (string, error) {
		return s.Serve(ctx, request, mirror.Caller(by))
	}
	n.metrics.AddMirrorMetrics(s.Stats)
	n.mirrors.Store(s)
	n.run.background.Go(s.Run)
}

// serveMirrorCall serves a call of the controller about a mirror.
func (n *Node) serveMirrorCall(ctx context.Context, request []byte) ([]byte, error) {
	s := n.mirrors.Load()
	if s == nil {
		return nil, errors.New("this broker does not serve clients yet")
	}
	return s.ServeBroker(ctx, request)
}
