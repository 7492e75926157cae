package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
)

// A default of the source's brokers becomes an override on the copy. Tools that manage topics remove
// overrides that they have not declared, and the default here then applies. This file remembers such
// overrides, and finds the defaults that would delete records without them.

// inheritedOverrides returns the source's defaults that can delete records, and are among the overrides of a copy.
func inheritedOverrides(theirs sourceSettings, overrides map[string]string) map[string]string {
	inherited := map[string]string{}
	for _, name := range dataSettings {
		setting, isKnown := theirs[name]
		_, isOverridden := overrides[name]
		k := config.Lookup(config.Topic, name)
		if isKnown && isOverridden && !setting.isOfOwn && operate.CanDeleteRecords(name) && k.Check(setting.value) == nil {
			inherited[name] = k.Canonical(setting.value)
		}
	}
	return inherited
}

func overridesOf(m *metadata.Image, topic string) map[string]string {
	overrides := maps.Clone(m.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: topic}))
	delete(overrides, metadata.TieredByDefaultKey)
	return overrides
}

// rememberDefaults records the inherited overrides of topics that have got the settings of their sources.
func (w *reconciler) rememberDefaults(ctx context.Context, d *definition, settings map[string]sourceSettings) error {
	m := w.service.image()
	known := map[wire.TopicID]map[string]string{}
	w.mu.Lock()
	for _, t := range topicsOf(m, w.name) {
		if theirs, ok := settings[t.Name]; ok {
			known[t.ID] = inheritedOverrides(theirs, overridesOf(m, t.Name))
		} else if earlier := w.inherited[t.ID]; earlier != nil {
			known[t.ID] = earlier
		}
	}
	w.inherited = known
	w.mu.Unlock()
	return w.change(ctx, d, func(m *metadata.Image) (records []metadata.Record) {
		for _, t := range topicsOf(m, w.name) {
			// An unreadable note stays for the operator.
			if _, err := annotation.SourceDefaults.Read(m, t.Name); err == nil && known[t.ID] != nil {
				records = append(records, setValues(m, noteResource(t.Name), map[string]string{annotation.SourceDefaults.Key: toJSON(known[t.ID])})...)
			}
		}
		return records
	})
}

// recallDefaults is the task for topics that became writable before kraftgo 0.6, which began
// to store the defaults. It asks their source, and stores the result.
func (w *reconciler) recallDefaults(ctx context.Context, d *definition, src *source) (finding, error) {
	m := w.service.image()
	var unknown []string
	for _, t := range topicsOf(m, w.name) {
		if t.isWritable() && w.service.inheritedBy(m, t.Name) == nil {
			unknown = append(unknown, t.Name)
		}
	}
	asking, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	settings, _, _ := src.settings(asking, unknown) // a source may be turned off after its cut-over
	return finding{pause: time.Minute}, w.rememberDefaults(ctx, d, settings)
}

// inheritedBy returns the inherited overrides of a topic, or nil if they are not known.
func (s *Service) inheritedBy(m *metadata.Image, name string) map[string]string {
	note := control.MirrorNote(m, name)
	if note == nil {
		return nil
	}
	if stored, _ := annotation.SourceDefaults.Read(m, name); stored != nil { // health reports an unreadable one
		return stored
	}
	w := s.steward(note[control.MirrorKey])
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.inherited[m.Topic(name).ID]
}

// lastingNote returns what stays of the note of a topic that has no mirror any more.
func (s *Service) lastingNote(m *metadata.Image, name string) map[string]string {
	inherited := s.inheritedBy(m, name)
	if len(inherited) == 0 {
		return nil
	}
	return map[string]string{control.MirrorTopicIDKey: m.Topic(name).ID.String(), annotation.SourceDefaults.Key: toJSON(inherited)}
}

// defaultsCheck collects the defaults of this cluster that delete more than those of sources.
type defaultsCheck struct {
	settings control.Settings
	image    *metadata.Image
	found    map[string]mirrors.Default // by the name of the topic setting
}

func (s *Service) newDefaultsCheck(m *metadata.Image) *defaultsCheck {
	return &defaultsCheck{s.opts.Settings, m, map[string]mirrors.Default{}}
}

func (c *defaultsCheck) addTopic(topic string, inherited, overrides map[string]string) {
	policy, ok := overrides[cleanupPolicy]
	if !ok {
		policy = c.settings.TopicText(c.image, "", cleanupPolicy)
	}
	for _, name := range dataSettings {
		theirs, isInherited := inherited[name]
		override, isOverridden := overrides[name]
		if !isInherited || !isOverridden {
			continue
		}
		here := c.settings.TopicText(c.image, "", name)
		// The override may have been lowered since the cut-over, and then protects nothing.
		if !operate.DeletesMore(name, theirs, here, policy) || !operate.DeletesMore(name, override, here, policy) {
			continue
		}
		d := c.found[name]
		// Sources may differ. The value that keeps most is enough for all.
		if d.Topics == nil || operate.DeletesMore(name, theirs, d.Source, policy) {
			d.Source = theirs
		}
		d.Here = here
		d.Topics = append(d.Topics, topic)
		c.found[name] = d
	}
}

func (c *defaultsCheck) result() (list []mirrors.Default) {
	for _, name := range slices.Sorted(maps.Keys(c.found)) {
		d := c.found[name]
		k := config.Lookup(config.Topic, name)
		d.Setting = k.Synonyms[0].Name // it has the same unit, and can change while brokers run
		d.Next = c.advise(k, d)
		list = append(list, d)
	}
	return list
}

// advise returns how this cluster gets the source's default.
func (c *defaultsCheck) advise(k *config.Key, d mirrors.Default) string {
	pair := d.Setting + "=" + d.Source
	advice := fmt.Sprintf("'kraftgo config set brokers %s' fixes it", escape.Argument(pair))
	if c.settings.TopicValues(c.image, "", k)[0].Source == control.SourceBroker {
		advice += fmt.Sprintf(", once 'kraftgo config unset' has removed the value that broker %d has of its own", c.settings.Broker)
	}
	// Compaction and retention each delete what the other keeps, so the fix can harm other topics.
	if !operate.DeletesMore(k.Name, d.Here, d.Source, operate.UnknownValue) {
		return advice
	}
	others := 0
	c.image.Topics(func(t *metadata.Topic) bool {
		if _, isOverridden := overridesOf(c.image, t.Name)[k.Name]; !isOverridden {
			others++
		}
		return true
	})
	if others == 0 {
		return advice
	}
	return fmt.Sprintf("the source's default would delete records of %s without an override. Set %s=%s on each first, and on a mirrored one at its source. Only then %s",
		plural.Count(others, "other topic"), k.Name, d.Here, advice)
}

// riskyDefaults returns the defaults from which only inherited overrides protect some topics.
func (s *Service) riskyDefaults(m *metadata.Image, topics []string) []mirrors.Default {
	check := s.newDefaultsCheck(m)
	for _, name := range topics {
		check.addTopic(name, s.inheritedBy(m, name), overridesOf(m, name))
	}
	return check.result()
}

// allRiskyDefaults is riskyDefaults for all topics that a caller may describe, also those of deleted mirrors.
func (s *Service) allRiskyDefaults(by Caller) []mirrors.Default {
	m := s.image()
	topics := slices.Clone(m.ConfigResources(metadata.ResourceMirroredTopic))
	return s.riskyDefaults(m, slices.DeleteFunc(topics, func(name string) bool { return !by.MayDescribe(auth.Topic, name) }))
}

// refuseRiskyDefaults refuses a planned cut-over, except in a cluster of an earlier release, whose
// scripts do not expect that.
func (a *attempt) refuseRiskyDefaults() {
	m := a.service.image()
	if _, isStrict := control.Founded(m, metadata.StrictCutOverKey); !isStrict || a.request.AcceptDefaults {
		return
	}
	for _, d := range a.service.riskyDefaults(m, namesOf(a.topics)) {
		a.hasRefusedDefaults = true
		a.refuse(d.String() + ". If your tools keep the override, 'kraftgo mirror cutover' with --accept-defaults goes on")
	}
}

func (a *attempt) warnOfRiskyDefaults(m *metadata.Image) {
	if a.hasRefusedDefaults {
		return
	}
	topics, _ := chooseTopics(m, a.request) // a.topics lacks those that a repeated request finds writable
	for _, d := range a.service.riskyDefaults(m, namesOf(topics)) {
		a.warn("%s", d)
	}
}
