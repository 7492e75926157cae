package control

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// script runs one of the scripts in testdata/elect. Each command plans a change of the metadata,
// commits it, and prints the brokers and partitions that it changes.
//
//	brokers 3 [racks=(a,b,c)]          register and unfence brokers up to this id
//	topic t replicas=(1,2,3) [isr=(..)] [min=2] [settings]
//	                                   create a topic; each replicas=(..) makes one partition, and
//	                                   an isr=(..) after it sets the ISR of this partition
//	create t partitions=2 replicas=3   a client creates a topic; if the argument replicas is
//	                                   missing, a broker creates it automatically, with three
//	                                   replicas if there are enough brokers
//	more t to=4                        a client requests more partitions
//	set t min.insync.replicas=1        set a topic's setting, with all changes that follow from it
//	register 1 [lossy] [suspect=(t-0)] [dir=new] [static=2]
//	                                   a broker registers after a start; lossy and suspect: see
//	                                   Damage; dir=new: with a new log directory; static: with this
//	                                   min.insync.replicas in its configuration file
//	fence|unfence|shutdown|unregister 1
//	cordon|uncordon 3
//	isr t-0 to=(1,2)                   the partition leader requests an ISR
//	elect preferred|unclean [t-0 ...]
//	recover 1=(epoch,end[,suspect]) .. elect leaders for partitions without one: the controller
//	                                   requests the states of their live replicas, and these brokers
//	                                   respond with the last leader epoch and the end of the log
//	reassign [keep] [allow] t-0=(1,2) t-1=cancel t-2=empty
//	                                   keep: refuse another number of replicas;
//	                                   allow: unclean elections are allowed;
//	                                   empty: request an empty list of replicas
//	internal 2 wanted=3                automatically create the topic of offsets, with 2 partitions,
//	                                   and 3 replicas as soon as there are enough brokers
//	addmissing                         add replicas to topics that have fewer than their target
//	lost 1 2 [limit=3]                 replace the replicas on these brokers
//	settle                             complete reassignments and elect leaders where this is possible
//	balance [percent=10] [limit=2]     make preferred replicas leaders again
//	state                              print all brokers and partitions
//
// Leaders confirm each transfer at once. In the output, epoch=1/2 is the leader epoch and the partition epoch, and known=[1] is the
// LastKnownELR. "t wants 3 replicas" says that the target number of replicas of the topic t is now
// 3. "t wants 0 replicas" says that the topic has no target any more. "asked for t-0: [1 2]" has
// the brokers from which the controller requests replica states.
type script struct {
	*testState
	newLogDirs int // number of new log directories so far
}

func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/elect", func(t *testing.T, path string) {
		s := &script{testState: &testState{t: t, state: metadata.NewState()}}
		datadriven.RunTest(t, path, s.run)
	})
}

func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	m := s.image()
	switch d.Cmd {
	case "brokers":
		n, _ := strconv.Atoi(d.CmdArgs[0].Key)
		var racks []string
		for _, a := range d.CmdArgs[1:] {
			racks = a.Vals
		}
		for i := int(m.NextBrokerID()); i <= n; i++ {
			r := &metadata.RegisterBroker{Broker: wire.BrokerID(i), Directory: wire.UUID{byte(i)}, Generation: 1, LogDirs: []wire.UUID{{byte(i)}}}
			if i <= len(racks) {
				r.Rack = &racks[i-1]
			}
			s.commit(r, &metadata.BrokerState{Broker: r.Broker})
		}
		return s.brokers()
	case "topic":
		return s.topic(d)
	case "create":
		return s.create(t, d)
	case "more":
		count := 0
		d.ScanArgs(t, "to", &count)
		records, refusal := CreatePartitions(m, TopicRules{MaxPartitions: 100}, NewPartitions{Name: d.CmdArgs[0].Key, Count: int32(count)})
		return refusalText(refusal) + s.commitAndPrint(records)
	case "set":
		var records []metadata.Record
		for _, a := range d.CmdArgs[1:] {
			value := a.Vals[0]
			records = append(records, &metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: d.CmdArgs[0].Key}, Name: a.Key, Value: &value})
		}
		return s.commitAndPrint(append(records, AdaptToSettings(m, records)...))
	case "register":
		return s.register(d)
	case "fence":
		const shutdown = false
		return s.commitAndPrint(Fence(m, brokerArg(d), shutdown))
	case "unfence":
		return s.commitAndPrint(Unfence(m, brokerArg(d)))
	case "shutdown":
		return s.commitAndPrint(BeginShutdown(m, brokerArg(d)))
	case "unregister":
		records, refusal := Unregister(m, brokerArg(d))
		return refusalText(refusal) + s.commitAndPrint(records)
	case "isr":
		return s.isr(d)
	case "elect":
		return s.elect(d)
	case "recover":
		return s.electByStates(d)
	case "balance":
		percent, limit := 0, 1000
		d.MaybeScanArgs(t, "percent", &percent)
		d.MaybeScanArgs(t, "limit", &limit)
		records, more := BalanceLeaders(m, percent, limit)
		return fmt.Sprintf("more=%v\n", more) + s.commitAndPrint(records)
	case "state":
		return s.brokers() + s.partitions(nil)
	case "reassign":
		return s.reassign(d)
	case "cordon", "uncordon":
		value := map[string]string{"cordon": "*", "uncordon": ""}[d.Cmd]
		return s.commitAndPrint([]metadata.Record{&metadata.ConfigRecord{Resource: ownResource(brokerArg(d)), Name: config.CordonedLogDirs, Value: &value}})
	case "addmissing":
		return s.commitAndPrint(AddMissingReplicas(m))
	case "lost":
		limit := 1000
		d.MaybeScanArgs(t, "limit", &limit)
		var lost []wire.BrokerID
		for _, a := range d.CmdArgs {
			if len(a.Vals) == 0 {
				lost = append(lost, brokerID(a.Key))
			}
		}
		return s.commitAndPrint(ReplaceLostReplicas(m, lost, limit))
	case "internal":
		return s.internal(d)
	case "settle":
		return s.commitAndPrint(append(SettlePartitions(m), new(TransferWatch).Plan(time.Time{}, m)...))
	}
	d.Fatalf(t, "unknown command %s", d.Cmd)
	return ""
}

func refusalText(r *Refusal) string {
	if r == nil {
		return ""
	}
	return r.Error() + "\n"
}

func brokerArg(d *datadriven.TestData) wire.BrokerID { return brokerID(d.CmdArgs[0].Key) }

func brokerID(s string) wire.BrokerID {
	n, err := strconv.Atoi(s)
	if err != nil {
		panic(err)
	}
	return wire.BrokerID(n)
}

func brokerIDs(list []string) []wire.BrokerID {
	var out []wire.BrokerID
	for _, v := range list {
		out = append(out, brokerID(v))
	}
	return out
}

func partitionArg(name string) wire.TopicPartition {
	at := strings.LastIndexByte(name, '-')
	n, err := strconv.Atoi(name[at+1:])
	if err != nil {
		panic(err)
	}
	return wire.TopicPartition{Topic: name[:at], Partition: wire.Partition(n)}
}

func (s *script) topic(d *datadriven.TestData) string {
	name := d.CmdArgs[0].Key
	id := wire.TopicID{0xff, byte(s.image().TopicCount())}
	records := []metadata.Record{&metadata.TopicRecord{Name: name, ID: id}}
	var last *metadata.PartitionRecord
	for _, a := range d.CmdArgs[1:] {
		switch a.Key {
		case "replicas":
			p := 0
			if last != nil {
				p = int(last.Partition) + 1
			}
			last = newPartition(s.image(), id, wire.Partition(p), brokerIDs(a.Vals))
			records = append(records, last)
		case "isr":
			last.ISR = brokerIDs(a.Vals)
			last.Leader = last.ISR[0]
		case "min":
			a.Key = "min.insync.replicas"
			fallthrough
		default:
			value := a.Vals[0]
			records = append(records, &metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: name}, Name: a.Key, Value: &value})
		}
	}
	return s.commitAndPrint(records)
}

func (s *script) create(t *testing.T, d *datadriven.TestData) string {
	partitions, replicas := 0, -1
	d.ScanArgs(t, "partitions", &partitions)
	d.MaybeScanArgs(t, "replicas", &replicas)
	records, results := CreateTopics(s.image(), TopicRules{Replicas: 3, MaxPartitions: 100}, []NewTopic{{
		Name: d.CmdArgs[0].Key, ID: wire.TopicID{0xfd, byte(s.image().TopicCount())}, Partitions: int32(partitions), Replicas: int16(replicas), AllowFewerReplicas: replicas < 0,
	}})
	return refusalText(results[0].Refusal) + s.commitAndPrint(records)
}

func (s *script) internal(d *datadriven.TestData) string {
	n, _ := strconv.Atoi(d.CmdArgs[0].Key)
	wanted, _ := strconv.Atoi(d.CmdArgs[1].Vals[0])
	records, results := CreateTopics(s.image(), TopicRules{MaxPartitions: n}, []NewTopic{{
		Name: OffsetsTopic, ID: wire.TopicID{0xfe}, Partitions: int32(n), Replicas: int16(wanted), AllowFewerReplicas: true,
	}})
	return refusalText(results[0].Refusal) + s.commitAndPrint(records)
}

func (s *script) register(d *datadriven.TestData) string {
	r := metadata.RegisterBroker{Broker: brokerArg(d), Generation: 1}
	r.Directory, r.LogDirs = wire.UUID{byte(r.Broker)}, []wire.UUID{{byte(r.Broker)}}
	if old := s.image().Broker(r.Broker); old != nil {
		r.Generation, r.LogDirs, r.MinInSync = old.Generation+1, old.LogDirs, old.MinInSync
	}
	var damage Damage
	for _, a := range d.CmdArgs[1:] {
		switch a.Key {
		case "lossy":
			damage.Lossy = true
		case "dir":
			s.newLogDirs++
			r.LogDirs = []wire.UUID{{0xdd, byte(s.newLogDirs)}}
		case "static":
			n, _ := strconv.Atoi(a.Vals[0])
			r.MinInSync = int32(n)
		case "suspect":
			for _, v := range a.Vals {
				p := partitionArg(v)
				damage.Suspects = append(damage.Suspects, wire.TopicIDPartition{Topic: s.image().Topic(p.Topic).ID, Partition: p.Partition})
			}
		}
	}
	records, _, refusal := Register(s.image(), r, damage)
	return refusalText(refusal) + s.commitAndPrint(records)
}

func (s *script) isr(d *datadriven.TestData) string {
	q := partitionArg(d.CmdArgs[0].Key)
	t := s.image().Topic(q.Topic)
	p := t.Partitions[q.Partition]
	epoch := wire.BrokerEpoch(-1)
	if b := s.image().Broker(p.Leader); b != nil {
		epoch = b.Epoch
	}
	records, results, refusal := AlterPartition(s.image(), p.Leader, epoch, []AlterISR{{Topic: t.ID, Partition: q.Partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.Epoch, ISR: isrMembers(brokerIDs(d.CmdArgs[1].Vals)...)}})
	if refusal != nil {
		return refusalText(refusal)
	}
	return fmt.Sprintf("code=%s\n", results[0].Code) + s.commitAndPrint(records)
}

func (s *script) elect(d *datadriven.TestData) string {
	var list []wire.TopicPartition
	for _, a := range d.CmdArgs[1:] {
		list = append(list, partitionArg(a.Key))
	}
	plan := ElectPreferred
	if d.CmdArgs[0].Key == "unclean" {
		plan = func(m *metadata.Image, list []wire.TopicPartition) ([]metadata.Record, []ElectionResult) {
			return ElectUnclean(m, list, SurveyResults{})
		}
	}
	records, results := plan(s.image(), list)
	var b strings.Builder
	for _, a := range results {
		code := wire.ErrNone.String()
		if a.Refusal != nil {
			code = a.Refusal.Error()
		}
		fmt.Fprintf(&b, "%s-%d %s\n", a.Topic, a.Partition, code)
	}
	return b.String() + s.commitAndPrint(records)
}

func (s *script) electByStates(d *datadriven.TestData) string {
	m := s.image()
	unclean := func(topic string) bool {
		return Settings{}.TopicValues(m, topic, config.Lookup(config.Topic, "unclean.leader.election.enable"))[0].Value == "true"
	}
	survey := SurveyResults{}
	var b strings.Builder
	for _, q := range FindLeaderless(m, unclean) {
		fmt.Fprintf(&b, "asked for %s-%d: %v\n", m.TopicByID(q.Partition.Topic).Name, q.Partition.Partition, q.LiveReplicas)
		for _, a := range d.CmdArgs {
			id := brokerID(a.Key)
			if !slices.Contains(q.LiveReplicas, id) {
				continue
			}
			epoch, _ := strconv.Atoi(a.Vals[0])
			end, _ := strconv.Atoi(a.Vals[1])
			survey[SurveyKey{Partition: q.Partition, Broker: id, Epoch: m.Broker(id).Epoch}] = ReplicaState{LastEpoch: wire.LeaderEpoch(epoch), End: wire.Offset(end), Suspect: len(a.Vals) > 2, EpochStarts: []wire.EpochStart{{Epoch: wire.LeaderEpoch(epoch)}}}
		}
	}
	return b.String() + s.commitAndPrint(ElectLeaderless(m, unclean, survey))
}

func (s *script) reassign(d *datadriven.TestData) string {
	keep, allow := false, false
	var list []Reassignment
	for _, a := range d.CmdArgs {
		switch {
		case a.Key == "keep":
			keep = true
		case a.Key == "allow": // unclean elections
			allow = true
		default:
			q := partitionArg(a.Key)
			r := Reassignment{Topic: q.Topic, Partition: q.Partition}
			if a.Vals[0] != "cancel" {
				r.Replicas = []wire.BrokerID{}
				if a.Vals[0] != "empty" {
					r.Replicas = brokerIDs(a.Vals)
				}
			}
			list = append(list, r)
		}
	}
	records, refusals := Reassign(s.image(), Policy{}, list, keep, func(string) bool { return allow })
	var b strings.Builder
	for _, r := range refusals {
		b.WriteString(refusalText(r))
	}
	return b.String() + s.commitAndPrint(records)
}

// commitAndPrint commits records, and returns the text of the brokers and partitions that they
// change.
func (s *script) commitAndPrint(records []metadata.Record) string {
	if len(records) == 0 {
		return "nothing changes\n"
	}
	s.commitAndTransfer(records...)
	var out string
	changed := map[wire.TopicIDPartition]bool{}
	brokers := false
	for _, r := range records {
		switch r := r.(type) {
		case *metadata.PartitionRecord:
			changed[wire.TopicIDPartition{Topic: r.Topic, Partition: r.Partition}] = true
		case *metadata.PartitionChange:
			id := wire.TopicIDPartition{Topic: r.Topic, Partition: r.Partition}
			if changed[id] {
				out += "changed twice: "
			}
			changed[id] = true
		case *metadata.RegisterBroker, *metadata.BrokerState, *metadata.UnregisterBroker:
			brokers = true
		}
	}
	for _, r := range s.electAmongEquals() {
		c := r.(*metadata.PartitionChange)
		changed[wire.TopicIDPartition{Topic: c.Topic, Partition: c.Partition}] = true
	}
	if brokers {
		out += s.brokers()
	}
	for _, r := range records {
		if w, ok := r.(*metadata.TargetReplicas); ok {
			out += fmt.Sprintf("%s wants %d replicas\n", s.image().TopicByID(w.Topic).Name, w.Count)
		}
		if w, ok := r.(*metadata.TopicRecord); ok && w.TargetReplicas > 0 {
			out += fmt.Sprintf("%s wants %d replicas\n", w.Name, w.TargetReplicas)
		}
	}
	return out + s.partitions(changed)
}

func (s *script) brokers() string {
	var parts []string
	s.image().Brokers(func(b *metadata.BrokerInfo) bool {
		state := "live"
		switch {
		case b.Fenced:
			state = "fenced"
		case b.ShuttingDown:
			state = "stopping"
		}
		parts = append(parts, fmt.Sprintf("%d %s", b.Broker, state))
		return true
	})
	return "brokers: " + strings.Join(parts, ", ") + "\n"
}

// partitions returns the text of these partitions; nil: of all partitions.
func (s *script) partitions(which map[wire.TopicIDPartition]bool) string {
	var b strings.Builder
	s.image().Topics(func(t *metadata.Topic) bool {
		for i, p := range t.Partitions {
			if which != nil && !which[wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)}] {
				continue
			}
			fmt.Fprintf(&b, "%s-%d leader=%d epoch=%d/%d replicas=%v isr=%v", t.Name, i, p.Leader, p.LeaderEpoch, p.Epoch, p.Replicas, p.ISR)
			for _, list := range []struct {
				name string
				ids  []wire.BrokerID
			}{{"elr", p.ELR}, {"known", p.LastKnownELR}, {"adding", p.Adding}, {"removing", p.Removing}} {
				if len(list.ids) > 0 {
					fmt.Fprintf(&b, " %s=%v", list.name, list.ids)
				}
			}
			b.WriteByte('\n')
		}
		return true
	})
	return b.String()
}
