package placement

import (
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/cluster/host/space"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/wire"
)

// Load returns a broker's report for the balancer.
func Load(set *logdirs.Set, m *metadata.Image, self wire.BrokerID) (r control.LoadReport) {
	var disks []control.DiskInPlan
	for _, d := range directoriesOf(set, m, self) {
		if d.Usable {
			disks = append(disks, d.Disk)
		}
	}
	r.Disk = control.CombineDisks(disks)
	topics := map[wire.TopicID]int{} // the index in r.Topics
	for _, replica := range set.Replicas() {
		t, l := m.TopicByID(replica.TopicID), set.Log(replica.Key())
		if t == nil || l == nil || int(replica.Partition) >= len(t.Partitions) || t.Partitions[replica.Partition].Leader != self {
			continue
		}
		i, ok := topics[t.ID]
		if !ok {
			i, topics[t.ID], r.Topics = len(r.Topics), len(r.Topics), append(r.Topics, control.TopicLoad{Topic: t.ID})
		}
		r.Topics[i].Partitions = append(r.Topics[i].Partitions, [4]int64{int64(replica.Partition), l.Size(), int64(l.LocalStart()), int64(l.End())})
	}
	return r
}

// directoriesOf describes the log directories to the planner. Their ids are their places in the list
// of [logdirs.Set.Directories].
func directoriesOf(set *logdirs.Set, m *metadata.Image, self wire.BrokerID) (dirs []control.BrokerInPlan) {
	b := m.Broker(self)
	for i, d := range set.Directories() {
		dir := control.BrokerInPlan{Broker: wire.BrokerID(i)}
		if d.Err == nil && b != nil { // a disk that has failed may hang
			fs, err := space.Describe(d.Path)
			dir.Usable, dir.Disk = err == nil && !control.CordonedDirectory(m, b, d.Path), control.DiskInPlan{ID: fs.ID, Total: fs.Capacity, Free: fs.Free, Freeing: set.FreeingBytes(d.Path)}
		}
		dirs = append(dirs, dir)
	}
	return dirs
}

// EvenOutDirectories moves replicas between the log directories of this broker, one at a time, until
// ctx ends. It leaves a replica where a client has asked for it since the start.
func (p *Placement) EvenOutDirectories(ctx context.Context) {
	var b control.DirectoryBalancer
	var live settings.Live
	worker := p.opts.Duties.Start(ctx, background.Balancing, "between log directories")
	for wait := time.Second; ; {
		worker.Expect(wait)
		if !backoff.Sleep(ctx, wait) {
			return
		}
		m := p.opts.Image()
		s := live.In(p.opts.Settings, m).Controller.Balancer
		switch wait = time.Second; {
		case len(p.opts.Disk.Moves()) > 0:
		case !s.IsEnabled:
			b = control.DirectoryBalancer{}
			worker.Forget("")
		case !p.moveBetweenDirectories(&b, m, s, worker):
			wait = s.SurveyInterval()
		}
	}
}

// moveBetweenDirectories reports whether it has begun a move.
func (p *Placement) moveBetweenDirectories(b *control.DirectoryBalancer, m *metadata.Image, s control.BalancerSettings, worker *background.Worker) bool {
	set := p.opts.Disk
	states := set.Directories()
	var replicas []control.PartitionInPlan
	for _, r := range set.Replicas() {
		t, l, path := m.TopicByID(r.TopicID), set.Log(r.Key()), set.DirOf(r.Key())
		at := slices.IndexFunc(states, func(d logdirs.State) bool { return d.Path == path })
		if t == nil || l == nil || at < 0 || int(r.Partition) >= len(t.Partitions) {
			continue
		}
		info := &t.Partitions[r.Partition]
		replicas = append(replicas, control.PartitionInPlan{
			Topic: t.Name, Partition: r.Partition, Replicas: []wire.BrokerID{wire.BrokerID(at)}, Bytes: l.Size(),
			Fixed: control.IsLeftAlone(m, t) || info.Reassigning() || len(info.ISR) < len(info.Replicas) || set.IsPinned(wire.TopicPartition{Topic: t.Name, Partition: r.Partition}),
		})
	}
	move, ok := b.Next(time.Now(), directoriesOf(set, m, p.opts.Broker), replicas, s)
	if !ok {
		worker.Report("", nil)
		return false
	}
	key := wire.TopicIDPartition{Topic: m.Topic(move.Topic).ID, Partition: move.Partition}
	from, to := set.DirOf(key), states[move.To[0]].Path
	reason := "the directories are uneven"
	if move.MakesRoom {
		reason = "the disk is too full"
	}
	p.opts.Log.Info("the balancer moves a replica to another log directory", "topic", move.Topic, "partition", move.Partition, "from", from, "to", to, "bytes", move.Bytes, "reason", reason)
	err := set.Move(key, to)
	worker.Report("", err)
	if err != nil {
		p.opts.Log.Warn("could not move a replica to another log directory", "topic", move.Topic, "partition", move.Partition, "error", err)
	}
	return err == nil
}
