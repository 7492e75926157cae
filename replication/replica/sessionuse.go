package replica

// SessionOwner is the client that has opened a session.
type SessionOwner struct{ User, Address string }

// NearlyFull returns how many sessions each client has, if four fifths of a limit of the cache are in
// use. Otherwise it returns nil. Sessions that would make room for a new one do not count.
func (c *Sessions) NearlyFull() map[SessionOwner]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	byOwner := map[SessionOwner]int{}
	var sessions, partitions int
	for _, s := range c.sessions {
		if now.Sub(s.usedUntil) < evictAfter {
			byOwner[s.owner]++
			sessions++
			partitions += s.countedTargets
		}
	}
	if sessions == 0 || sessions < c.maxSessions-c.maxSessions/5 && partitions < c.maxPartitions-c.maxPartitions/5 {
		return nil
	}
	return byOwner
}
