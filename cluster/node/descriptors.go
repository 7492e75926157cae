package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/descriptors"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// shortageLogInterval is the least time between two lines about a lack of descriptors.
const shortageLogInterval = 10 * time.Second

// shareDescriptors gives clients the file descriptors that the node leaves over, and makes the
// node's files wait for one if there is none all the same.
func (n *Node) shareDescriptors() {
	if n.testHooks.Dial != nil {
		return // a simulated network takes no descriptors
	}
	n.clients.limits.LimitFiles(func() (open, limit int) { return descriptors.Open(), descriptors.Limit() })
	var loggedAt atomic.Pointer[time.Time]
	context.AfterFunc(n.run.ctx, vfs.OnDescriptorShortage(func() {
		last := loggedAt.Load()
		isDue := last == nil || time.Since(*last) > shortageLogInterval
		if isDue && loggedAt.CompareAndSwap(last, new(time.Now())) {
			n.log.Warn("too many open files: the node waits until one is closed; raise the limit of the process, or fs.file-max of the machine", "limit", descriptors.Limit())
		}
	}))
}

func (c *clients) connectionStatus() measure.Connections {
	status := c.limits.Status()
	waiting, waits := vfs.DescriptorWaits()
	status.LacksFiles = waiting > 0
	status.FileWaits = waits
	return status
}
