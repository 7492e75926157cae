// Package backups sends the requests about the backup of a cluster to its controller: it takes and
// marks restore points, adopts a bucket, and undeletes and restores topics. health.BackupStatus
// reads the state of the backup.
package backups
