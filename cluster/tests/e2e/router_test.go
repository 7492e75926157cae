package e2e

import (
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// router loses or delays packets between nodes. Linux has netem for this, but some kernels lack it.
// So each node has a tun device, and this process reads the packets from one device and writes them
// to another. Packets take this way only while a fault lasts: the method impair adds the routes for
// it, and removes them when the fault ends.
type router struct {
	testbed *testbed
	tuns    []*os.File
	// The settings of the present fault, and the numbers of packets since it began.
	lossPerThousand atomic.Int64 // share of the packets that are lost
	delay           atomic.Int64 // of each packet, in nanoseconds
	passed          atomic.Int64
	lost            atomic.Int64
	random          struct {
		sync.Mutex
		*rand.Rand
	}
}

const tunDevice = "tun0"

// newRouter creates the tun devices of all nodes, and starts to forward packets between them.
func newRouter(a *testbed) *router {
	r := &router{testbed: a}
	r.random.Rand = rand.New(rand.NewPCG(a.random.Uint64(), 2))
	for i := range a.nodes {
		r.tuns = append(r.tuns, openTun(a, i))
	}
	for i := range r.tuns {
		go r.forward(r.tuns[i])
	}
	a.t.Cleanup(func() {
		for _, f := range r.tuns {
			_ = f.Close()
		}
	})
	return r
}

// openTun creates a tun device in the namespace of node i, which is numbered from 0. What the node
// sends can be read from the returned file, and what is written to the file is received by the
// node.
func openTun(a *testbed, i int) *os.File {
	t := a.t
	t.Helper()
	fd, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	name := a.name + "t" + string(rune('1'+i))
	var request [40]byte // struct ifreq: the name, and flags
	copy(request[:15], name)
	const tunWithoutInfo = 0x1001 // IFF_TUN | IFF_NO_PI
	*(*uint16)(unsafe.Pointer(&request[16])) = tunWithoutInfo
	if _, _, e := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), 0x400454ca /* TUNSETIFF */, uintptr(unsafe.Pointer(&request))); e != 0 {
		t.Fatal(e)
	}
	if err := syscall.SetNonblock(fd, true); err != nil {
		t.Fatal(err)
	}
	space := a.namespace(i + 1)
	a.mustRun("ip", "link", "set", name, "netns", space, "name", tunDevice)
	a.mustRun("ip", "-n", space, "link", "set", tunDevice, "up")
	return os.NewFile(uintptr(fd), "/dev/net/tun")
}

// forward forwards the packets that one node sends, until the node's device is closed.
func (r *router) forward(from *os.File) {
	buffer := make([]byte, 65536)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if n < 20 || buffer[0]>>4 != 4 {
			continue
		}
		to := int(buffer[19]) - 1 // the last number of the receiver's address is the node's number, from 1
		if to < 0 || to >= len(r.tuns) {
			continue
		}
		r.random.Lock()
		lost := r.random.Int64N(1000) < r.lossPerThousand.Load()
		r.random.Unlock()
		if lost {
			r.lost.Add(1)
			continue
		}
		r.passed.Add(1)
		packet := append([]byte(nil), buffer[:n]...)
		// If the write fails, one more packet is lost.
		if d := time.Duration(r.delay.Load()); d > 0 {
			time.AfterFunc(d, func() { _, _ = r.tuns[to].Write(packet) })
		} else {
			_, _ = r.tuns[to].Write(packet)
		}
	}
}

// impair loses some of the packets between node i and all other nodes, and delays the remaining
// packets, until undo is called.
func (r *router) impair(i int, lossPerThousand int64, delay time.Duration) (undo func()) {
	a := r.testbed
	a.t.Helper()
	r.lossPerThousand.Store(lossPerThousand)
	r.delay.Store(int64(delay))
	r.passed.Store(0)
	r.lost.Store(0)
	routes := func(word string) {
		for j := range a.nodes {
			if j == i {
				continue
			}
			for _, way := range [][2]int{{i, j}, {j, i}} {
				from, to := way[0]+1, way[1]+1
				a.mustRun("ip", "-n", a.namespace(from), "route", word, a.address(to), "dev", tunDevice, "src", a.address(from))
			}
		}
	}
	routes("add")
	return func() {
		routes("del")
		a.t.Logf("         %d packets forwarded, %d lost", r.passed.Load(), r.lost.Load())
		if r.passed.Load() == 0 {
			a.t.Error("no packet was forwarded through the router, so the fault had no effect")
		}
	}
}

// The router loses and delays packets. This must be tested, since TestChaos would also pass if the
// router's faults had no effect.
func TestRouterLosesAndDelays(t *testing.T) {
	tier.Second(t)
	if envInt("CHAOS_SECONDS", 0) == 0 || os.Getuid() != 0 {
		t.Skip("needs root, and CHAOS_SECONDS")
	}
	a, _ := newEmptyTestbed(t, 1)
	a.connect(1)
	a.connect(2)
	a.nodes = make([]*process, 2)
	r := newRouter(a)
	// knock connects from one node to a closed port of the other. It reports whether the connection
	// was refused within a second, and how long this took.
	knock := func() (refused bool, took time.Duration) {
		start := time.Now()
		err := sh("nsenter", "--net=/run/netns/"+a.namespace(1), "timeout", "1", "bash", "-c", "exec 3<>/dev/tcp/"+a.address(2)+"/7")
		return err != nil && strings.Contains(err.Error(), "refused"), time.Since(start)
	}
	undo := r.impair(0, 0, 20*time.Millisecond)
	if refused, took := knock(); !refused || took < 40*time.Millisecond {
		t.Errorf("with a delay of 20 ms in each direction: refused %v after %s, want true after at least 40 ms", refused, took)
	}
	undo()
	undo = r.impair(0, 1000, 0)
	if refused, _ := knock(); refused {
		t.Error("the connection was refused, want no answer since all packets are lost")
	}
	if r.lost.Load() == 0 {
		t.Error("the router has lost no packet, want at least 1")
	}
	r.passed.Add(1) // undo fails without a forwarded packet, and here all were lost
	undo()
	if refused, _ := knock(); !refused {
		t.Error("the connection was not refused after the fault was undone")
	}
}
