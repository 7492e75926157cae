package tier

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// A route has the next pieces of a consumer, from the offset at which it will read. The indexes of
// thousands of partitions do not fit into memory, and their routes do.
const (
	routePieces = 8
	routeBytes  = 1 << 10 // with its entry
)

// errNotCached ends a search at an index that would have to be downloaded.
var errNotCached = errors.New("the index is not in memory")

// findRoute searches the route from an offset. For the pieces after the first, it downloads nothing.
func (r *Reader) findRoute(t *storage.Tier, o wire.Offset, index func(bucket.Piece) (*bucket.Index, error)) (route []bucket.Piece, _ error) {
	err := searchTier(t, o, bucket.Search{
		Index: func(p bucket.Piece) (*bucket.Index, error) {
			if route != nil {
				return r.cachedIndex(p)
			}
			return index(p)
		},
		Visit: func(p bucket.Piece) bool {
			route = append(route, p)
			return len(route) < routePieces
		},
	})
	switch {
	case leadsFrom(route, o):
		return route, nil
	case err != nil:
		return nil, err
	}
	return nil, fmt.Errorf("%w: no piece has offset %d", bucket.ErrMissing, o)
}

func leadsFrom(route []bucket.Piece, o wire.Offset) bool {
	return len(route) > 0 && route[0].From <= o && o < route[0].To
}

// routeAt returns the route from an offset. It does not wait.
func (r *Reader) routeAt(t *storage.Tier, o wire.Offset) ([]bucket.Piece, error) {
	k := key{tier: t, offset: o}
	r.mu.Lock()
	isKnown := r.routes.find(k) != nil
	r.mu.Unlock()
	var route []bucket.Piece
	if !isKnown {
		route, _ = r.findRoute(t, o, r.cachedIndex) // the search below gets the error
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if route != nil {
		r.keepRouteLocked(k, route)
		return route, nil
	}
	e, err := r.entryLocked(r.routes, k, routeBytes, func() (content, error) {
		route, err := r.findRoute(t, o, r.awaitIndex)
		return content{bytes: routeBytes, route: route}, err
	})
	if err != nil {
		return nil, err
	}
	return e.route, nil
}

func (r *Reader) keepRouteLocked(k key, route []bucket.Piece) {
	if r.routes.find(k) == nil && r.routes.fit(routeBytes) {
		e := &entry{key: k, content: content{bytes: routeBytes, route: route}}
		r.routes.add(e)
		r.routes.enqueue(e, true)
	}
}

// advanceLocked moves a route to the offset up to which its consumer has read.
func (r *Reader) advanceLocked(t *storage.Tier, route []bucket.Piece, from, to wire.Offset) {
	if e := r.routes.use(key{tier: t, offset: from}); e != nil {
		r.routes.remove(e)
	}
	if to >= route[0].To {
		route = route[1:]
	}
	if leadsFrom(route, to) {
		r.keepRouteLocked(key{tier: t, offset: to}, route)
	}
}

// keepWanted notes that a consumer will come back for the records at an offset.
func (r *Reader) keepWanted(t *storage.Tier, o wire.Offset) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.routes.use(key{tier: t, offset: o}); e != nil {
		r.pieces.use(key{ref: e.route[0].Ref})
	}
}
