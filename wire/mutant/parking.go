package mutant

// LostWakeup leaves a partition parked in its fetch sessions although its log start has moved. A
// follower then keeps records that were deleted.
const LostWakeup Mistake = 94
