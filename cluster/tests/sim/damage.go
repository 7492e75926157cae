package sim

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// This file has the faults of disks.

// breakDisk makes the disk of a random broker faulty for a while. The function set switches the
// fault on and off. The parameter what describes the faulty disk in the trace. The result is false
// if no broker runs.
func (w *world) breakDisk(what string, set func(f *diskFaults, on bool)) bool {
	b := w.randomRunning()
	if b == nil {
		return false
	}
	w.log("b%d: disk %s", b.id, what)
	set(&b.diskFaults, true)
	w.schedule(w.randomAround(2*w.options.faultInterval), func() {
		w.log("b%d: disk no longer %s", b.id, what)
		set(&b.diskFaults, false)
	})
	return true
}

func hangDisk(w *world) bool {
	return w.breakDisk("hung", func(f *diskFaults, on bool) { f.hung = on })
}

func fillDisk(w *world) bool {
	return w.breakDisk("full", func(f *diskFaults, on bool) { f.full = on })
}

// failSync makes all syncs of a broker fail, until its process ends because of such a failure.
func failSync(w *world) bool {
	b := w.randomRunning()
	if b == nil {
		return false
	}
	w.log("b%d: syncs fail", b.id)
	b.diskFaults.syncsFail = true
	return true
}

// wipe removes a broker's whole log directory, or the directory of one replica, while the broker is
// down.
func wipe(w *world) bool {
	b := w.randomRunning()
	if b == nil || !w.mayDamage(b) {
		return false
	}
	// Choose only a replica that was synced. Before the first sync, the log directory does not know
	// that the replica has files, and cannot notice that they are missing.
	synced := slices.DeleteFunc(b.process.sortedReplicas(), func(h *localReplica) bool { return h.log.Durable() <= h.log.Start() })
	b.kill()
	b.lostSynced = true
	switch {
	case w.random.IntN(2) == 0 || len(synced) == 0:
		w.log("b%d loses its disk", b.id)
		b.files = vfs.NewMem()
		b.makeDataDir()
	default:
		h := synced[w.random.IntN(len(synced))]
		w.log("b%d loses the directory of %s", b.id, h.facts.name)
		_ = b.files.RemoveAll(dataDir + "/" + h.facts.name.String())
		_ = b.files.SyncDir(dataDir)
	}
	w.startLater(b)
	return true
}

// rot flips a bit in a synced batch while the broker is down. At the next start, recovery reads
// this batch. It must notice that a synced record is damaged, and not take the batch for an
// unsynced one that was written only in part. For that, recovery needs the durable offset in the
// log directory. A power cut could lose the durable offset, so rot only kills the process.
func rot(w *world) bool {
	b := w.randomRunning()
	if b == nil || !b.diskFaults.noErrors() || !w.mayDamage(b) {
		return false
	}
	replicas := b.process.sortedReplicas()
	if len(replicas) == 0 {
		return false
	}
	h := replicas[w.random.IntN(len(replicas))]
	name, at, ok := h.syncedPosition()
	if !ok {
		return false
	}
	b.kill()
	defer b.start()
	b.lostSynced = true
	f, err := b.files.Open(name)
	if err != nil {
		return false
	}
	var one [1]byte
	_, _ = f.ReadAt(one[:], at)
	one[0] ^= 1 << w.random.IntN(8)
	_, _ = f.WriteAt(one[:], at)
	_ = f.Sync()
	w.log("b%d: a bit of %s flips at file position %d", b.id, name, at)
	return true
}

// syncedPosition returns the name of a log's last segment file, and a position in it. The position
// is in a random batch that is synced and that recovery would read. ok is false if there is no such
// batch.
func (h *localReplica) syncedPosition() (name string, at int64, ok bool) {
	b := h.process.broker
	dir := dataDir + "/" + h.facts.name.String()
	names, err := b.files.List(dir)
	if err != nil {
		return "", 0, false
	}
	names = slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, ".log") })
	if len(names) == 0 {
		return "", 0, false
	}
	name = dir + "/" + names[len(names)-1]
	all, err := vfs.ReadFile(b.files, name, 1<<20)
	if err != nil {
		return "", 0, false
	}
	point, durable := h.recoveryPoint(), h.log.Durable()
	var positions []int64
	for rest := all; len(rest) > 0; {
		x, next, err := batch.Next(rest)
		if err != nil {
			break
		}
		if x.BaseOffset() >= point && x.NextOffset() <= durable {
			start := int64(len(all) - len(rest))
			positions = append(positions, start+batch.HeaderSize, start+int64(x.Size())-1)
		}
		rest = next
	}
	if len(positions) == 0 {
		return "", 0, false
	}
	return name, positions[h.process.broker.world.random.IntN(len(positions))], true
}

// recoveryPoint returns the log's recovery point, as the log directory has it now. Recovery reads
// only the records from this offset on, so it does not notice damage below it.
func (h *localReplica) recoveryPoint() wire.Offset {
	b, err := vfs.ReadFile(h.process.broker.files, dataDir+"/recovery-point-offset-checkpoint", 1<<20)
	if err != nil {
		return 0
	}
	for _, line := range bytes.Split(b, []byte("\n")) {
		if point, ok := strings.CutPrefix(string(line), fmt.Sprintf("%s %d ", h.facts.name.Topic, h.facts.name.Partition)); ok {
			n, _ := strconv.ParseInt(strings.TrimSpace(point), 10, 64) // the last row ends with the blanks of the checksum
			return wire.Offset(n)
		}
	}
	return 0
}

// mayDamage reports whether the simulation may damage a broker's disk: for each partition of this
// broker, another in-sync replica must have all acknowledged records. Otherwise the damage itself
// could lose acknowledged records, although the code has no mistake.
func (w *world) mayDamage(b *broker) bool {
	for _, p := range w.partitions {
		t := w.controller.image().TopicByID(p.id.Topic)
		if t == nil || !slices.Contains(t.Partitions[p.id.Partition].Replicas, b.id) {
			continue
		}
		safe := slices.ContainsFunc(t.Partitions[p.id.Partition].ISR, func(id wire.BrokerID) bool {
			other := w.broker(id)
			if id == b.id || other.process == nil || !w.registered(other.process) {
				return false
			}
			o := other.process.replicas[p.id]
			return o != nil && o.isComplete()
		})
		if !safe {
			return false
		}
	}
	return true
}

// isComplete reports whether a replica is not suspect and has all acknowledged records. With
// durability=fsync they must be on its disk.
func (h *localReplica) isComplete() bool {
	d := h.partition.Describe()
	end := d.End
	if h.partition.Settings().Durability == replication.Fsync {
		end = d.Durable
	}
	return d.Suspect == "" && int(end) >= len(h.facts.acked) && (d.Role == "leader" || d.Validated)
}
