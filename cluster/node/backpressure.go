package node

import (
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cluster/listen"
)

// reliefInterval is the time between two checks of the memory in use.
const reliefInterval = 50 * time.Millisecond

// minFreeDivisor says which part of the memory limit must be free: 1/minFreeDivisor, so one eighth.
// The free part is needed because the heap still grows while the garbage collector looks for what
// can be freed.
const minFreeDivisor = 8

// relieveMemory lets fewer requests in at a time while the memory in use is close to the limit that
// the garbage collector tries to keep (see [memory.InUse]). The budget b, which limits the memory
// of requests, does not keep the memory in use below this limit, because a request counts there
// only with its size. While the request is served, it may take many times as much, for example if
// it names 100,000 topics, or is a fetch whose records must be converted for an old client.
// relieveMemory returns when the channel stop is closed.
func relieveMemory(b *listen.Budget, stop <-chan struct{}) {
	tick := time.NewTicker(reliefInterval)
	defer tick.Stop()
	withheld := int64(0)
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		used, limit := memory.InUse()
		if next := nextWithheld(withheld, b.Total(), used > limit-limit/minFreeDivisor); next != withheld {
			withheld = next
			b.Withhold(withheld)
		}
	}
}

// nextWithheld returns how many bytes of a budget are withheld from now on. The parameter total is
// the size of the budget. The withheld part grows fast while there is too little memory, and then
// falls slowly. At least one eighth of the budget is never withheld, so that some requests are
// always served.
func nextWithheld(withheld, total int64, isShort bool) int64 {
	if isShort {
		return min(withheld+total/8, total-total/8)
	}
	return max(withheld-total/32, 0)
}
