package annotation

import (
	"fmt"
	"hash/crc32"

	"github.com/kraftgo/kraftgo/metadata"
)

const (
	// ReportSetting is the name by which a client asks a broker for its unreadable notes, as for a
	// setting. The value is a list of [Report] as JSON.
	ReportSetting = "kraftgo.notes"
	// RepairPrefix begins the name by which a client changes an unreadable note, like a setting of
	// all brokers. The value Removal removes the note.
	RepairPrefix = "kraftgo.note."
	Removal      = "remove"
)

// Error says that a note exists, and cannot be read.
type Error struct {
	Kind  *Kind
	At    Place
	Cause error
}

func (e *Error) Error() string { return e.summary() + ": " + e.Cause.Error() }

func (e *Error) summary() string {
	owner := owners[e.Kind.Type]
	if e.At.Resource != "" {
		owner += fmt.Sprintf(" (%.250s)", e.At.Resource)
	}
	return fmt.Sprintf("the note %q of %s in the metadata cannot be read", e.At.Key, owner)
}

// Setting returns the name by which the note is repaired. It has a hash, since the name of a
// resource may have any characters.
func (e *Error) Setting() string {
	place := fmt.Appendf(nil, "%d %q %q", e.Kind.Type, e.At.Resource, e.At.Key)
	return fmt.Sprintf("%s%08x", RepairPrefix, crc32.ChecksumIEEE(place))
}

// Report describes an unreadable note to an operator.
type Report struct {
	Text string `json:"text"`
	Why  string `json:"why"`
	Next string `json:"next"`
}

// Report returns the description of the note.
func (e *Error) Report() Report {
	// These have only letters, digits and dots, so a shell needs no quotes for them.
	settingWord, removalWord := e.Setting(), Removal
	step := fmt.Sprintf("give the note up with 'kraftgo config set brokers %s=%s'", settingWord, removalWord)
	if e.Kind.Wanted != "" {
		step = fmt.Sprintf("run 'kraftgo config set brokers %s=VALUE' with %s", settingWord, e.Kind.Wanted)
	}
	if e.Kind.Then != "" {
		step += ". " + e.Kind.Then
	}
	return Report{
		Text: e.summary() + ", so " + e.Kind.Effect,
		Why:  fmt.Sprintf("%.200s", e.Cause),
		Next: "if a newer kraftgo has run in this cluster, run that on all nodes. Otherwise " + step,
	}
}

// Checker is a [Note] of any type.
type Checker interface {
	// Unreadable returns the notes in an image that cannot be read.
	Unreadable(*metadata.Image) []*Error
}

// Set has the kinds of notes that some work needs.
type Set []Checker

// Unreadable implements [Checker].
func (s Set) Unreadable(m *metadata.Image) (out []*Error) {
	for _, n := range s {
		out = append(out, n.Unreadable(m)...)
	}
	return out
}

// Check returns the error of the first note that cannot be read, or nil.
func (s Set) Check(m *metadata.Image) error {
	if list := s.Unreadable(m); list != nil {
		return list[0]
	}
	return nil
}

// Find returns the unreadable note with a result of [Error.Setting], or nil.
func (s Set) Find(m *metadata.Image, setting string) *Error {
	for _, e := range s.Unreadable(m) {
		if e.Setting() == setting {
			return e
		}
	}
	return nil
}

// Repair plans the step that the report of an unreadable note names, with an operator's value.
func (s Set) Repair(m *metadata.Image, e *Error, value string) (records []metadata.Record, _ error) {
	resource := e.Kind.resource(e.At.Resource)
	if e.Kind.Wanted != "" {
		record := &metadata.ConfigRecord{Resource: resource, Name: e.At.Key, Value: &value}
		if still := s.Find(m.With(record), e.Setting()); still != nil {
			return nil, fmt.Errorf("want %s: %w", e.Kind.Wanted, still.Cause)
		}
		return []metadata.Record{record}, nil
	}
	if value != Removal {
		return nil, fmt.Errorf("want the value %s", Removal)
	}
	for i := range e.Kind.parts(m, e.At) {
		records = append(records, &metadata.ConfigRecord{Resource: resource, Name: PartKey(e.At.Key, i)})
	}
	return records, nil
}
