package bounds

import "time"

// StatusSetting has a list of [Status] as JSON. A broker returns it only if a request names it.
const StatusSetting = "kraftgo.memory"

// Status is the state of one kind. It has the words for it, so that a client can show the kinds of a
// newer broker. It names no topic or group, which the reader may have no right to see.
type Status struct {
	Kind    string `json:"kind"`
	What    string `json:"what"`
	Remedy  string `json:"remedy"`
	Setting string `json:"setting"` // of the bound that holds

	Bytes      int64 `json:"bytes"`
	BoundBytes int64 `json:"boundBytes"` // of a shared bound, what the other kinds leave
	IsEnforced bool  `json:"enforced"`
	// IsNear says that four fifths of the bound are used. Of kinds that share it, only the largest has this.
	IsNear     bool  `json:"near"`
	IsRefusing bool  `json:"refusing"` // within the last minute
	Refusals   int64 `json:"refusals"` // since the start

	Top        *Client `json:"top,omitempty"` // has lately asked for the most
	TopPercent int64   `json:"topPercent"`
}

// Statuses measures, and returns the state of each kind.
func (l *Ledger) Statuses() []Status {
	l.measure()
	s := l.opts.Settings()
	now := l.opts.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	used := &l.mu.used
	var largest int64
	for k := range kindCount {
		if roomOf(k, l.opts.MemoryBytes, s, used).isShared {
			largest = max(largest, used[k])
		}
	}
	list := make([]Status, kindCount)
	for k := range kindCount {
		r := roomOf(k, l.opts.MemoryBytes, s, used)
		a := &l.mu.accounts[k]
		status := Status{
			Kind: k.String(), What: kinds[k].what, Remedy: kinds[k].remedy, Setting: k.Setting(),
			Bytes: used[k], BoundBytes: max(r.bound-(r.used-used[k]), 0), IsEnforced: r.isEnforced, Refusals: a.refusals,
			IsNear: r.isNear() && (!r.isShared || used[k] == largest),
			// One request that was too large leaves a sound node, and so does a remedy.
			IsRefusing: r.isNear() && now.Sub(a.refusedAt) < time.Minute,
		}
		if r.isShared {
			status.Setting = PercentSetting
		}
		if k == Series {
			status.IsRefusing = r.isEnforced && r.used > r.bound
		}
		status.Top, status.TopPercent = a.addresses.largest()
		list[k] = status
	}
	return list
}
