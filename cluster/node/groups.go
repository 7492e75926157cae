package node

import (
	"context"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/cluster/admin/lag"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cluster/remote/backup"
	"github.com/kraftgo/kraftgo/cluster/serve/schedules"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/journal"
	"github.com/kraftgo/kraftgo/coordinator/registry"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/transactions"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

// coordinators has the coordinators of consumer groups, transactions and schemas, and the store with
// their state.
type coordinators struct {
	store        *kv.Store
	journal      *journal.Journal
	confirmer    *confirmer
	groups       *groups.Coordinator
	transactions *transactions.Coordinator
	schemas      *registry.Coordinator
	producerIDs  *lifecycle.ProducerIDs
	groupTopics  latestGroupTopics
	knownTopics  topicsAtCoordinators // of all brokers to which this one has added partitions of transactions
}

// openCoordinators opens the coordinators. They serve no group and no transaction until a
// leadershipObserver notifies them of a partition that this broker leads.
func (n *Node) openCoordinators() (err error) {
	open := n.testHooks.OpenOffsets
	if open == nil {
		open = func() (*kv.Store, error) {
			return kv.OpenWithReserve(filepath.Join(n.config.Data, "offsets"), n.run.fail, n.partitions.firstRoom.MakeRoom)
		}
	}
	if n.coordinators.store, err = open(); err != nil {
		return err
	}
	n.coordinators.journal = journal.New(n.partitions.manager, n.partitions.directories.CoordinatorRepairs())
	n.coordinators.confirmer = newConfirmer(n)
	n.coordinators.groups = groups.New(groups.Options{
		Journal: n.coordinators.journal, Store: n.coordinators.store, Log: n.log, AgreedTime: n.clock.Now, Duties: n.duties,
		Partitions: func() int {
			if t := n.metadata.Image().Topic(control.OffsetsTopic); t != nil {
				return len(t.Partitions)
			}
			return 0
		},
		Topic: func(name string) wire.TopicID {
			m := n.metadata.Image()
			if t := m.Topic(name); t != nil {
				return t.ID
			}
			id, _ := control.ReservedID(m, name) // if it is unreadable, IsSaving keeps the offsets
			return id
		},
		IsReserved: func(id wire.TopicID) bool {
			m := n.metadata.Image() // it may be newer than that of Topics
			return m.TopicByID(id) != nil || slices.Contains(control.ReservedIDs(m), id)
		},
		IsSaving: func(id wire.TopicID) bool {
			m := n.metadata.Image()
			return backup.IsSaving(m, id) || m.TopicByID(id) == nil && control.LacksReservedIDs(m)
		},
		Topics: n.coordinators.groupTopics.get,
		GroupSettings: func(group string) map[string]string {
			return n.metadata.Image().Config(metadata.Resource{Type: metadata.ResourceGroup, Name: group})
		},
		ShareLeaders: &n.shares, LogEnds: n.shares.logEnds, MaxShareStates: maxShareStates(memory.Limit()),
		WideMembers: n.shares.wideMembers,
		CatchUp:     n.catchUpMetadata,
		MayServe:    n.agent.Load().MayServeReads,
		Confirm:     n.coordinators.confirmer.confirm,
		Config:      groupConfig(&n.settings.atStart.Groups),
	})
	client, id := n.connections.client, n.dir.Broker
	n.coordinators.producerIDs = lifecycle.NewProducerIDs(func(ctx context.Context) (wire.ProducerID, error) { return client.AllocateProducerIDs(ctx, id) })
	n.openTransactions()
	n.coordinators.schemas = registry.New(registry.Options{
		Topic: control.SchemasTopic, Journal: n.coordinators.journal, Store: n.coordinators.store, Log: n.log, Duties: n.duties,
		MayServe: n.agent.Load().MayServeReads, Confirm: n.coordinators.confirmer.confirm, IDs: schemaIDs{client, n.metadata.Image},
	})
	return nil
}

// newLagMonitor returns the monitor of the groups that this broker coordinates.
func (n *Node) newLagMonitor() *lag.Monitor {
	// Both methods with the name Unread return how many records are still to be read.
	return lag.New(lag.Options{
		Broker: n.dir.Broker, Image: n.metadata.Image, Committed: n.committedForLags, Assignments: n.coordinators.groups.Assignments,
		Local: n.partitions.manager.Unread, Remote: n.connections.client.Unread, Stopping: n.run.ctx, Duties: n.duties,
	})
}

// coordinatorOf returns the coordinator that keeps its state in a topic; nil: the topic belongs to
// none.
func (c *coordinators) coordinatorOf(topic string) shard.ReplicaWatcher {
	switch topic {
	case control.OffsetsTopic:
		return c.groups
	case control.TransactionTopic:
		return c.transactions
	case control.SchemasTopic:
		return c.schemas
	}
	return nil
}

// leadershipObserver notifies a coordinator when this broker begins or ceases to lead a partition
// of the topic in which the coordinator keeps its state. It does the same for the service of schedule
// topics. It implements [replica.Observer].
type leadershipObserver struct {
	coordinators *coordinators
	schedules    *atomic.Pointer[schedules.Service]
}

// Added implements [replica.Observer].
func (o leadershipObserver) Added(p *replica.Partition) {
	if c := o.coordinators.coordinatorOf(p.Name.Topic); c != nil {
		c.LogOpened(p.ID, p.Log().End())
	}
}

// Leads implements [replica.Observer]. It is called when this broker leads the partition.
func (o leadershipObserver) Leads(p *replica.Partition, epoch wire.LeaderEpoch) {
	if c := o.coordinators.coordinatorOf(p.Name.Topic); c != nil {
		c.StartLeading(p.ID, epoch)
	}
	o.schedules.Load().PartitionChanged(p)
}

// DoesNotLead implements [replica.Observer]. It is called when this broker does not lead the
// partition.
func (o leadershipObserver) DoesNotLead(p *replica.Partition) {
	if c := o.coordinators.coordinatorOf(p.Name.Topic); c != nil {
		c.StopLeading(p.ID)
	}
	o.schedules.Load().PartitionChanged(p)
}
