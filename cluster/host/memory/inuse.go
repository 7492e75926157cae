package memory

import "runtime/metrics"

// InUse returns how many bytes of memory the Go runtime has from the operating system, and the
// limit that the garbage collector tries to keep (GOMEMLIMIT). If there is none, the limit is the
// largest int64.
//
// More memory can be in use than the limit allows. Either the program needs that much, or it
// allocates memory faster than the garbage collector, whose processor time is limited, can free it.
func InUse() (used, limit int64) {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() - s[1].Value.Uint64()), int64(s[2].Value.Uint64())
}
