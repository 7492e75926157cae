package registry

import (
	"context"
	"iter"
	"slices"
	"strconv"
)

// Tx reads and changes the registry. It sees its own changes. Its methods return no errors: after a failed read they
// find nothing, and the transaction ends with that error. The zero value is an empty registry.
//
// A subject must not have a zero byte.
type Tx struct {
	entries entries
	ids     *idBlock // nil: the changes are dropped
	highest int32    // the highest id that the transaction has stored
}

// HasChanges reports whether the transaction has changed anything. What it reads from then on may never be committed.
func (t *Tx) HasChanges() bool { return t.entries.changes != nil }

// Schema returns the schema with an id, which may be retired, or nil.
func (t *Tx) Schema(id int32) *Schema {
	s := &Schema{ID: id}
	if !t.entries.decode(t.entries.get(schemaKey(id)), s) {
		return nil
	}
	return s
}

func (t *Tx) idsWithPrefix(prefix string) iter.Seq[int32] {
	return func(yield func(int32) bool) {
		for key := range t.entries.scan(prefix, "") {
			if _, id := cutNumber(key); !yield(id) {
				return
			}
		}
	}
}

// IDsWithHash returns the ids of the schemas that have a hash, in rising order.
func (t *Tx) IDsWithHash(hash string) iter.Seq[int32] { return t.idsWithPrefix(hashPrefix(hash)) }

// IDsWithGUID returns the ids of the schemas that have a GUID. Only an import can give it to several.
func (t *Tx) IDsWithGUID(guid string) iter.Seq[int32] { return t.idsWithPrefix(guidPrefix(guid)) }

// Referrers returns the ids of the schemas that refer to a version.
func (t *Tx) Referrers(subject string, version int32) iter.Seq[int32] {
	return t.idsWithPrefix(referrersPrefix(subject, version))
}

// Version returns a version of a subject, which may be deleted softly.
func (t *Tx) Version(subject string, number int32) (v Version, ok bool) {
	v = Version{Subject: subject, Number: number}
	ok = t.entries.decode(t.entries.get(versionKey(subject, number)), &v)
	return v, ok
}

// Versions returns all versions of a subject, the oldest first.
func (t *Tx) Versions(subject string) []Version {
	return slices.Collect(t.AllVersions(subject+"\x00", ""))
}

// AllVersions returns the versions of the subjects that have a prefix, sorted by subject and number. It begins after a subject, unless that is "".
func (t *Tx) AllVersions(prefix, after string) iter.Seq[Version] {
	return func(yield func(Version) bool) {
		from := ""
		if after != "" {
			from = versionsPrefix + after + "\x01"
		}
		for key, value := range t.entries.scan(versionsPrefix+prefix, from) {
			var v Version
			v.Subject, v.Number = cutVersion(key[len(versionsPrefix):])
			if !t.entries.decode(value, &v) || !yield(v) {
				return
			}
		}
	}
}

// Uses returns the versions that have a schema, in the subjects that have a prefix.
func (t *Tx) Uses(id int32, prefix string) iter.Seq[Version] {
	return func(yield func(Version) bool) {
		for key := range t.entries.scan(usesPrefix(id)+prefix, "") {
			if v, ok := t.Version(cutVersion(key[len(usesPrefix(id)):])); ok && v.ID == id && !yield(v) {
				return
			}
		}
	}
}

// UsesIn returns the versions of one subject that have a schema.
func (t *Tx) UsesIn(id int32, subject string) iter.Seq[Version] { return t.Uses(id, subject+"\x00") }

// Setting decodes a setting of a subject, and reports whether the subject has it.
func (t *Tx) Setting(kind Setting, subject string, into any) bool {
	return t.entries.decode(t.entries.get(string(rune(kind))+subject), into)
}

// SubjectsWith returns the subjects that have a setting, with or without versions.
func (t *Tx) SubjectsWith(kind Setting) (names []string) {
	for key := range t.entries.scan(string(rune(kind)), "") {
		if name := key[1:]; name != "" {
			names = append(names, name)
		}
	}
	return names
}

// SetSetting stores a setting as JSON. A nil value removes it.
func (t *Tx) SetSetting(kind Setting, subject string, value any) {
	switch key := string(rune(kind)) + subject; {
	case value != nil:
		t.entries.setJSON(key, value)
	case t.entries.get(key) != nil:
		t.entries.set(key, nil)
	}
}

// HighestID returns the highest id that a schema has ever had, or that was skipped, or 0.
func (t *Tx) HighestID() (id int32) {
	t.entries.decode(t.entries.get(highestKey), &id)
	return id
}

// Removals returns how many versions were deleted permanently. While it stays the same, no subject loses a schema.
func (t *Tx) Removals() (n int64) {
	t.entries.decode(t.entries.get(removalsKey), &n)
	return n
}

// NewID returns an id that has never been given. It may have to ask the controller.
func (t *Tx) NewID(ctx context.Context) (int32, error) {
	if t.ids == nil {
		return t.HighestID() + 1, nil
	}
	return t.ids.take(ctx, t.HighestID())
}

// PutSchema stores a schema whose id is new or retired. The caller must add a version of s.Subject that has it.
func (t *Tx) PutSchema(s *Schema) {
	t.entries.setJSON(schemaKey(s.ID), s)
	for _, key := range s.indexKeys() {
		t.entries.set(key, present)
	}
	t.SkipIDs(s.ID)
}

// SkipIDs makes all new ids higher than last.
func (t *Tx) SkipIDs(last int32) {
	t.highest = max(t.highest, last)
	if last > t.HighestID() {
		t.entries.set(highestKey, strconv.AppendInt(nil, int64(last), 10))
	}
}

// AddGUID lets a GUID find a schema, and reports whether it did not before.
func (t *Tx) AddGUID(s *Schema, guid string) bool {
	if s.GUID == guid || slices.Contains(s.OtherGUIDs, guid) {
		return false
	}
	s.OtherGUIDs = append(s.OtherGUIDs, guid)
	t.PutSchema(s)
	return true
}

// PutVersion adds a version, or replaces one with the same id.
func (t *Tx) PutVersion(v Version) {
	t.entries.setJSON(versionKey(v.Subject, v.Number), v)
	t.entries.set(useKey(v), present)
}

// RemoveVersion deletes a version permanently. If it was the last one with its schema, that is retired,
// and keeps referencesHash.
func (t *Tx) RemoveVersion(v Version, referencesHash string) {
	t.entries.set(versionKey(v.Subject, v.Number), nil)
	t.entries.set(useKey(v), nil)
	t.entries.setJSON(removalsKey, t.Removals()+1)
	s := t.Schema(v.ID)
	if s == nil {
		return
	}
	for other := range t.Uses(v.ID, "") {
		if s.Subject == v.Subject {
			s.Subject = other.Subject
			t.entries.setJSON(schemaKey(s.ID), s)
		}
		return
	}
	for _, key := range s.indexKeys() {
		t.entries.set(key, nil)
	}
	t.entries.setJSON(schemaKey(s.ID), Schema{GUID: s.GUID, Hashes: s.Hashes, IsRetired: true, ReferencesHash: referencesHash})
}
