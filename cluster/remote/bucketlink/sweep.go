package bucketlink

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// An object's age is the number of listings that have shown it, so no clock can be wrong.
const (
	sweepInterval = 10 * time.Second // far more than a follower needs for an object
	ownAge        = 2                // at which a process deletes its objects
	orphanAge     = 6                // at which it deletes those of other processes, which may have ended

	maxListed       = 50_000 // bounds the memory of a sweep
	parallelDeletes = 16
	maxFailedSweeps = 3 // in a row; uploads then stop
)

// Run deletes the cluster's old objects until ctx ends.
func (t *Transport) Run(ctx context.Context) {
	var ages map[string]int
	for backoff.Sleep(ctx, sweepInterval) {
		for _, b := range t.breakers() {
			b.forgetIfIdle()
		}
		if t.opts.Store == nil {
			continue
		}
		var err error
		ages, err = t.sweep(ctx, ages)
		t.opts.Duty.Report("deletions", err)
		if err == nil {
			t.failedSweeps.Store(0)
		} else if t.failedSweeps.Add(1) == maxFailedSweeps {
			t.opts.Log.Warn("could not delete old objects of the replication bucket; records cross racks directly for now", "error", err)
		}
	}
}

// sweep gets the ages of the objects at the last sweep, and returns the present ones.
func (t *Transport) sweep(ctx context.Context, before map[string]int) (ages map[string]int, _ error) {
	ages = map[string]int{}
	for name, err := range t.opts.Store.List(ctx, t.folder, "") {
		if err != nil {
			return before, err
		}
		if id, ok := strings.CutPrefix(store.WholeName(name), t.folder); ok && objectName.MatchString(id) {
			ages[name] = before[name] + 1
		}
		if len(ages) == maxListed {
			break
		}
	}
	ownPrefix := fmt.Sprintf("%s%x", t.folder, t.process)
	var deleting errgroup.Group
	deleting.SetLimit(parallelDeletes)
	// Without a bound, hanging deletions would hide their failure for hours, while uploads go on.
	ctx, cancel := context.WithTimeout(ctx, 3*sweepInterval)
	defer cancel()
	for name, age := range ages {
		if age >= orphanAge || age >= ownAge && strings.HasPrefix(name, ownPrefix) {
			deleting.Go(func() error { return t.opts.Store.Delete(ctx, name) })
		}
	}
	return ages, deleting.Wait()
}
