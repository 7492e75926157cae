//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
)

// unwellAfter is for how long a client may be refused or kept waiting in a cluster that is well.
const unwellAfter = 30 * time.Second

// healthProblem returns what 'cluster health' has against the cluster, or "" if it is well.
func (d *dataSimulation) healthProblem() (problems string) {
	c, err := kgo.NewClient(d.clientOptions()...)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	ctx, cancel := contextFor(time.Minute)
	defer cancel()
	h, err := health.Get(ctx, operate.NewClient(c))
	if err != nil {
		return err.Error()
	}
	for _, p := range h.Problems {
		problems += fmt.Sprintf("%s: %s: %s\n", p.Kind, p.Text, p.Why)
	}
	return problems
}

// watchHealth fails the run if the cluster is well while the writer has waited for long, until ctx ends.
func (d *dataSimulation) watchHealth(ctx context.Context) {
	// When a fault ends, the cluster is well before the writer has tried again.
	const retryTime = 8 * time.Second
	var wellSince time.Time
	for begin := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
		waiting := d.writer.SilentPartitions(time.Now().Add(retryTime - unwellAfter))
		switch {
		case time.Since(begin) < unwellAfter-retryTime || len(waiting) == 0 || d.healthProblem() != "":
			wellSince = time.Time{}
		case wellSince.IsZero():
			wellSince = time.Now()
		case time.Since(wellSince) >= retryTime && len(d.writer.SilentPartitions(time.Now().Add(-unwellAfter))) > 0:
			d.addFailure("the cluster is unhealthy while a client waits: it is, and partitions %v have acknowledged nothing for %s", waiting, unwellAfter)
			return
		}
	}
}

// awaitWell waits after the last fault until the cluster is well.
func (d *dataSimulation) awaitWell() bool {
	return d.awaitNoProblem(3*time.Minute, "the cluster is healthy after the last fault", func() string {
		problem := d.healthProblem()
		if problem != "" {
			d.pause(2 * time.Second)
		}
		return problem
	})
}
