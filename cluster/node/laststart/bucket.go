package laststart

import (
	"log/slog"
	"path/filepath"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// keepBucket adds the address and the key file of the last start, if this one omits them.
func (l *Settings) keepBucket(log *slog.Logger) {
	if l.given[config.BucketURL] == "" && l.Bucket.Address != "" {
		l.given[config.BucketURL] = l.Bucket.Address
		if l.Bucket.Address != config.NoBucket {
			log.Warn("this start omits --bucket, so the node keeps that of its last start; --bucket none on all nodes ends the backup", "bucket", l.Bucket.Address)
		}
	}
	if l.given[config.BucketKeyFile] == "" && l.Bucket.KeyFile != "" {
		l.given[config.BucketKeyFile] = l.Bucket.KeyFile
	}
}

// bucketToRemember returns the bucket for the next start. A start that fails may do so for a wrong address or key, so
// it does not replace those that have worked.
func (l *Settings) bucketToRemember(hasSucceeded bool) datadir.LastBucket {
	address := l.given[config.BucketURL]
	switch {
	case !hasSucceeded && l.written.Bucket.Address != "":
		return l.written.Bucket
	case address == "", address == config.NoBucket:
		return datadir.LastBucket{Address: address} // the key of a restore makes no backup
	case !strings.Contains(address, ":"):
		address = absolute(address)
	}
	return datadir.LastBucket{Address: address, KeyFile: absolute(l.given[config.BucketKeyFile])}
}

// absolute returns a path that also holds for a start in another directory.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}
