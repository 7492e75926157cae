package listen

import (
	"cmp"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/measure"
)

// Status returns how near clients are to each limit.
func (r *Limiter) Status() measure.Connections {
	r.roster.countFiles()
	return measure.Connections{Uses: r.roster.uses(r.limits.Load()), Refused: r.roster.refused.Load(), Evicted: r.roster.evicted.Load(), Waiting: r.waitingCrowd()}
}

func (r *roster) uses(l *Limits) []measure.ConnectionUse {
	r.mu.Lock()
	defer r.mu.Unlock()
	ofListener := r.useOfFullestLocked(measure.LimitOfListener, l.Connections, false)
	if l.InMemory > 0 {
		ofListener.Limit, ofListener.Max = measure.LimitOfMemory, l.InMemory
	}
	ofAddress := r.useOfAddressLocked(l)
	ofFiles := r.useLocked(measure.LimitOfFiles, r.files.forClients(), anySource)
	ofFiles.Open = r.total
	ofHTTP := r.useOfFullestLocked(measure.LimitOfHTTP, cmp.Or(l.HTTPInMemory, l.HTTP), true)
	return []measure.ConnectionUse{ofFiles, ofListener, ofAddress, ofHTTP}
}

// useOfAddressLocked describes the address that is nearest to its limit, which may be an override.
func (r *roster) useOfAddressLocked(l *Limits) measure.ConnectionUse {
	var nearest source
	highest := 0.0
	for s, entries := range r.bySource {
		limit := l.ofAddress(s.ip)
		if s.isHTTP || s.ip == "" || limit == 0 {
			continue
		}
		if ratio := float64(len(entries)) / float64(limit); ratio > highest || ratio == highest && s.ip < nearest.ip {
			nearest, highest = s, ratio
		}
	}
	use := r.useLocked(measure.LimitOfAddress, l.ofAddress(nearest.ip), func(s source) bool { return s == nearest })
	use.Open = use.OpenOfAddress
	return use
}

// useOfFullestLocked describes the fullest of the listeners for HTTP, or of the others.
func (r *roster) useOfFullestLocked(name string, limit int, isHTTP bool) measure.ConnectionUse {
	fullest := ""
	for s := range r.bySource {
		if s.isHTTP == isHTTP && r.byListener[s.listener] > r.byListener[fullest] {
			fullest = s.listener
		}
	}
	use := r.useLocked(name, limit, func(s source) bool { return s.listener == fullest })
	use.Open = r.byListener[fullest]
	return use
}

// useLocked describes the largest of the sources that match. The caller sets Open.
func (r *roster) useLocked(name string, limit int, matches func(source) bool) measure.ConnectionUse {
	largest, most := r.largestLocked(matches)
	use := measure.ConnectionUse{Limit: name, Max: limit, Listener: largest.listener, Address: largest.ip, OpenOfAddress: most}
	use.IsRefusing = time.Since(r.reachedAt[name]) < time.Minute
	use.User = r.usualUserLocked(largest)
	return use
}

// usualUserLocked returns the user of most connections of a source, or "" if none has logged in.
func (r *roster) usualUserLocked(s source) (name string) {
	counts := map[auth.Principal]int{}
	for e := range r.bySource[s] {
		if e.identity != nil && e.identity.Load() != nil {
			counts[e.identity.Load().Principal]++
		}
	}
	mostOfUser := 0
	for user, count := range counts {
		if count > mostOfUser {
			name, mostOfUser = user.String(), count
		}
	}
	return name
}
