package quota

import (
	"sync"

	"github.com/kraftgo/kraftgo/metadata"
)

const (
	// maxRemembered is how many clients a Resolver remembers. When another one comes, it forgets
	// them all.
	maxRemembered = 4096
	// maxRememberedName is the largest size, in bytes, that a user and a client id may have
	// together. A Resolver does not remember clients with longer ones, because clients may send ids
	// of 32 KiB, and a new one each time.
	maxRememberedName = 256
)

// Resolver is [Resolve] for one quota. Every request with records needs the limit of its client. So
// a Resolver remembers the limits of clients, until the metadata changes. It may be used by any
// number of goroutines.
type Resolver struct {
	key string

	mu     sync.RWMutex // no other lock is taken while it is held
	index  uint64       // of the metadata that the limits are from
	limits map[client]resolved
}

type client struct{ user, id string }

type resolved struct {
	limit Limit
	ok    bool
}

// NewResolver returns a Resolver for the quota that has this key.
func NewResolver(key string) *Resolver { return &Resolver{key: key, limits: map[client]resolved{}} }

// Resolve returns the limit that the quota sets for a client; false: there is none.
func (r *Resolver) Resolve(m *metadata.Image, user, clientID string) (Limit, bool) {
	c := client{user, clientID}
	r.mu.RLock()
	found, ok := r.limits[c]
	ok = ok && r.index == uint64(m.Index())
	r.mu.RUnlock()
	if ok {
		return found.limit, found.ok
	}
	found.limit, found.ok = Resolve(m, r.key, user, clientID)
	if len(user)+len(clientID) <= maxRememberedName {
		r.remember(uint64(m.Index()), c, found)
	}
	return found.limit, found.ok
}

func (r *Resolver) remember(index uint64, c client, limit resolved) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.index != index || len(r.limits) >= maxRemembered {
		clear(r.limits)
		r.index = index
	}
	r.limits[c] = limit
}
