package mirrors

import (
	"fmt"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Summary says in words what a mirror with these options copies.
func (o Options) Summary() string {
	chosen := func(kind, expression string) string {
		if expression == "" {
			return "all " + kind
		}
		return kind + " that match " + expression
	}
	parts := []string{chosen("topics", o.Topics), chosen("groups", o.Groups)}
	for i, expression := range []string{o.Exclude, o.ExcludeGroups} {
		if expression != "" {
			parts[i] += " except " + expression
		}
	}
	if o.ACLs {
		parts = append(parts, "ACLs")
	}
	if o.Quotas {
		parts = append(parts, "quotas")
	}
	if o.Registry != "" {
		parts = append(parts, "the schemas of "+o.Registry)
	}
	if o.FollowDeletes {
		parts = append(parts, "deletions")
	}
	text := strings.Join(parts, ", ")
	if o.BytesPerSecond > 0 {
		text += "; at most " + operate.FormatBytes(o.BytesPerSecond) + "/s for each broker"
	}
	return text
}

// RecordsBehind returns the sum of RecordsBehind over the topics.
func (m Mirror) RecordsBehind() (n int64) {
	for _, t := range m.TopicStates {
		n += t.RecordsBehind
	}
	return n
}

// ProblemCount counts the problems of the mirror and of its partitions, and the topics with late records.
func (m Mirror) ProblemCount() int {
	n := len(m.Problems)
	for _, t := range m.TopicStates {
		if n += len(t.Problems); t.LateRecords > 0 {
			n++
		}
	}
	return n
}

// TimeBehind returns MillisBehind, rounded to a tenth of a second, or from a minute on to a second.
func (t Topic) TimeBehind() time.Duration {
	d := time.Duration(t.MillisBehind) * time.Millisecond
	if d < time.Minute {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Second)
}

// String returns what is not copied and why, in one line.
func (o Omitted) String() string {
	what := o.Kind
	if o.Kind == "setting" {
		what = "a setting of topic"
	}
	if o.Name != "" {
		what += " " + escape.Name(o.Name)
	}
	return escape.Line(what + ": " + o.Reason)
}

// Problem returns the default as the cluster's health reports it.
func (d Default) Problem() operate.Problem {
	return operate.Problem{
		Kind: operate.MirrorRiskyDefault, Severity: operate.Warning, Broker: operate.NoBroker, Topics: d.Topics,
		Text: escape.Line(fmt.Sprintf("the default %s=%s here deletes records that the mirror's source keeps with %[1]s=%[3]s", d.Setting, d.Here, d.Source)),
		Why:  escape.Line("only an override protects " + operate.FormatNames(d.Topics) + ", and tools such as Strimzi, Terraform and Ansible remove overrides that they have not declared"),
		Next: escape.Line(d.Next),
	}
}

// String returns the default, its danger and its fix in one line.
func (d Default) String() string {
	p := d.Problem()
	return p.Text + ": " + p.Why + "; " + p.Next
}
