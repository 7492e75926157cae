package mirror

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// The offsets of groups can be ahead of a whole topic: one that is copied anew or could not be created, or one that a
// cut-over of other topics has not waited for. The mirror's resource names these topics until the next snapshot is
// released, since a topic that does not exist here has no note.

const (
	// maxUnawaitedTopics bounds the stored list. A longer one is replaced by allTopics.
	maxUnawaitedTopics = 200
	allTopics          = "*"
)

// unawaitedTopics returns the sorted names of the topics that the offsets here may be ahead of.
func (w *reconciler) unawaitedTopics(m *metadata.Image) (names []string) {
	names, err := annotation.UnawaitedTopics.Read(m, w.name)
	if err != nil {
		return []string{allTopics}
	}
	return slices.Compact(slices.Sorted(slices.Values(append(names, w.unawaitedWholly...))))
}

// unawaitedRecords plans that the mirror's resource names exactly these topics.
func (w *reconciler) unawaitedRecords(m *metadata.Image, names []string) []metadata.Record {
	if names = slices.Compact(slices.Sorted(slices.Values(names))); len(names) > maxUnawaitedTopics {
		names = []string{allTopics}
	}
	return setValues(m, mirrorResource(w.name), map[string]string{unawaitedKey: listText(names)})
}

// addUnawaited remembers that the offsets here may be ahead of topics, and makes a waiting snapshot read their ends
// again. The caller stores [reconciler.unawaitedTopics].
func (w *reconciler) addUnawaited(names []string) {
	w.unawaitedWholly = slices.Compact(slices.Sorted(slices.Values(slices.Concat(w.unawaitedWholly, names))))
	if w.waiting != nil && w.waiting.ends != nil {
		for _, name := range names {
			w.waiting.ends[name] = nil
		}
	}
}

// notedTopics returns the names in the notes of a mirror, also those of topics that were deleted here.
func notedTopics(m *metadata.Image, mirror string) []string {
	return slices.DeleteFunc(slices.Clone(m.ConfigResources(metadata.ResourceMirroredTopic)), func(name string) bool {
		return m.Config(noteResource(name))[control.MirrorKey] != mirror
	})
}

// noteOtherTopics is called before a cut-over of some topics commits offsets that have waited only for these.
func (a *attempt) noteOtherTopics() bool {
	if len(a.request.Topics) == 0 {
		return true
	}
	a.addUnawaited(slices.DeleteFunc(namesOf(readOnlyTopics(a.service.image(), a.name)), a.hasTopic))
	return a.check(a.change(a.ctx, a.definition, func(m *metadata.Image) []metadata.Record { return a.unawaitedRecords(m, a.unawaitedTopics(m)) }))
}

// warnOfUnawaitedTopics is [attempt.warnOfUnawaited] for whole topics.
func (a *attempt) warnOfUnawaitedTopics() {
	m := a.service.image()
	names := a.unawaitedTopics(m)
	if slices.Contains(names, allTopics) {
		a.warn("the offsets of groups have not waited for more than %s; a group may skip records whose results it had written there", plural.Count(maxUnawaitedTopics, "topic"))
		return
	}
	for _, name := range notedTopics(m, a.name) {
		if _, exists := topicOf(m, a.name, name); !exists {
			names = append(names, name)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		note := m.Config(noteResource(name))
		return note[control.MirrorKey] == a.name && note[control.MirrorWritableKey] != "" || !a.by.MayDescribe(auth.Topic, name)
	})
	if slices.Sort(names); len(names) > 0 {
		a.warn("the offsets of groups have not waited for %s, whose copy is missing or may be behind; a group may skip records whose results it had written there", listed(slices.Compact(names)))
	}
}
