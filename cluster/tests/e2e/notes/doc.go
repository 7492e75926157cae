// Package notes tests with whole nodes what happens when a note in the metadata cannot be read, and
// that the step which the cluster's health names ends the pause.
package notes
