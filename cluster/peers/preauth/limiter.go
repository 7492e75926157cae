// Package preauth bounds the connections to a port for other nodes that have not yet shown that they
// come from one. If a full port only refused new connections, the idle ones of a program that has
// mistaken the port would keep all nodes out. So those make room.
//
// Any goroutine may call the methods.
package preauth

import (
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/cluster/host/descriptors"
)

// Limiter has the connections of one port that are not identified yet.
type Limiter struct {
	size int

	mu     sync.Mutex
	guests []*Guest // the oldest first
	byIP   map[string]int
}

// Guest is a connection that has entered a lobby.
type Guest struct {
	lobby     *Limiter
	conn      net.Conn
	ip        string
	hasSpoken atomic.Bool
}

// ampleFiles is the limit of open files from which lobbies have their full size. All lobbies of a
// node then fit into the eighth of the descriptors that clients and logs leave free.
const ampleFiles = 4096

// New returns a lobby for size connections, or for fewer if the process may open few files.
func New(size int) *Limiter {
	return &Limiter{size: fitSize(size, descriptors.Limit()), byIP: map[string]int{}}
}

func fitSize(size, fileLimit int) int {
	if fileLimit == 0 || fileLimit >= ampleFiles {
		return size
	}
	return max(size*fileLimit/ampleFiles, 1)
}

// Enter adds a connection, for which it may close another. If there is no room, it closes c and
// returns nil.
func (l *Limiter) Enter(c net.Conn) *Guest {
	g := &Guest{lobby: l, conn: c}
	g.ip, _, _ = net.SplitHostPort(c.RemoteAddr().String())
	victim := l.add(g)
	if victim != nil {
		_ = victim.conn.Close() // an error would change nothing
	}
	if victim == g {
		return nil
	}
	return g
}

// add returns the guest that must go, which may be g, or nil if there is room for all.
func (l *Limiter) add(g *Guest) (victim *Guest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.guests) >= l.size {
		victim = l.chooseVictimLocked(g)
	}
	l.guests = append(l.guests, g)
	l.byIP[g.ip]++
	l.removeLocked(victim)
	return victim
}

func (l *Limiter) chooseVictimLocked(newcomer *Guest) *Guest {
	// A node speaks at once, so silent guests go first. Among them the address decides, since the
	// first byte of a node may not have been read yet.
	if silent := l.oldestOfLargestLocked(false); silent != nil && l.byIP[silent.ip] >= l.byIP[newcomer.ip] {
		return silent
	}
	// A handshake that has begun only yields to a far smaller address. Otherwise each handshake of a
	// storm would be closed before its end.
	if begun := l.oldestOfLargestLocked(true); begun != nil && l.byIP[begun.ip] >= 2*(l.byIP[newcomer.ip]+1) {
		return begun
	}
	return newcomer
}

// oldestOfLargestLocked looks at the guests that have spoken, or at those that have not. It returns
// the oldest from the address with the most connections, or nil.
func (l *Limiter) oldestOfLargestLocked(hasSpoken bool) (oldest *Guest) {
	most := 0
	for _, g := range l.guests {
		if count := l.byIP[g.ip]; count > most && g.hasSpoken.Load() == hasSpoken {
			oldest, most = g, count
		}
	}
	return oldest
}

func (l *Limiter) removeLocked(g *Guest) {
	i := slices.Index(l.guests, g)
	if i < 0 {
		return
	}
	l.guests = slices.Delete(l.guests, i, i+1)
	l.byIP[g.ip]--
	if l.byIP[g.ip] == 0 {
		delete(l.byIP, g.ip)
	}
}

// ReadFirstByte reads a byte of the connection, which then no longer counts as silent.
func (g *Guest) ReadFirstByte() (byte, error) {
	var first [1]byte
	_, err := io.ReadFull(g.conn, first[:])
	g.hasSpoken.Store(err == nil)
	return first[0], err
}

// Leave frees the place of the connection, and does not close it. It may be called twice.
func (g *Guest) Leave() {
	g.lobby.mu.Lock()
	defer g.lobby.mu.Unlock()
	g.lobby.removeLocked(g)
}
