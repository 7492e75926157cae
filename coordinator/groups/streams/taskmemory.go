package streams

import (
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
)

const (
	bytesOfTask = 128 // in the target, the assignment and Group.holders
	// memoryPause is how long a group does not ask for memory again after a refusal.
	memoryPause = 5 * time.Second
)

// taskMemory is the memory for the tasks of a group. A short topology can have many, and their number grows with
// its topics, also after all members have joined.
type taskMemory struct {
	tasks   int // that may be assigned. Those that were loaded have no reservation
	held    []classic.Memory
	retryAt time.Duration
}

// cover reserves memory for the tasks of a layout, on the account of a client. It reports whether there is enough.
func (m *taskMemory) cover(now time.Duration, c *Client, l *layout) bool {
	total := 0
	for _, n := range l.tasks {
		total += n
	}
	if total <= m.tasks || c.Reserve == nil {
		return true
	}
	if now < m.retryAt {
		return false
	}
	more := c.Reserve(bytesOfTask * (total - m.tasks))
	if more == nil {
		m.retryAt = now + memoryPause
		return false
	}
	m.tasks, m.held = total, append(m.held, more)
	return true
}

// addLoaded counts the active tasks of a loaded target. They take their memory already.
func (m *taskMemory) addLoaded(target holdings) {
	for _, h := range target {
		if h.isActive() {
			m.tasks++
		}
	}
}

func (m *taskMemory) release() {
	for _, h := range m.held {
		h.Release()
	}
	*m = taskMemory{}
}
