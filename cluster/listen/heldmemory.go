package listen

// HoldAnyway is [Request.Hold] for bytes that the client may have even if they are not free.
func (r *Request) HoldAnyway(b *Budget, n int64) *HeldMemory {
	s := r.newShare()
	s.budget = b
	s.takeAnyway(n)
	return &HeldMemory{s}
}

// Held returns how many bytes of the budget are taken.
func (b *Budget) Held() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.total - b.mu.withheld - b.mu.free
}
