package mutant

// TrustOwnClock makes each node stamp, check and delete by its own wall clock. A leader whose clock is
// ahead then deletes new records, and its followers do the same.
const TrustOwnClock Mistake = 82
