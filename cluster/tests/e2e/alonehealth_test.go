package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// noHealthReport takes the place of a problem's kind if the command has failed without a report.
const noHealthReport = "no-report"

// problems returns a line "KIND BROKER: TEXT" for each problem of the health, or "" if the cluster is well.
func (c *aloneCluster) problems() string {
	out, err := c.command(c.admin, "cluster", "health", "--format", "json")
	if err == nil {
		return ""
	}
	var report struct {
		Problems []string
		Details  []struct {
			Kind, Text, Why string
			Broker          int32
		}
	}
	if json.Unmarshal([]byte(out), &report) != nil || len(report.Problems) == 0 {
		return fmt.Sprintln(noHealthReport, err)
	}
	var lines strings.Builder
	for _, d := range report.Details[:len(report.Problems)] { // the notes follow
		fmt.Fprintf(&lines, "%s %d: %s; %s\n", d.Kind, d.Broker, d.Text, d.Why)
	}
	return lines.String()
}

// awaitReport reports whether the health gets a line with the pattern. If not, the test fails, but
// goes on, so that one long run shows all that is wrong.
func (c *aloneCluster) awaitReport(pattern *regexp.Regexp, limit time.Duration) bool {
	for begin := time.Now(); ; pauseFor(c.t, 2*time.Second) {
		problems := c.problems()
		if pattern.MatchString(problems) {
			c.logf("the health has:\n%s", problems)
			return true
		}
		if time.Since(begin) > limit {
			c.t.Errorf("the health has %q, want a line with %s", problems, pattern)
			return false
		}
	}
}

func (c *aloneCluster) awaitWell() {
	c.t.Helper()
	eventuallyWithin(c.t, 5*time.Minute, "the cluster is healthy", func() error {
		pauseFor(c.t, 2*time.Second)
		if problems := c.problems(); problems != "" {
			return errors.New(problems)
		}
		return nil
	})
}

// staysWell watches the cluster for a time without faults, and returns what it has used on average.
// A short problem is only logged, since the test's machine may really have stalled. More than
// maxFalseAlarms of them in one run count as flapping.
func (c *aloneCluster) staysWell(duration time.Duration) usage {
	const interval, samplesInAMinute = 10 * time.Second, 6
	const maxFalseAlarms = 5
	var samples []usage
	unwell := 0
	for end := time.Now().Add(duration); time.Now().Before(end); pauseFor(c.t, min(interval, time.Until(end))) {
		if problems := c.problems(); problems != "" {
			c.logf("without a fault, the health has:\n%s", problems)
			if unwell == 0 {
				c.falseAlarms++
				if c.falseAlarms > maxFalseAlarms {
					c.t.Errorf("the cluster has become unhealthy %d times without a fault, want at most %d", c.falseAlarms, maxFalseAlarms)
				}
			}
			if unwell++; unwell == samplesInAMinute {
				c.t.Error("the cluster has not been well for a minute, although it has no fault")
			}
			continue
		}
		unwell = 0
		c.dropLocalTopicFromCache()
		sample := c.measureUsage()
		if len(samples)%samplesInAMinute == 0 {
			c.logf("%v", sample)
		}
		samples = append(samples, sample)
		c.samples = append(c.samples, usageSample{time.Since(c.begin), sample})
	}
	return meanUsage(samples)
}
