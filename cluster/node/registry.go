package node

import (
	"context"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/cluster/mirror"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/registry"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// schemaRegistry is the schema registry of a node.
type schemaRegistry struct {
	service  atomic.Pointer[registry.Service] // nil: the node does not serve clients yet
	listener *registry.Listener               // nil: there is none
}

// open makes the registry serve the node's clients and other brokers.
func (r *schemaRegistry) open(n *Node, handlers *api.Broker) {
	s := registry.New(registry.Options{
		Broker: n.dir.Broker, Log: n.log, Settings: n.settings.Settings, Image: n.metadata.Image, CatchUp: handlers.CatchUp, Coordinator: n.coordinators.schemas,
		CreateTopic: func(ctx context.Context) error { return handlers.Cluster.CreateTopics(ctx, control.SchemasTopic) },
		Call:        n.connections.client.Registry, Access: handlers, Mirror: mirror.OfRegistry, CountInvalid: n.metrics.AddValidationMetrics(n.metadata.Image),
	})
	handlers.Registry = s
	r.service.Store(s)
}

// bindDefault binds the listener if the cluster has it by default. A node that joins knows that only from the metadata.
func (r *schemaRegistry) bindDefault(n *Node) error {
	if !control.WantsRegistry(n.metadata.Image()) || n.testHooks.Dial != nil {
		return nil
	}
	known := len(n.dir.Addresses)
	_, mayOpen := control.Founded(n.metadata.Image(), metadata.OpenRegistryKey)
	hasMoved, err := n.sockets.BindDefaultRegistry(n.config.Settings, n.dir.Addresses, mayOpen && n.config.OpensRegistry)
	if err != nil {
		n.log.Warn("could not open the listener of the schema registry; give it an address with --registry", "error", err)
	} else if hasMoved && !(n.config.Temporary && n.config.Join) {
		n.log.Warn("the port of the schema registry is taken by another process, so this node listens on another", "address", n.sockets.RegistryAddr)
	}
	if len(n.dir.Addresses) == known {
		return nil
	}
	return n.dir.Write()
}

// listen serves the listener, if there is one.
func (r *schemaRegistry) listen(n *Node) error {
	if n.sockets.Registry == nil {
		return nil
	}
	protection, err := n.security.RegistryProtection()
	if err != nil {
		return n.last.WithLastFlags(err)
	}
	r.listener, n.sockets.Registry = r.service.Load().Listen(n.clients.limits.LimitHTTP("registry", n.sockets.Registry), protection), nil
	return nil
}

func (r *schemaRegistry) close(ctx context.Context, n *Node) error {
	switch {
	case r.listener != nil:
		return r.listener.Close(ctx)
	case n.sockets.Registry != nil:
		return n.sockets.Registry.Close()
	}
	return nil
}

// serveCall serves a request that another broker has relayed.
func (r *schemaRegistry) serveCall(ctx context.Context, request []byte) ([]byte, error) {
	return r.service.Load().ServeBroker(ctx, request)
}

// schemaIDs are the ids of schemas that the metadata has reserved.
type schemaIDs struct {
	controller *calls.Client
	image      func() *metadata.Image
}

func (s schemaIDs) Reserved() (highest, skipped int32) { return control.ReservedSchemaIDs(s.image()) }

func (s schemaIDs) Reserve(ctx context.Context, above int32) (first, last int32, err error) {
	first, err = s.controller.ReserveSchemaIDs(ctx, above)
	return first, first - 1 + control.SchemaIDBlockSize, err
}
