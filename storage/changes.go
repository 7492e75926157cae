package storage

import "sync/atomic"

// OnChange sets the function that is called after a change that is no append and no sync: of
// [Log.Start], [Log.Compacted] or [Log.Suspect], and after a truncation. So a caller need not poll
// these. The function may run while locks of the log are held: it must not block, or call the log.
func (l *Log) OnChange(f func()) { l.changes.observer.Store(&f) }

// changeSignal calls the function of [Log.OnChange].
type changeSignal struct{ observer atomic.Pointer[func()] }

func (c *changeSignal) send() {
	if f := c.observer.Load(); f != nil {
		(*f)()
	}
}

// observe connects the fields whose changes are signalled.
func (l *Log) observe() {
	c := &l.changes
	l.start.changes, l.tier.changes, l.suspect.suspicion.changes = c, c, c
	l.missingFrom.changes = c
	l.compacted.cleanedTo.changes, l.compacted.removedBelow.changes = c, c
}

// observedInt64 is an atomic.Int64 that cannot change without a signal.
type observedInt64 struct {
	value   atomic.Int64
	changes *changeSignal
}

func (o *observedInt64) Load() int64 { return o.value.Load() }

func (o *observedInt64) Store(v int64) {
	o.value.Store(v)
	o.changes.send()
}

func (o *observedInt64) CompareAndSwap(old, v int64) bool {
	swapped := o.value.CompareAndSwap(old, v)
	if swapped {
		o.changes.send()
	}
	return swapped
}

// observedPointer is an atomic.Pointer that cannot change without a signal.
type observedPointer[T any] struct {
	value   atomic.Pointer[T]
	changes *changeSignal
}

func (o *observedPointer[T]) Load() *T { return o.value.Load() }

func (o *observedPointer[T]) Store(v *T) { o.Swap(v) }

func (o *observedPointer[T]) Swap(v *T) *T {
	old := o.value.Swap(v)
	o.changes.send()
	return old
}
