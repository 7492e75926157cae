package commandtest

import "testing"

// Backup is a directory for a backup, with its key.
type Backup struct{ Dir, Key string }

// Node returns the command line of a node with the key, and with free ports.
func (b Backup) Node(command, data string, more ...string) []string {
	return append([]string{command, "--data", data, "--bucket-key-file", b.Key, "--set", "cluster.bucket.interval.ms=200",
		"--client", "127.0.0.1:0", "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--admin", "127.0.0.1:0"}, more...)
}

// NewBackup returns an empty directory and a key.
func NewBackup(t *testing.T) Backup {
	return Backup{t.TempDir(), WritePrivate(t, t.TempDir(), "key", "a key of thirty-two characters ..\n")}
}
