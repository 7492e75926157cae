package protection

import (
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// A controller of release 0.2 lets a config request remove the settings with which a secure cluster
// enforces ACLs. This file notices that, and puts them back.

// FoundedSuperUsers is the value of super.users with which a secure cluster is founded.
const FoundedSuperUsers = "User:" + adminUser

// protectionCheckInterval is how often the controller looks whether it can put the settings back.
const protectionCheckInterval = time.Second

// hasLostProtection reports whether the cluster was founded as a secure one, and its metadata does
// not make nodes enforce ACLs any more.
func (s *Security) hasLostProtection() bool {
	return s.authority != nil && len(control.Protect(s.opts.Image(), FoundedSuperUsers)) > 0
}

// RestoreProtection puts the lost settings back when this node is the controller, if the node
// itself enforces ACLs. Otherwise it only warns, since the clients of the cluster may have no ACLs
// by now. It returns when the node stops.
func (s *Security) RestoreProtection(controller *lifecycle.Controller, settings control.Settings) {
	if !api.EnforcesACLs(settings) {
		if s.hasLostProtection() {
			s.opts.Log.Warn("this cluster was created with --secure, but a config request has removed cluster.acls: every client that logs in may do everything. " +
				"Grant the users their permissions, and then restart each node once with --set cluster.acls=enforced")
		}
		return
	}
	tick := time.NewTicker(protectionCheckInterval)
	defer tick.Stop()
	for {
		if controller.IsActive() && s.hasLostProtection() {
			err := controller.Change(s.opts.Context, func(m *metadata.Image) []metadata.Record { return control.Protect(m, FoundedSuperUsers) })
			if err == nil {
				s.opts.Log.Warn("a config request had removed the settings that make the nodes of this secure cluster enforce ACLs, and they are restored; restart the nodes that have started since")
			}
		}
		select {
		case <-tick.C:
		case <-s.opts.Context.Done():
			return
		}
	}
}
