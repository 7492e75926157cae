package calls

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// relayRequest is a client's request that another broker sends to the controller.
type relayRequest struct {
	id            metadata.RequestID
	caller        auth.Caller
	clientAddress string // the address of the client
	frame         []byte // the request as the client has sent it
}

// encode returns the message. The groups are at the end, if the caller has any list of them.
// Unknown groups are an empty list and a further byte.
func (q relayRequest) encode() []byte {
	b := wire.AppendString(wire.AppendUUID(nil, q.id), q.caller.Listener, true)
	b = wire.AppendString(b, q.clientAddress, true)
	b = wire.AppendBytes(b, q.frame, true)
	b = wire.AppendString(b, q.caller.Principal.Type, true)
	b = wire.AppendString(b, q.caller.Principal.Name, true)
	b = wire.AppendString(b, q.caller.Mechanism, true)
	b = wire.AppendBool(b, q.caller.UsesDelegationToken)
	if q.caller.Groups != nil {
		b = wire.AppendArrayLength(b, len(q.caller.Groups.Names()), true)
		for _, name := range q.caller.Groups.Names() {
			b = wire.AppendString(b, name, true)
		}
	}
	if q.caller.Groups.AreUnknown() {
		b = wire.AppendBool(b, true)
	}
	return b
}

func decodeRelay(b []byte) (q relayRequest, err error) {
	r := wire.NewReader(b)
	q.id, q.caller.Listener, q.clientAddress, q.frame = r.UUID(), r.String(true), r.String(true), r.Bytes(true)
	q.caller.Principal = auth.Principal{Type: r.String(true), Name: r.String(true)}
	q.caller.Mechanism, q.caller.UsesDelegationToken = r.String(true), r.Bool()
	if r.Err() == nil && r.Remaining() > 0 {
		var names []string
		for n := r.ArrayLength(true, false, 1); n > 0 && r.Err() == nil; n-- {
			names = append(names, r.String(true))
		}
		q.caller.Groups = auth.NewGroups(names...)
	}
	if r.Err() == nil && r.Remaining() > 0 && r.Bool() {
		q.caller.Groups = auth.UnknownGroups()
	}
	return q, r.Err()
}
