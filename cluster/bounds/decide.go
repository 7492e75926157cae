package bounds

import "cmp"

const (
	// warningPercent is the shared bound where none is set. It only warns.
	warningPercent = 50
	// apartDivisor gives the part of the memory for a kind that is apart.
	apartDivisor = 16
	// reserveDivisor gives the size of the reserve, as a part of the bound.
	reserveDivisor = 8
	// floorDivisor gives the part of the shared bound that a kind may fill for modest clients, however
	// much the others take. Otherwise too many partitions would keep every producer from starting.
	floorDivisor = 32
	// modestDivisor gives the part of the free reserve that a client may lately have asked for.
	modestDivisor = 16
)

// room is the bound that holds for a kind.
type room struct {
	used, bound int64 // of all kinds that share the bound
	floor       int64 // what the kind has left of its floor
	isShared    bool
	isEnforced  bool
}

// roomOf returns the bound of a kind on a node with some bytes of memory.
func roomOf(k Kind, memory int64, s Settings, used *Bytes) room {
	if s.Own[k] > 0 {
		return room{used: used[k], bound: s.Own[k], isEnforced: true}
	}
	shared := room{bound: memory * cmp.Or(s.Percent, warningPercent) / 100, isShared: true, isEnforced: s.Percent > 0}
	shared.floor = shared.bound/floorDivisor - used[k]
	for other := range kindCount {
		if !kinds[other].isApart {
			shared.used += used[other]
		}
	}
	switch k {
	case Members, Queues: // every release has enforced the first bound, and the second refuses no client
		return room{used: used[k], bound: memory / apartDivisor, isEnforced: true}
	case Series: // a scrape keeps nothing, so it may borrow all that is free
		return room{used: used[k], bound: max(memory/apartDivisor, shared.bound-shared.used), isEnforced: shared.isEnforced}
	}
	return shared
}

// demand is how many bytes a client has lately asked for, with its present request.
type demand struct {
	ofAddress     int64 // by its user at its address
	ofApplication int64 // of these, with a similar client id and for a similar name
}

// admits reports whether a client may add some bytes.
func (r room) admits(bytes int64, d demand) bool {
	if !r.isEnforced || r.used+bytes <= r.bound {
		return true
	}
	reserve := r.bound / reserveDivisor
	free := r.bound + reserve - r.used
	if d.ofAddress <= max(free, r.floor)/modestDivisor {
		return true
	}
	// A sound application may share its address with the offender. But a client chooses its names
	// itself, so these open only half of the reserve, and half of the floor.
	floor := r.floor - r.bound/floorDivisor/2
	return d.ofApplication <= max(free-reserve/2, floor)/modestDivisor
}

// isNear reports whether four fifths of the bound are used.
func (r room) isNear() bool { return r.used >= r.bound-r.bound/5 }
