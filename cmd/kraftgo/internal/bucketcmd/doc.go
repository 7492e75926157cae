// Package bucketcmd has the commands that use the backup of a cluster: bucket, 'topic undelete' and
// 'topic restore'.
package bucketcmd
