package api

import (
	"log/slog"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A client that is denied an operation may retry it a thousand times a second. So the same denial
// is logged only once in a denialPeriod, and each user has a limit of its own: with one limit for
// all, one user could keep the denials of the others out of the log.
const (
	denialPeriod = time.Minute
	// maxDenialsPerUser is how many denials of one user are logged in a period. Beyond it, only the
	// user's first denial of each kind of request is logged.
	maxDenialsPerUser = 100
	// maxDenialsPerPeriod is how many denials of all users are logged in a period. Beyond it, only
	// the first denial of each user is logged.
	maxDenialsPerPeriod = 10_000
	// maxDeniedUsers bounds the memory. The denials of further users are counted together.
	maxDeniedUsers = 10_000
)

// denial is an operation that a client was denied.
type denial struct {
	principal auth.Principal
	host      string
	operation auth.Operation
	resource  auth.Resource
	key       wire.APIKey
}

// deniedUser is what has a limit of denials. Clients without a login have one for each host.
type deniedUser struct {
	principal auth.Principal
	host      string // "" unless the principal is anonymous
}

// userDenials are the denials of one user in the present period.
type userDenials struct {
	logged   map[denial]bool
	requests map[wire.APIKey]bool // of the logged denials
	unlogged int
}

// denialLog logs the operations that clients are denied, and counts those for which the limits
// above allow no log line.
type denialLog struct {
	log *slog.Logger

	mu          sync.Mutex
	periodStart time.Time                   // of the present denialPeriod
	users       map[deniedUser]*userDenials // the zero key stands for those beyond maxDeniedUsers
	lines       int                         // logged in this period
}

// report logs a denial and the rule that decided it, if the limits above allow another log line.
// The line ends with the attributes in more.
func (d *denialLog) report(denied denial, decision auth.Decision, more ...any) {
	if !d.admit(denied) {
		return
	}
	request := "SchemaRegistry"
	if denied.key != keyOfRegistry {
		request = message.Name(denied.key)
	}
	details := []any{"principal", denied.principal.String(), "host", denied.host, "operation", denied.operation.String(),
		"resource", denied.resource.Type.String() + ":" + denied.resource.Name, "request", request, "rule", ruleOf(decision)}
	d.log.Info("denied", append(details, more...)...)
}

// admit reports whether the limits above allow a log line for a denial. In a new period, it first
// logs how many denials of the last one got none.
func (d *denialLog) admit(denied denial) bool {
	previous, mustLog := d.count(denied, time.Now())
	for user, denials := range previous {
		if denials.unlogged == 0 {
			continue
		}
		details := []any{"count", denials.unlogged}
		if user != (deniedUser{}) {
			details = append(details, "principal", user.principal.String())
		}
		if user.host != "" {
			details = append(details, "host", user.host)
		}
		d.log.Info("earlier denials were not logged one by one", details...)
	}
	return mustLog
}

// count notes a denial, and reports whether it must be logged. If a new period begins with it,
// count also returns the denials of the previous period.
func (d *denialLog) count(denied denial, now time.Time) (previous map[deniedUser]*userDenials, mustLog bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.users == nil || now.Sub(d.periodStart) >= denialPeriod {
		previous = d.users
		d.periodStart, d.users, d.lines = now, map[deniedUser]*userDenials{}, 0
	}
	user := deniedUser{principal: denied.principal}
	if denied.principal == auth.Anonymous {
		user.host = denied.host
	}
	if d.users[user] == nil && len(d.users) >= maxDeniedUsers {
		user = deniedUser{}
	}
	u := d.users[user]
	if u == nil {
		u = &userDenials{logged: map[denial]bool{}, requests: map[wire.APIKey]bool{}}
		d.users[user] = u
	}
	isWithinLimits := d.lines < maxDenialsPerPeriod && (len(u.logged) < maxDenialsPerUser || !u.requests[denied.key])
	if u.logged[denied] || len(u.logged) > 0 && !isWithinLimits {
		u.unlogged++
		return previous, false
	}
	u.logged[denied], u.requests[denied.key] = true, true
	d.lines++
	return previous, true
}

// ruleOf describes the rule by which a client was denied an operation, for the log.
func ruleOf(d auth.Decision) string {
	switch d.Reason {
	case auth.ByACL:
		a := d.ACL
		pattern := ""
		if a.PatternType == metadata.PatternPrefixed {
			pattern = " prefixed"
		}
		return "DENY " + auth.Operation(a.Operation).String() + " to " + a.Principal + " from " + a.Host + " on" + pattern + " " + auth.ResourceType(a.ResourceType).String() + ":" + a.ResourceName
	case auth.ByNoMatch:
		return "no ACL of the resource allows it"
	}
	return "the resource has no ACL"
}
