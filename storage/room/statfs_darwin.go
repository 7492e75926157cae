package room

import "golang.org/x/sys/unix"

const readOnlyFlag = unix.MNT_RDONLY

// Blocks count in Bsize. The preferred size of a transfer is in Iosize.
func blockBytes(s *unix.Statfs_t) uint64 { return uint64(s.Bsize) }
