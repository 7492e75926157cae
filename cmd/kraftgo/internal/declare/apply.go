package declare

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// Apply makes the changes of a plan, and sets their status. It ends after the first request in which
// a change has failed, and returns [Problems]. It returns the plan's refusals if there are any.
func (c *Client) Apply(ctx context.Context, plan *Plan) error {
	if len(plan.Refusals) > 0 {
		return plan.Refusals
	}
	for _, batch := range batches(plan.Changes) {
		if err := ctx.Err(); err != nil {
			return err
		}
		results, err := c.sendBatch(ctx, batch, false)
		if err != nil {
			for _, change := range batch {
				change.Status, change.Error = Failed, err.Error()
			}
			return Problems{{Text: err.Error(), cause: err}}
		}
		var failed Problems
		for i, change := range batch {
			if change.Status = Done; results[i] != nil {
				change.Status, change.Error = Failed, results[i].Error()
				failed = append(failed, change.problem(results[i]))
			}
		}
		if len(failed) > 0 {
			return failed
		}
	}
	return nil
}

// Controllers refuse a request that makes more than 10,000 records of metadata.
const (
	maxBatchRecords = 5000
	// assumedPartitions is counted for a topic that gets the brokers' default.
	assumedPartitions = 100
)

// records returns about how many records of metadata a change makes.
func (c *Change) records() int {
	switch {
	case c.step == createUsers || c.step == setPasswords || c.step == removePasswords:
		return 50 // hashing the passwords counts toward the timeout of their batch
	case c.step == setSchemaLevels || c.step == registerSchemas || c.step == deleteSubjects:
		return maxBatchRecords // each has requests of its own, and may need the one before it
	case c.step == deleteTopics || c.step == removeAllows || c.step == removeDenies:
		return 10 // these take brokers longer
	case c.topic == nil:
		return 1 + len(c.settings) + len(c.quotas.Values)
	case c.topic.partitions.n == 0:
		return 1 + len(c.settings) + assumedPartitions
	}
	return 1 + len(c.settings) + c.topic.partitions.n
}

// batches splits changes into those of one request each.
func batches(changes []*Change) (out [][]*Change) {
	start, records := 0, 0
	for i, c := range changes {
		if records += c.records(); i > start && (records > maxBatchRecords || c.step != changes[start].step) {
			out = append(out, changes[start:i])
			start, records = i, c.records()
		}
	}
	if start < len(changes) {
		out = append(out, changes[start:])
	}
	return out
}

// sendBatch returns the result of each change, or an error if the request as a whole has failed. It
// repeats the changes that a quota of topic changes has delayed.
func (c *Client) sendBatch(ctx context.Context, batch []*Change, validateOnly bool) ([]error, error) {
	results := map[*Change]error{}
	for rest := batch; ; {
		answers, err := c.request(ctx, rest, validateOnly)
		if err != nil {
			return nil, err
		}
		for i, change := range rest {
			results[change] = answers[i]
		}
		rest = slices.DeleteFunc(slices.Clone(rest), func(c *Change) bool { return !errors.Is(results[c], kerr.ThrottlingQuotaExceeded) })
		if len(rest) == 0 || !backoff.Sleep(ctx, retryPause) {
			break
		}
	}
	out := make([]error, len(batch))
	for i, change := range batch {
		out[i] = results[change]
	}
	return out, nil
}

// problem returns a broker's refusal of a change, at the line that the refusal is about.
func (c *Change) problem(err error) Problem {
	out := Problem{c.at, err.Error(), err}
	if errors.Is(err, kerr.InvalidReplicationFactor) && c.topic != nil && c.topic.replicas.n > 0 {
		out.Place = c.topic.replicas.at
	}
	named, hasSuggestion := settingIn(out.Text, c.settings)
	if named.name == "" {
		return out
	}
	out.Place = named.at
	if config.Lookup(scopeOf(c), named.name) == nil && !hasSuggestion {
		out.Text = strings.TrimSuffix(out.Text, ".") + suggestion(scopeOf(c), named.name)
	}
	return out
}

// settingIn returns the setting that a broker's refusal is about, if any, and whether the refusal
// suggests another name. Kafka's responses have no field for either.
func settingIn(refusal string, settings []setting) (named setting, hasSuggestion bool) {
	// The longest name wins, since retention.ms is a part of local.retention.ms.
	for _, s := range settings {
		if strings.Contains(refusal, s.name) && len(s.name) > len(named.name) {
			named = s
		}
	}
	return named, strings.Contains(strings.ToLower(refusal), "did you mean")
}
