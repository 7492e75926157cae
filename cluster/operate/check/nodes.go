package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// The limits beyond which a measurement is a finding.
const (
	slowSync         = 10 * time.Millisecond // for the median; verySlowSync is for the 99th percentile
	verySlowSync     = 100 * time.Millisecond
	slowDisk         = 20e6 // bytes a second
	slowNetwork      = 20e6 // bytes a second
	longRoundTrip    = 20 * time.Millisecond
	fewOpenFiles     = 10_000
	littleMemory     = 512 << 20
	maxClockDistance = 500 * time.Millisecond
)

// AssessMachine returns what should be changed on a machine, the worst first. The report need not
// be of a broker.
func AssessMachine(r measure.Report) []operate.Problem {
	var f findings
	f.assessNode(NodeReport{Broker: operate.NoBroker, Report: r})
	operate.SortBySeverity(f)
	return f
}

// name returns the node as the subject of a sentence.
func (n NodeReport) name() string {
	if n.Broker == operate.NoBroker {
		return "this machine"
	}
	return fmt.Sprintf("broker %d", n.Broker)
}

func (f *findings) assessNode(n NodeReport) {
	for _, d := range n.Directories {
		f.assessDirectory(n, d)
	}
	h := n.Host
	const howToRaise = "raise it to 100000 or more: LimitNOFILE= in the unit of systemd, --ulimit nofile= of a container, or 'ulimit -n' in the shell that starts it"
	switch {
	case h.MaxOpenFiles > 0 && h.OpenFiles > h.MaxOpenFiles/10*7:
		f.add(operate.Critical, "files-almost-used-up", n.Broker, fmt.Sprintf("%s will soon be unable to open files or take connections", n.name()),
			fmt.Sprintf("%d files and connections are open, and the limit is %d", h.OpenFiles, h.MaxOpenFiles), howToRaise)
	case h.MaxOpenFiles > 0 && h.MaxOpenFiles < fewOpenFiles:
		f.add(operate.Warning, "few-files", n.Broker, fmt.Sprintf("%s may open only %d files and connections", n.name(), h.MaxOpenFiles),
			"each partition needs some, and each client one or more", howToRaise)
	}
	if h.MaxMemoryBytes > 0 && h.MaxMemoryBytes < littleMemory {
		f.add(operate.Note, "little-memory", n.Broker, fmt.Sprintf("%s may use only %s of memory", n.name(), operate.FormatBytes(h.MaxMemoryBytes)),
			"consumers that are behind then read from the disk, and large requests wait for each other", "give it 1 GB or more")
	}
	if h.SwappedBytes > 0 {
		f.add(operate.Warning, "swapped", n.Broker, fmt.Sprintf("%s of the process of %s are swapped out", operate.FormatBytes(h.SwappedBytes), n.name()),
			"requests wait for the disk when this memory is used", "switch swap off for the process: MemorySwapMax=0 in the unit of systemd, or 'swapoff -a' for the machine")
	}
	for _, p := range n.Peers {
		f.assessPeer(n, p)
	}
}

func (f *findings) assessDirectory(n NodeReport, d measure.Directory) {
	where := fmt.Sprintf("the disk of %s (%s)", d.Path, n.name())
	// A node measures no syncs on a disk that has too little free space for the test file.
	isFull := d.Error == "" && d.Syncs == 0
	if isFull || d.TotalBytes > 0 && d.FreeBytes < d.TotalBytes/10 {
		severity := operate.Warning
		if isFull {
			severity = operate.Critical
		}
		f.add(severity, "disk-almost-full", n.Broker, fmt.Sprintf("%s has %s left of %s", where, operate.FormatBytes(d.FreeBytes), operate.FormatBytes(d.TotalBytes)),
			"a broker whose disk is full takes no records", operate.WaysToMakeRoom)
	}
	switch d.UnsuitableFileSystem {
	case "":
	case "tmpfs", "ramfs":
		f.add(operate.Warning, "records-in-memory", n.Broker, fmt.Sprintf("the log directory %s (%s) is not on a disk: all records there are lost when the machine restarts", d.Path, n.name()),
			"its file system, "+d.UnsuitableFileSystem+", is in memory", "use a directory on a disk, if this is not a test")
	default:
		f.add(operate.Warning, "network-file-system", n.Broker, fmt.Sprintf("%s is on a file server in the network", where),
			"with the file system "+d.UnsuitableFileSystem+", syncs are slow, and the broker stands still while the file server does not answer", "use a disk of the machine")
	}
	median, slow := time.Duration(d.MedianSyncMicros)*time.Microsecond, time.Duration(d.SlowSyncMicros)*time.Microsecond
	switch {
	case d.Error != "":
		f.add(operate.Critical, "disk-not-usable", n.Broker, where+" could not be measured", d.Error, "see whether the disk works and is writable: look at the log of the kernel, 'dmesg', and at 'df "+d.Path+"'")
	case median > slowSync || slow > verySlowSync:
		f.add(operate.Warning, "slow-syncs", n.Broker, fmt.Sprintf("%s is slow: half of the syncs take longer than %s, and one of 100 longer than %s", where, operate.FormatDuration(median), operate.FormatDuration(slow)),
			"each record that is acknowledged waits for a sync", "use an SSD that no other program writes to, or a faster class of volume")
	case d.BytesPerSecond > 0 && d.BytesPerSecond < slowDisk:
		f.add(operate.Warning, "slow-disk", n.Broker, fmt.Sprintf("%s writes only %s a second", where, operate.FormatBytes(int64(d.BytesPerSecond))),
			"producers and followers cannot be faster than that", "use an SSD that no other program writes to, or a faster class of volume")
	}
}

func (f *findings) assessPeer(n NodeReport, p measure.Peer) {
	roundTrip := time.Duration(p.RoundTripMicros) * time.Microsecond
	network := fmt.Sprintf("the network from broker %d to broker %d", n.Broker, p.Broker)
	switch {
	case p.Error != "":
		f.add(operate.Critical, "peer-not-reached", n.Broker, fmt.Sprintf("broker %d does not reach broker %d at %s", n.Broker, p.Broker, p.Address), p.Error,
			"see whether a firewall or a wrong internal.advertised.listener is in the way")
	case roundTrip > longRoundTrip:
		f.add(operate.Warning, "long-round-trip", n.Broker, fmt.Sprintf("%s is slow: a response arrives only after %s", network, operate.FormatDuration(roundTrip)),
			"producers with acks=all wait that long for each batch", "have all brokers of a cluster in one region")
	case p.BytesPerSecond > 0 && p.BytesPerSecond < slowNetwork:
		f.add(operate.Warning, "slow-network", n.Broker, fmt.Sprintf("%s is slow: it carries only %s a second", network, operate.FormatBytes(int64(p.BytesPerSecond))),
			"replication cannot be faster than that", "look for a slow link, or one that other programs use up")
	}
}

// assessClocks adds a finding for each node whose clock differs from the clocks of most other
// nodes. It adds one more if the clock of this machine differs from the clocks of most nodes.
func (f *findings) assessClocks(nodes []NodeReport) {
	known := slices.DeleteFunc(slices.Clone(nodes), func(n NodeReport) bool { return n.ClockUncertainty == 0 })
	if len(known) == 0 {
		return
	}
	slices.SortFunc(known, func(a, b NodeReport) int { return cmp.Compare(a.ClockOffset, b.ClockOffset) })
	median := known[(len(known)-1)/2]
	usual := median.ClockOffset
	const why = "records get wrong times, and are deleted too early or too late; certificates and tokens may be refused"
	for _, n := range nodes {
		if distance := n.ClockOffset - usual; n.ClockUncertainty > 0 && distance.Abs() > maxClockDistance+n.ClockUncertainty {
			f.add(operate.Warning, "clock-differs", n.Broker, fmt.Sprintf("the clock of broker %d differs from that of other brokers by %s", n.Broker, operate.FormatDuration(distance.Abs())),
				why, "have the machine set its clock: 'timedatectl set-ntp true', or chrony")
		}
	}
	if usual.Abs() > maxClockDistance+median.ClockUncertainty {
		f.add(operate.Note, "own-clock-differs", operate.NoBroker, fmt.Sprintf("the clock of this machine differs from those of the brokers by %s", operate.FormatDuration(usual.Abs())),
			"", "have the machine set its clock: 'timedatectl set-ntp true', or chrony")
	}
}
