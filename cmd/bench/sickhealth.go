//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// The signs that a node was set aside: in the controller's log, and in the cluster's health.
const setAsideMessage, setAsideKind = "broker is slow; it is demoted", "broker-slow"

// healthFinding is a problem that 'kraftgo cluster health' has printed.
type healthFinding struct {
	Severity, Kind, Text, Why string
	Broker                    int
	after                     time.Duration // from the beginning of the fault to the end of the command
}

// watchHealth runs 'kraftgo cluster health' until ctx ends. It returns the first finding of each kind
// and broker. A report without problems is a finding too, so that it differs from no answer.
func (c *sickCluster) watchHealth(ctx context.Context, begun time.Time) []healthFinding {
	found := pollHealth(ctx, begun, 2*time.Second, c.binary, "-b", strings.Join(c.seeds, ","))
	return slices.DeleteFunc(found, func(f healthFinding) bool { return f.Severity == "note" && f.Kind != setAsideKind })
}

// pollHealth is watchHealth for any cluster, and also returns the notes.
func pollHealth(ctx context.Context, begun time.Time, interval time.Duration, binary string, flags ...string) (found []healthFinding) {
	for {
		backoff.Sleep(ctx, interval)
		out, err := exec.CommandContext(ctx, binary, append([]string{"cluster", "health", "--format", "json"}, flags...)...).Output()
		if ctx.Err() != nil {
			return found
		}
		var report struct {
			Healthy bool
			Details []healthFinding
		}
		if json.Unmarshal(out, &report) != nil {
			report.Details = []healthFinding{{Kind: "no report", Text: fmt.Sprint(err)}}
		} else if report.Healthy {
			report.Details = append(report.Details, healthFinding{Kind: "well"})
		}
		for _, f := range report.Details {
			isKnown := slices.ContainsFunc(found, func(old healthFinding) bool {
				return old.Kind == f.Kind && old.Broker == f.Broker && old.Severity == f.Severity
			})
			if !isKnown {
				f.after = time.Since(begun)
				found = append(found, f)
			}
		}
	}
}

// formatFindings returns the findings as a cell of a table. Those about a broker have their texts.
func formatFindings(found []healthFinding) string {
	if len(found) == 0 {
		return "no answer"
	}
	var parts []string
	for _, f := range found {
		part := fmt.Sprintf("%.0f s: %s", f.after.Seconds(), f.Kind)
		if f.Broker > 0 {
			part += " (" + strings.TrimSuffix(f.Text+": "+f.Why, ": ") + ")"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}

// describeSettingAside says whether a node was set aside since the cluster began.
func (c *sickCluster) describeSettingAside(found []healthFinding) (string, error) {
	count := 0
	for _, m := range c.machines {
		log, err := os.ReadFile(m.logFile)
		if err != nil {
			return "", err
		}
		count += bytes.Count(log, []byte(setAsideMessage))
	}
	switch {
	case c.Program == "kafka":
		return "-", nil
	case count > 0 || slices.ContainsFunc(found, func(f healthFinding) bool { return f.Kind == setAsideKind }):
		return fmt.Sprintf("yes (%d in the logs)", count), nil
	}
	return "no", nil
}
