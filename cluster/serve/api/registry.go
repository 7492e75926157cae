package api

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/wire"
)

// keyOfRegistry stands for the requests of the schema registry in the log of denials.
const keyOfRegistry wire.APIKey = -1

// serveRegistry serves the tagged field with a request to the schema registry, and returns that of the response.
func (b *Broker) serveRegistry(r *listen.Request, request string) string {
	r.BeginWait()
	ctx, cancel := b.waitContext(r, mirrorTimeout)
	defer cancel()
	return b.Registry.ServeClient(ctx, request, r.Caller())
}

// LogDenial logs that a caller of the schema registry may not do an operation.
func (b *Broker) LogDenial(c auth.Caller, op auth.Operation, on auth.Resource) {
	if image := b.imageWithACLs(); image != nil {
		b.Authorizer.denials.report(denial{c.Principal, c.Host, op, on, keyOfRegistry}, b.Authorizer.rules.Decide(image, c, op, on), groupDetails(c)...)
	}
}

// LogSchemaChange writes a change of the schema registry to the audit log.
func (b *Broker) LogSchemaChange(by auth.Caller, what string, details ...any) {
	b.Audit.loggerFor(eventSchemas).Info(what, append(authorDetails(by), details...)...)
}
