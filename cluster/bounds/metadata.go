package bounds

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// OfImage returns what the metadata and its replicas take on a broker.
func OfImage(m *metadata.Image, self wire.BrokerID) (used Bytes) {
	m.Topics(func(t *metadata.Topic) bool {
		used[Partitions] += TopicBytes + int64(len(t.Name))
		for i := range t.Partitions {
			used[Partitions] += partitionBytes(t.Partitions[i].Replicas, self)
		}
		return true
	})
	add := func(bytes int64) bool {
		used[Access] += bytes
		return true
	}
	m.ACLs(func(a *metadata.ACL) bool { return add(aclBytes(a)) })
	m.Credentials(func(c *metadata.Credential) bool { return add(credentialBytes(c)) })
	m.Quotas(func(q *metadata.Quotas) bool { return add(quotaBytes(q.Entity)) })
	m.DelegationTokens(func(t *metadata.DelegationToken) bool { return add(tokenBytes(t)) })
	for _, t := range []metadata.ResourceType{metadata.ResourceTopic, metadata.ResourceGroup, metadata.ResourceClientMetrics} {
		for _, name := range m.ConfigResources(t) {
			for key, value := range m.Config(metadata.Resource{Type: t, Name: name}) {
				add(accessBytes(name, key, value))
			}
		}
	}
	return used
}

// Growth is what a change of the metadata adds on a broker.
type Growth struct {
	Kind  Kind
	Bytes int64  // 0: the change must not be refused
	Topic string // one of those that it creates
}

// GrowthOf returns what the records of one request add to an image. Internal topics and changes of
// existing entries add nothing. Nor does a request that denies or removes something: it is refused as
// a whole or not at all, and it may be the remedy.
func GrowthOf(m *metadata.Image, self wire.BrokerID, records []metadata.Record) Growth {
	g := Growth{Kind: Access}
	var internal wire.TopicID // a topic's partitions follow its record
	for _, record := range records {
		switch r := record.(type) {
		case *metadata.TopicRecord:
			if control.InternalTopic(r.Name) {
				internal = r.ID
				continue
			}
			g.Topic = r.Name
			g.Bytes += TopicBytes + int64(len(r.Name))
		case *metadata.PartitionRecord:
			if r.Topic != internal {
				g.Kind = Partitions
				g.Bytes += partitionBytes(r.Replicas, self)
			}
		default:
			if takesAway(record) {
				return Growth{}
			}
			g.Bytes += newAccessBytes(m, record)
		}
	}
	return g
}

func takesAway(record metadata.Record) bool {
	switch r := record.(type) {
	case *metadata.ACL:
		return r.Permission == auth.PermissionDeny
	case *metadata.QuotaRecord:
		return r.Remove
	case *metadata.ConfigRecord:
		return r.Value == nil && r.Resource.Type > 0 // the other types are the controller's notes
	case *metadata.RemoveCredential:
		return true
	}
	return false
}

// newAccessBytes returns the size of the entry of the kind Access that a record creates, or 0.
func newAccessBytes(m *metadata.Image, record metadata.Record) int64 {
	switch r := record.(type) {
	case *metadata.ACL:
		return aclBytes(r)
	case *metadata.Credential:
		if len(m.CredentialsOf(r.User)) == 0 {
			return credentialBytes(r)
		}
	case *metadata.QuotaRecord:
		if m.QuotasOf(r.Entity) == nil {
			return quotaBytes(r.Entity)
		}
	case *metadata.DelegationToken:
		if m.DelegationToken(r.ID) == nil {
			return tokenBytes(r)
		}
	case *metadata.ConfigRecord:
		// Only these two types can have any name. Settings of topics and brokers are remedies.
		hasAnyName := r.Resource.Type == metadata.ResourceGroup || r.Resource.Type == metadata.ResourceClientMetrics
		if hasAnyName && len(m.Config(r.Resource)) == 0 {
			return accessBytes(r.Resource.Name, r.Name, *r.Value)
		}
	}
	return 0
}

func partitionBytes(replicas []wire.BrokerID, self wire.BrokerID) int64 {
	if slices.Contains(replicas, self) {
		return PartitionBytes + ReplicaBytes
	}
	return PartitionBytes
}

func accessBytes(texts ...string) int64 {
	bytes := int64(AccessBytes)
	for _, s := range texts {
		bytes += int64(len(s))
	}
	return bytes
}

func aclBytes(a *metadata.ACL) int64 { return accessBytes(a.ResourceName, a.Principal, a.Host) }

func credentialBytes(c *metadata.Credential) int64 { return accessBytes(c.User) + int64(len(c.Salt)) }

func quotaBytes(e metadata.QuotaEntity) int64 {
	return accessBytes(e.User.Name, e.ClientID.Name, e.IP.Name)
}

func tokenBytes(t *metadata.DelegationToken) int64 {
	bytes := accessBytes(t.Owner.Name, t.Requester.Name)
	for _, p := range t.Renewers {
		bytes += accessBytes(p.Name)
	}
	return bytes
}

// AfterFailover returns what a coordinator, which has some bytes now, would have if it led all its
// replicas of its topic. A failover cannot be refused, so its memory must be free beforehand. t may be nil.
func AfterFailover(bytes int64, t *metadata.Topic, self wire.BrokerID) int64 {
	if t == nil {
		return bytes
	}
	var held, led, copies int64
	for i := range t.Partitions {
		p := &t.Partitions[i]
		copies = max(copies, int64(len(p.Replicas)))
		if slices.Contains(p.Replicas, self) {
			held++
		}
		if p.Leader == self {
			led++
		}
	}
	// A coordinator that hands its partitions over still has their state for a moment.
	return min(bytes*held/max(led, 1), bytes*copies)
}
