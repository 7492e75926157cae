package declare

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// exporter collects the result of an export.
type exporter struct {
	*Client
	state *State
	gaps  []string
}

// Export reads some sections from the cluster. The result gaps has a sentence for each thing that
// is missing or may be missing in them. It is an error if the client may not read a section.
func (c *Client) Export(ctx context.Context, sections []Section) (_ *State, gaps []string, _ error) {
	e := &exporter{Client: c, state: &State{has: map[Section]bool{}}}
	readers := map[Section]func(context.Context) error{Topics: e.readTopics, Groups: e.readGroups, Users: e.readUsers, ACLs: e.readACLs, Quotas: e.readQuotas, Subjects: e.readSubjects}
	for _, section := range Sections {
		if e.state.has[section] = slices.Contains(sections, section); e.state.has[section] {
			if err := readers[section](ctx); err != nil {
				return nil, nil, err
			}
		}
	}
	if slices.Equal(sections, []Section{Subjects}) { // a file without any section could not be applied
		e.state.has[Subjects] = true
	}
	return e.state, e.gaps, nil
}

func (e *exporter) addGap(format string, args ...any) {
	e.gaps = append(e.gaps, fmt.Sprintf(format, args...))
}

func (e *exporter) readTopics(ctx context.Context) error {
	visible, _, err := e.lookUp(ctx, nil)
	if err != nil {
		return err
	}
	var details []kadm.TopicDetail
	var names []string
	for _, t := range visible.Sorted() {
		if t.Err != nil {
			return operate.WrapError("look up topic "+t.Topic, t.Err)
		}
		if !t.IsInternal && !slices.Contains(internalTopics, t.Topic) {
			details, names = append(details, t), append(names, t.Topic)
		}
	}
	settings, err := e.ownSettings(ctx, config.Topic, names)
	if err != nil {
		return err
	}
	replicas := e.replicaCounts(ctx, details)
	growth, _ := timed(ctx, func(ctx context.Context) (moves.Growth, error) { return moves.FindGrowth(ctx, e.cluster), nil })
	for _, t := range details {
		if growth.Covers(replicas[t.Topic]) {
			replicas[t.Topic] = 0 // a number would keep the topic from growing
		}
		e.state.topics = append(e.state.topics, topic{name: t.Topic, partitions: count{n: len(t.Partitions)}, replicas: count{n: replicas[t.Topic]}, settings: settings[t.Topic]})
	}
	return e.findHiddenTopics(ctx, visible)
}

// findHiddenTopics adds a gap if ACLs hide topics, which brokers leave out of lists without an error.
func (e *exporter) findHiddenTopics(ctx context.Context, visible kadm.TopicDetails) error {
	const advice = `A super user allows more with: kraftgo acl grant USER describe,describe-configs topic '*'`
	all, listErr := e.listResources(ctx, config.Topic) // this list is not filtered by topic
	candidates := slices.DeleteFunc(all, visible.Has)
	if listErr != nil {
		// A name that no topic has is refused unless the client may describe all topics.
		candidates = []string{rand.Text()}
	}
	if len(candidates) == 0 {
		return nil
	}
	answers, _, err := e.lookUp(ctx, candidates)
	if err != nil {
		return err
	}
	hidden := slices.DeleteFunc(candidates, func(name string) bool {
		return !errors.Is(answers[name].Err, kerr.TopicAuthorizationFailed) || slices.Contains(internalTopics, name)
	})
	switch {
	case listErr == nil && len(hidden) > 0:
		e.addGap("topics that ACLs hide from this user are missing: %s. %s", operate.FormatNames(hidden), advice)
	case len(hidden) > 0 || errors.Is(listErr, kerr.ClusterAuthorizationFailed):
		e.addGap("topics that ACLs hide from this user may be missing. %s", advice)
	}
	return nil
}

var errCannotList = errors.New("the brokers cannot list them, which Apache Kafka can from version 4.1 on")

// listResources returns the names of all topics, or of the groups that have settings, sorted.
func (c *Client) listResources(ctx context.Context, scope config.Scope) (names []string, _ error) {
	versions, err := send[*kmsg.ApiVersionsResponse](ctx, c.kafka, "ask for the brokers' versions", &kmsg.ApiVersionsRequest{ClientSoftwareName: "kraftgo", ClientSoftwareVersion: "client"})
	if err != nil {
		return nil, err
	}
	request := kmsg.NewPtrListConfigResourcesRequest()
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == request.Key() && k.MaxVersion >= 1 }) {
		return nil, errCannotList
	}
	request.ResourceTypes = []int8{int8(resourceOfScope[scope])}
	const doing = "list what has settings"
	response, err := send[*kmsg.ListConfigResourcesResponse](ctx, c.kafka, doing, request)
	if err != nil {
		return nil, err
	}
	for _, r := range response.ConfigResources {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return names, answerError(doing, response.ErrorCode, nil)
}

// ownSettings returns the settings that are set on topics or groups, by their names.
func (e *exporter) ownSettings(ctx context.Context, scope config.Scope, names []string) (map[string][]setting, error) {
	queries := make([]query, len(names))
	for i, name := range names {
		queries[i].name = name
	}
	out := map[string][]setting{}
	var failed Problems
	err := describe(ctx, e.kafka, scope, queries, false, func(name string, d described) {
		if d.err != nil {
			failed = append(failed, Problem{Text: d.err.Error(), cause: d.err})
		}
		out[name] = e.exportedSettings(scope, name, d)
	})
	if err == nil && len(failed) > 0 {
		err = failed
	}
	return out, err
}

func (e *exporter) exportedSettings(scope config.Scope, name string, d described) (out []setting) {
	maps.DeleteFunc(d.settings, func(key string, s reported) bool { return !s.isOwn || !config.IsExported(scope, key) })
	for _, key := range slices.Sorted(maps.Keys(d.settings)) {
		if s := d.settings[key]; s.isHidden {
			e.addGap("%s of %s is missing: the brokers do not report its value", key, operate.Resource{Type: resourceOfScope[scope], Name: name})
		} else {
			out = append(out, setting{name: key, value: s.value})
		}
	}
	return out
}

func (e *exporter) readGroups(ctx context.Context) error {
	names, err := e.listResources(ctx, config.Group)
	if errors.Is(err, errCannotList) {
		e.state.has[Groups] = false
		e.addGap("settings of groups are missing, if there are any: %v", err)
		return nil
	}
	if err != nil {
		return err
	}
	settings, err := e.ownSettings(ctx, config.Group, names)
	for _, name := range names {
		if len(settings[name]) > 0 {
			e.state.groups = append(e.state.groups, group{name: name, settings: settings[name]})
		}
	}
	return err
}

func (e *exporter) readUsers(ctx context.Context) error {
	users, err := e.users(ctx)
	for _, from := range users {
		u := user{name: from.Name, iterations: map[string]int32{}}
		for _, credential := range from.Credentials {
			u.mechanisms, u.iterations[credential.Mechanism] = append(u.mechanisms, credential.Mechanism), credential.Iterations
		}
		e.state.users = append(e.state.users, u)
	}
	return err
}

func (e *exporter) readACLs(ctx context.Context) error {
	list, err := e.acls(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		e.state.has[ACLs] = false
		return nil
	}
	// The ACLs of a principal belong together, for those who read the file.
	slices.SortStableFunc(list, func(a, b access.ACL) int { return strings.Compare(a.Principal, b.Principal) })
	for _, a := range list {
		if slices.Contains(resourceTypes, a.Type) {
			e.state.acls = append(e.state.acls, acl{ACL: a})
		} else {
			e.addGap("the ACL '%s' is missing: these files have no such type of resource", a)
		}
	}
	return err
}

func (e *exporter) readQuotas(ctx context.Context) error {
	list, err := timed(ctx, func(ctx context.Context) ([]access.Quotas, error) { return access.ListQuotas(ctx, e.cluster) })
	for _, q := range list {
		for _, key := range slices.Sorted(maps.Keys(q.Values)) {
			if _, ok := quotaKindOf(key); !ok {
				e.addGap("the quota %s of %s is missing: these files have no such quota", key, q.Entity)
				delete(q.Values, key)
			}
		}
		if len(q.Values) > 0 {
			e.state.quotas = append(e.state.quotas, quota{Quotas: q})
		}
	}
	return err
}

// quotaKindOf returns the kind of quota that has a key in Kafka's protocol.
func quotaKindOf(key string) (_ syntax.QuotaKind, ok bool) {
	i := slices.IndexFunc(syntax.QuotaKinds, func(k syntax.QuotaKind) bool { return k.Key == key })
	return syntax.QuotaKinds[max(i, 0)], i >= 0
}
