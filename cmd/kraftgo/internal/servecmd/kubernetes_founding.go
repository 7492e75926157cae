//go:build linux || darwin

package servecmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// bucketCheckTimeout bounds the request with which a founder looks at its bucket.
const bucketCheckTimeout = time.Minute

// checkBucketIsNew returns an error unless the bucket of a founding pod is known to have no backup.
// Kubernetes starts pods again after all their volumes are lost. Without this check, they would
// found an empty cluster, or repeat an old restore, and clients would go on with that.
func checkBucketIsNew(ctx context.Context, settings map[string]string) error {
	address, keyFile := settings[config.BucketURL], settings[config.BucketKeyFile]
	if address == "" || address == config.NoBucket || keyFile == "" { // the start reports a missing key
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, bucketCheckTimeout)
	defer cancel()
	b, err := bucket.Open(address, keyFile)
	if err == nil {
		_, err = b.Descriptor(ctx)
	}
	switch {
	case errors.Is(err, bucket.ErrNoBackup):
		return nil
	case err != nil:
		return fmt.Errorf("no cluster is created, since its bucket may have the backup of an earlier one: %w", err)
	}
	return fmt.Errorf("no cluster is created: the volumes are empty, but %s has the backup of an earlier cluster. "+
		"If its volumes are lost, restore it: 'kraftgo manual kubernetes#back-up-and-restore'. For an empty cluster, give the backup another prefix", b.Address)
}
