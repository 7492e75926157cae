package mutant

// HideHungDisks makes a node wait for a disk that hangs without telling the cluster's health.
const HideHungDisks Mistake = 86
