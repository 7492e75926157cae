package registry

import (
	"encoding/binary"
	"encoding/json"
)

// Content is all that belongs to an id. Its JSON has the names of FORMAT.md.
type Content struct {
	Type       string          `json:"type"`
	Text       string          `json:"text"`
	References []Reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
}

// Reference is a version that a schema refers to, by a name in its text.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Schema is a stored schema. Its content never changes.
type Schema struct {
	ID int32 `json:"-"`
	Content
	GUID string `json:"guid"`
	// Subject is one of those that have the schema. It saves most lookups a search for them.
	Subject string `json:"subject,omitempty"`
	// OtherGUIDs find it too. They are those that another registry has for the same id and schema.
	OtherGUIDs []string `json:"otherGuids,omitempty"`
	Name       string   `json:"name,omitempty"`   // of its record or first message
	Hashes     []string `json:"hashes,omitempty"` // by which [Tx.IDsWithHash] finds it
	// IsRetired says that no version has the schema any more. Only its ID, GUID and hashes are left, and these do not find it.
	IsRetired bool `json:"retired,omitempty"`
	// ReferencesHash stands for the schemas that a retired one referred to. It may be missing.
	ReferencesHash string `json:"referencesHash,omitempty"`
}

// Version is a version of a subject.
type Version struct {
	Subject   string `json:"-"`
	Number    int32  `json:"-"`
	ID        int32  `json:"id"`
	IsDeleted bool   `json:"deleted,omitempty"` // softly
	TimeMs    int64  `json:"time,omitempty"`    // of its registration
}

// Setting is a kind of value that a subject can have. The empty subject stands for the whole registry.
type Setting byte

// The settings.
const (
	Config Setting = 'C'
	Mode   Setting = 'M'
)

const (
	versionsPrefix = "V"
	highestKey     = "T"
	removalsKey    = "D"
	barrierKey     = "B"
)

// present is the value of keys that say all themselves.
var present = []byte("1")

func number(n int32) string { return string(binary.BigEndian.AppendUint32(nil, uint32(n))) }

// cutNumber splits the number off the end of a key.
func cutNumber(key string) (before string, n int32) {
	at := len(key) - 4
	return key[:at], int32(binary.BigEndian.Uint32([]byte(key[at:])))
}

// cutVersion splits the end of a key into a subject and a version.
func cutVersion(end string) (subject string, version int32) {
	subject, version = cutNumber(end)
	return subject[:len(subject)-1], version
}

func schemaKey(id int32) string                 { return "I" + number(id) }
func versionKey(subject string, n int32) string { return versionsPrefix + subject + "\x00" + number(n) }
func usesPrefix(id int32) string                { return "U" + number(id) }
func useKey(v Version) string                   { return usesPrefix(v.ID) + v.Subject + "\x00" + number(v.Number) }
func hashPrefix(hash string) string             { return "H" + hash + "\x00" }
func guidPrefix(guid string) string             { return "G" + guid + "\x00" }

func referrersPrefix(subject string, n int32) string { return "R" + subject + "\x00" + number(n) }

// indexKeys returns the keys by which a schema is found.
func (s *Schema) indexKeys() []string {
	id := number(s.ID)
	keys := []string{guidPrefix(s.GUID) + id}
	for _, guid := range s.OtherGUIDs {
		keys = append(keys, guidPrefix(guid)+id)
	}
	for _, hash := range s.Hashes {
		keys = append(keys, hashPrefix(hash)+id)
	}
	for _, r := range s.References {
		keys = append(keys, referrersPrefix(r.Subject, r.Version)+id)
	}
	return keys
}
