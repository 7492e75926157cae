package node

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// changeLog logs changes of the cluster: topics, settings, and brokers that join, leave or shut
// down. Only the controller logs them, so that each change is in the log of one node.
type changeLog struct {
	log  *slog.Logger
	term atomic.Int64 // the term in which this node is the controller; 0: it is not

	// Only the goroutine that publishes images uses these fields.
	last   *metadata.Image
	joined map[wire.BrokerID]bool // brokers that have joined; if one returns, it is logged as back
}

// maxLoggedTopics is how many of the topics that were created or deleted between two images get a
// log line of their own. Further topics are only counted.
const maxLoggedTopics = 10

// logChanges logs what has changed between the last image and the image m. The parameter records
// has these changes; nil: they are not known. The function must be called with all images in order.
func (l *changeLog) logChanges(m *metadata.Image, records []metadata.Record) {
	before := l.last
	l.last = m
	if before == nil || records == nil {
		l.joined = map[wire.BrokerID]bool{}
		m.Brokers(func(b *metadata.BrokerInfo) bool { l.joined[b.Broker] = true; return true })
		return
	}
	isController, topics := l.term.Load() != 0, 0
	for _, r := range records {
		switch r := r.(type) {
		case *metadata.BrokerState:
			l.logBroker(isController, before, m, r)
		case *metadata.UnregisterBroker:
			delete(l.joined, r.Broker)
			if isController {
				l.log.Info("broker removed", "broker", r.Broker)
			}
		case *metadata.TopicRecord:
			topics++
			if t := m.TopicByID(r.ID); isController && topics <= maxLoggedTopics && t != nil && len(t.Partitions) > 0 {
				l.log.Info("topic created", "topic", r.Name, "partitions", len(t.Partitions), "replicas", len(t.Partitions[0].Replicas))
			}
		case *metadata.RemoveTopic:
			topics++
			if t := before.TopicByID(r.Topic); isController && topics <= maxLoggedTopics && t != nil {
				l.log.Info("topic deleted", "topic", t.Name)
			}
		case *metadata.PartitionRecord:
			// A command may add several partitions. There is one log line for all of them, at the
			// record of the first.
			if t := before.TopicByID(r.Topic); isController && t != nil && int(r.Partition) == len(t.Partitions) {
				l.log.Info("partitions added", "topic", t.Name, "partitions", len(m.TopicByID(r.Topic).Partitions))
			}
		case *metadata.ConfigRecord:
			if isController && r.Resource.Type > metadata.ResourceBalance { // not the notes of the balancer and of mirrors
				l.logSetting(r)
			}
		}
	}
	if more := topics - maxLoggedTopics; isController && more > 0 {
		l.log.Info("more topics created or deleted", "topics", more)
	}
}

// logBroker logs that a broker has joined, is back or shuts down. The parameter last is the image
// before the change.
func (l *changeLog) logBroker(isController bool, last, m *metadata.Image, r *metadata.BrokerState) {
	oldInfo, newInfo := last.Broker(r.Broker), m.Broker(r.Broker)
	if newInfo == nil || r.Fenced {
		return // the code that fences a broker logs the reason
	}
	switch {
	case r.ShuttingDown && isController:
		l.log.Info("broker shuts down", "broker", r.Broker)
	case r.ShuttingDown || oldInfo != nil && !oldInfo.Fenced: // it was unfenced already
	case isController && l.joined[r.Broker]:
		l.log.Info("broker is back", "broker", r.Broker, "address", newInfo.Internal)
	case isController:
		l.log.Info("broker has joined", "broker", r.Broker, "address", newInfo.Internal)
	}
	l.joined[r.Broker] = true
}

// logSetting logs a setting that was changed or removed. The values of sensitive settings are
// hidden.
func (l *changeLog) logSetting(r *metadata.ConfigRecord) {
	scope, resource := config.Topic, "topic"
	switch r.Resource.Type {
	case metadata.ResourceBroker:
		scope, resource = config.Broker, "broker"
	case metadata.ResourceCluster:
		scope, resource = config.Broker, "cluster"
	case metadata.ResourceGroup:
		scope, resource = config.Group, "group"
	case metadata.ResourceClientMetrics:
		scope, resource = config.ClientMetrics, "client-metrics"
	}
	name := r.Resource.Name
	if scope == config.Broker && name == "" {
		name = "all"
	}
	if r.Value == nil {
		l.log.Info("setting removed", resource, name, "setting", r.Name)
		return
	}
	value := *r.Value
	k := config.Lookup(scope, strings.TrimPrefix(r.Name, metadata.KeptPrefix))
	if k == nil || k.Sensitive() {
		value = "[hidden]"
	}
	l.log.Info("setting changed", resource, name, "setting", r.Name, "value", value)
	if k != nil && k.WhyNoEffect(*r.Value) != "" {
		l.log.Warn("a setting is not honored", resource, name, "setting", r.Name, "reason", k.WhyNoEffect(*r.Value))
	}
}

// leadershipLossReason returns the probable reason why this node is not the controller any more.
// The parameter term is the last term in which it was the controller.
func (n *Node) leadershipLossReason(term wire.Term) string {
	if n.run.ctx.Err() != nil {
		return "the node stops"
	}
	if now := n.quorum.Term(); now > term {
		return fmt.Sprintf("another node stands for election, or was elected, in term %d", now)
	}
	return "it has stepped down, or has not reached a majority of the voters in time"
}
