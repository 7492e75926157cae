// Package releases tests that this program opens the data directories of every release, with all that
// they have stored. The directories are in testdata/released.
package releases
