package simnodes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/host/space"
	"github.com/kraftgo/kraftgo/cluster/node/disks"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

var errDenied = errors.New("injected: this node has no permission")

// simProcess is one run of a node, from its start to its end.
type simProcess struct {
	*cluster.Node
	hooks.Parts
	Config     cluster.Config
	isDetached atomic.Bool // see [simNode.detach]
}

// simNode is a node of a simulation, with its disks and its place in the network. One process after
// the other runs on it, each of which is a [simProcess]. Without a simDisk the processes have only the
// parts for the metadata, and no partitions.
type simNode struct {
	backupClock    simulated.Clock // is wrong by a multiple of clockJump
	usedPercent    atomic.Int64    // of its disks, as the tiering finds them
	clock          simulated.Clock
	mayStopForDisk atomic.Bool // its disk has hung since its start, and those of others have not
	awaitsRoom     atomic.Bool // its start has ended on a full disk without a reserve
	// The bucket refuses these requests of the node.
	//lint:ignore U1000 the files with the tag synctests use them
	isDeniedReads, isDeniedWrites atomic.Bool
	lacksKeyFile                  atomic.Bool
	ownBucket                     *bucket.Bucket // replaces the cluster's from the next start on; may be nil

	sim       *simulation
	number    int    // the number of the node, from 1 on
	host      string // its IP address
	dir       string // its data directory, which is on a real disk
	store     *simulated.RaftStore
	snapshots *simulated.Snapshots
	fs        *vfs.Mem                                  // the log directory of a node without partitions
	disk      *simDisk                                  // nil: the node has no partitions
	wrapConn  func(c net.Conn, address string) net.Conn // for each connection that the node opens; may be nil

	process    atomic.Pointer[simProcess] // nil: none runs
	started    chan struct{}              // is closed when the start of the process has ended, with or without an error
	flipped    string                     // a path that the next start may refuse as damaged; "": none
	wasRefused atomic.Bool                // a start has ended for that reason
	detached   bool                       // the process is cut off, as if it had ended; its goroutines may still run
}

func (x *simNode) dialer() func(context.Context, string) (net.Conn, error) {
	dial := x.sim.net.Dialer(x.host)
	return func(ctx context.Context, address string) (net.Conn, error) {
		c, err := dial(ctx, address)
		if err == nil && x.wrapConn != nil {
			c = x.wrapConn(c, address)
		}
		return c, err
	}
}

// newNode returns a node with empty disks, on which no process runs yet.
func (s *simulation) newNode(number int) *simNode {
	x := &simNode{sim: s, number: number, host: fmt.Sprintf("10.0.0.%d", number)}
	x.wipe()
	return x
}

// wipe replaces the data directory, the raft log, the snapshots and the log directory of the node
// by empty ones, but not its simDisk. No process may run meanwhile.
func (x *simNode) wipe() {
	dir, err := os.MkdirTemp(x.sim.root, fmt.Sprintf("n%d-", x.number))
	if err != nil {
		x.sim.t.Fatal(err)
	}
	x.dir, x.store, x.snapshots, x.fs = filepath.Join(dir, "data"), simulated.NewRaftStore(), &simulated.Snapshots{}, vfs.NewMem()
	if err := x.fs.Mkdir("/logs"); err != nil {
		x.sim.t.Fatal(err)
	}
}

// startKind says whether a node that starts is in the cluster already, founds it or joins it.
type startKind int

const (
	asMember      startKind = iota // the node is in the cluster already
	asFounder                      // the node founds the cluster
	asNewNode                      // the node joins the cluster
	asReplacement                  // the node joins in place of the broker with its id
)

// start starts a process on the node, and does not wait for it.
func (x *simNode) start(kind startKind) {
	s := x.sim
	n := &simProcess{Config: cluster.Config{
		Data: x.dir, Found: kind == asFounder, Join: kind >= asNewNode, Replace: kind == asReplacement, Seeds: s.gossipAddresses(x), Log: slog.New(slog.NewTextHandler(s, &slog.HandlerOptions{Level: slog.LevelInfo})).With("node", x.number),
		Settings: map[string]string{},
	}}
	h := hooks.Hooks{
		IsStepwise: true, Dial: x.dialer(), ClockError: x.clock.Offset, TuneBucketTransport: s.tuneBucketTransport, FirstSessionEpoch: s.firstSessionEpoch,
		TuneQuorum: func(o *quorum.Options) {
			o.SnapshotThreshold, o.TrailingLogs, o.SnapshotInterval = 60, 40, 7*time.Second
			if !s.hasRaftFiles {
				o.Store, o.Snapshots = x.store, x.snapshots
			}
		},
		Applied: func(m *metadata.Image) { s.checkImage(x, m) },
	}
	maps.Copy(n.Config.Settings, s.settings)
	if s.openBucket != nil {
		h.OpenBucket = func(string, string) (*bucket.Bucket, error) {
			if x.lacksKeyFile.Load() {
				return nil, errDenied
			}
			return s.openBucket(x), nil
		}
		if own := x.ownBucket; own != nil {
			h.OpenBucket = func(string, string) (*bucket.Bucket, error) { return new(*own), nil }
		}
		h.DescribeDisk = x.describeDisk
		h.BackupClock = x.backupClock.Now
	}
	if s.isLarge {
		n.Config.Settings["broker.rack"], h.Applied = fmt.Sprint(x.number%scaleRacks), nil
		h.TuneQuorum = func(o *quorum.Options) { o.Store, o.Snapshots = x.store, x.snapshots }
	}
	if s.hasRaftFiles && !s.flipsMetadata {
		h.TuneQuorum = func(*quorum.Options) {}
	}
	if x.disk != nil {
		x.disk.prepareStart(x, n, &h)
	}
	tuneQuorum := h.TuneQuorum
	h.TuneQuorum = func(o *quorum.Options) {
		tuneQuorum(o)
		o.OnElected = func(term wire.Term) { s.noteController(x, o.ID, term) }
		if s.hasRaftFiles {
			o.WrapStore = func(files quorum.Store) quorum.Store { return detachableStore{files, n} }
		}
	}
	var err error
	if n.Node, err = cluster.Start(hooks.With(context.Background(), h), n.Config); err != nil {
		s.t.Fatal(err)
	}
	n.Parts = hooks.PartsOf(n.Node)
	own := n.Steps()
	steps := []func() error{own.OpenDirectory, func() error { return x.openSockets(n) }, own.OpenMetadata, own.JoinGossip, x.createRaftFile}
	if x.disk == nil {
		steps = append(steps, func() error { return x.openLogs(n) }, own.Register, own.ServeMetadata)
	} else {
		steps = append(steps, own.OpenStorage, func() error { return x.disk.startMaintenance(x, n) }, own.Register, own.OpenPartitions, own.Serve)
	}
	up := make(chan struct{})
	x.started, x.detached = up, false
	x.mayStopForDisk.Store(false)
	x.awaitsRoom.Store(false)
	mayLackRoom := kind == asMember && x.lacksReserve()
	flipped := x.flipped
	x.process.Store(n)
	go func() {
		defer close(up)
		pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("node", fmt.Sprint(x.number)))) // its goroutines inherit this
		for _, step := range steps {
			if err := step(); err != nil {
				if _, isFull := cluster.CanStartAgain(err); isFull && mayLackRoom {
					n.Steps().Cancel()
					x.awaitsRoom.Store(true)
				} else if flipped != "" && strings.Contains(err.Error(), flipped) {
					n.Steps().Cancel()
					x.wasRefused.Store(true)
				} else if n.Context().Err() == nil {
					s.addFailure("node %d does not start: %v", x.number, err)
				}
				return
			}
		}
	}()
}

// lacksReserve reports whether a log directory has no reserve yet, as after a wipe.
func (x *simNode) lacksReserve() bool {
	return x.disk != nil && slices.ContainsFunc(x.logDirs(), func(dir string) bool {
		_, err := x.disk.CurrentFiles().Stat(dir + "/" + room.ReserveFile)
		return err != nil
	})
}

// openSockets is the step of a start that opens the sockets of n in the simulated network.
func (x *simNode) openSockets(n *simProcess) error {
	at := func(port int) string { return fmt.Sprintf("%s:%d", x.host, port) }
	bound := sockets.Sockets{
		Internal: x.sim.net.Listen(at(9093)), GossipTCP: x.sim.net.Listen(at(9094)), GossipUDP: x.sim.net.Socket(at(9094)),
		InternalAddr: at(9093), GossipAddr: at(9094), Endpoints: []sockets.Endpoint{{Name: "PLAINTEXT", Advertise: at(9092)}},
	}
	if x.disk != nil {
		bound.Clients = append(bound.Clients, x.sim.net.Listen(at(9092)))
	}
	n.Steps().UseSockets(bound, x.sim.net.Listen(at(9644)))
	return nil
}

// detachableStore takes no entry from a process that has ended. An only voter would otherwise commit that its log
// directories have failed, which is how the end looks to its goroutines.
type detachableStore struct {
	quorum.Store
	process *simProcess
}

func (s detachableStore) StoreLogs(entries []*raft.Log) error {
	if s.process.isDetached.Load() {
		return errors.New("the process has ended")
	}
	return s.Store.StoreLogs(entries)
}

// createRaftFile creates an empty raft.db. The raft log of a simulated node is in memory, and not
// in this file. But a node that starts takes the file as the sign that it has a metadata log.
func (x *simNode) createRaftFile() error {
	if x.sim.hasRaftFiles {
		return nil
	}
	return os.WriteFile(filepath.Join(x.dir, "metadata", "raft.db"), nil, 0o600)
}

// openLogs is the step of a start that opens the log directory of a node without partitions.
func (x *simNode) openLogs(n *simProcess) error {
	s, _, err := replica.OpenStorage(disk.Options{Dir: "/logs", FS: x.fs, BootID: func() string { return "simulated" }})
	n.Steps().UseStorage(s)
	return err
}

// kill ends the process at once, and waits for its goroutines. It does nothing if none runs.
func (x *simNode) kill() { x.end(false) }

// stop makes a controlled shutdown of the process. It does nothing if none runs.
func (x *simNode) stop() { x.end(true) }

// detach cuts the process off from the network and the disk, as if it had ended. Its goroutines may
// still run. A call of kill must follow, which waits for them.
func (x *simNode) detach() {
	n := x.process.Load()
	if n == nil || x.detached {
		return
	}
	x.checkFailure(n)
	x.detached = true
	n.isDetached.Store(true)
	x.sim.net.Detach(x.host)
	n.Steps().Cancel()
	if x.disk != nil {
		x.disk.Detach()
	}
}

// checkFailure fails the run if n has reported that it cannot continue, unless the reason is a
// damaged replica or a hung disk, for which it must start again. It reports whether that is the reason.
func (x *simNode) checkFailure(n *simProcess) (mustRestart bool) {
	select {
	case err := <-n.Failed():
		isExpected := errors.Is(err, replica.ErrDamagedLate) || errors.Is(err, disks.ErrHangs) && x.mayStopForDisk.Load()
		// raft cannot go on if it has deleted the end of its log, and the write of the new end hangs.
		isExpected = isExpected || errors.Is(err, quorum.ErrDiskHangs)
		if canRestart, _ := cluster.CanStartAgain(err); canRestart && isExpected {
			return true
		}
		x.sim.addFailure("node %d failed: %v", x.number, err)
	default:
	}
	return false
}

// restartIfAsked starts the node again if it asks for that, as the program does, and reports whether it did.
func (x *simNode) restartIfAsked() bool {
	n := x.currentProcess()
	if n == nil || !x.checkFailure(n) && !x.awaitsRoom.Load() {
		return false
	}
	x.stop()
	x.start(asMember)
	return true
}

// end does what [simNode.stop] does if orderly is true, and what [simNode.kill] does if it is
// false.
func (x *simNode) end(orderly bool) {
	n := x.process.Load()
	if n == nil {
		return
	}
	if !orderly {
		x.detach()
	}
	x.process.Store(nil)
	x.store.EndHang()
	x.store.FailAppends(0)
	n.Steps().Cancel()
	<-x.started
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if orderly {
		n.Steps().HandOver(ctx)
	}
	if x.disk != nil {
		x.disk.release()
	}
	if x.detached {
		cancel() // the process need not wait for requests, since its responses reach no other node
	}
	if err := n.Steps().Close(ctx); err != nil && !x.detached {
		x.sim.t.Logf("node %d: close: %v", x.number, err)
	}
	if !x.detached {
		x.checkFailure(n)
	}
	x.sim.net.CloseSockets(x.host)
	x.sim.net.Attach(x.host)
}

// currentProcess returns the process that runs on this simNode, or nil if none runs.
func (x *simNode) currentProcess() *simProcess { return x.process.Load() }

// image returns the newest metadata of the process that runs; nil: there is no process, or it has
// no metadata yet.
func (x *simNode) image() *metadata.Image {
	n := x.process.Load()
	if n == nil || !n.HasMetadata() {
		return nil
	}
	return n.Metadata().Image()
}

// ready reports whether a process runs and serves clients.
func (x *simNode) ready() bool {
	n := x.process.Load()
	return n != nil && n.IsServing()
}

// describeDisk returns the room that the tiering of a node finds.
func (x *simNode) describeDisk(string) (space.FileSystem, error) {
	const capacity = 5 << 30 // the tier headroom of a node with few records is 1/20 of it
	return space.FileSystem{Capacity: capacity, Free: capacity / 100 * (100 - x.usedPercent.Load())}, nil
}
