package api

import (
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
)

// MirrorCaller is the client of a request about mirrors.
type MirrorCaller struct {
	MayAlter          bool // the cluster
	MayDescribeQuotas bool
	MayDescribe       func(t auth.ResourceType, name string) bool                     // a topic or group
	OnChange          func(before *metadata.Image, _ []metadata.Record, result error) // writes the audit log
}

// mirrorTimeout bounds a request about mirrors. It is below relayTimeout.
const mirrorTimeout = 25 * time.Second

// serveMirror serves the tagged field with a request about mirrors, and returns that of the response.
func (b *Broker) serveMirror(r *listen.Request, request string, mayAlter bool) (string, *control.Refusal) {
	if b.Mirrors == nil {
		return "", nil
	}
	r.BeginWait()
	ctx, cancel := b.waitContext(r, mirrorTimeout)
	defer cancel()
	response, err := b.Mirrors(ctx, request, MirrorCaller{
		MayAlter:          mayAlter,
		MayDescribeQuotas: b.mayClusterQuietly(r, auth.DescribeConfigs),
		MayDescribe:       func(t auth.ResourceType, name string) bool { return b.mayQuietly(r, auth.Describe, t, name) },
		OnChange: func(before *metadata.Image, records []metadata.Record, result error) {
			b.Audit.logChange(r.Caller(), before, records, result)
		},
	})
	return response, refusalOf(err)
}

// MirrorServer serves a request about mirrors on the controller. Request and response are JSON.
type MirrorServer func(ctx context.Context, request string, by MirrorCaller) (response string, err error)

// needsNoMarker reports whether a partition is mirrored, and the producer has written nothing to it. A
// transaction may have such a partition, although its records were refused. The marker would take an offset
// of the source, or end a transaction of the source's producer with the same id.
func needsNoMarker(p *replica.Partition, producer wire.ProducerID) bool {
	log := p.Log()
	return p.Settings().Mirror != "" && !slices.ContainsFunc(log.OpenTransactions(), func(t storage.Producer) bool {
		return t.ID == producer && !log.EpochAt(max(t.TransactionStart, log.Start())).IsMirrored()
	})
}

// confirmNoMarker returns ErrNone if needsNoMarker also holds with the newest metadata, and this broker leads.
// Otherwise the topic may have become writable, and another leader may have records of the transaction.
func (b *Broker) confirmNoMarker(p *replica.Partition, producer wire.ProducerID) wire.ErrorCode {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if b.CatchUp(ctx) != nil || control.MirrorOf(b.Controller.Image(), p.Name.Topic) == "" || !needsNoMarker(p, producer) {
		return wire.ErrNotLeaderOrFollower
	}
	return p.CheckLeads(wire.NoLeaderEpoch)
}

// describeMirrorChange is describeChange for a record about a mirror.
func describeMirrorChange(r *metadata.ConfigRecord) (event, what string, details []any) {
	switch {
	case r.Name == control.MirrorWritableKey && r.Value != nil:
		return eventTopics, "mirrored topic made writable", []any{"topic", r.Resource.Name, "state", *r.Value}
	case r.Name == control.MirrorDefinitionKey && r.Value != nil:
		return eventTopics, "mirror defined", []any{"mirror", r.Resource.Name, "definition", *r.Value}
	case r.Name == control.MirrorDefinitionKey:
		return eventTopics, "mirror deleted", []any{"mirror", r.Resource.Name}
	}
	return "", "", nil
}
