package sim

import (
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// endpoint is the sender or the receiver of a message: a broker's id, or one of these constants.
type endpoint = wire.BrokerID

const (
	controllerID endpoint = 0
	clientID     endpoint = -1
)

// link is the connection between two endpoints, in one direction.
type link struct{ from, to endpoint }

// network delivers messages. A message is a function that runs at the receiver. The network loses,
// repeats and delays messages, and its links can be cut. If a broker's process ends before a
// message arrives, the next process does not get it, since connections end with processes.
type network struct {
	world         *world
	cut           map[link]bool
	recentFetches []delivery // the latest fetches of followers, as a ring buffer
	oldest        int        // index of the oldest fetch, once the ring buffer is full
}

// sever cuts links. They lose all messages until repair is called.
func (n *network) sever(links []link) {
	for _, l := range links {
		n.cut[l] = true
	}
}

// repair makes links that were cut deliver messages again.
func (n *network) repair(links []link) {
	for _, l := range links {
		delete(n.cut, l)
	}
}

// delivery is a message that was sent to a process. The function arrive handles it there.
type delivery struct {
	to     *process
	arrive func()
}

// maxRemembered is the number of the latest fetches that may arrive again.
const maxRemembered = 100

// remember stores a message that may arrive again much later.
func (n *network) remember(to *process, arrive func()) {
	if len(n.recentFetches) < maxRemembered {
		n.recentFetches = append(n.recentFetches, delivery{to, arrive})
		return
	}
	n.recentFetches[n.oldest] = delivery{to, arrive}
	n.oldest = (n.oldest + 1) % maxRemembered
}

// deliverOldFetches delivers some old fetches again to a process that begins to lead a partition,
// as if the network had delayed them. The leader must not count them as fetches of its present
// followers.
func (n *network) deliverOldFetches(to *process) {
	w := n.world
	if w.faultsOver || !w.options.repeatOldFetches {
		return
	}
	for _, s := range n.recentFetches {
		if s.to == to && w.chance(0.3) {
			w.schedule(w.randomAround(w.options.latency/2), func() { to.run(s.arrive) })
		}
	}
}

// send delivers a message after a random time. It may get lost, or arrive twice.
func (n *network) send(from, to endpoint, arrive func()) {
	w := n.world
	copies := 1
	if !w.faultsOver {
		switch {
		case w.chance(w.options.dropShare):
			copies = 0
		case w.chance(w.options.repeatShare):
			copies = 2
		}
	}
	var target *process
	if to > 0 {
		if target = w.broker(to).process; target == nil {
			return
		}
	}
	for range copies {
		delay := w.randomAround(w.options.latency)
		// Some messages arrive up to two seconds later than the others. Their share is dropShare,
		// which is also the share of the messages that are lost.
		if !w.faultsOver && w.chance(w.options.dropShare) {
			delay += time.Duration(w.random.Int64N(int64(2 * time.Second)))
		}
		w.schedule(delay, func() {
			switch {
			case n.cut[link{from, to}]:
			case target != nil:
				target.run(arrive)
			default:
				arrive()
			}
		})
	}
}

// request is a request with a response. The function serve runs at the receiver, each time that the
// request arrives. It passes the response to reply, at once or later. The response is a function
// that runs at the sender, and only the first response counts. If no response arrives within
// timeout, onTimeout runs at the sender instead.
type request struct {
	from, to       endpoint
	timeout        time.Duration
	mayArriveAgain bool // the request may be delivered a second time, much later
	serve          func(reply func(response func()))
	onTimeout      func()
}

// sendRequest sends a request of the process p. If p is nil, the sender is a client or the
// controller. If p ends, neither the response nor onTimeout runs.
func (n *network) sendRequest(p *process, c request) {
	w := n.world
	finished := false
	runAtSender := func(act func()) {
		if p != nil {
			p.run(act)
		} else {
			act()
		}
	}
	arrive := func() {
		c.serve(func(response func()) {
			n.send(c.to, c.from, func() {
				if !finished && (p == nil || p.broker.process == p) {
					finished = true
					response()
				}
			})
		})
	}
	if c.mayArriveAgain && c.to > 0 {
		n.remember(w.broker(c.to).process, arrive)
	}
	n.send(c.from, c.to, arrive)
	w.schedule(c.timeout, func() {
		runAtSender(func() {
			if !finished {
				finished = true
				c.onTimeout()
			}
		})
	})
}

// broker returns the broker with this id.
func (w *world) broker(id wire.BrokerID) *broker { return w.brokers[id-1] }
