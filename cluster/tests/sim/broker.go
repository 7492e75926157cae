package sim

import (
	"fmt"
	"io"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// broker is a broker with its machine and disk, which remain when its process ends.
type broker struct {
	world       *world
	id          wire.BrokerID
	directory   wire.UUID // id of its metadata directory
	generation  uint64    // number of times that a process was started
	files       *vfs.Mem
	powerLosses int // number of times that the machine lost its power
	diskFaults  diskFaults
	paused      bool
	delayed     []func()   // actions of the suspended process; they run when it is resumed
	process     *process   // nil if no process runs
	disk        *disk.Disk // log directory of the present process, or of the last one
	lostSynced  bool       // a fault has removed or damaged synced records on this disk
}

// logKey identifies a replica's log by its topic id and partition.
type logKey = wire.TopicIDPartition

// process is one run of the broker's program.
type process struct {
	broker         *broker
	disk           *disk.Disk
	lossy          bool // the log directory may have lost records, and the process has not reported this to the controller yet
	nonce          uint64
	epoch          wire.BrokerEpoch // 0: not registered
	applied        int              // index of the last metadata command that was applied
	image          *metadata.Image
	replicasOpened bool                     // openReplicas was called
	openScheduled  bool                     // openLater has scheduled another attempt to open replicas
	replicas       map[logKey]*localReplica // its replicas
	env            *replica.Env
	pendingActions []pendingAction
}

// pendingAction is an action that waits until the process has applied the metadata command with
// this index.
type pendingAction struct {
	index int
	act   func()
}

const dataDir = "/logs"

// startTimeMs is the wall clock time at which all runs begin, in Unix milliseconds.
const startTimeMs = 1_700_000_000_000

func newBroker(w *world, id wire.BrokerID) *broker {
	b := &broker{world: w, id: id, files: vfs.NewMem()}
	w.fillRandom(b.directory[:])
	b.makeDataDir()
	return b
}

func (b *broker) makeDataDir() {
	_ = b.files.Mkdir(dataDir)
	_ = b.files.SyncDir("/")
}

// run calls act. If the process is suspended, it does this when the process is resumed. If the
// process has ended by then, act is never called.
func (p *process) run(act func()) {
	switch b := p.broker; {
	case b.process != p:
	case b.paused:
		b.delayed = append(b.delayed, func() { p.run(act) })
	default:
		act()
	}
}

// schedule makes the process run act after the simulated time d.
func (p *process) schedule(d time.Duration, act func()) {
	p.broker.world.schedule(d, func() { p.run(act) })
}

// start starts a process, unless one runs already. If the process cannot open its log directory, it
// ends, and start is called again later.
func (b *broker) start() {
	w := b.world
	if b.process != nil {
		return
	}
	b.generation++
	p := &process{broker: b, replicas: map[logKey]*localReplica{}, image: metadata.NewState().Image(), nonce: w.random.Uint64()}
	b.process, b.paused, b.delayed = p, false, nil
	d, report, err := disk.Open(disk.Options{
		Dir: dataDir, FS: vfs.Inject(unlocked{b.files}, b.diskFaults.refuse),
		LogOptions: func(r disk.Replica) storage.Options { return p.settings(r.Topic).Log },
		HighWatermark: func(id logKey) wire.Offset {
			if h := p.replicas[id]; h != nil {
				return h.partition.HighWatermark()
			}
			return 0
		},
		OnDurable: p.onDurable, OnOffline: p.onOffline, Syncers: 1, Openers: 1, CheckpointInterval: 2 * time.Second, RetentionInterval: time.Second,
		Now:    func() time.Time { return time.UnixMilli(startTimeMs).Add(w.now) },
		BootID: func() string { return fmt.Sprintf("%d-%d", b.id, b.powerLosses) },
		Random: w, Schedule: p.syncLater,
	})
	if err != nil {
		w.log("b%d does not start: %v", b.id, err)
		b.process = nil
		w.schedule(w.randomAround(500*time.Millisecond), b.start)
		return
	}
	b.disk, p.disk, p.lossy = d, d, report.Lossy
	w.log("b%d starts, lossy %v", b.id, report.Lossy)
	for _, r := range d.Replicas() {
		if log := d.Log(r.Key()); log != nil {
			w.log("b%d has %s: durable %d, end %d, suspect %q", b.id, r.DirName(), log.Durable(), log.End(), log.Suspect())
		}
	}
	p.env = &replica.Env{
		Broker: b.id, LagMax: lagMax,
		Now: func() time.Duration { return w.now },
		Eligible: func(id wire.BrokerID, epoch wire.BrokerEpoch) bool {
			b := p.image.Broker(id)
			return b != nil && b.Live() && (epoch == replication.NoBrokerEpoch || b.Epoch == epoch)
		},
		ProposeISR:   func(of *replica.Partition, proposal replication.Proposal) { p.replicaOf(of).propose(proposal) },
		ReportSynced: func(of *replica.Partition) { p.replicaOf(of).reportSynced() },
	}
	p.sendHeartbeat()
	p.runMaintenance()
	p.checkFollowers()
}

// lagMax is replica.lag.time.max.ms.
const lagMax = 1200 * time.Millisecond

// unlocked is a file system without locks. A simulated process that is killed never closes its log
// directory, so its lock would remain, and the next process could not open the directory.
type unlocked struct{ vfs.FS }

// noLock is the lock that unlocked returns.
type noLock struct{}

func (noLock) Close() error { return nil }

// Lock locks nothing.
func (unlocked) Lock(string) (io.Closer, error) { return noLock{}, nil }

// syncLater syncs a log after a random time, but not while the disk hangs. It is called for each
// log that has something to sync.
func (p *process) syncLater(l *storage.Log) {
	p.schedule(p.broker.world.randomAround(p.broker.world.options.syncTime), func() {
		if p.broker.diskFaults.hung {
			p.schedule(20*time.Millisecond, func() { p.syncLater(l) })
			return
		}
		if l.RunSync() {
			p.syncLater(l)
		}
	})
}

// onDurable is called after a log was synced.
func (p *process) onDurable(id logKey, _ wire.Offset) {
	if h := p.replicas[id]; h != nil && p.broker.process == p {
		h.touch()
		h.partition.LogSynced(h.log.Durable())
	}
}

// onOffline is called when the disk has failed. It ends the process, as a real broker ends itself
// after a disk failure, and starts the next one later.
func (p *process) onOffline(err error) {
	w := p.broker.world
	w.log("b%d disk failed: %v", p.broker.id, err)
	for _, h := range p.sortedReplicas() {
		h.partition.Retire(wire.ErrKafkaStorageError)
	}
	w.schedule(0, func() {
		if p.broker.process == p {
			// After a failed sync, the kernel may drop the unsynced data from the page cache. The
			// simulation cuts the power for this, which has the same effect on the files.
			if p.broker.diskFaults.syncsFail {
				p.broker.diskFaults.syncsFail = false
				p.broker.losePower()
			}
			p.broker.kill()
			w.schedule(w.randomAround(500*time.Millisecond), p.broker.start)
		}
	})
}

// checkFollowers makes leaders look for followers that lag, periodically.
func (p *process) checkFollowers() {
	p.schedule(lagMax/2, func() {
		p.reconsider()
		p.checkFollowers()
	})
}

// runMaintenance runs the maintenance of the log directory periodically, but not while the disk
// hangs.
func (p *process) runMaintenance() {
	p.schedule(p.broker.world.randomAround(500*time.Millisecond), func() {
		if !p.broker.diskFaults.hung {
			p.disk.RunMaintenance()
		}
		p.runMaintenance()
	})
}

// kill ends the process at once, as SIGKILL does. The machine keeps the page cache, so no written
// record is lost.
func (b *broker) kill() {
	if b.process == nil {
		return
	}
	b.world.log("b%d is killed", b.id)
	p := b.process
	b.endProcess()
	c := b.world.controller
	// The killed process sends nothing. This message stands for what the controller notices by
	// itself: the broker refuses connections.
	b.world.network.send(b.id, controllerID, func() { c.endSession(b.id, p.epoch) })
}

// endProcess ends the process, if one runs. It does not notify the controller.
func (b *broker) endProcess() {
	p := b.process
	if p == nil {
		return
	}
	b.process, b.paused, b.delayed = nil, false, nil
	for _, h := range p.sortedReplicas() {
		// Retire ends the waiting requests. The timeouts of these requests run on the real clock,
		// and would keep the requests in memory for 24 hours.
		h.partition.Retire(wire.ErrNotLeaderOrFollower)
	}
}

// losePower ends the process and empties the page cache, so writes that were not synced may be
// lost.
func (b *broker) losePower() {
	b.world.log("b%d loses its power", b.id)
	b.endProcess()
	b.files = b.files.Crash(b.world.random)
	b.powerLosses++
	b.makeDataDir()
}

// sendHeartbeat sends a heartbeat to the controller, or a registration if the process is not
// registered, and schedules its next call. The response to a heartbeat has the metadata that the
// process lacks.
func (p *process) sendHeartbeat() {
	b := p.broker
	w := b.world
	heartbeatIn := func(d time.Duration) { p.schedule(w.randomAround(d), p.sendHeartbeat) }
	if p.epoch == 0 {
		r := metadata.RegisterBroker{
			Broker: b.id, Directory: b.directory, Generation: b.generation, Nonce: p.nonce, LogDirs: []wire.UUID{p.disk.UUID()},
			Features: control.SupportedFeatures(), MinInSync: 1,
		}
		damage := p.findDamage()
		w.network.sendRequest(p, request{from: b.id, to: controllerID, timeout: 500 * time.Millisecond, onTimeout: func() { heartbeatIn(heartbeatInterval) }, serve: func(reply func(func())) {
			epoch, ok := w.controller.register(r, damage)
			reply(func() {
				if ok {
					p.epoch, p.lossy = epoch, false
					if err := p.disk.ClearLossMarker(); err != nil {
						w.log("b%d: %v", b.id, err)
						b.kill()
						w.schedule(w.randomAround(500*time.Millisecond), b.start)
						return
					}
					p.restartReplication()
				}
				heartbeatIn(20 * time.Millisecond)
			})
		}})
		return
	}
	epoch, applied, ready := p.epoch, p.applied, p.replicasOpened
	w.network.sendRequest(p, request{from: b.id, to: controllerID, timeout: 500 * time.Millisecond, onTimeout: func() { heartbeatIn(20 * time.Millisecond) }, serve: func(reply func(func())) {
		known := w.controller.handleHeartbeat(b.id, epoch, applied, ready)
		commands := w.controller.log[applied:]
		reply(func() {
			if len(commands) > 1 && p.replicasOpened && w.missMetadata && w.random.IntN(3) == 0 {
				p.adoptImage(applied+len(commands), commands[len(commands)-1])
			}
			p.learn(applied, commands)
			if !known && p.epoch == epoch {
				p.epoch = 0
			}
			heartbeatIn(heartbeatInterval)
		})
	}})
}

// findDamage returns what the broker reports to the controller when it registers: whether its log
// directory may have lost records, and its suspect replicas.
func (p *process) findDamage() control.Damage {
	d := control.Damage{Lossy: p.lossy}
	for _, r := range p.disk.Replicas() {
		if log := p.disk.Log(r.Key()); log != nil && log.Suspect() != "" {
			d.Suspects = append(d.Suspects, r.Key())
		}
	}
	return d
}

// replicaState returns which records a replica still has. The controller uses it to choose among
// replicas that may all have lost records.
func (p *process) replicaState(id logKey) control.ReplicaState {
	log := p.disk.Log(id)
	if log == nil || log.Err() != nil || p.disk.Err() != nil {
		return control.ReplicaState{LastEpoch: wire.NoLeaderEpoch, Suspect: true}
	}
	const maxEpochStarts = 16 // as in cluster/broker/placement
	state := control.ReplicaState{LastEpoch: wire.NoLeaderEpoch, Start: log.Start(), End: log.Intact(), Suspect: log.Suspect() != "", EpochStarts: log.EpochStarts(maxEpochStarts)}
	if end := log.Intact(); end > log.Start() {
		state.LastEpoch = log.EpochAt(end - 1)
	}
	if h := p.replicas[id]; h != nil {
		state.Committed = min(h.partition.HighWatermark(), state.End)
	}
	return state
}
