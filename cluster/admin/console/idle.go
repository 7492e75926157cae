package console

import (
	"html/template"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// Most of a session's memory is in its Kafka clients and templates. An idle session drops them, and is
// only a [sessionCore] until its next request. That request gets a new [session] for the same core, so
// no field changes under a goroutine that still has the old one.

const (
	// maxActiveSessions also bounds the connections of a console to the internal listeners.
	maxActiveSessions = 128
	activeTimeout     = time.Minute // an open page sends a request every few seconds
)

// withClients returns an active session. Its clients connect and log in at their first request.
func (core *sessionCore) withClients() (s *session, err error) {
	s = &session{sessionCore: core}
	s.templates = sync.OnceValue(func() *template.Template { return parseTemplates(core.root, core.base) })
	if s.kafka, err = kgo.NewClient(s.options...); err != nil {
		return nil, err
	}
	if s.registryKafka, err = kgo.NewClient(s.options...); err != nil {
		s.kafka.Close()
		return nil, err
	}
	s.admin, s.cluster, s.ownRegistry = kadm.NewClient(s.kafka), operate.NewClient(s.kafka), subjects.Through(s.registryKafka)
	return s, nil
}

func (s *session) closeClients() {
	s.kafka.Close()
	s.registryKafka.Close()
}

// activate returns the session with its clients, which it keeps until the caller calls release.
func (core *sessionCore) activate() (_ *session, err error) {
	all := &core.console.sessions
	all.mu.Lock()
	defer all.mu.Unlock()
	if err := core.ctx.Err(); err != nil {
		return nil, err
	}
	if core.active == nil {
		all.limitActiveLocked()
		if core.active, err = core.withClients(); err != nil {
			return nil, err
		}
	}
	core.holders++
	return core.active, nil
}

func (core *sessionCore) release() {
	core.console.sessions.mu.Lock()
	defer core.console.sessions.mu.Unlock()
	core.holders--
}

// limitActiveLocked makes room for another active session. Those that were used longest ago become
// idle, but those with a plan last, since a plan is lost with its clients.
func (all *sessions) limitActiveLocked() {
	active := slices.DeleteFunc(slices.Clone(all.list), func(o *sessionCore) bool { return o.active == nil })
	slices.SortFunc(active, compareLastUse)
	excess := len(active) + 1 - maxActiveSessions
	for _, dropsPlans := range []bool{false, true} {
		for _, o := range active {
			if excess > 0 && o.active != nil && o.holders == 0 && (dropsPlans || o.active.plans.isEmpty()) {
				o.deactivateLocked()
				excess--
			}
		}
	}
}

func (core *sessionCore) deactivateLocked() {
	if core.active == nil {
		return
	}
	core.console.sessions.running.Go(core.active.closeClients) // it may wait for the provider
	core.active = nil
	core.watch.mu.Lock()
	defer core.watch.mu.Unlock()
	core.watch.ends = nil // it has an entry for each partition
}

// expire ends the session, or makes it idle, if that is due. If the session stays active, expire returns
// it, and the caller must call release.
func (core *sessionCore) expire(now time.Time) *session {
	core.console.sessions.mu.Lock()
	defer core.console.sessions.mu.Unlock()
	unused := now.Sub(core.lastUsed)
	switch {
	case unused > idleTimeout, core.hasLogin && now.Sub(core.began) > maxSessionAge:
		core.end()
	case core.active == nil:
	case core.active.hasWork(), core.holders > 0, unused <= activeTimeout:
		core.holders++
		return core.active
	default:
		core.deactivateLocked()
	}
	return nil
}

// hasWork reports whether the user would miss something if the session became idle.
func (s *session) hasWork() bool {
	if !s.plans.isEmpty() || !s.cursors.isEmpty() {
		return true
	}
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	// 'kraftgo console' has one user, and its samples are the only history of a Kafka cluster.
	return len(s.watch.groups) > 0 || s.console.opts.OnToken != nil
}
