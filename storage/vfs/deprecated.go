package vfs

import "time"

// Fault is [FaultFunc].
//
// Deprecated: use [FaultFunc].
type Fault = FaultFunc

// IsSync is [IsSyncError].
//
// Deprecated: use [IsSyncError].
func IsSync(err error) bool { return IsSyncError(err) }

// WriteOut is [StartWriteback].
//
// Deprecated: use [StartWriteback].
func WriteOut(f File, from, bytes int64) { StartWriteback(f, from, bytes) }

// Hang is [Watched.WatchForHang].
//
// Deprecated: use [Watched.WatchForHang].
func (w *Watched) Hang(stop <-chan struct{}, period, patience time.Duration, onHang func(time.Duration)) {
	w.WatchForHang(stop, period, patience, onHang)
}
