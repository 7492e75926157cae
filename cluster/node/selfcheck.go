package node

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// lastingDelay is how long a delay that the cluster does not end by itself lasts before the health has it.
const lastingDelay = 10 * time.Second

// selfCheck connects the meter of a node with its other parts and with reports.
type selfCheck struct{ n *Node }

// start begins the measurements. They end when the node begins to stop.
func (c selfCheck) start() {
	n := c.n
	n.run.background.Go(func() { n.meter.Run(n.run.ctx, c.onlineDirs) })
	n.run.background.Go(func() { n.meter.RunLink(n.run.ctx, n.dir.Broker, n.metadata.Image, n.connections.client.PingLink) })
	publish(n, problems.Speed, c.status)
	n.metrics.AddSetAsideMetric(c.countAside)
}

func (c selfCheck) onlineDirs() (paths []string) {
	for _, d := range c.n.partitions.storage.Directories() {
		if d.Err == nil {
			paths = append(paths, d.Path)
		}
	}
	return paths
}

// countAside returns how many live brokers are set aside for being slow.
func (c selfCheck) countAside() int { return len(slowBrokersOf(c.n.metadata.Image())) }

// quorumState returns nil unless this node is the controller. The other nodes may know outdated voters.
func (c selfCheck) quorumState() *metrics.QuorumState {
	status, err := c.n.quorum.Status()
	if err != nil || !status.SelfLeads {
		return nil
	}
	image := c.n.metadata.Image()
	s := &metrics.QuorumState{IsStuck: c.n.controlPlane.supervisor.StuckFor() >= lastingDelay}
	for _, member := range status.Members {
		if !member.Votes {
			continue
		}
		s.Voters++
		b := image.BrokerByDirectory(member.ID)
		isSilent := time.Since(status.Progress[member.ID].LastAnsweredRequest) > lastingDelay
		if member.ID != c.n.dir.ID && (b == nil || b.Fenced || isSilent) {
			s.Down++
		}
	}
	brokers := 0
	image.Brokers(func(*metadata.BrokerInfo) bool {
		brokers++
		return true
	})
	wanted := min(c.n.settings.atStart.Controller.Voters, brokers)
	if wanted%2 == 0 { // the controller keeps the number of voters odd
		wanted--
	}
	s.Missing = max(wanted-s.Voters, 0)
	return s
}

func (c selfCheck) status() (s measure.SpeedStatus) {
	hangs := c.n.partitions.directories.Hangs()
	if mutant.HideHungDisks.On() {
		hangs = nil
	}
	s.HungDirs = slices.DeleteFunc(c.onlineDirs(), func(dir string) bool { return hangs[dir] == 0 })
	supervisor := c.n.controlPlane.supervisor
	s.IsStuck = supervisor.StuckFor() >= lastingDelay
	for _, b := range supervisor.SlowBrokers() {
		if b.For >= lastingDelay {
			s.Slow = append(s.Slow, measure.SlowBroker{Broker: int32(b.Broker), Cause: string(b.Cause), Exemption: string(b.Exemption)})
		}
	}
	return s
}

// slowBrokersOf returns the live brokers that are set aside for being slow.
func slowBrokersOf(m *metadata.Image) (slow []wire.BrokerID) {
	for _, b := range m.Live() {
		if control.IsAside(m, b.Broker, control.FarSlower) {
			slow = append(slow, b.Broker)
		}
	}
	return slow
}
