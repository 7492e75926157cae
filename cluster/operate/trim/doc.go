// Package trim deletes the oldest records of a topic. It first plans the new log start offsets, and
// warns of groups that have not read the records yet.
package trim
