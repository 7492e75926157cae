package recordcmd

import "runtime"

// raiseHeapFloor spaces the collections of garbage out, which for a small heap come after each few fetches. The block
// is never touched, and so takes no memory. Unlike a higher GOGC, it does not multiply a heap that is large.
func raiseHeapFloor() (release func()) {
	block := make([]byte, 16<<20)
	return func() { runtime.KeepAlive(block) }
}
