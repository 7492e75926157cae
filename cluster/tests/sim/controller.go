package sim

import (
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	sessionTimeout    = time.Second
	heartbeatInterval = 200 * time.Millisecond
	controllerTick    = 50 * time.Millisecond
)

// controller is the simulated active controller. It decides with the same functions of
// metadata/control as cluster/broker/lifecycle.
type controller struct {
	world    *world
	state    *metadata.State
	log      []committed // the command with index n is log[n-1]
	sessions map[wire.BrokerID]session
	ticks    int     // number of calls of tick
	survey   *survey // the present survey, or nil

	transfers control.TransferWatch
}

// session is the time until which a registered broker counts as alive. Each heartbeat extends it.
type session struct {
	epoch wire.BrokerEpoch
	ends  time.Duration
}

// committed is a committed metadata command: its records, and the metadata after it was applied.
type committed struct {
	image   *metadata.Image
	records []metadata.Record
}

// onlyTerm is the term of all commands, since the simulated controller never fails.
const onlyTerm wire.Term = 1

func newController(w *world) *controller {
	c := &controller{world: w, state: metadata.NewState(), sessions: map[wire.BrokerID]session{}}
	var id wire.UUID
	w.fillRandom(id[:])
	c.change("new cluster", func(*metadata.Image) []metadata.Record { return control.CreateCluster(id.String(), 1) })
	return c
}

// image returns the metadata after the last command.
func (c *controller) image() *metadata.Image {
	if len(c.log) == 0 {
		return c.state.Image()
	}
	return c.log[len(c.log)-1].image
}

// change commits the records that plan returns for the present metadata, and sends them to the
// brokers. The parameter reason is for the trace. The command is encoded and decoded, as in the
// real log.
func (c *controller) change(reason string, plan func(*metadata.Image) []metadata.Record) {
	records := plan(c.image())
	if len(records) == 0 {
		return
	}
	if !c.world.comparesLogs {
		records = append(records, c.electEligible(c.image().With(records...))...)
	}
	command := metadata.Command{Term: onlyTerm, Records: records}
	command, err := metadata.DecodeCommand(command.AppendTo(nil))
	if err != nil {
		c.world.fail("metadata: %v", err)
		return
	}
	index := wire.Index(len(c.log) + 1)
	if _, err := c.state.Apply(index, onlyTerm, command); err != nil {
		c.world.fail("metadata: %v", err)
		return
	}
	c.log = append(c.log, committed{c.state.Image(), c.state.AppliedRecords()})
	for _, r := range records {
		c.world.log("meta %d %s: %T%+v", index, reason, r, brief(r))
		if p, ok := r.(*metadata.PartitionChange); ok && p.BumpLeaderEpoch && p.Leader != wire.NoBroker {
			c.world.result.Elections++
		}
	}
	for _, b := range c.world.brokers {
		if b.process != nil {
			c.sendCommands(b.process, 0)
		}
	}
}

// brief returns the part of a record that the trace shows. It leaves out values that could differ
// between two runs of a seed, such as pointers.
func brief(r metadata.Record) any {
	switch r := r.(type) {
	case *metadata.PartitionChange:
		return *r
	case *metadata.BrokerState:
		return *r
	case *metadata.ConfigRecord:
		if r.Value != nil {
			return r.Resource.Name + " " + r.Name + "=" + *r.Value
		}
		return r.Resource.Name + " " + r.Name
	case *metadata.RegisterBroker:
		return r.Broker
	}
	return ""
}

// sendCommands sends a broker the commands whose index is higher than the parameter from, but at
// most the newest three.
func (c *controller) sendCommands(p *process, from int) {
	from = max(from, len(c.log)-3)
	commands := c.log[from:]
	if c.world.missMetadata && c.world.random.IntN(2) == 0 {
		return // the broker gets the commands in the response to its next heartbeat
	}
	c.world.network.send(controllerID, p.broker.id, func() { p.learn(from, commands) })
}

// tick does the periodic work of the controller: it fences brokers whose session has ended, and
// elects leaders where necessary.
func (c *controller) tick() {
	w := c.world
	var expired []wire.BrokerID
	c.image().Brokers(func(b *metadata.BrokerInfo) bool {
		if s := c.sessions[b.Broker]; !b.Fenced && (s.epoch != b.Epoch || s.ends <= w.now) {
			expired = append(expired, b.Broker)
		}
		return true
	})
	for _, id := range expired {
		c.change("session", func(m *metadata.Image) []metadata.Record { return control.Fence(m, id, false) })
	}
	c.change("mend", control.SettlePartitions)
	c.change("transfers", func(m *metadata.Image) []metadata.Record { return c.transfers.Plan(time.Time{}.Add(w.now), m) })
	c.change("compare", c.electEligible)
	if c.ticks++; c.ticks%60 == 0 { // every 3 s
		c.change("balance", func(m *metadata.Image) []metadata.Record {
			records, _ := control.BalanceLeaders(m, 0, 1000)
			return records
		})
	}
	if c.ticks%10 == 0 { // every 500 ms
		c.electLeaderless()
	}
	w.schedule(controllerTick, c.tick)
}

// endSession ends the session of a broker that refuses connections, so that tick fences it.
func (c *controller) endSession(id wire.BrokerID, epoch wire.BrokerEpoch) {
	if s := c.sessions[id]; s.epoch == epoch {
		s.ends = 0
		c.sessions[id] = s
	}
}

// register handles a registration. It returns the new broker epoch, or false if the registration is
// refused.
func (c *controller) register(r metadata.RegisterBroker, damage control.Damage) (wire.BrokerEpoch, bool) {
	var refusal *control.Refusal
	c.change("register", func(m *metadata.Image) (records []metadata.Record) {
		records, _, refusal = control.Register(m, r, damage)
		return records
	})
	if refusal != nil {
		return 0, false
	}
	return c.image().Broker(r.Broker).Epoch, true
}

// handleHeartbeat handles a heartbeat. The parameter applied is the index of the last metadata
// command that the broker has applied. If wantUnfence is true, the controller unfences the broker,
// unless the broker is shutting down or has not applied its own registration yet. The index of this
// registration is the broker epoch. The result known is false if the broker is not registered with
// the given epoch.
func (c *controller) handleHeartbeat(id wire.BrokerID, epoch wire.BrokerEpoch, applied int, wantUnfence bool) (known bool) {
	b := c.image().Broker(id)
	if b == nil || b.Epoch != epoch {
		return false
	}
	c.sessions[id] = session{epoch, c.world.now + sessionTimeout}
	if wantUnfence && b.Fenced && !b.ShuttingDown && applied >= int(b.Epoch) {
		c.change("unfence", func(m *metadata.Image) []metadata.Record { return control.Unfence(m, id) })
	}
	return true
}

// alterISR handles a leader's proposal of an ISR. It returns the result for the partition, and the
// index of the last metadata command. ok is false if the whole request is refused.
func (c *controller) alterISR(id wire.BrokerID, epoch wire.BrokerEpoch, proposal control.AlterISR) (answer control.AlteredISR, index int, ok bool) {
	before := c.image()
	defer func() {
		if t := before.TopicByID(proposal.Topic); ok && answer.Code == wire.ErrNone && t != nil {
			c.world.handleISRChange(id, t.Partitions[proposal.Partition].ISR, answer.ISR)
		}
	}()
	c.change("isr", func(m *metadata.Image) []metadata.Record {
		records, answers, refusal := control.AlterPartition(m, id, epoch, []control.AlterISR{proposal})
		if ok = refusal == nil; ok {
			answer = answers[0]
		}
		return records
	})
	return answer, len(c.log), ok
}

// electEligible plans the elections of eligible replicas. A live broker reports at once if it has
// applied all metadata, and is awaited otherwise.
func (c *controller) electEligible(m *metadata.Image) []metadata.Record {
	results := control.SurveyResults{}
	for _, q := range control.FindEligible(m) {
		for _, id := range q.Brokers {
			b, p := m.Broker(id), c.world.broker(id).process
			key := control.SurveyKey{Partition: q.Partition, Broker: id, Epoch: b.Epoch}
			switch {
			case !b.Live(), !c.world.comparesLogs:
				results[key] = control.ReplicaState{Unresponsive: true}
			case p != nil && p.epoch == b.Epoch && p.applied == len(c.log):
				results[key] = p.replicaState(q.Partition)
			}
		}
	}
	return control.ElectEligible(m, m, results)
}

// survey collects the states of the replicas of partitions that have no leader.
type survey struct {
	pending int // number of requests that have neither a response nor a timeout yet
	results control.SurveyResults
}

// electLeaderless elects leaders for partitions whose replicas may all have lost records. First it
// makes a survey, to find the most complete replica of each partition.
func (c *controller) electLeaderless() {
	unclean := c.world.permitsUnclean
	m := c.image()
	leaderless := control.FindLeaderless(m, unclean)
	if len(leaderless) == 0 || c.survey != nil {
		return
	}
	s := &survey{results: control.SurveyResults{}}
	c.survey = s
	// This function is called once for each request, after the response or the timeout. The last
	// call ends the survey and elects the leaders.
	countFinishedRequest := func() {
		if s.pending--; s.pending > 0 {
			return
		}
		c.survey = nil
		c.change("recover", func(m *metadata.Image) []metadata.Record {
			records := control.ElectLeaderless(m, unclean, s.results)
			c.world.excuseLosses(records)
			return records
		})
	}
	for _, l := range leaderless {
		for _, id := range l.LiveReplicas {
			s.pending++
			epoch := m.Broker(id).Epoch
			p := c.world.broker(id).process
			c.world.network.sendRequest(nil, request{from: controllerID, to: id, timeout: 500 * time.Millisecond, onTimeout: countFinishedRequest, serve: func(reply func(func())) {
				if p == nil || p.epoch != epoch {
					return
				}
				state := p.replicaState(l.Partition)
				reply(func() {
					s.results[control.SurveyKey{Partition: l.Partition, Broker: id, Epoch: epoch}] = state
					countFinishedRequest()
				})
			}})
		}
	}
}
