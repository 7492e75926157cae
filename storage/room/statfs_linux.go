package room

import (
	"cmp"

	"golang.org/x/sys/unix"
)

const readOnlyFlag = unix.ST_RDONLY

// Blocks count in Frsize. Bsize is the preferred size of a transfer, which can be far larger.
func blockBytes(s *unix.Statfs_t) uint64 { return uint64(cmp.Or(s.Frsize, s.Bsize)) }
