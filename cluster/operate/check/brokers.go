package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// equalSettings are settings that should be the same on all brokers. Otherwise the result of a
// request depends on the broker that a client happens to reach.
var equalSettings = []string{
	"auto.create.topics.enable", "default.replication.factor", "num.partitions", operate.MinInSyncSetting, "message.max.bytes", "log.retention.ms", "log.retention.hours",
	"log.retention.bytes", "log.segment.bytes", "log.cleanup.policy", "unclean.leader.election.enable", "offsets.retention.minutes", "socket.request.max.bytes",
	"replica.lag.time.max.ms", "authorizer.class.name", "cluster.acls", config.ReplicationBucketURL,
	// Only the controller's values count, and any voter can become the controller.
	"broker.session.timeout.ms", config.BucketInterval, config.TierNewTopics, control.AsideSetting, "cluster.balance.enable", "cluster.voters", "cluster.replica.rebuild.ms",
	// These decide whether a client is let in, under which name, and what is recorded of it.
	"sasl.enabled.mechanisms", "sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.expected.audience", "sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.sub.claim.name",
	"sasl.kerberos.principal.to.local.rules", "ssl.client.auth", "ssl.principal.mapping.rules", "delegation.token.expiry.time.ms", "delegation.token.max.lifetime.ms",
	"audit.log.events", "console.read.only", "console.export.enable",
}

// numericValues returns the different values that a setting has on the brokers. Values that are no
// numbers are left out.
func (o *Observations) numericValues(name string) []int64 {
	found := map[int64]bool{}
	for _, settings := range o.BrokerSettings {
		if n, ok := values(settings).number(name); ok {
			found[n] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// assessBrokers adds the faults in the settings of each broker, and the settings that should be
// equal on all brokers and are not.
func (f *findings) assessBrokers(o *Observations) {
	for _, id := range slices.Sorted(maps.Keys(o.BrokerSettings)) {
		f.assessBrokerSettings(o, id, o.BrokerSettings[id])
	}
	for _, name := range equalSettings {
		byValue := map[string][]int32{}
		for _, id := range slices.Sorted(maps.Keys(o.BrokerSettings)) {
			value := o.BrokerSettings[id][name]
			byValue[value] = append(byValue[value], id)
		}
		if len(byValue) < 2 {
			continue
		}
		var parts []string
		for _, value := range slices.Sorted(maps.Keys(byValue)) {
			parts = append(parts, fmt.Sprintf("%q on %s", value, operate.FormatIDs(byValue[value])))
		}
		f.add(operate.Warning, "settings-differ", operate.NoBroker, fmt.Sprintf("the brokers have different values of %s", name), strings.Join(parts, ", "),
			fmt.Sprintf("give all of them the same: 'kraftgo config diff broker %d broker %d' shows where the values come from", byValue[slices.Min(slices.Collect(maps.Keys(byValue)))][0], byValue[slices.Max(slices.Collect(maps.Keys(byValue)))][0]))
	}
}

// assessBrokerSettings adds the settings of one broker that do not fit together, or do not fit the
// number of brokers. The same finding on several brokers is added once.
func (f *findings) assessBrokerSettings(o *Observations, id int32, settings values) {
	add := func(severity operate.Severity, kind operate.ProblemKind, text, why, next string) {
		if !slices.ContainsFunc(*f, func(p operate.Problem) bool { return p.Kind == kind && p.Text == text }) {
			f.add(severity, kind, id, text, why, next)
		}
	}
	lag, okLag := settings.number("replica.lag.time.max.ms")
	wait, okWait := settings.number("replica.fetch.wait.max.ms")
	if okLag && okWait && lag <= wait {
		add(operate.Critical, "lag-below-wait", "replicas leave and join the ISR all the time, while there is little to replicate",
			fmt.Sprintf("replica.lag.time.max.ms is %d, and a fetch of a follower may wait for replica.fetch.wait.max.ms, which is %d", lag, wait),
			o.howToSet("replica.lag.time.max.ms=30000")+", its default")
	}
	if url := settings[config.BucketURL]; settings[config.TierNewTopics] == "true" && (url == "" || url == config.NoBucket) {
		add(operate.Note, "tiering-without-bucket", "new topics are not tiered, although "+config.TierNewTopics+" is true",
			"the broker has no bucket", "start every node with --bucket and --bucket-key-file")
	}
	replicas, ok := settings.number("default.replication.factor")
	if !ok {
		return
	}
	least, ok := settings.number(operate.MinInSyncSetting)
	switch {
	case ok && least > replicas:
		add(operate.Warning, "default-min-isr-too-high", "min.insync.replicas is higher than the replication factor of new topics with default settings",
			fmt.Sprintf("it is %d, and default.replication.factor is %d: %s", least, replicas, whyMinInSyncTooHigh), fmt.Sprintf("'kraftgo config set brokers min.insync.replicas=%d'", max(1, replicas-1)))
	case replicas == 1 && len(o.Brokers) > 2:
		add(operate.Note, "default-single-replica", "new topics have one replica, unless a request asks for more",
			"default.replication.factor is 1", o.howToSet("default.replication.factor=3")+", or create topics with --replicas 3")
	case replicas > int64(len(o.Brokers)) && !o.IsKraftgo():
		add(operate.Critical, "default-replicas-too-many", "new topics with default settings cannot be created",
			fmt.Sprintf("default.replication.factor is %d, and there %s %s", replicas, plural.Pick(len(o.Brokers), "is", "are"), plural.Count(len(o.Brokers), "broker")), "start more brokers, or lower the setting")
	}
	// If there are too few brokers, Apache Kafka cannot create its internal topics. Brokers of
	// kraftgo give these topics as many replicas as they can, and so are not checked.
	for topic, prefix := range map[string]string{"__consumer_offsets": "offsets.topic.", "__transaction_state": "transaction.state.log."} {
		replicas, ok := settings.number(prefix + "replication.factor")
		if _, exists := o.Topics[topic]; ok && !exists && replicas > int64(len(o.Brokers)) && !o.IsKraftgo() {
			add(operate.Critical, "internal-replicas-too-many", "the brokers cannot create "+topic+", which groups or transactions need",
				fmt.Sprintf("%sreplication.factor is %d, and there %s %s", prefix, replicas, plural.Pick(len(o.Brokers), "is", "are"), plural.Count(len(o.Brokers), "broker")), "start more brokers, or lower the setting")
		}
	}
}

// howToSet returns how all brokers get a setting, written as NAME=VALUE, that Apache Kafka and
// release 0.2 read only at their start.
func (o *Observations) howToSet(pair string) string {
	if level := o.Features.Feature(operate.LevelFeature); level != nil && level.Finalized >= operate.LevelOfRunningSettings {
		return fmt.Sprintf("'kraftgo config set brokers %s'", escape.Argument(pair))
	}
	return "set " + pair + " in the settings file of each broker"
}

// assessRacks adds what is wrong with how the brokers are spread over hosts and racks, and the
// replicas over racks.
func (f *findings) assessRacks(o *Observations) {
	byRack, byHost := map[string][]int32{}, map[string][]int32{}
	for _, b := range o.Brokers {
		byRack[b.Rack] = append(byRack[b.Rack], b.ID)
		byHost[b.Host] = append(byHost[b.Host], b.ID)
	}
	for _, host := range slices.Sorted(maps.Keys(byHost)) {
		if len(byHost[host]) > 1 {
			f.add(operate.Note, "shared-host", operate.NoBroker, fmt.Sprintf("the brokers %s are on one machine, and fail together", operate.FormatIDs(byHost[host])),
				"they have the same host, "+host, "run each broker on a machine of its own, if this is not a test")
		}
	}
	if without := byRack[""]; len(without) > 0 && len(byRack) > 1 {
		f.add(operate.Warning, "rack-missing", operate.NoBroker, "some brokers have a rack, and others have none: "+operate.FormatIDs(without),
			"replicas are spread over racks only if all brokers have one", "give these brokers a rack: 'kraftgo start --data DIR --rack RACK', or broker.rack in their settings file")
		return
	}
	if len(byRack) < 2 {
		return
	}
	f.assessFollowerFetching(o)
	sizes := []string{}
	least, most := len(o.Brokers), 0
	for _, rack := range slices.Sorted(maps.Keys(byRack)) {
		n := len(byRack[rack])
		sizes = append(sizes, fmt.Sprintf("%s has %d", rack, n))
		least, most = min(least, n), max(most, n)
	}
	if most > least+1 {
		f.add(operate.Note, "racks-unbalanced", operate.NoBroker, "the racks have different numbers of brokers, so brokers in small racks get more replicas", strings.Join(sizes, ", "),
			"add brokers to the small racks")
	}
	var together health.PartitionGroup
	o.Topics.EachPartition(func(p kadm.PartitionDetail) {
		racks := map[string]bool{}
		for _, id := range p.Replicas {
			if b := o.Broker(id); b != nil {
				racks[b.Rack] = true
			}
		}
		if operate.SettledCount(p, o.Moves) > 1 && len(racks) == 1 {
			together.Add(operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}, nil)
		}
	})
	if len(together.Partitions) > 0 {
		p := together.Problem("rack-shared", operate.Warning, "%s "+together.Pick("has", "have")+" all replicas in one rack")
		p.Why, p.Next = "if that rack fails, "+together.Pick("it", "they")+" cannot be used", "'kraftgo reassign plan --racks --spread --out plan.json' plans moves, and 'kraftgo reassign apply plan.json' does them"
		*f = append(*f, p)
	}
}

// assessFollowerFetching is for a cluster with several racks. An operator who has set any selector has decided.
func (f *findings) assessFollowerFetching(o *Observations) {
	const setting = "replica.selector.class"
	for _, settings := range o.BrokerSettings {
		if settings[setting] == "" {
			f.add(operate.Note, "follower-fetching-off", operate.NoBroker, "consumers read from leaders in other racks, and clouds bill the traffic between zones",
				"the brokers are in several racks, and "+setting+" is not set", o.howToSet(setting+"="+config.RackAwareSelector)+", and give each consumer its zone as client.rack")
			return
		}
	}
}
