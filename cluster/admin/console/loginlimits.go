package console

import (
	"hash/maphash"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	maxLogins = 2 // under way; each may cost a processor for some milliseconds
	// These count within loginWindow. All people behind a proxy have its address, so the low limit is for one
	// user name. The high one bounds guesses with many names.
	maxFailedLogins          = 5
	maxFailedLoginsOfAddress = 50
	loginWindow              = time.Minute
	maxLoggedAddresses       = 10_000
)

// loginLimits counts failed logins by address, and for IPv6 by network.
type loginLimits struct {
	running  turns
	mu       sync.Mutex
	failures map[netip.Prefix][]failedLogin
}

type failedLogin struct {
	user uint64 // a hash, since a name may be as long as the form
	at   time.Time
}

var userSeed = maphash.MakeSeed()

func networkOf(a netip.Addr) netip.Prefix {
	network, _ := a.Prefix(min(a.BitLen(), 64)) // the length is valid
	return network
}

// begin reports whether an address may try to log in as a user. The attempt counts as failed until forgive is
// called, so that attempts at the same time count too.
func (l *loginLimits) begin(a netip.Addr, user string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	isOld := func(f failedLogin) bool { return now.Sub(f.at) >= loginWindow }
	if l.failures == nil {
		l.failures = map[netip.Prefix][]failedLogin{}
	}
	if len(l.failures) >= maxLoggedAddresses {
		maps.DeleteFunc(l.failures, func(_ netip.Prefix, list []failedLogin) bool { return len(list) == 0 || isOld(list[len(list)-1]) })
	}
	list := slices.DeleteFunc(slices.Clone(l.failures[networkOf(a)]), isOld)
	attempt, ofUser := failedLogin{maphash.String(userSeed, user), now}, 0
	for _, f := range list {
		if f.user == attempt.user {
			ofUser++
		}
	}
	if ofUser >= maxFailedLogins || len(list) >= maxFailedLoginsOfAddress || len(l.failures) >= maxLoggedAddresses {
		return false
	}
	l.failures[networkOf(a)] = append(list, attempt)
	return true
}

// forgive takes back a user's last attempt. It leaves the others, or a user could guess passwords between logins of its own.
func (l *loginLimits) forgive(a netip.Addr, user string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.failures[networkOf(a)]
	for i, f := range slices.Backward(list) {
		if f.user == maphash.String(userSeed, user) {
			l.failures[networkOf(a)] = slices.Delete(list, i, i+1)
			return
		}
	}
}
