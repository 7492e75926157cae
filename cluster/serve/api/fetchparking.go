package api

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// readConditions has all that the result of a read depends on, apart from the target and its partition. A
// change wakes all parked targets of the session. Quotas, throttles and tiers are not here: they concern only
// records, and a parked target has none to get.
type readConditions struct {
	client  replica.SessionClient
	version int16
	// isLeadershipDoubtful is true for a consumer's fetch if the metadata of this broker may be too
	// old to serve it: other brokers may lead the requested partitions by now. See
	// [Broker.MayServeReads].
	isLeadershipDoubtful bool

	// These are set only for a consumer that has ACLs to pass, or that may be sent to a replica in its rack.
	rack     string
	isAlive  bool
	caller   auth.Caller
	metadata wire.Index
}

// checkConditions sets the conditions for the next read, and reports whether they are those under which the
// session's targets were parked. It must precede the read, so that a change during the read is found next time.
func (f *fetch) checkConditions() (areSame bool) {
	b, isConsumer := f.broker, f.follower == wire.NoBroker
	image := b.Controller.Image()
	f.conditions = readConditions{
		client:  replica.SessionClient{Follower: f.follower, BrokerEpoch: f.followerEpoch, ReadsCommitted: f.readCommitted},
		version: f.version, isLeadershipDoubtful: isConsumer && !b.MayServeReads(),
	}
	if c := &f.conditions; isConsumer && (b.Authorizer != nil || f.rack != "") {
		c.rack, c.isAlive, c.caller, c.metadata = f.rack, f.rack != "" && b.Alive(), f.request.Caller(), image.Index()
	}
	last, _ := f.session.Conditions.(*readConditions)
	return last != nil && *last == f.conditions
}

// findTargets sets the targets that the next read visits.
func (f *fetch) findTargets() {
	if !f.checkConditions() && !f.isFullFetch { // a full fetch parks nothing
		f.session.SetClient(f.conditions.client)
		f.session.Conditions = new(f.conditions)
	}
	if !f.hasReadOnce {
		f.session.CountFetch()
	}
	f.targets = f.session.Targets()
	if cap(f.results) < len(f.targets) {
		f.results = make([]fetched, len(f.targets))
	}
	f.results = f.results[:len(f.targets)]
}

// park parks a target for which the first read of a fetch has found nothing. A later read must not
// park: it tells the leader nothing of a follower.
func (f *fetch) park(o *fetched, t *replica.SessionTarget) {
	hasNews := o.size > 0 || o.isUnusual() || o.highWatermark != t.SentHighWatermark || len(o.description) > 0
	if hasNews || o.pending != nil || f.hasReadOnce || f.broker.neverParks {
		return
	}
	if f.rack != "" && f.hasNearFollower(o.partition) { // the consumer is sent there as soon as that has caught up
		return
	}
	o.isParked = f.session.Park(t, o.partition, o.role)
}
