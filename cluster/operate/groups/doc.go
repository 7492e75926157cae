// Package groups lists, describes and deletes classic, consumer, share and streams groups. It also
// computes their lag, resets and deletes their offsets, removes members, and skips a record that
// blocks a group.
package groups
