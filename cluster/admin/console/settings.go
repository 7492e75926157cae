package console

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// This file shows the settings of topics, brokers and groups, and changes those of brokers and groups one at a time.

func brokerResource(id string) operate.Resource {
	return operate.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: id}
}

func groupResource(name string) operate.Resource {
	return operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: name}
}

// settingsOf lists the settings of a resource. The parameter changeOf returns the URL that changes one; it may be nil.
func (v *visit) settingsOf(ctx context.Context, r operate.Resource, changeOf func(setting string) string) (*content, error) {
	settings, err := v.cluster.AllSettings(ctx, r)
	t := newTable("", "Setting", "Value", "", "Source", "")
	rank := func(s operate.Setting) int {
		return -slices.Index([]string{"file", "brokers", "broker", "topic", "group"}, s.Source)
	}
	slices.SortStableFunc(settings, func(a, b operate.Setting) int { return rank(a) - rank(b) })
	for _, s := range settings {
		value, source := unknown, cell{Text: s.Source, Tone: "muted"}
		if s.Value != nil {
			value = cell{Text: *s.Value, Tone: "mono"}
		} else if s.Secret {
			value = cell{Text: "secret", Tone: "muted"}
		}
		if s.Source != "default" {
			source = badge(s.Source, "note")
		}
		var action cell
		if changeOf != nil && !s.IsReadOnly && !s.Secret {
			action = links(link{Text: "Change", URL: changeOf(s.Name)})
		}
		t.add(text(s.Name), value, cell{Text: readableValue(s.Name, value.Text), Tone: "muted"}, source, action)
	}
	return &content{Table: t}, err
}

const allBrokers, thisBroker = "all brokers", "this broker"

// changedSetting returns the resource and the setting that the URL of a change names.
func (v *visit) changedSetting(ctx context.Context) (r operate.Resource, s operate.Setting, err error) {
	if r = groupResource(v.param("group")); !v.r.URL.Query().Has("group") {
		id, err := parseNumber("broker", v.param("broker"), 0, 1<<31-1)
		if r = brokerResource(itoa(id)); err != nil {
			return r, s, err
		}
	}
	found, err := v.cluster.AllSettings(ctx, r, v.param("setting"))
	if err != nil {
		return r, s, err
	} else if found[0].Secret {
		return r, s, errors.New("the console changes no secrets; 'kraftgo config set' does")
	}
	return r, found[0], nil
}

func settingFields(ctx context.Context, v *visit) ([]field, error) {
	r, s, err := v.changedSetting(ctx)
	fields := []field{{Name: "value", Label: s.Name, Hint: "Times and sizes may have units, as in 7d. Without a value, the setting is removed, and the next one in order of precedence applies."}}
	if s.Value != nil {
		fields[0].Value = *s.Value
	}
	if r.Type == kmsg.ConfigResourceTypeBroker {
		fields = append(fields, field{Name: "for", Label: "For", Options: []string{allBrokers, thisBroker}, Value: map[bool]string{false: allBrokers, true: thisBroker}[s.Source == "broker"]})
	}
	return fields, err
}

func planSetting(ctx context.Context, v *visit, form url.Values) (*change, error) {
	r, s, err := v.changedSetting(ctx)
	if err != nil {
		return nil, err
	}
	c := &change{preview: newTable("", "Setting", "Now", "Afterwards"), button: "Change setting", Done: "The setting was changed.", next: groupCell(r.Name).URL}
	words := []string{"group", r.Name}
	if r.Type == kmsg.ConfigResourceTypeBroker {
		if words, c.next = []string{"broker", r.Name}, brokerURL(r.Name); form.Get("for") != thisBroker {
			if words, r.Name = []string{"brokers"}, ""; s.Source == "broker" {
				c.notes = []string{"This broker has a value of its own, which stays in force for it."}
			}
		}
	}
	wanted, now, after := operate.SettingChange{Name: s.Name}, unknown, cell{Text: "removed", Tone: "muted"}
	c.Command = v.command("config unset", append(words, s.Name))
	if typed := strings.TrimSpace(form.Get("value")); typed != "" {
		if wanted, err = operate.ParseSettingChange(s.Name, typed); err != nil {
			return nil, err
		}
		if err := v.cluster.CheckUnits(ctx, r, wanted); err != nil {
			return nil, err
		}
		after = cell{Text: *wanted.Value, Tone: "mono"}
		c.Command = v.command("config set", append(words, s.Name+"="+wanted.Text()))
	}
	if r.Name == "" && s.Source == "broker" { // the value for all brokers changes, which is another one
		all, err := v.cluster.Settings(ctx, r)
		if err != nil {
			return nil, err
		}
		s.Value = nil
		if i := slices.IndexFunc(all, func(o operate.Setting) bool { return o.Name == s.Name }); i >= 0 {
			s = all[i]
		}
	}
	if s.Value != nil {
		now = cell{Text: *s.Value, Tone: "mono"}
	}
	// Another broker may keep more than this one, so no change of retention is known to be harmless.
	isRisky := strings.Contains(s.Name, "retention.") || strings.Contains(s.Name, "cleanup.policy") || strings.Contains(s.Name, "unclean.")
	if isRisky || len(v.cluster.SettingLosses(ctx, r, wanted)) > 0 {
		c.confirm, c.notes = s.Name, append(c.notes, "With this setting the brokers may lose or delete data, also in every topic that has no value of its own.")
	}
	c.notes = append(c.notes, warningNotes(v.cluster.SettingWarnings(ctx, r.Type, wanted))...)
	c.preview.add(text(s.Name), now, after)
	c.summary = "This setting of " + r.String() + " will change."
	c.apply = func(ctx context.Context) error {
		return v.cluster.ChangeSettings(ctx, r, []operate.SettingChange{wanted})
	}
	return c, v.validateSetting(ctx, r, wanted)
}

// validateSetting returns the error with which the brokers would refuse a change.
func (s *session) validateSetting(ctx context.Context, r operate.Resource, c operate.SettingChange) error {
	config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c.Name, Value: c.Value}
	if c.Value == nil {
		config.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	response, err := (&kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: r.Type, ResourceName: r.Name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{config}},
	}}).RequestWith(ctx, s.kafka)
	if err != nil || len(response.Resources) == 0 {
		return operate.WrapError("change the setting", err)
	}
	answer := response.Resources[0]
	return operate.WrapAnswer("change the setting", kerr.ErrorForCode(answer.ErrorCode), *cmp.Or(answer.ErrorMessage, new("")))
}
