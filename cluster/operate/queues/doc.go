// Package queues reads the dead letters of share groups, finds the records that they stand for, and
// sends them again. Package groups describes the share groups themselves.
package queues
