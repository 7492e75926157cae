package clients

import (
	"container/list"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
)

const (
	maxClients = 20_000
	// budgetBytes bounds the names and metrics of all clients.
	budgetBytes  = 32 << 20
	maxTextBytes = 128 // of each part of a key

	tickInterval = 15 * time.Second
	// keepTime is how long a client that has left is listed, and an error code that has not come again.
	keepTime = 10 * time.Minute
)

// Tracker has the clients of a broker. Any goroutine may call its methods.
type Tracker struct {
	now           func() time.Time
	used          atomic.Int64 // of budgetBytes
	subscriptions atomic.Pointer[subscriptions]

	mu       sync.Mutex // is locked before that of a client
	clients  map[clientreport.Key]*Client
	gone     list.List // of the clients without connections, the oldest first
	unlisted int       // connections without a client
}

// NewTracker returns a tracker without clients.
func NewTracker(now func() time.Time) *Tracker {
	return &Tracker{now: now, clients: map[clientreport.Key]*Client{}}
}

// reserve takes bytes of the budget, unless more than limit would then be in use.
func (t *Tracker) reserve(bytes, limit int) bool {
	if t.used.Add(int64(bytes)) > int64(limit) {
		t.release(bytes)
		return false
	}
	return true
}

func (t *Tracker) release(bytes int) { t.used.Add(-int64(bytes)) }

// cleanText returns a copy of a client's text that is short, and valid UTF-8.
func cleanText(s string, limit int) string {
	if len(s) > limit {
		s = strings.ToValidUTF8(s[:limit], "") + "..."
	}
	return strings.Clone(strings.ToValidUTF8(s, "?"))
}

// Connection is what the tracker knows of one connection. Only one goroutine at a time may use it.
type Connection struct {
	// Client is nil if the tracker is full.
	Client *Client

	tracker *Tracker
	key     clientreport.Key
	port    string
	pusher  pusher
}

// Connect adds a connection, which counts until ctx ends.
func (t *Tracker) Connect(ctx context.Context, key clientreport.Key, port string) *Connection {
	for _, text := range []*string{&key.ClientID, &key.User, &key.Library, &key.Version} {
		*text = cleanText(*text, maxTextBytes)
	}
	c := t.add(key)
	context.AfterFunc(ctx, func() { t.disconnect(c) })
	if c != nil {
		key = c.key // its texts are kept anyway
	}
	return &Connection{Client: c, tracker: t, key: key, port: port}
}

func (t *Tracker) add(key clientreport.Key) *Client {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.clients[key]
	switch {
	case c != nil && c.connections == 0:
		t.gone.Remove(c.place)
	case c != nil:
	case len(t.clients) == maxClients && t.gone.Len() == 0:
		t.unlisted++
		return nil
	default:
		if len(t.clients) == maxClients {
			t.removeOldestLocked()
		}
		c = newClient(t, key)
		t.clients[key] = c
	}
	c.connections++
	return c
}

func (t *Tracker) disconnect(c *Client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c == nil {
		t.unlisted--
	} else if c.connections--; c.connections == 0 {
		c.leftAt, c.place = t.now(), t.gone.PushBack(c)
	}
}

func (t *Tracker) removeOldestLocked() {
	c := t.gone.Remove(t.gone.Front()).(*Client)
	delete(t.clients, c.key)
	c.close()
}

// Run keeps the rates up to date and forgets what is old, until ctx ends.
func (t *Tracker) Run(ctx context.Context) {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			t.tick()
		case <-ctx.Done():
			return
		}
	}
}

func (t *Tracker) tick() {
	now := t.now()
	t.mu.Lock()
	for t.gone.Len() > 0 && now.Sub(t.gone.Front().Value.(*Client).leftAt) > keepTime {
		t.removeOldestLocked()
	}
	all := slices.Collect(maps.Values(t.clients))
	t.mu.Unlock()
	for _, c := range all {
		c.tick(now)
	}
}

// maxReportBytes is about how large a report may be.
const maxReportBytes = 16 << 20

// Visible says whether the reader of a report may see a name.
type Visible struct{ Topic, Group func(name string) bool }

// Report returns the clients that a query asks for. If they do not all fit, those with errors come first.
func (t *Tracker) Report(q clientreport.Query, v Visible) clientreport.Report {
	type entry struct {
		client      *Client
		connections int
	}
	var chosen []entry
	t.mu.Lock()
	out := clientreport.Report{Omitted: t.unlisted}
	for key, c := range t.clients {
		if q.ClientID == nil || *q.ClientID == key.ClientID {
			chosen = append(chosen, entry{c, c.connections})
		}
	}
	t.mu.Unlock()
	front := 0
	for i, e := range chosen {
		if e.client.hasErrors() {
			chosen[front], chosen[i], front = e, chosen[front], front+1
		}
	}
	now, room := t.now(), maxReportBytes
	for _, e := range chosen {
		c, bytes := e.client.describe(now, q.ClientID != nil)
		if bytes > room {
			out.Omitted++
			continue
		}
		room -= bytes
		c.Connections, c.Writes, c.Reads, c.Groups = e.connections, keepVisible(c.Writes, v.Topic), keepVisible(c.Reads, v.Topic), keepVisible(c.Groups, v.Group)
		out.Clients = append(out.Clients, c)
	}
	return out
}

func keepVisible(names []string, isVisible func(string) bool) []string {
	return slices.DeleteFunc(names, func(name string) bool { return !isVisible(name) })
}
