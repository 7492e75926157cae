package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// A cluster is founded with defaults of its own for some broker settings. They take the place of
// the defaults in the table of settings, and no config request changes them. They are stored with
// [metadata.ResourceCluster].

// The settings that protect a secure cluster.
const (
	ACLsSetting       = "cluster.acls"
	SuperUsersSetting = "super.users"
)

var (
	protectionSettings = []string{ACLsSetting, SuperUsersSetting}
	allBrokers         = metadata.Resource{Type: metadata.ResourceBroker}
	wholeCluster       = metadata.Resource{Type: metadata.ResourceCluster}
)

// Founded returns the value of a broker setting with which the cluster was founded.
func Founded(m *metadata.Image, name string) (value string, ok bool) {
	// Release 0.4 stored true. That harms some clients, so only an operator's value counts.
	if name == "client.metrics.enable" {
		return "", false
	}
	// A node reads its protection also before the migration has moved it from where release 0.2 kept it.
	if value, ok = m.Config(wholeCluster)[name]; !ok && isProtection(allBrokers, name) {
		value, ok = m.Config(allBrokers)[name]
	}
	return value, ok
}

// ReplicasSetting is the setting for the number of replicas of a topic that names none.
const ReplicasSetting = "default.replication.factor"

// TargetReplicasSynonym is the synonym of [ReplicasSetting] with the number to which default topics grow. Only a
// broker that reports a lower number has it.
const TargetReplicasSynonym = "kraftgo.target.replication.factor"

// ReportedValues is [Settings.BrokerValues] for clients. Programs create topics with the default number of replicas
// that they have read, so the only broker of a cluster reports 1 unless an operator has set the number.
func (s Settings) ReportedValues(m *metadata.Image, k *config.Key) []Value {
	values := s.BrokerValues(m, k)
	if k.Name != ReplicasSetting || values[0].Source != SourceDefault || values[0].Value == "1" {
		return values
	}
	registered := 0
	m.Brokers(func(*metadata.BrokerInfo) bool { registered++; return true })
	if registered != 1 {
		return values
	}
	return []Value{{Name: k.Name, Value: "1", Source: SourceDefault}, {Name: TargetReplicasSynonym, Value: values[0].Value, Source: SourceDefault}}
}

// ConsoleSetting is the setting that turns a node's web console on.
const ConsoleSetting = "console.enable"

// Protect plans that every node enforces ACLs with these super users, unless it is started with
// other settings. Values that the cluster has already stay.
func Protect(m *metadata.Image, superUsers string) (records []metadata.Record) {
	for i, value := range []string{"enforced", superUsers} {
		if _, ok := Founded(m, protectionSettings[i]); !ok {
			records = append(records, &metadata.ConfigRecord{Resource: wholeCluster, Name: protectionSettings[i], Value: &value})
		}
	}
	return records
}

func isProtection(r metadata.Resource, name string) bool {
	return r == allBrokers && slices.Contains(protectionSettings, name)
}

// guardProtection decides about a request to set a setting, or to remove it (value nil), if the
// setting protects the cluster. Then isHandled is true, and nothing is to be changed. The request
// is accepted if it has the present value, since tools write back all defaults that they have read.
func guardProtection(m *metadata.Image, r metadata.Resource, name string, value *string) (isHandled bool, refusal *Refusal) {
	present, ok := Founded(m, name)
	if !ok || !isProtection(r, name) {
		return false, nil
	}
	if value == nil || config.Lookup(config.Broker, name).Canonical(*value) != present {
		refusal = refuse(wire.ErrInvalidRequest, "%s", config.NotDynamicMessage(name))
	}
	return true, refusal
}
