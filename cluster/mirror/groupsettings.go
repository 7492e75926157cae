package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// groupSetting names one setting of a group.
type groupSetting struct {
	Group string `json:"group"`
	Name  string `json:"name"`
}

// groupResource is the resource type of groups in DescribeConfigs, from Kafka 4.0 on.
const groupResource = kmsg.ConfigResourceType(metadata.ResourceGroup)

// followGroups copies the settings of the groups whose offsets are followed, and finds out whether the source may
// hide other groups or topics. Nothing of that keeps a cut-over back.
func (w *reconciler) followGroups(ctx context.Context, d *definition, src *source) (f finding, err error) {
	f.pause = 30*time.Second + time.Duration(len(w.groupNames))*10*time.Millisecond
	reading, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	if f.notCarried, err = src.findHiddenTopics(reading, d); err != nil {
		return f, err
	}
	hidden, err := src.findHiddenGroups(reading, d)
	if f.notCarried = append(f.notCarried, hidden...); err != nil || len(w.groupNames) == 0 {
		return f, err
	}
	if _, err := src.topics(reading, []string{}); err != nil { // it is still the same cluster
		return f, err
	}
	theirs, unread, err := src.groupSettings(reading, w.groupNames)
	if err != nil {
		return f, err
	}
	var omitted []mirrors.Omitted
	err = w.change(ctx, d, func(m *metadata.Image) (records []metadata.Record) {
		records, omitted = w.service.planGroupSettings(m, d, theirs)
		return records
	})
	f.notCarried = slices.Concat(f.notCarried, unread, omitted)
	return f, err
}

// groupSettings returns what is set on groups, by group and name. It leaves out the groups that it may not read.
func (s *source) groupSettings(ctx context.Context, names []string) (all map[string]map[string]string, unread []mirrors.Omitted, _ error) {
	all = map[string]map[string]string{}
	var denied []string
	for chunk := range slices.Chunk(names, groupsPerRequest) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range chunk {
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: groupResource, ResourceName: name})
		}
		response, err := request.RequestWith(ctx, s.client)
		if err != nil {
			return nil, nil, sourceError("describe the settings of groups", err)
		}
		for _, r := range response.Resources {
			switch err := kerr.ErrorForCode(r.ErrorCode); {
			case isDenial(err):
				denied = append(denied, r.ResourceName)
			case kerr.IsRetriable(err):
				return nil, nil, sourceError("describe the settings of groups", err)
			case err == nil: // another error is that of a source whose groups have no settings
				all[r.ResourceName] = map[string]string{}
				for _, c := range r.Configs {
					if c.Value != nil && c.Source == kmsg.ConfigSource(control.SourceGroup) {
						all[r.ResourceName][c.Name] = *c.Value
					}
				}
			}
		}
	}
	for i, name := range denied {
		if reason := "its settings, if it has any, since the mirror's user lacks DescribeConfigs on it"; i < maxListed {
			unread = append(unread, mirrors.Omitted{Kind: "group", Name: name, Reason: reason})
		} else {
			return all, append(unread, mirrors.Omitted{Kind: "group", Reason: fmt.Sprintf("the settings of %d more, for the same reason", len(denied)-i)}), nil
		}
	}
	return all, unread, nil
}

// planGroupSettings plans that groups have the settings of the source, except where they have their own.
func (s *Service) planGroupSettings(m *metadata.Image, d *definition, theirs map[string]map[string]string) (records []metadata.Record, omitted []mirrors.Omitted) {
	copied := map[string]map[string]bool{}
	for setting := range copiedEntries[groupSetting](m, d.name, "group") {
		if copied[setting.Group] == nil {
			copied[setting.Group] = map[string]bool{}
		}
		copied[setting.Group][setting.Name] = true
	}
	for _, group := range slices.Sorted(maps.Keys(theirs)) {
		resource, before := metadata.Resource{Type: metadata.ResourceGroup, Name: group}, len(records)
		var notes []metadata.Record
		omit := func(format string, args ...any) {
			omitted = append(omitted, mirrors.Omitted{Kind: "group", Name: group, Reason: fmt.Sprintf(format, args...)})
		}
		for name := range copied[group] {
			if _, ok := theirs[group][name]; !ok {
				records = append(records, setValues(m, resource, map[string]string{name: ""})...)
				notes = append(notes, replaceValues(m, accessNote(d.name, "group", groupSetting{group, name}), nil)...)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(theirs[group])) {
			value := theirs[group][name]
			own, isSet := m.Config(resource)[name]
			more, refusal := control.IncrementalAlterConfigs(m, resource, []control.Alteration{{Name: name, Op: control.OpSet, Value: &value}}, nil)
			switch {
			case isSet && own == value:
			case ruleOf(config.Group, name) == config.CopyWithACLs && !d.ACLs:
				omit("%s=%s: the settings for dead letters are copied only with --acls", name, value)
			case isSet && !copied[group][name]:
				omit("%s=%s: it has a value of its own here", name, value)
			case refusal != nil:
				omit("%s=%s: %s", name, value, refusal.Message)
			default:
				records, notes = append(records, more...), append(notes, markCopied(m, accessNote(d.name, "group", groupSetting{group, name}))...)
			}
		}
		// One value outside of the limits here must not keep the others back, such as the isolation level.
		for len(records) > before {
			causes, refusal := s.opts.Settings.GroupLimitViolation(m, resource, records[before:])
			if refusal == nil {
				break
			}
			i := before + max(slices.IndexFunc(records[before:], func(r metadata.Record) bool {
				return slices.Contains(causes, r.(*metadata.ConfigRecord).Name)
			}), 0)
			name := records[i].(*metadata.ConfigRecord).Name
			omit("%s=%s: %s", name, theirs[group][name], refusal.Message)
			note := accessNote(d.name, "group", groupSetting{group, name})
			records, notes = slices.Delete(records, i, i+1), slices.DeleteFunc(notes, func(r metadata.Record) bool { return r.(*metadata.ConfigRecord).Resource == note })
		}
		// Whoever has set them at the source may have had no right to read the records.
		author := control.LetterAuthor{Principal: "User:kraftgo-mirror-" + d.name}
		records = append(append(records, control.NoteLetterAuthor(m, resource, records[before:], author)...), notes...)
		if strings.EqualFold(theirs[group][config.DeadLettersCopy], "true") && d.ACLs &&
			(len(records) > before || control.LetterAuthorOf(m, group) == author) {
			omit("the permission to copy records into its dead letters: where ACLs are enforced, they have content only from topics that %s may read, "+
				"until a user turns %s off and on", author.Principal, config.DeadLettersCopy)
		}
	}
	return records, omitted
}
