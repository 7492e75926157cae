package mirror

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// The keys of a mirror's resource, and of the notes about its topics, besides those of package control.
var (
	loginKey        = annotation.MirrorLogin.Key
	sourceIDKey     = annotation.SourceID.Key
	switchKey       = annotation.Switch.Key
	endsKey         = annotation.Ends.Key
	abortedKey      = annotation.Aborted.Key
	auditKey        = annotation.Audit.Key
	stoppedKey      = annotation.Stopped.Key
	sourceEpochsKey = annotation.SourceEpochs.Key
	unawaitedKey    = annotation.UnawaitedPartitions.Key

	stateBeforePauseKey = annotation.StateBeforePause.Key
)

// The values of switchKey.
const (
	frozen   = "frozen"
	aborting = "aborting"
)

// definition is a mirror as the metadata has it.
type definition struct {
	mirrors.Options
	Request       string `json:"request"` // the id of the request that created it
	SourceCluster string `json:"sourceCluster"`
	IsPaused      bool   `json:"paused"`
	Resumes       int    `json:"resumes"` // rises with each resume, so that brokers check stopped partitions again
	// SkipsVendors says that the topics and groups of vendors are left out. It is set in new mirrors.
	SkipsVendors bool `json:"skipsVendors,omitempty"`
	// Ended is the state after all topics were made writable, or "".
	Ended mirrors.State `json:"ended"`

	name        string
	text, login string // as stored
	// unreadable is the error of a note. The mirror then counts as paused, and must not be stored.
	unreadable error
}

func mirrorResource(name string) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceMirror, Name: name}
}

// readDefinition returns a mirror, or nil if it does not exist.
func readDefinition(m *metadata.Image, name string) *definition {
	values := m.Config(mirrorResource(name))
	text, exists := values[control.MirrorDefinitionKey]
	if !exists {
		return nil
	}
	d, err := definitionNote.Read(m, name)
	if err != nil {
		d.IsPaused, d.unreadable = true, err
	}
	d.name, d.text, d.login = name, text, values[loginKey]
	return &d
}

// isCurrent reports whether an image has the mirror as d is.
func (d *definition) isCurrent(m *metadata.Image) bool {
	values := m.Config(mirrorResource(d.name))
	return values[control.MirrorDefinitionKey] == d.text && values[loginKey] == d.login
}

// records plans that the metadata has the mirror as d is.
func (d *definition) records(m *metadata.Image) []metadata.Record {
	return append(endSchemas(m, d.name, d), setValues(m, mirrorResource(d.name), map[string]string{control.MirrorDefinitionKey: toJSON(d), loginKey: d.login})...)
}

// setValues plans the changes of the settings of a resource. An empty value removes its setting.
func setValues(m *metadata.Image, r metadata.Resource, values map[string]string) (records []metadata.Record) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if value := values[key]; value != m.Config(r)[key] {
			record := &metadata.ConfigRecord{Resource: r, Name: key}
			if value != "" {
				record.Value = &value
			}
			records = append(records, record)
		}
	}
	return records
}

// replaceValues is setValues, and also removes all other settings.
func replaceValues(m *metadata.Image, r metadata.Resource, values map[string]string) []metadata.Record {
	all := map[string]string{}
	for key := range m.Config(r) {
		all[key] = ""
	}
	maps.Copy(all, values)
	return setValues(m, r, all)
}

func toJSON(v any) string {
	text, _ := json.Marshal(v) // the types of this package have only texts and numbers
	return string(text)
}

// The limits of a definition.
const (
	maxNameBytes    = 64
	maxOptionsBytes = 32 << 10
	maxLoginBytes   = 160 << 10 // encrypted, it must fit into one command
	minRate         = 1000      // bytes per second
)

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// check returns what is wrong with the name and the options.
func (d *definition) check() error {
	switch {
	case len(d.name) > maxNameBytes || !validName.MatchString(d.name):
		return fmt.Errorf("the name of a mirror has at most %d letters, digits, '.', '_' and '-', and begins with a letter or digit", maxNameBytes)
	case len(toJSON(d.Options)) > maxOptionsBytes:
		return fmt.Errorf("the addresses and expressions have more than %d bytes: make several mirrors", maxOptionsBytes)
	case len(d.Servers) == 0:
		return errors.New("the address of the source is missing")
	case d.BytesPerSecond != 0 && d.BytesPerSecond < minRate:
		return fmt.Errorf("the rate is %d bytes per second: want at least %d, or 0 for no limit", d.BytesPerSecond, minRate)
	}
	for _, address := range d.Servers {
		host, port, err := net.SplitHostPort(address)
		if n, _ := strconv.ParseUint(port, 10, 17); err != nil || host == "" || n == 0 || n > 65535 {
			return fmt.Errorf("the address %q of the source: want HOST:PORT", address)
		}
	}
	for _, expression := range []string{d.Topics, d.Groups, d.Exclude, d.ExcludeGroups} {
		if _, err := regexp.Compile(expression); err != nil {
			return fmt.Errorf("%w; write an expression for whole names, such as 'orders|payments.*'", err)
		}
	}
	return nil
}

// topic is a topic of a mirror, with its note.
type topic struct {
	*metadata.Topic
	note map[string]string
}

func noteResource(topic string) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceMirroredTopic, Name: topic}
}

// topicOf returns a topic of a mirror, and whether the mirror has it.
func topicOf(m *metadata.Image, mirror, name string) (topic, bool) {
	note := control.MirrorNote(m, name)
	return topic{m.Topic(name), note}, note[control.MirrorKey] == mirror
}

// topicsOf returns the topics of a mirror, sorted by name.
func topicsOf(m *metadata.Image, mirror string) (list []topic) {
	for _, name := range m.ConfigResources(metadata.ResourceMirroredTopic) {
		if t, ok := topicOf(m, mirror, name); ok {
			list = append(list, t)
		}
	}
	return list
}

// readOnlyTopics returns the topics of a mirror that are not writable, sorted by name.
func readOnlyTopics(m *metadata.Image, mirror string) []topic {
	return slices.DeleteFunc(topicsOf(m, mirror), topic.isWritable)
}

func namesOf(topics []topic) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	return names
}

func (t topic) isWritable() bool  { return t.note[control.MirrorWritableKey] != "" }
func (t topic) isFollowing() bool { return !t.isWritable() && t.note[switchKey] == "" }

// sourceID returns the topic's id at the source. It is zero if the source reports none.
func (t topic) sourceID() wire.TopicID {
	id, _ := wire.ParseUUID(t.note[sourceIDKey])
	return id
}

// entriesPerValue bounds a part of a long list, since a record of the metadata has at most 128 KiB.
const entriesPerValue = 1000

// readList returns a list in the note of a topic. [Service.checkNotes] has found it readable.
func readList[T any](t topic, key string) (list []T) {
	for i := 0; ; i++ {
		var part []T
		if text := t.note[annotation.PartKey(key, i)]; text == "" || json.Unmarshal([]byte(text), &part) != nil {
			return list
		}
		list = append(list, part...)
	}
}

// addList adds a list of any length to the values of a note that does not have it yet, and returns them.
func addList[T any](values map[string]string, key string, list []T) map[string]string {
	for i := 0; len(list) > 0; i++ {
		n := min(len(list), entriesPerValue)
		values[annotation.PartKey(key, i)], list = toJSON(list[:n]), list[n:]
	}
	return values
}

// listText returns the form of a list in a note.
func listText[T any](list []T) string {
	if len(list) == 0 {
		return ""
	}
	return toJSON(list)
}
