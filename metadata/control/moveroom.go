package control

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// DiskInPlan is the room for the replicas of a broker. The zero value says that it is not known.
type DiskInPlan struct {
	// ID is the same for brokers that share their file systems; "": this one shares none.
	ID    string `json:"ID"`
	Total int64  `json:"Total"` // bytes
	Free  int64  `json:"Free"`
	// Freeing is what this broker will free soon, since it has deleted replicas. A plan counts it as free.
	Freeing int64 `json:"Freeing"`
	// MostFree is what is free on the emptiest of several file systems; 0 if there is only one.
	MostFree int64 `json:"MostFree"`
	// Arriving is the size of the replicas that the broker is copying. Free may lack a part of it already,
	// so it keeps further replicas away, but does not make the disk too full.
	Arriving int64 `json:"-"`
}

// CombineDisks returns the file systems of a broker's log directories as one disk.
func CombineDisks(dirs []DiskInPlan) (sum DiskInPlan) {
	var ids []string
	for _, d := range dirs {
		if sum.Freeing += d.Freeing; d.ID == "" || !slices.Contains(ids, d.ID) {
			ids, sum.Total, sum.Free = append(ids, d.ID), sum.Total+d.Total, sum.Free+d.Free
		}
		sum.MostFree = max(sum.MostFree, d.Free, 1)
	}
	if len(ids) < 2 {
		sum.MostFree = 0
	}
	if slices.Sort(ids); !slices.Contains(ids, "") {
		sum.ID = strings.Join(ids, " ")
	}
	return sum
}

// planDisk is a disk after all moves that were planned so far.
type planDisk struct {
	total, free, mostFree, arriving int64
	// A disk with less than minFree is too full. It gets no replicas that leave less than spareFree,
	// which is more, so that the next writes do not make it too full.
	minFree, spareFree int64
	usable             []*planBroker // on this disk
}

// sparePercent is the distance between planDisk.minFree and spareFree.
const sparePercent = 5

// defaultDiskPercent is the default of cluster.balance.disk.percent.
const defaultDiskPercent = 85

// FillPercent returns how full a plan that spreads replicas may make a disk.
func (l BalanceLimits) FillPercent() int {
	return cmp.Or(l.DiskPercent, defaultDiskPercent) - sparePercent
}

func (d *planDisk) isTooFull() bool { return d.total > 0 && d.free < d.minFree }

// hasRoom reports whether the disk may get a replica that leaves the disk from, which may be nil.
// Within one disk, the replica needs room only while it is copied.
func (d *planDisk) hasRoom(bytes int64, from *planDisk) bool {
	return d.keeps(d.spareFree, bytes) || d == from && d.keeps(d.minFree/3, bytes)
}

// keeps reports whether the disk still has some free bytes after it has got a replica.
func (d *planDisk) keeps(free, bytes int64) bool {
	return d.total <= 0 || d.free-d.arriving-bytes >= free && (d.mostFree == 0 || bytes <= d.mostFree/2)
}

// measureDisks sets the figures of the disks, and the weights of the usable brokers. All weights are
// equal unless all disks are known. Disks that differ by a few percent count as equal.
func (p *movePlanner) measureDisks() {
	for _, b := range p.brokers {
		d := b.disk
		if b.Disk.Total > 0 || d.total == 0 {
			d.total, d.free, d.mostFree = b.Disk.Total, b.Disk.Free, b.Disk.MostFree
		}
		d.minFree = d.total / 100 * int64(100-p.limits.DiskPercent)
		d.spareFree = d.minFree + d.total/100*sparePercent
	}
	for _, b := range p.brokers {
		b.disk.free += b.Disk.Freeing
		b.disk.arriving += b.Disk.Arriving
	}
	areKnown := !slices.ContainsFunc(p.usable, func(b *planBroker) bool { return b.disk.total <= 0 })
	for _, b := range p.usable {
		if b.weight = 1; areKnown {
			b.weight = float64(b.disk.total) / float64(len(b.disk.usable))
		}
	}
	smallestFirst := slices.SortedFunc(slices.Values(p.usable), func(a, b *planBroker) int { return cmp.Compare(a.weight, b.weight) })
	for i := 1; i < len(smallestFirst); i++ {
		if last := smallestFirst[i-1].weight; smallestFirst[i].weight < 1.03*last {
			smallestFirst[i].weight = last
		}
	}
}

// makeRoom moves replicas from disks that are too full to other disks, until they have spare room.
// It takes the largest replicas that are not more than is needed, and then the smallest of the rest.
func (p *movePlanner) makeRoom() {
	for _, first := range p.usable {
		d := first.disk
		if first != d.usable[0] || !d.isTooFull() {
			continue
		}
		why := fmt.Sprintf("its disk is %.0f%% full", d.usedPercent())
		useful := max(1, (d.spareFree-d.free)/1000)
		for _, q := range slices.Backward(p.bySize) {
			if q.Bytes >= useful && q.Bytes <= d.spareFree-d.free {
				p.moveOffDisk(q, d, why)
			}
		}
		for _, q := range p.bySize {
			if q.Bytes >= useful && d.isTooFull() {
				p.moveOffDisk(q, d, why)
			}
		}
	}
}

func (d *planDisk) usedPercent() float64 { return 100 * float64(d.total-d.free) / float64(d.total) }

// moveOffDisk moves one replica of a partition from a disk to the emptiest broker on another one.
func (p *movePlanner) moveOffDisk(q *movingPartition, d *planDisk, why string) {
	for _, from := range q.planned {
		if from.disk != d || !from.isUsable {
			continue
		}
		var best *planBroker
		rank := func(b *planBroker) float64 {
			if !q.keepsRacks(from, b) {
				return math.Inf(1)
			}
			if slices.Contains(q.Left, b.Broker) {
				return math.MaxFloat64
			}
			return float64(b.bytes) / b.weight
		}
		for _, b := range p.usable {
			if b.disk != d && (best == nil || rank(b) < rank(best)) && p.mayTake(q, from, b) {
				best = b
			}
		}
		if best != nil {
			q.makesRoom = true
			p.move(asReplica, q, from, best, fmt.Sprintf("free space on broker %d: %s", from.Broker, why))
			return
		}
	}
}

// noteFullDisks adds a problem for each disk that stays too full.
func (p *movePlanner) noteFullDisks() {
	for _, b := range p.usable {
		if d := b.disk; b == d.usable[0] && d.isTooFull() {
			p.problems = append(p.problems, fmt.Sprintf("the disk of broker %d stays %.0f%% full: no other disk has free space for replicas that may move", b.Broker, d.usedPercent()))
		}
	}
}
