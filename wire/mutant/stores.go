package mutant

// UnverifiedStore makes a coordinator apply the batches of its log without a check of their checksums.
// It then serves what a flipped bit has made of an offset, also after the log was repaired. kraftgo
// made this mistake itself.
const UnverifiedStore Mistake = 63
