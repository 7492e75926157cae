package quota

import "github.com/kraftgo/kraftgo/metadata"

// The quotas, by the keys that Kafka stores them under.
const (
	ProduceBytes       = "producer_byte_rate"       // bytes a second
	FetchBytes         = "consumer_byte_rate"       // bytes a second
	RequestPercentage  = "request_percentage"       // of the time of one processor
	ControllerMutation = "controller_mutation_rate" // partitions created or deleted a second
	ConnectionRate     = "connection_creation_rate" // new connections a second, of an address
)

// Limit is the quota that has effect for a client, and the clients that share it.
type Limit struct {
	Rate float64
	// Entity stands for the clients that share the rate: all clients for which Resolve returns the
	// same Entity. It is equal to SetOn, but has the names of this client in place of defaults. For
	// example, if the quota is for a user, all clients of that user share the rate.
	Entity metadata.QuotaEntity
	// SetOn is the entity for which an operator has set the quota. It may be a default.
	SetOn metadata.QuotaEntity
}

// Resolve returns the limit that a quota sets for a client, or false if there is none. The
// parameter key is one of the keys above. If several quotas are set for the client, the first of
// these has effect, as in Kafka: the quota for the user with the client id, the user with the
// default client id, the user, the default user with the client id, the default user with the
// default client id, the default user, the client id, the default client id.
func Resolve(m *metadata.Image, key, user, clientID string) (Limit, bool) {
	if m.QuotaCount() == 0 {
		return Limit{}, false
	}
	named := func(name string) metadata.QuotaEntityPart { return metadata.QuotaEntityPart{Set: true, Name: name} }
	defaultPart := metadata.QuotaEntityPart{Set: true, Default: true}
	unsetPart := metadata.QuotaEntityPart{}
	for _, e := range [...]metadata.QuotaEntity{
		{User: named(user), ClientID: named(clientID)},
		{User: named(user), ClientID: defaultPart},
		{User: named(user), ClientID: unsetPart},
		{User: defaultPart, ClientID: named(clientID)},
		{User: defaultPart, ClientID: defaultPart},
		{User: defaultPart, ClientID: unsetPart},
		{User: unsetPart, ClientID: named(clientID)},
		{User: unsetPart, ClientID: defaultPart},
	} {
		rate, ok := m.QuotasOf(e).Value(key)
		if !ok {
			continue
		}
		limit := Limit{Rate: rate, SetOn: e}
		if e.User.Set {
			limit.Entity.User = named(user)
		}
		if e.ClientID.Set {
			limit.Entity.ClientID = named(clientID)
		}
		return limit, true
	}
	return Limit{}, false
}
