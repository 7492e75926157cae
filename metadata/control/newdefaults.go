package control

import (
	"fmt"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// MissingDefaultsReport is the name under which a broker returns [Settings.MissingDefaults] in DescribeConfigs, if
// it is requested by name.
const MissingDefaultsReport = "kraftgo.missing.defaults"

// NewDefault is a default of a new cluster that differs from Kafka's, or from that of an earlier release.
type NewDefault struct {
	Key     string // of [metadata.ResourceCluster], unless resource is set
	Effect  string // for an operator
	Setting string // the broker setting that shows whether an operator has overridden it; may be empty
	// WhyNot says why finalizing an upgrade leaves it off, and How turns it on. Without them, finalizing turns it on.
	WhyNot, How string

	value    string
	resource metadata.Resource
}

// Finalizing must refuse no working client, open no port and move no data.
const (
	refusesClients = "it can refuse clients"
	opensPort      = "it opens a port"
	movesData      = "it moves data"
)

// NewDefaults has all defaults with which a cluster is created.
var NewDefaults = []NewDefault{
	{Key: metadata.TwoInSyncKey, value: "true", Setting: MinInSyncSetting, Effect: "a minimum of two in-sync replicas for partitions with three or more"},
	{Key: ReplicasSetting, value: "3", Setting: ReplicasSetting, Effect: "a replication factor of 3 for new topics that name none"},
	{Key: AsideSetting, value: "true", Setting: AsideSetting, Effect: "the automatic demotion of slow brokers"},
	{Key: metadata.StrictCutOverKey, value: "true", Effect: "the refusal of a mirror's cut-over after which this cluster's defaults would delete records"},

	optionalSetting("cluster.balance.enable", "true", "the balancer", movesData),
	optionalSetting(SecondReplicaSetting, "60000", "an earlier rebuild of partitions with one of three replicas left", movesData),
	optionalSetting("cluster.memory.percent", "50", "memory limits that do not only warn", refusesClients),
	{
		Key: config.UnknownGroupsDeny, value: "true", Setting: config.UnknownGroupsDeny, Effect: "DENYs for groups that also apply to tokens without the groups claim",
		WhyNot: refusesClients, How: "start each node with --set " + config.UnknownGroupsDeny + "=true",
	},
	{
		Key: listenKey, resource: registryNotes, value: "true", Effect: "a listener for the schema registry",
		WhyNot: opensPort, How: "start each node with --registry HOST:PORT",
	},
	{
		Key: metadata.OpenRegistryKey, value: "true", Effect: "a schema registry on all addresses under 'kraftgo run'",
		WhyNot: opensPort, How: "start each node with --registry :9681",
	},
}

func optionalSetting(name, value, effect, whyNot string) NewDefault {
	pairWord := name + "=" + value
	how := fmt.Sprintf("'kraftgo config set brokers %s'", pairWord)
	return NewDefault{Key: name, value: value, Setting: name, Effect: effect, WhyNot: whyNot, How: how}
}

func (d NewDefault) record() *metadata.ConfigRecord {
	if d.resource == (metadata.Resource{}) {
		d.resource = wholeCluster
	}
	return &metadata.ConfigRecord{Resource: d.resource, Name: d.Key, Value: &d.value}
}

func (d NewDefault) isIn(m *metadata.Image) bool {
	_, ok := m.Config(d.record().Resource)[d.Key]
	return ok
}

// FoundedDefaults returns the records with [NewDefaults].
func FoundedDefaults() (records []metadata.Record) {
	for _, d := range NewDefaults {
		records = append(records, d.record())
	}
	return records
}

// MissingDefaults returns the keys of the [NewDefaults] that the cluster lacks, except those that an operator has
// overridden on this broker.
func (s Settings) MissingDefaults(m *metadata.Image) (keys []string) {
	for _, d := range NewDefaults {
		isOverridden := d.Setting != "" && s.BrokerValues(m, config.Lookup(config.Broker, d.Setting))[0].Source != SourceDefault
		if !d.isIn(m) && !isOverridden {
			keys = append(keys, d.Key)
		}
	}
	return keys
}

// adoptDefaults plans that an upgraded cluster gets those [NewDefaults] that need no decision of an operator.
func adoptDefaults(m *metadata.Image) (records []metadata.Record) {
	for _, d := range NewDefaults {
		if d.WhyNot == "" && !d.isIn(m) {
			records = append(records, d.record())
		}
	}
	return records
}
