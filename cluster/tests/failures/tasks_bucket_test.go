package failures

import (
	"context"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// faultyStore refuses the operations that begin with a text, such as "get packs/".
type faultyStore struct {
	store.Store
	refused *atomic.Value
}

func (f faultyStore) refusal(operation string) error {
	if prefix, _ := f.refused.Load().(string); prefix != "" && strings.HasPrefix(operation, prefix) {
		return errors.New("access denied")
	}
	return nil
}

func (f faultyStore) Put(ctx context.Context, name string, content []byte) error {
	if err := f.refusal("put " + name); err != nil {
		return err
	}
	return f.Store.Put(ctx, name, content)
}

func (f faultyStore) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	if err := f.refusal("get " + name); err != nil {
		return nil, err
	}
	return f.Store.Get(ctx, name, limit, buffer)
}

func (f faultyStore) Delete(ctx context.Context, name string) error {
	if err := f.refusal("delete " + name); err != nil {
		return err
	}
	return f.Store.Delete(ctx, name)
}

func TestABucketThatRefusesSomethingIsAProblem(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, c := range []struct {
		duty              background.Kind
		refused, windowMs string
		want              operate.ProblemKind
		attempts          int
	}{
		{background.Sweeps, "delete ", "1000", operate.BackupNotSwept, 2},
		{background.Samples, "get metadata/", "3600000", operate.BackupFailing, 2},
		{background.Points, "put ", "3600000", operate.BackupFailing, 2},
	} {
		t.Run(c.duty.Name, func(t *testing.T) {
			t.Parallel()
			key := filepath.Join(t.TempDir(), "key")
			if err := os.WriteFile(key, []byte(base64.StdEncoding.EncodeToString([]byte("0123456789abcdefghijklmnopqrstuv"))), 0o600); err != nil {
				t.Fatal(err)
			}
			var refused atomic.Value
			s := newDutySite(t, hooks.Hooks{OpenBucket: func(address, keyFile string) (*bucket.Bucket, error) {
				b, err := bucket.Open(address, keyFile)
				if err == nil {
					b.Store = faultyStore{b.Store, &refused}
				}
				return b, err
			}}, map[string]string{
				config.BucketURL: t.TempDir(), config.BucketKeyFile: key, config.BucketInterval: "100", config.BucketWindow: c.windowMs,
			})
			s.awaitSuccess(c.duty)
			s.board.SetLimits(background.Limits{Attempts: c.attempts, Overdue: time.Hour})
			refused.Store(c.refused)
			s.awaitFailing(c.duty)
			s.awaitProblem(c.want, "access denied")
			refused.Store("")
			s.awaitWell()
			s.fill("t", "remote.storage.enable", "true")
			s.awaitSuccess(background.Tiering)
		})
	}
}
